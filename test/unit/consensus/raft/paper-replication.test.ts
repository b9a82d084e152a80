import { describe, expect, test } from "vitest";
import { AssertionError, logIndex, requestId, term } from "../../../../src/core/base/mod.ts";
import type { ReadRequester } from "../../../../src/core/consensus/raft/mod.ts";
import { OneServer, s1, s2, s3, s4, s5 } from "./one-server.ts";

describe("Figure 2, AppendEntries", () => {
  test.each([
    { own: [1], prev: [2, 1], why: "the log is too short" },
    { own: [1, 1], prev: [2, 2], why: "the term differs" },
    { own: [], prev: [1, 1], why: "the log is empty" },
  ] as const)("a follower rejects AppendEntries without a match at prevLogIndex (rule 2): $why", ({ own, prev }) => {
    const server = new OneServer({ log: own, term: 3 }).append(s2, 3, prev, [3]);
    expect(server.sent("append-entries-response")).toMatchObject([{ success: false, prevLogIndex: prev[0] }]);
    expect(server.all("store")).toEqual([]);
  });

  test("a follower truncates conflicting entries and appends the new ones in a single step (rules 3 and 4)", () => {
    const server = new OneServer({ log: [1, 1, 2, 2, 2], term: 3 }).append(s2, 3, [1, 1], [1, 3, 3]);
    const stores = server.all("store");
    expect(stores).toMatchObject([{ truncateFrom: 3, entries: { first: 3, bytes: [10, 10] } }]);
    expect(server.all("truncate")).toEqual([]);
    expect(server.raft.status.last).toEqual({ index: 4, term: 3 });
  });

  test("a delayed AppendEntries with matching entries does not truncate the follower's log (rule 3)", () => {
    const server = new OneServer({ log: [1, 1, 1, 1], term: 1 }).append(s2, 1, [0, 0], [1, 1]);
    expect(server.all("store")).toEqual([]);
    expect(server.raft.status.last.index).toBe(4);
    expect(server.sent("append-entries-response")).toMatchObject([{ success: true, matchIndex: 2 }]);
  });

  test("a follower acknowledges entries only after they are on disk", () => {
    const server = new OneServer({ term: 1 }).append(s2, 1, [0, 0], [1, 1]);
    expect(server.sent("append-entries-response")).toEqual([]);
    expect(server.all("store")[0]?.thenSend).toMatchObject([{ success: true, matchIndex: 2, to: s2 }]);
  });

  test("a follower's response to a duplicate AppendEntries or a heartbeat acknowledges only entries on disk", () => {
    const server = new OneServer({ term: 1 }).append(s2, 1, [0, 0], [1, 1]).append(s2, 1, [0, 0], [1, 1]);
    server.append(s2, 1, [2, 1], []);
    expect(server.sent("append-entries-response")).toMatchObject([{ matchIndex: 0 }, { matchIndex: 0 }]);
    server.persist().forget().append(s2, 1, [2, 1], []);
    expect(server.sent("append-entries-response")).toMatchObject([{ matchIndex: 2 }]);
  });

  test.each([
    { leaderCommit: 1, entries: [1, 1], commit: 1 },
    { leaderCommit: 9, entries: [1, 1], commit: 4 },
    { leaderCommit: 9, entries: [], commit: 2 },
    { leaderCommit: 0, entries: [1], commit: 0 },
  ])(
    "a follower commits up to min(leaderCommit, index of last new entry) (rule 5): %o",
    ({ leaderCommit, entries, commit }) => {
      const server = new OneServer({ log: [1, 1, 1, 1, 1] }).append(s2, 1, [2, 1], entries, leaderCommit);
      expect(server.raft.commitIndex).toBe(commit);
    },
  );

  test("an AppendEntries that conflicts with a committed entry fails an assertion", () => {
    const server = new OneServer({ log: [1, 1], commit: 2 });
    expect(() => server.append(s2, 2, [1, 1], [2])).toThrow(AssertionError);
  });

  test("an AppendEntries from a second leader of the same term fails an assertion", () => {
    const server = new OneServer({ term: 1 }).append(s2, 1, [0, 0], []);
    expect(() => server.append(s3, 1, [0, 0], [])).toThrow(AssertionError);
  });
});

