import { describe, expect, test } from "vitest";
import { logIndex, type NodeId, nodeId, term } from "../../../../src/core/base/mod.ts";
import { OneServer, s1, s2, s3, s4, s5 } from "./one-server.ts";

const question = (lastLogIndex: number, lastLogTerm: number, leadershipTransfer = false) =>
  ({
    type: "request-vote",
    lastLogIndex: logIndex(lastLogIndex),
    lastLogTerm: term(lastLogTerm),
    leadershipTransfer,
  }) as const;

describe("Figure 2, rules for all servers", () => {
  test.each(["follower", "candidate", "leader"] as const)(
    "a %s that sees a higher term becomes a follower in that term",
    (role) => {
      const server = new OneServer({ term: 1 });
      if (role !== "follower") server.timeOut();
      if (role === "candidate") server.preGrant(s2).save();
      if (role === "leader") server.lead();
      expect(server.raft.role).toBe(role);
      server.append(s2, 9, [0, 0], []);
      expect(server.raft.role).toBe("follower");
      expect(server.raft.currentTerm).toBe(9);
      expect(server.raft.leader).toBe(s2);
    },
  );

  test("a Raft request with a stale term is rejected with the current term, and changes no state", () => {
    const server = new OneServer({ term: 5 });
    server.append(s2, 4, [0, 0], [4]).receive(s3, 4, question(9, 4));
    expect(server.sent("append-entries-response")[0]).toMatchObject({ success: false, term: 5 });
    expect(server.sent("request-vote-response")[0]).toMatchObject({ voteGranted: false, term: 5 });
    expect(server.all("store")).toEqual([]);
    expect(server.all("save-hard-state")).toEqual([]);
  });

  test("a candidate ignores votes from an earlier term", () => {
    const server = new OneServer({ term: 1, voters: [s1, s2, s3, s4, s5] });
    server.timeOut();
    server.preGrant(s2).preGrant(s3).save();
    expect(server.raft.role).toBe("candidate");
    server.receive(s2, 1, { type: "request-vote-response", voteGranted: true });
    server.receive(s3, 1, { type: "request-vote-response", voteGranted: true });
    expect(server.raft.role).toBe("candidate");
  });
});

describe("Figure 2, RequestVote", () => {
  test("a server denies its vote to a candidate with a stale term (rule 1)", () => {
    const server = new OneServer({ term: 3 }).receive(s2, 2, question(0, 0));
    expect(server.sent("request-vote-response")).toMatchObject([{ to: s2, term: 3, voteGranted: false }]);
  });

  test.each([
    ["unset", null, true],
    ["the same candidate", s2, true],
    ["another candidate", s3, false],
  ] as const)(
    "a server votes for at most one candidate per term (rule 2): votedFor is %s",
    (_who, votedFor, granted) => {
      const server = new OneServer({ term: 2, votedFor }).receive(s2, 2, question(0, 0)).save();
      expect(server.sent("request-vote-response")).toMatchObject([{ voteGranted: granted }]);
    },
  );

  // §5.4.1: "the voter denies its vote if its own log is more up-to-date than that of the candidate".
  test.each([
    { own: [1], last: [1, 1], granted: true },
    { own: [1], last: [2, 1], granted: true },
    { own: [1, 1], last: [1, 1], granted: false },
    { own: [1, 1], last: [1, 2], granted: true },
    { own: [1, 2], last: [2, 1], granted: false },
    { own: [1, 2], last: [9, 1], granted: false },
    { own: [], last: [0, 0], granted: true },
  ] as const)(
    "a server votes only for a candidate whose log is at least as up-to-date (rule 2): %o",
    ({ own, last, granted }) => {
      const server = new OneServer({ log: own, term: 3 }).receive(s2, 3, question(last[0], last[1])).save();
      expect(server.sent("request-vote-response")).toMatchObject([{ voteGranted: granted }]);
    },
  );

  test("a server sends its vote only after the vote is on disk", () => {
    const server = new OneServer({ term: 1 }).receive(s2, 2, question(0, 0));
    expect(server.sent("request-vote-response")).toEqual([]);
    expect(server.all("save-hard-state")).toMatchObject([
      { term: 2, votedFor: s2, thenSend: [{ type: "request-vote-response", voteGranted: true }] },
    ]);
  });

  test("a server holds back its responses while its term and vote are being saved", () => {
    const server = new OneServer({ term: 1 }).receive(s2, 2, question(0, 0));
    server.append(s2, 2, [0, 0], []);
    expect(server.sent("append-entries-response")).toEqual([]);
    server.save();
    expect(server.sent("append-entries-response")).toMatchObject([{ success: true, term: 2 }]);
  });
});

