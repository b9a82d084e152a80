import { expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import { OneServer, s2, s3, s5 } from "./one-server.ts";

const following = (): OneServer => new OneServer({ log: [1], term: 1 }).append(s2, 1, [1, 1], []).forget();

const preVote = { type: "pre-vote", lastLogIndex: logIndex(1), lastLogTerm: term(1) } as const;

function receiveSlowly(server: OneServer, from = s2): void {
  for (let ticks = 0; ticks < 100; ticks++) server.tick(1).step({ type: "peer-sending", id: from });
}

test("a partial message from the leader prevents an election, but acknowledges no entry and confirms no read", () => {
  const follower = following();
  receiveSlowly(follower);
  expect(follower.sent("pre-vote")).toEqual([]);
  const responses = follower.sent("append-entries-response");
  expect(responses.length).toBeGreaterThan(25);
  for (const response of responses) expect(response).toMatchObject({ success: false, prevLogIndex: 0, round: 0 });
});

test("a follower that has timed out returns to its leader when data arrives from it", () => {
  const follower = following();
  follower.timeOut();
  receiveSlowly(follower);
  expect([follower.raft.role, follower.raft.leader]).toEqual(["follower", s2]);
});

test("data from another follower doesn't prevent an election", () => {
  const follower = following();
  receiveSlowly(follower, s3);
  expect(follower.raft.role).toBe("pre-candidate");
});

test.each<[string, (follower: OneServer) => unknown]>([
  ["has stepped down", (follower) => follower.receive(s2, 1, preVote)],
  ["is a term behind another voter", (follower) => follower.receive(s3, 2, preVote)],
  ["has died", (follower) => follower.step({ type: "peer-gone", id: s2 })],
  ["led an earlier term", (follower) => follower.receive(s3, 2, { type: "request-vote-response", voteGranted: false })],
])("data from a leader that %s doesn't prevent an election", (_, learn) => {
  const follower = following();
  learn(follower);
  receiveSlowly(follower);
  expect(follower.raft.role).toBe("pre-candidate");
});

test.each([
  ["a voter that has merely timed out", s3, 1],
  ["a removed server with a later term", s5, 2],
])("data from the leader still prevents an election after a pre-vote from %s", (_, from, itsTerm) => {
  const follower = following().receive(from, itsTerm, preVote);
  receiveSlowly(follower);
  expect([follower.raft.role, follower.raft.leader]).toEqual(["follower", s2]);
});

test("a leader resends lost entries once, although late rejections alternate with responses to overtaking heartbeats", () => {
  const leader = new OneServer().begin().appendOwn(1000).appendOwn(1000).tick(3).forget();
  const rejection = {
    type: "append-entries-response",
    success: false,
    prevLogIndex: logIndex(3),
    matchIndex: logIndex(0),
    hintIndex: logIndex(1),
    hintTerm: term(1),
    round: 0,
  } as const;
  for (let times = 0; times < 3; times++) leader.receive(s2, 1, rejection).match(s2, 1);
  const resent = () => leader.sent("append-entries").filter(({ entries }) => entries.bytes.length > 0);
  expect(resent()).toMatchObject([{ round: 1 }]);
  leader.receive(s2, 1, { ...rejection, round: 1 }).match(s2, 1);
  expect(resent()).toHaveLength(2);
});
