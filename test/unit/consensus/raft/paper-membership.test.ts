import { describe, expect, test } from "vitest";
import { logIndex, nodeId, requestId, term } from "../../../../src/core/base/mod.ts";
import { type ConfigurationChange, configuration } from "../../../../src/core/consensus/raft/mod.ts";
import { OneServer, rangeOfTerms, s1, s2, s3, s4 } from "./one-server.ts";

const put = (id: typeof s1, voter = true, address = ""): ConfigurationChange => ({
  type: "put",
  member: { id, address, voter },
});
const remove = (id: typeof s1): ConfigurationChange => ({ type: "remove", id });
const change = (server: OneServer, number: number, what: ConfigurationChange) =>
  server.step({ type: "change", request: requestId(number), change: what });
const reasons = (server: OneServer) => server.all("refused").map(({ request, reason }) => [request, reason]);
const membersOf = (server: OneServer) =>
  server.raft.status.latest.configuration.members.map(({ id, voter }) => (voter ? id : `${id}*`));

describe("thesis §4.1, one server at a time", () => {
  test("a membership change takes effect when it is appended, and completes when it commits", () => {
    const server = new OneServer().begin();
    change(server, 1, put(s4, false));
    expect(membersOf(server)).toEqual([s1, s2, s3]);
    server.appendConfiguration();
    expect(membersOf(server)).toEqual([s1, s2, s3, "s4*"]);
    expect(server.all("completed")).toEqual([]);
    server.persist().match(s2, 2);
    expect(server.all("completed")).toEqual([{ type: "completed", request: 1 }]);
  });

  test("adding a fourth voter commits only with the new majority of three", () => {
    const server = new OneServer({ voters: [s1, s2, s3], nonVoters: [s4] }).begin();
    server.match(s4, 1);
    change(server, 1, put(s4));
    server.appendConfiguration().persist().match(s2, 2);
    expect(server.all("completed")).toEqual([]);
    server.match(s3, 2);
    expect(server.all("completed")).toHaveLength(1);
  });

  test("removing one of two voters commits as soon as the entry is on the leader's disk", () => {
    const server = new OneServer({ voters: [s1, s2] }).begin([s2]);
    change(server, 1, remove(s2));
    server.appendConfiguration();
    expect(server.all("completed")).toEqual([]);
    server.persist();
    expect(server.all("completed")).toHaveLength(1);
  });

  test("truncating an uncommitted membership change restores the previous configuration", () => {
    const server = new OneServer().begin();
    change(server, 1, remove(s3));
    server.appendConfiguration();
    server.append(s2, 5, [1, 1], [5]);
    expect(membersOf(server)).toEqual([s1, s2, s3]);
    expect(server.all("undecided")).toEqual([{ type: "undecided", request: 1 }]);
    expect(server.all("configured").at(-1)?.latest.index).toBe(0);
  });

  test("a leader that removes itself steps down at the next tick if no majority of the remaining voters responds", () => {
    const server = new OneServer({ options: { heartbeatTicks: 5, commitTicks: 5 } }).begin();
    for (let ticks = 0; ticks < 12; ticks++) server.tick(1).match(s2, 1);
    change(server, 1, remove(s1));
    server.appendConfiguration();
    expect(server.raft.role).toBe("leader");
    expect(server.raft.ticksAtOnce).toBe(1);
    expect(server.tick(1).raft.role).toBe("follower");
  });

  test("a follower uses the newest configuration in its log, even if it is uncommitted", () => {
    const server = new OneServer({ term: 1 });
    const built = configuration([{ id: s2, address: "", voter: true }]);
    if (!built.ok) throw new Error(built.error);
    const entries = { ...rangeOfTerms(1, [1]), configurations: [{ index: logIndex(1), configuration: built.value }] };
    server.receive(s2, 1, {
      type: "append-entries",
      prevLogIndex: logIndex(0),
      prevLogTerm: term(0),
      entries,
      leaderCommit: logIndex(0),
      round: 0,
    });
    expect(membersOf(server)).toEqual([s2]);
  });

  test("a membership change is rejected on a follower, before the no-op commits, during another, or if no voter remains", () => {
    const server = new OneServer();
    change(server, 1, remove(s3));
    server.lead();
    change(server, 2, remove(s3));
    server.persist().match(s2, 1).match(s3, 1);
    change(server, 3, remove(s3));
    change(server, 4, remove(s2));
    server.appendConfiguration().persist().match(s2, 2);
    change(server, 5, remove(s2));
    server.appendConfiguration().persist();
    change(server, 6, remove(s1));
    change(server, 7, put(s1, false));
    expect(reasons(server)).toEqual([
      [1, "not leader"],
      [2, "term not begun"],
      [4, "configuration change in progress"],
      [6, "no voter left"],
      [7, "no voter left"],
    ]);
    expect(server.all("completed").map(({ request }) => request)).toEqual([3, 5]);
  });

  test("a no-op membership change completes immediately, while an address change appends an entry", () => {
    const server = new OneServer().begin();
    change(server, 1, put(s2));
    change(server, 2, remove(nodeId("nobody")));
    expect(server.all("completed").map(({ request }) => request)).toEqual([1, 2]);
    change(server, 3, put(s2, true, "elsewhere:1"));
    expect(server.all("append-own")).toHaveLength(1);
  });

  test("a membership change is rejected during a leadership transfer", () => {
    const server = new OneServer().begin();
    server.step({ type: "transfer", request: requestId(1), target: s2 });
    change(server, 2, remove(s3));
    expect(reasons(server)).toEqual([[2, "leadership transfer in progress"]]);
  });
});