describe("§5.3, backtracking by whole terms", () => {
  // Terms of the follower's log, terms of the leader's, and the last common index.
  test.each([
    { follower: [1, 1, 1], leader: [1, 1, 1, 4, 4, 5, 5], common: 3 },
    { follower: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3], leader: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6], common: 3 },
    { follower: [1, 1, 1, 4, 4, 4, 4], leader: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6], common: 5 },
    { follower: [], leader: [1, 2, 3, 4, 5], common: 0 },
    { follower: [1, 2, 3, 4, 5, 6], leader: [1, 7, 7, 7, 7, 7, 7], common: 1 },
  ])(
    "the leader finds the last common entry with about one probe per term: $follower against $leader",
    ({ follower, leader, common }) => {
      const behind = new OneServer({ log: follower, term: 8 });
      const leading = new OneServer({ log: leader, term: 8 }).lead();
      let questions = 0;
      let found: number | null = null;
      for (
        let at = leading.sent("append-entries").findLast(({ to }) => to === s2);
        at !== undefined && found === null;
      ) {
        questions++;
        behind.forget().append(s2, 9, [at.prevLogIndex, at.prevLogTerm], []).save();
        const [answer] = behind.sent("append-entries-response");
        expect(answer).toBeDefined();
        if (answer === undefined) break;
        if (answer.success) found = at.prevLogIndex;
        leading.forget().receive(s2, 9, { ...answer });
        at = leading.sent("append-entries").findLast(({ to }) => to === s2);
      }
      expect(found).toBe(common);
      const terms = new Set([...follower, ...leader]).size;
      expect(questions).toBeLessThanOrEqual(terms + 1);
    },
  );
});

describe("Figure 2, rules for leaders", () => {
  test("a new leader sends heartbeats to every server immediately, and repeats them when idle", () => {
    const server = new OneServer();
    server.timeOut();
    server.preGrant(s2).save().forget().grant(s2);
    expect(server.sent("append-entries")).toMatchObject([{ to: s2 }, { to: s3 }]);
    server.forget().tick(1);
    expect(server.sent("append-entries")).toEqual([]);
    server.tick(1);
    expect(server.sent("append-entries").map(({ entries }) => entries.bytes.length)).toEqual([0, 0]);
  });

  test("a new leader first appends a no-op entry of its term (§8)", () => {
    const server = new OneServer({ log: [1, 1] });
    server.timeOut();
    server.preGrant(s2).save().grant(s2);
    expect(server.all("append-own")).toMatchObject([{ term: 2, configuration: null }]);
  });

  test("a leader sends entries before they are on its own disk, but counts itself only afterwards (thesis §10.2.1)", () => {
    const server = new OneServer().begin().appendOwn(3);
    expect(server.sent("append-entries")).toMatchObject([
      { to: s2, prevLogIndex: 1, entries: { first: 2, bytes: [3] } },
      { to: s3 },
    ]);
    server.match(s2, 2);
    expect(server.raft.commitIndex).toBe(1);
    server.persist();
    expect(server.raft.commitIndex).toBe(2);
  });

  test("an entry commits once a majority of followers has it on disk, even before the leader does", () => {
    const server = new OneServer().begin().appendOwn(3).match(s2, 2).match(s3, 2);
    expect(server.all("commit")).toEqual([{ type: "commit", index: 2 }]);
  });

  test.each([
    { voters: [s1, s2], matched: { s2: 1 }, commit: 0 },
    { voters: [s1, s2, s3, s4], matched: { s2: 2 }, commit: 0 },
    { voters: [s1, s2, s3, s4], matched: { s2: 2, s3: 2 }, commit: 2 },
    { voters: [s1, s2, s3, s4, s5], matched: { s2: 3, s3: 2 }, commit: 2 },
  ])("a leader commits the highest index that a majority of the voters has: %o", ({ voters, matched, commit }) => {
    const others = voters.filter((voter) => voter !== s1);
    const server = new OneServer({ voters, log: [1] }).lead(others).appendOwn().persist();
    for (const [id, index] of Object.entries(matched)) server.match(id as typeof s1, index);
    expect(server.raft.commitIndex).toBe(commit);
  });

  test("a leader does not commit entries of earlier terms by counting replicas (§5.4.2)", () => {
    const server = new OneServer({ log: [1, 2, 2] }).lead().match(s2, 3).match(s3, 3);
    expect(server.raft.commitIndex).toBe(0);
    server.match(s2, 4).match(s3, 4);
    expect(server.raft.commitIndex).toBe(4);
  });

  test("non-voters receive entries but don't count toward a commit", () => {
    const server = new OneServer({ voters: [s1, s2, s3], nonVoters: [s4, s5] })
      .lead()
      .persist()
      .match(s4, 1)
      .match(s5, 1);
    expect(server.sent("append-entries").some(({ to }) => to === s4)).toBe(true);
    expect(server.raft.commitIndex).toBe(0);
  });

  test("the leader sends a new commit index to idle followers at the next tick", () => {
    const server = new OneServer().begin().appendOwn().persist().match(s2, 2).forget().tick(1);
    expect(server.sent("append-entries")).toMatchObject([
      { to: s2, leaderCommit: 2, entries: { bytes: [] } },
      { to: s3 },
    ]);
    server.forget().match(s2, 2).match(s3, 2).tick(1);
    expect(server.sent("append-entries")).toEqual([]);
  });
});

