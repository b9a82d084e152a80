import { expect, test } from "vitest";
import { protocolTexts } from "../../../../src/core/base/mod.ts";

test("the error messages that released clients and nodes match on never change", () => {
  expect(protocolTexts).toMatchObject({
    outcomeUnknown: "carried out is unknown",
    answerLost: "its answer is lost",
    unknownEnding: "; whether this request was carried out is unknown",
    answerTooLong: "this request was carried out, but its answer is lost: it was too long to be kept",
    noSuchDatabase: "no such database",
    noSuchLease: "no such lease",
    noSuchToken: "no such token",
    tooManyLeases: "too many leases",
    notLeader: "not leader",
    noLeader: "leader not found",
    notOpen: "store not open",
    stopping: "raft is already shutdown",
    enqueueTimeout: "timed out enqueuing operation",
    unverifiedLeader: "failed to verify leader: ",
    rolledBack: "transaction rolled back: ",
    leaderChanged: "the leader has changed",
    disconnected: "its client has disconnected",
    tokenEnded: "its token is no longer valid",
    leftOpen: "a transaction that stays open must begin with a BEGIN or SAVEPOINT of its own: it was rolled back",
    codeHeader: "X-Quolite-Error",
  });
});