describe("Figure 2, rules for followers", () => {
  test("a follower starts an election after a random timeout of one to two times the minimum (§5.2)", () => {
    const waits = new Set<number>();
    for (let entropy = 0; entropy < 100; entropy++) {
      waits.add(new OneServer({ entropy, term: 1 }).tick(3).append(s2, 1, [0, 0], []).timeOut());
    }
    expect([...waits].sort((left, right) => left - right)).toEqual([10, 11, 12, 13, 14, 15, 16, 17, 18, 19]);
  });

  test("a heartbeat from the leader resets a follower's election timer", () => {
    const server = new OneServer({ term: 1 });
    for (let round = 0; round < 20; round++) server.append(s2, 1, [0, 0], []).tick(9);
    expect(server.raft.role).toBe("follower");
  });

  test("granting a vote resets the election timer, but denying one does not", () => {
    const giving = new OneServer({ term: 1 });
    for (let round = 0; round < 20; round++) giving.receive(s2, 2 + round, question(0, 0)).tick(9);
    expect(giving.raft.role).toBe("follower");
    const denying = new OneServer({ log: [1, 1] });
    for (let round = 0; round < 20; round++) denying.receive(s2, 2 + round, question(1, 1)).tick(1);
    expect(denying.all("became").map(({ role }) => role)).toContain("pre-candidate");
  });

  test("a non-voter never starts an election", () => {
    const server = new OneServer({ voters: [s2, s3], nonVoters: [s1] });
    expect(server.timeOut()).toBe(1000);
  });
});

describe("Figure 2, rules for candidates", () => {
  test("a candidate increments its term and saves its own vote before it requests votes from the other voters", () => {
    const server = new OneServer({ term: 4, log: [1, 4], voters: [s1, s2, s3], nonVoters: [s4] });
    server.timeOut();
    server.preGrant(s2);
    expect(server.sent("request-vote")).toEqual([]);
    const [save] = server.all("save-hard-state");
    expect(save).toMatchObject({ term: 5, votedFor: s1 });
    expect(save?.thenSend.map(({ to }) => to)).toEqual([s2, s3]);
    expect(save?.thenSend[0]).toMatchObject({ type: "request-vote", term: 5, lastLogIndex: 2, lastLogTerm: 4 });
  });

  test("a candidate's own vote counts only once it is on disk", () => {
    const server = new OneServer({ voters: [s1, s2] });
    server.timeOut();
    server.preGrant(s2).grant(s2);
    expect(server.raft.role).toBe("candidate");
    server.save().grant(s2);
    expect(server.raft.role).toBe("leader");
  });

  test.each([
    { voters: [s1, s2, s3], grants: [s2], elected: true },
    { voters: [s1, s2, s3, s4], grants: [s2], elected: false },
    { voters: [s1, s2, s3, s4], grants: [s2, s3], elected: true },
    { voters: [s1, s2, s3, s4, s5], grants: [s2], elected: false },
    { voters: [s1, s2, s3, s4, s5], grants: [s2, s2], elected: false },
    { voters: [s1, s2, s3, s4, s5], grants: [s2, s3], elected: true },
  ])("a candidate becomes leader only with votes from a majority: %o", ({ voters, grants, elected }) => {
    const server = new OneServer({ voters });
    server.timeOut();
    for (const voter of voters) if (voter !== s1 && server.raft.role === "pre-candidate") server.preGrant(voter);
    server.save();
    for (const voter of grants) server.grant(voter);
    expect(server.raft.role === "leader").toBe(elected);
  });

  test("a candidate does not count votes from non-voters", () => {
    const server = new OneServer({ voters: [s1, s2, s3], nonVoters: [s4, s5] });
    server.timeOut();
    server.preGrant(s2).save().grant(s4).grant(s5);
    expect(server.raft.role).toBe("candidate");
  });

  test("a candidate becomes a follower on an AppendEntries of its own term", () => {
    const server = new OneServer({ term: 1 });
    server.timeOut();
    server.preGrant(s2).save().append(s3, 2, [0, 0], []);
    expect(server.raft.role).toBe("follower");
    expect(server.raft.leader).toBe(s3);
  });

  test("a candidate steps down if a majority denies its request, and retries after a timeout if no server responds", () => {
    const denied = new OneServer({ term: 1 });
    denied.timeOut();
    denied.preGrant(s2).save();
    for (const voter of [s2, s3]) denied.receive(voter, 2, { type: "request-vote-response", voteGranted: false });
    expect(denied.raft.role).toBe("follower");
    const unheard = new OneServer({ term: 1 });
    unheard.timeOut();
    unheard.preGrant(s2).save().forget().tick(20);
    expect(unheard.raft.role).toBe("pre-candidate");
    expect(unheard.sent("pre-vote").length).toBeGreaterThan(0);
  });

  test("after a split vote, the candidate with the lower ID retries early while the other waits for its timeout", () => {
    const s0 = nodeId("s0");
    const candidateAgainst = (rival: NodeId): OneServer => {
      const server = new OneServer({ voters: [s0, s1, s2], term: 1 });
      server.timeOut();
      return server.preGrant(rival).save().receive(rival, 2, question(0, 0));
    };
    expect(candidateAgainst(s2).tick(5).raft.role).toBe("pre-candidate");
    expect(candidateAgainst(s0).tick(9).raft.role).toBe("candidate");
  });

  test("a single voter becomes leader as soon as its vote is on disk", () => {
    const server = new OneServer({ voters: [s1], nonVoters: [s2] }).save();
    expect(server.raft.role).toBe("leader");
  });
});