describe("thesis §4.2.1, catching up new servers", () => {
  test("a new voter is added only after a catch-up round that is shorter than an election timeout", () => {
    const server = new OneServer({ log: [1, 1, 1] }).lead().persist().match(s2, 4).match(s3, 4).forget();
    change(server, 1, put(s4));
    expect(server.all("configured")).toMatchObject([{ joining: { id: s4 } }]);
    expect(server.sent("append-entries").map(({ to }) => to)).toEqual([s4]);
    expect(membersOf(server)).toEqual([s1, s2, s3]);
    // The first round takes longer than an election timeout. Another entry is appended in the meantime.
    server.match(s4, 0).appendOwn();
    for (let at = 0; at < 12; at++) server.tick(1).match(s4, 3).match(s2, 5);
    server.match(s4, 4);
    expect(server.all("append-own")).toEqual([]);
    server.match(s4, 5);
    expect(
      server
        .all("append-own")
        .at(-1)
        ?.configuration?.members.map(({ id }) => id),
    ).toEqual([s1, s2, s3, s4]);
  });

  test("a new voter that does not catch up within the round limit is rejected and no longer replicated to", () => {
    const server = new OneServer({ options: { catchUpRoundsMax: 2 } }).begin();
    change(server, 1, put(s4));
    server.match(s4, 0);
    for (let round = 0; round < 2; round++) {
      server.appendOwn();
      for (let at = 0; at < 12; at++)
        server
          .tick(1)
          .match(s2, 2 + round)
          .match(s3, 1)
          .match(s4, round);
      server.match(s4, 1 + round);
    }
    expect(reasons(server)).toEqual([[1, "new voter did not catch up"]]);
    expect(server.raft.status.peers.map(({ id }) => id)).toEqual([s2, s3]);
  });

  test("promoting an unresponsive non-voter fails, and it remains a non-voting member", () => {
    const server = new OneServer({ nonVoters: [s4], options: { catchUpSilenceTicks: 30 } }).begin();
    server.match(s4, 1);
    for (let at = 0; at < 11; at++) server.tick(1).match(s2, 1);
    change(server, 1, put(s4));
    for (let at = 0; at < 31; at++) server.tick(1).match(s2, 1);
    expect(reasons(server)).toEqual([[1, "new voter did not catch up"]]);
    expect(membersOf(server)).toEqual([s1, s2, s3, "s4*"]);
    expect(server.raft.status.peers).toHaveLength(3);
  });

  test("adding a voter fails definitively if leadership is lost while it catches up", () => {
    const server = new OneServer().begin();
    change(server, 1, put(s4));
    server.append(s2, 5, [1, 1], []);
    expect(reasons(server)).toEqual([[1, "leadership lost"]]);
    expect(server.all("undecided")).toEqual([]);
  });
});

describe("thesis §4.2.2, removing the leader", () => {
  test("a leader that removes itself does not count toward the majority, and steps down once the removal commits", () => {
    const server = new OneServer().begin();
    change(server, 1, remove(s1));
    server.appendConfiguration().persist().match(s2, 2);
    expect(server.raft.role).toBe("leader");
    server.match(s3, 2);
    expect(server.raft.role).toBe("follower");
    expect(server.all("completed")).toHaveLength(1);
    expect(server.sent("timeout-now")).toMatchObject([{ to: s2 }]);
    expect(server.forget().timeOut()).toBe(1000);
  });

  test("a server whose own removal is uncommitted can still be elected by the remaining voters", () => {
    const server = new OneServer({ voters: [s1, s2] }).begin([s2]);
    change(server, 1, remove(s1));
    server.appendConfiguration().persist().tick(11);
    expect(server.raft.role).toBe("follower");
    server.timeOut();
    expect(server.raft.role).toBe("pre-candidate");
    server.preGrant(s2).save();
    expect(server.raft.role).toBe("candidate");
    server.grant(s2);
    expect(server.raft.role).toBe("leader");
  });
});

describe("thesis §3.10, leadership transfer", () => {
  const transfer = (server: OneServer, target: typeof s1 | null) =>
    server.step({ type: "transfer", request: requestId(9), target });

  test("a leadership transfer picks the most up-to-date voter, and sends TimeoutNow once it has caught up", () => {
    const server = new OneServer().begin().appendOwn().appendOwn().match(s3, 2).match(s2, 1).forget();
    transfer(server, null);
    expect(server.sent("timeout-now")).toEqual([]);
    expect(server.all("admit")).toEqual([{ type: "admit", writes: "transferring" }]);
    server.match(s3, 3);
    expect(server.sent("timeout-now")).toMatchObject([{ to: s3 }]);
  });

  test("a leadership transfer completes when the target is leader, or times out and reopens writes", () => {
    const won = new OneServer().begin();
    transfer(won, s2);
    won.receive(s2, 2, {
      type: "request-vote",
      lastLogIndex: logIndex(1),
      lastLogTerm: term(1),
      leadershipTransfer: true,
    });
    expect(won.all("completed")).toEqual([]);
    won.append(s2, 2, [1, 1], []);
    expect(won.all("completed")).toEqual([{ type: "completed", request: 9 }]);
    const lost = new OneServer().begin();
    transfer(lost, s2);
    for (let at = 0; at < 10; at++) lost.tick(1).match(s3, 1);
    expect(reasons(lost)).toEqual([[9, "leadership transfer timeout"]]);
    expect(lost.all("admit").map(({ writes }) => writes)).toEqual(["transferring", "open"]);
  });

  test("a leader resends TimeoutNow while a leadership transfer is pending", () => {
    const server = new OneServer().begin();
    transfer(server, s2);
    server.tick(6);
    expect(server.sent("timeout-now").length).toBeGreaterThan(2);
  });
});