describe("thesis §10.2.1, pipelining", () => {
  test("the leader pipelines AppendEntries only up to the window's message and byte limits", () => {
    const byNumber = new OneServer({ options: { windowMessagesMax: 3, messageEntriesMax: 2 } }).begin();
    for (let at = 0; at < 20; at++) byNumber.appendOwn(1);
    expect(byNumber.raft.status.peers).toMatchObject([{ windowMessages: 3 }, { windowMessages: 3 }]);
    const byBytes = new OneServer({ options: { windowBytesMax: 100, messageBytesMax: 50 } }).begin();
    for (let at = 0; at < 20; at++) byBytes.appendOwn(30);
    expect(byBytes.raft.status.peers[0]?.windowBytes).toBe(120);
  });

  test("an entry larger than the message and window limits is still sent, in a message of its own", () => {
    const server = new OneServer({ options: { windowBytesMax: 100, messageBytesMax: 50 } })
      .begin()
      .appendOwn(1000)
      .appendOwn(1);
    expect(server.sent("append-entries").filter(({ to }) => to === s2)).toMatchObject([{ entries: { bytes: [1000] } }]);
    server.match(s2, 2);
    expect(server.sent("append-entries").at(-1)).toMatchObject({ to: s2, entries: { bytes: [1] } });
  });

  test("a rejected AppendEntries makes the leader probe from the last match, but a stale rejection is ignored", () => {
    const server = new OneServer().begin().appendOwn().appendOwn();
    const refusal = (prev: number, hint: number) =>
      ({
        type: "append-entries-response",
        success: false,
        prevLogIndex: logIndex(prev),
        matchIndex: logIndex(0),
        hintIndex: logIndex(hint),
        hintTerm: term(1),
        round: 0,
      }) as const;
    server.receive(s2, 1, refusal(1, 0));
    expect(server.raft.status.peers[0]).toMatchObject({ state: "replicate", nextIndex: 4 });
    server.receive(s2, 1, refusal(2, 1));
    expect(server.raft.status.peers[0]).toMatchObject({ state: "probe", nextIndex: 2, windowMessages: 0 });
    server.forget().match(s2, 1);
    expect(server.sent("append-entries")).toMatchObject([{ prevLogIndex: 1, entries: { bytes: [0, 0] } }]);
  });
});

