import { expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { heartbeatOf } from "../../../../src/core/server/handlers/peer-service.ts";

const [a, b] = [nodeId("a"), nodeId("b")];
const members = [{ id: a, address: "a:4002", voter: true, dataDirId: "of a" }];
const fields = {
  term: term(3),
  prevLogIndex: logIndex(8),
  prevLogTerm: term(2),
  leaderCommit: logIndex(7),
  round: 5,
};

test.each([
  { from: "of a", to: { id: b, dataDirId: "of b" }, counts: true },
  { from: undefined, to: { id: b }, counts: true },
  { from: "of a", to: { id: b, dataDirId: "before its disk was lost" }, counts: false },
  { from: "of a", to: { id: a, dataDirId: "of b" }, counts: false },
  { from: "since its disk was lost", to: { id: b, dataDirId: "of b" }, counts: false },
])(
  "a heartbeat is accepted only if the node and data directory IDs of both ends match (from $from to $to)",
  ({ from, to, counts }) => {
    const call = { from: { id: a, address: "a:4002", dataDirId: from }, args: { to, ...fields } };
    const message = heartbeatOf(call, { id: b, dataDirId: "of b" }, { members });
    const entries = { first: 9, runs: [], bytes: [], configurations: [] };
    expect(message).toEqual(counts ? { type: "append-entries", from: a, to: b, ...fields, entries } : null);
  },
);
