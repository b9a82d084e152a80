import { describe, expect, test } from "vitest";
import { AssertionError, logIndex, requestId, term } from "../../../../src/core/base/mod.ts";
import {
  configuration,
  defaultRaftOptions,
  forceConfiguration,
  Raft,
} from "../../../../src/core/consensus/raft/mod.ts";
import { OneServer, rangeOfTerms, s1, s2, s3 } from "./one-server.ts";

describe("bootstrap", () => {
  const empty = (): Raft => {
    const raft = new Raft({ ...defaultRaftOptions, id: s1 });
    const base = { index: logIndex(0), term: term(0) };
    const log = { base, runs: [], bytes: [], configurations: [] };
    raft.step({
      type: "start",
      hardState: { term: term(0), votedFor: null },
      log,
      commitIndex: logIndex(0),
      entropy: 1,
    });
    return raft;
  };
  const members = (...ids: readonly (typeof s1)[]) => {
    const built = configuration(ids.map((id) => ({ id, address: "", voter: true })));
    if (!built.ok) throw new Error(built.error);
    return built.value;
  };

  test("bootstrap writes the configuration as entry 1 of term 1, and a single voter then becomes leader", () => {
    const raft = empty();
    const outputs = raft.step({ type: "bootstrap", request: requestId(1), configuration: members(s1) });
    expect(outputs).toMatchObject([
      { type: "save-hard-state", term: 1, votedFor: null },
      { type: "became" },
      { type: "append-own", term: 1, configuration: members(s1) },
    ]);
    raft.step({ type: "hard-state-saved", jobId: 1 as never });
    const index = logIndex(1);
    const entries = { ...rangeOfTerms(1, [1]), configurations: [{ index, configuration: members(s1) }] };
    raft.step({ type: "appended", epoch: 0 as never, entries });
    expect(raft.step({ type: "tick" })).toEqual([]);
    const done = raft.step({ type: "persisted", epoch: 0 as never, index });
    expect(done.map(({ type }) => type)).toEqual(["save-hard-state", "became", "completed"]);
    expect(raft.step({ type: "hard-state-saved", jobId: 2 as never })[0]).toMatchObject({ role: "leader", term: 2 });
  });

  test("bootstrap is rejected without a voter, a second time, or on a node that is already a member", () => {
    const raft = empty();
    const nobody = configuration([{ id: s1, address: "", voter: false }]);
    if (!nobody.ok) throw new Error(nobody.error);
    const refusal = (number: number, of: typeof nobody.value) =>
      raft.step({ type: "bootstrap", request: requestId(number), configuration: of }).at(-1);
    expect(refusal(1, nobody.value)).toMatchObject({ type: "refused", reason: "no voter left" });
    refusal(2, members(s1, s2));
    expect(refusal(3, members(s1))).toMatchObject({ reason: "bootstrap only works on new clusters" });
    const member = new OneServer();
    const late = member.step({ type: "bootstrap", request: requestId(4), configuration: members(s1) });
    expect(late).toMatchObject([{ type: "refused" }]);
  });
});

describe("forced configuration", () => {
  test("forcing a Raft configuration for quorum recovery treats the whole log as committed, and requires a voter", () => {
    const built = configuration([{ id: s1, address: "new:1", voter: true }]);
    if (!built.ok) throw new Error(built.error);
    const { runs, bytes } = rangeOfTerms(4, [2, 2, 5]);
    const log = { base: { index: logIndex(3), term: term(2) }, runs, bytes, configurations: [] };
    const forced = forceConfiguration(log, built.value);
    expect(forced).toMatchObject({
      ok: true,
      value: { commitIndex: 6, log: { base: { index: 6, term: 5 }, runs: [], configurations: [{ index: 6 }] } },
    });
    if (!forced.ok) return;
    const raft = new Raft({ ...defaultRaftOptions, id: s1 });
    const hardState = { term: term(8), votedFor: s3 };
    const outputs = raft.step({ type: "start", hardState, ...forced.value, entropy: 1 });
    expect(outputs).toMatchObject([{ type: "save-hard-state", term: 9, votedFor: s1 }, {}, {}, {}]);
    expect(forceConfiguration(log, { members: [] })).toEqual({ ok: false, error: "no voter in configuration" });
  });
});

test("Raft throws on input before it is started, and on invalid options", () => {
  const raft = new Raft({ ...defaultRaftOptions, id: s1 });
  expect(() => raft.step({ type: "tick" })).toThrow(AssertionError);
  expect(() => new Raft({ ...defaultRaftOptions, id: s1, heartbeatTicks: 0 })).toThrow(AssertionError);
});