describe("thesis §9.6, pre-vote", () => {
  test("a pre-vote is sent in the current term, and changes neither server's term or vote", () => {
    const asking = new OneServer({ term: 3, log: [2] });
    asking.timeOut();
    expect(asking.sent("pre-vote")).toMatchObject([
      { to: s2, term: 3, lastLogIndex: 1, lastLogTerm: 2 },
      { to: s3, term: 3 },
    ]);
    const asked = new OneServer({ term: 3, log: [2], votedFor: s3 });
    asked.receive(s2, 3, { type: "pre-vote", lastLogIndex: logIndex(1), lastLogTerm: term(2) });
    expect(asked.sent("pre-vote-response")).toMatchObject([{ voteGranted: true, proposedTerm: 4, term: 3 }]);
    expect([asking, asked].flatMap((server) => server.all("save-hard-state"))).toEqual([]);
  });

  test("a server denies a pre-vote to a candidate with a less up-to-date log", () => {
    const server = new OneServer({ term: 3, log: [2, 3] });
    server.receive(s2, 3, { type: "pre-vote", lastLogIndex: logIndex(5), lastLogTerm: term(2) });
    expect(server.sent("pre-vote-response")).toMatchObject([{ voteGranted: false }]);
  });

  test("a pre-candidate ignores a pre-vote response for a different proposed term", () => {
    const server = new OneServer({ term: 3 });
    server.timeOut();
    server.receive(s2, 3, { type: "pre-vote-response", proposedTerm: term(3), voteGranted: true });
    expect(server.raft.role).toBe("pre-candidate");
  });
});

describe("thesis §4.2.3, disruptive servers", () => {
  test("a leader, and a follower that heard from it within the minimum election timeout, ignore vote requests", () => {
    const follower = new OneServer({ term: 1 })
      .append(s2, 1, [0, 0], [])
      .tick(9)
      .forget()
      .receive(s3, 7, question(9, 9));
    const leader = new OneServer({ term: 1 }).lead().forget().receive(s3, 7, question(9, 9));
    for (const server of [follower, leader]) {
      expect(server.outputs).toEqual([]);
      expect(server.raft.currentTerm).toBeLessThan(7);
    }
  });

  test("a follower grants votes again once its leader has been silent for the minimum election timeout", () => {
    const server = new OneServer({ term: 1 }).append(s2, 1, [0, 0], []).tick(10).receive(s3, 7, question(9, 9)).save();
    expect(server.sent("request-vote-response")).toMatchObject([{ voteGranted: true }]);
  });

  test("a leader grants its vote and steps down for an election that is part of a leadership transfer", () => {
    const server = new OneServer({ term: 1 })
      .lead()
      .forget()
      .receive(s3, 7, question(9, 9, true))
      .save();
    expect(server.sent("request-vote-response")).toMatchObject([{ voteGranted: true }]);
    expect(server.raft.role).toBe("follower");
  });
});

describe("thesis §6.2, check-quorum", () => {
  test("a leader steps down only when no majority has responded within its lease", () => {
    const server = new OneServer({ voters: [s1, s2, s3, s4, s5] }).lead([s2, s3]);
    for (let round = 0; round < 10; round++) server.tick(5).match(s2, 0).match(s3, 0);
    expect(server.raft.role).toBe("leader");
    server.tick(5).match(s2, 0).tick(6);
    expect(server.raft.role).toBe("follower");
    expect(server.raft.leader).toBeNull();
  });
});

describe("thesis §3.10, TimeoutNow", () => {
  test("TimeoutNow makes a follower start an election immediately, without a pre-vote", () => {
    const server = new OneServer({ term: 1 }).append(s2, 1, [0, 0], []).receive(s2, 1, { type: "timeout-now" }).save();
    expect(server.raft.role).toBe("candidate");
    expect(server.sent("request-vote")).toMatchObject([{ leadershipTransfer: true }, { leadershipTransfer: true }]);
  });

  test("TimeoutNow is ignored if its term is stale or the receiver is a non-voter", () => {
    const old = new OneServer({ term: 3 }).receive(s2, 2, { type: "timeout-now" });
    const none = new OneServer({ term: 3, voters: [s2], nonVoters: [s1] }).receive(s2, 3, { type: "timeout-now" });
    expect([old.raft.role, none.raft.role]).toEqual(["follower", "follower"]);
  });
});
