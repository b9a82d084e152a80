import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { OneServer, s2, s3 } from "./one-server.ts";

test("heartbeats overtake a slow transfer of entries, so that the follower starts no election", () => {
  const leader = new OneServer().begin().appendOwn(1 << 20);
  const follower = new OneServer({ log: [1], term: 1 });
  for (let ticks = 0; ticks < 100; ticks++) {
    leader.forget().tick(1);
    follower.tick(1);
    for (const { message } of leader.all("send-ahead")) {
      const { prevLogIndex, prevLogTerm, leaderCommit, entries } = message;
      expect([message.to === s2 || message.to === s3, entries.bytes]).toEqual([true, []]);
      if (message.to !== s2) continue;
      follower.append(s2, message.term, [prevLogIndex, prevLogTerm], [], leaderCommit);
      leader.match(s2, prevLogIndex, message.round);
    }
  }
  expect([leader.raft.role, follower.raft.role, follower.raft.commitIndex]).toEqual(["leader", "follower", 1]);
  expect(follower.sent("append-entries-response").every(({ success }) => success)).toBe(true);
  leader.match(s2, 2).match(s3, 2).forget().tick(9);
  expect([leader.raft.role, leader.all("send-ahead")]).toEqual(["leader", []]);
});

test("a voter gets an occasional out-of-band heartbeat although writes are quick, which keeps their connection open", () => {
  const leader = new OneServer().begin().forget();
  for (let index = 2; index < 450; index++) leader.appendOwn().persist().match(s2, index).match(s3, index).tick(1);
  expect(leader.all("send-ahead").map(({ message }) => message.to)).toEqual([s2, s3, s2, s3, s2, s3]);
});

test("a new leader opens the connections for out-of-band heartbeats before its first write", () => {
  const leader = new OneServer().begin().forget().tick(1);
  expect(leader.all("send-ahead").map(({ message }) => message.to)).toEqual([s2, s3]);
});

test("a heartbeat that overtakes queued entries has prevLogIndex 0 if the leader has compacted the follower's last entry", () => {
  const leader = new OneServer().begin().tick(1).appendOwn().persist().match(s3, 2);
  leader.step({ type: "compacted", index: logIndex(2) });
  leader.forget().tick(3);
  expect(leader.all("send-ahead")).toMatchObject([{ message: { to: s2, prevLogIndex: 0, prevLogTerm: 0 } }]);
});