describe("thesis §6.4, ReadIndex", () => {
  const read = (server: OneServer, number: number) =>
    server.step({ type: "read", request: requestId(number), requester: null });
  const ask = (server: OneServer, number: number, requester: ReadRequester) =>
    server.step({ type: "read", request: requestId(number), requester });

  test("a linearizable read is confirmed only by a heartbeat round that started after it arrived", () => {
    const server = new OneServer().begin();
    read(server, 1);
    server.match(s2, 1, 0);
    expect(server.all("readable")).toEqual([]);
    server.match(s2, 1, 1);
    expect(server.all("readable")).toEqual([{ type: "readable", request: 1, index: 1 }]);
  });

  test("a rejected AppendEntries of the current term still confirms leadership for a linearizable read", () => {
    const server = new OneServer().begin();
    read(server, 1);
    server.receive(s2, 1, {
      type: "append-entries-response",
      success: false,
      prevLogIndex: logIndex(1),
      matchIndex: logIndex(0),
      hintIndex: logIndex(0),
      hintTerm: term(0),
      round: 1,
    });
    expect(server.all("readable")).toHaveLength(1);
  });

  test("linearizable reads that arrive during a heartbeat round share the next round", () => {
    const server = new OneServer().begin();
    for (let number = 1; number <= 5; number++) read(server, number);
    server.match(s2, 1, 1);
    expect(server.all("readable").map(({ request }) => request)).toEqual([1]);
    server.match(s3, 1, 2);
    expect(server.all("readable").map(({ request }) => request)).toEqual([1, 2, 3, 4, 5]);
    expect(server.sent("append-entries").map(({ round }) => round)).toEqual([1, 1, 2]);
  });

  test("later ReadIndex rounds contact only the fastest majority, and all followers again periodically", () => {
    const server = new OneServer({ voters: [s1, s2, s3, s4, s5] }).begin();
    const asked = () => {
      const to = server.sent("append-entries").map((message) => message.to);
      server.forget();
      return to;
    };
    server.forget();
    read(server, 1);
    expect(asked()).toEqual([s2, s3, s4, s5]);
    server.match(s4, 1, 1).match(s3, 1, 1).match(s5, 1, 1).forget();
    for (let round = 2; round <= 65; round++) {
      read(server, round);
      expect(asked()).toEqual([s3, s4]);
      server.match(s3, 1, round).match(s4, 1, round);
      expect(server.all("readable")).toHaveLength(1);
      server.forget();
    }
    read(server, 66);
    expect(asked()).toEqual([s2, s3, s4, s5]);
  });

  test("a ReadIndex round falls back to other followers if the preferred one does not respond within a tick", () => {
    const server = new OneServer().begin();
    read(server, 1);
    server.match(s2, 1, 1).forget();
    read(server, 2);
    expect(server.sent("append-entries").map(({ to }) => to)).toEqual([s2]);
    server.tick(2);
    expect(server.sent("append-entries").map(({ to }) => to)).toContain(s3);
    server.match(s3, 1, 2).forget();
    read(server, 3);
    expect(server.sent("append-entries").map(({ to }) => to)).toEqual([s3]);
  });

  test("a linearizable read on a new leader waits until the term's no-op commits", () => {
    const server = new OneServer({ log: [1, 1] }).lead().persist();
    read(server, 1);
    server.match(s2, 2, 0).match(s2, 2, 1);
    expect(server.all("readable")).toEqual([]);
    server.match(s2, 3, 0).match(s2, 3, 1);
    expect(server.all("readable")).toEqual([{ type: "readable", request: 1, index: 3 }]);
  });

  test("a single voter confirms a linearizable read immediately, even if there are non-voters", () => {
    const server = new OneServer({ voters: [s1], nonVoters: [s2] }).save().appendOwn().persist();
    read(server, 1);
    expect(server.outputs.at(-1)).toEqual({ type: "readable", request: 1, index: 1 });
  });

  test("in a three-node cluster, a follower's ReadIndex request itself confirms leadership without a heartbeat round", () => {
    const server = new OneServer().begin();
    ask(server, 1, { id: s2, term: term(1) });
    expect(server.all("readable")).toEqual([{ type: "readable", request: 1, index: 1 }]);
    expect(server.sent("append-entries").filter(({ round }) => round > 0)).toEqual([]);
  });

  test("the leader sends its commit index to a follower that requests a read index, unless it has already sent it", () => {
    const server = new OneServer().begin().appendOwn().persist().match(s2, 2);
    server.forget();
    ask(server, 1, { id: s2, term: term(1) });
    expect(server.sent("append-entries").map(({ to, leaderCommit }) => [to, leaderCommit])).toEqual([[s2, 2]]);
    server.forget();
    ask(server, 2, { id: s2, term: term(1) });
    expect(server.all("readable")).toEqual([{ type: "readable", request: 2, index: 2 }]);
    expect(server.sent("append-entries")).toEqual([]);
  });

  test.each([
    ["in an earlier term", {}, { id: s2, term: term(0) }],
    ["in a later term", {}, { id: s2, term: term(2) }],
    ["a non-voter", { nonVoters: [s4] }, { id: s4, term: term(1) }],
    ["one of five voters", { voters: [s1, s2, s3, s4, s5] }, { id: s2, term: term(1) }],
    ["the leader itself", {}, { id: s1, term: term(1) }],
  ])("a ReadIndex request needs a heartbeat round if the requester is %s", (_, found, requester) => {
    const server = new OneServer(found).begin();
    ask(server, 1, requester);
    expect(server.all("readable")).toEqual([]);
    server.match(s2, 1, 1).match(s3, 1, 1);
    expect(server.all("readable")).toHaveLength(1);
  });

  test("a follower's ReadIndex request to a new leader waits until the term's no-op commits", () => {
    const server = new OneServer({ log: [1, 1] }).lead().persist();
    ask(server, 1, { id: s2, term: term(2) });
    expect(server.all("readable")).toEqual([]);
  });

  test("linearizable reads are rejected when the read queue is full and when leadership is lost", () => {
    const server = new OneServer({ options: { readsWaitingMax: 2 } });
    read(server, 1);
    server.begin();
    for (const number of [2, 3, 4]) read(server, number);
    server.append(s3, 9, [1, 1], []);
    expect(server.all("refused").map(({ request, reason }) => [request, reason])).toEqual([
      [4, "too many reads"],
      [2, "leadership lost"],
      [3, "leadership lost"],
    ]);
  });
});

describe("a leader that steps down", () => {
  test("a deposed leader truncates entries that storage has not yet reported to Raft, and ignores their late reports", () => {
    const server = new OneServer().begin().append(s2, 5, [1, 1], []);
    expect(server.all("truncate")).toMatchObject([{ from: 2, epoch: 1 }]);
    server.raft.step({
      type: "appended",
      epoch: 0 as never,
      entries: { first: logIndex(2), runs: [{ first: logIndex(2), term: term(1) }], bytes: [1], configurations: [] },
    });
    expect(server.raft.status.last.index).toBe(1);
    server.append(s2, 5, [1, 1], [5]);
    server.raft.step({ type: "persisted", epoch: 0 as never, index: logIndex(2) });
    expect(server.raft.status.durableIndex).toBe(1);
  });
});
