import { expect, test } from "vitest";
import { logIndex, type NodeId, term } from "../../../../src/core/base/mod.ts";
import { OneServer, s1, s2, s3, s4, s5 } from "./one-server.ts";

const diskStallTicks = 30;

/** Returns a leader whose log ends with its committed no-op, entry 1. */
const leaderOf = (...followers: readonly NodeId[]): OneServer =>
  new OneServer({ voters: [s1, ...followers], options: { diskStallTicks } }).begin(followers);

/** Responds to a heartbeat as a follower that has entry 2, but not on its disk. */
function syncing(server: OneServer, from: NodeId): void {
  const indexes = { prevLogIndex: logIndex(2), matchIndex: logIndex(1), hintIndex: logIndex(2) };
  server.receive(from, 1, { type: "append-entries-response", success: true, ...indexes, hintTerm: term(1), round: 0 });
}

/** Stalls the disk while the followers `respond` at each tick. Returns the tick at which the leader steps down, or null. */
function stall(server: OneServer, respond: (ticks: number) => unknown): number | null {
  for (let ticks = 1; ticks <= 10 * diskStallTicks; ticks++) {
    respond(ticks);
    server.tick(1).step({ type: "disk-stalled", ticks, isCheckpointing: false });
    if (server.raft.role !== "leader") return ticks;
  }
  return null;
}

test("a leader with a stalled disk hands over leadership once its followers have stored the pending entry", () => {
  const server = leaderOf(s2, s3).appendOwn();
  expect(stall(server, () => server.match(s2, 2).match(s3, 2))).toBe(diskStallTicks);
  expect(server.sent("timeout-now")).toHaveLength(1);
});

test("a leader with a stalled disk waits twice as long to step down if its followers had nothing to store", () => {
  const server = leaderOf(s2, s3);
  expect(stall(server, () => server.match(s2, 1).match(s3, 1))).toBe(2 * diskStallTicks);
});

test("a leader's disk stall timeout starts only after slow followers have finished their own syncs", () => {
  const server = leaderOf(s2, s3).appendOwn();
  const respond = (ticks: number): void => {
    for (const id of [s2, s3])
      if (ticks <= 100) syncing(server, id);
      else server.match(id, 2);
  };
  expect(stall(server, respond)).toBe(99 + diskStallTicks);
});

test("a leader with a stalled disk hands over to a healthy follower if three of five voters are healthy", () => {
  const server = leaderOf(s2, s3, s4, s5).appendOwn();
  expect(stall(server, () => syncing(server.match(s2, 2).match(s3, 2).match(s4, 2), s5))).toBe(diskStallTicks);
  expect(server.sent("timeout-now")[0]?.to).not.toBe(s5);
});

test.each<[string, readonly NodeId[], (server: OneServer) => unknown]>([
  ["it is the only voter", [], () => undefined],
  ["it has only one follower", [s2], (server) => server.match(s2, 2)],
  ["one of two followers is down", [s2, s3], (server) => server.match(s2, 2)],
  ["the disk of one of two followers stalls too", [s2, s3], (server) => syncing(server.match(s2, 2), s3)],
])("a leader with a stalled disk does not step down if %s", (_, followers, respond) => {
  const server = leaderOf(...followers).appendOwn();
  expect(stall(server, () => respond(server))).toBeNull();
});

interface Syncs {
  readonly followers?: readonly NodeId[];
  readonly syncTicks?: number;
  readonly followerTicks?: number;
  readonly idleTicks?: number;
  readonly bytes?: number;
  readonly isCheckpointing?: boolean;
}

/** Writes 50 entries, none of whose syncs is long enough for a hang. Returns the number of the one that ends the leadership, or null. */
function crawl(syncs: Syncs): number | null {
  const { followers = [s2, s3], syncTicks = 21, followerTicks = 1, idleTicks = 0, isCheckpointing = false } = syncs;
  const server = leaderOf(...followers);
  for (let nth = 1; nth <= 50; nth++) {
    server.appendOwn(syncs.bytes);
    for (let ticks = 1; ticks <= syncTicks + idleTicks; ticks++) {
      server.tick(1);
      for (const id of followers) server.match(id, ticks >= followerTicks ? nth + 1 : nth);
      if (ticks <= syncTicks && ticks >= diskStallTicks / 5)
        server.step({ type: "disk-stalled", ticks, isCheckpointing });
      if (server.raft.role !== "leader") return nth;
      if (ticks === syncTicks) server.persist();
    }
  }
  return null;
}

test.each<[Syncs, number]>([
  [{}, 3],
  [{ syncTicks: 7 }, 9],
  [{ idleTicks: 11 }, 5],
])("a leader steps down once its slow syncs add up to twice the limit for a hang: %j", (syncs, nth) => {
  expect(crawl(syncs)).toBe(nth);
});

test.each<[string, Syncs]>([
  ["it is the only voter", { followers: [] }],
  ["it has only one follower", { followers: [s2] }],
  ["all disks are equally slow", { followerTicks: 21 }],
  ["the other disks are slow too, although faster", { followerTicks: 8 }],
  ["writes wait for it only half of the time", { idleTicks: 21 }],
  ["its writes are large", { bytes: 2_000_000 }],
  ["a checkpoint is running", { isCheckpointing: true }],
])("a leader with a slow disk stays if %s", (_, syncs) => {
  expect(crawl(syncs)).toBeNull();
});
