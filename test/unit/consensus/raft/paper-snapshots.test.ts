import { describe, expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import { OneServer, s2, s3 } from "./one-server.ts";

describe("Raft §7, snapshots", () => {
  const compacted = (found: ConstructorParameters<typeof OneServer>[0] = {}): OneServer => {
    const server = new OneServer({ log: [1, 1, 1, 1], ...found }).lead().persist().match(s2, 5);
    server.step({ type: "compacted", index: logIndex(5) });
    return server.forget();
  };
  const refuse = (server: OneServer, prev: number, hint: number) =>
    server.receive(s3, server.raft.currentTerm, {
      type: "append-entries-response",
      success: false,
      prevLogIndex: logIndex(prev),
      matchIndex: logIndex(0),
      hintIndex: logIndex(hint),
      hintTerm: term(1),
      round: 0,
    });

  test("the leader offers a snapshot to a follower that needs compacted entries, and then resumes replication", () => {
    const server = refuse(compacted(), 5, 2);
    expect(server.sent("install-snapshot")).toMatchObject([
      { to: s3, snapshot: { index: 5, term: 2, configuration: { index: 0 } } },
    ]);
    expect(server.raft.status.peers[1]?.state).toBe("snapshot");
    server.forget().match(s3, 5);
    expect(server.raft.status.peers[1]).toMatchObject({ state: "replicate", matchIndex: 5, nextIndex: 6 });
  });

  test("a follower that answers a heartbeat while it installs a snapshot gets none of the entries that the snapshot covers", () => {
    const server = refuse(compacted().appendOwn().persist().match(s2, 6), 5, 2);
    expect(server.sent("install-snapshot")).toMatchObject([{ snapshot: { index: 6 } }]);
    server.appendOwn().forget();
    server.receive(s3, server.raft.currentTerm, {
      type: "append-entries-response",
      success: true,
      prevLogIndex: logIndex(5),
      matchIndex: logIndex(0),
      hintIndex: logIndex(5),
      hintTerm: term(2),
      round: 0,
    });
    server.receive(s3, server.raft.currentTerm, { type: "install-snapshot-response", matchIndex: logIndex(6) });
    expect(server.sent("append-entries")).toMatchObject([{ to: s3, entries: { first: 7 } }]);
  });

  test("the leader offers no snapshot to a follower that has not responded", () => {
    const server = compacted().tick(3);
    expect(server.sent("install-snapshot")).toEqual([]);
    expect(server.sent("append-entries").filter(({ to }) => to === s3)[0]).toMatchObject({ prevLogIndex: 5 });
  });

  test("during a snapshot transfer the leader sends heartbeats, repeats its offer, and probes again after a failure", () => {
    const server = refuse(compacted({ options: { snapshotRetryTicks: 4 } }), 5, 2).forget();
    for (let at = 0; at < 4; at++) server.tick(1).match(s2, 5);
    expect(server.sent("append-entries").filter(({ to }) => to === s3).length).toBeGreaterThan(0);
    expect(server.sent("install-snapshot")).toHaveLength(1);
    server.step({ type: "snapshot-unsent", to: s3 });
    expect(server.raft.status.peers[1]?.state).toBe("probe");
  });

  const offer = (index: number, of: number, inTerm: number) =>
    ({
      type: "install-snapshot",
      snapshot: {
        index: logIndex(index),
        term: term(of),
        configuration: { index: logIndex(0), configuration: { members: [] } },
      },
      inTerm,
    }) as const;

  test("a follower fetches an offered snapshot once, and acknowledges it only when it is on disk", () => {
    const server = new OneServer({ log: [1, 1] });
    const { inTerm: _, ...message } = offer(7, 3, 3);
    server.receive(s2, 3, message).receive(s2, 3, message).save();
    expect(server.all("fetch-snapshot")).toHaveLength(1);
    server.step({ type: "snapshot-fetched", snapshot: message.snapshot });
    const [restore] = server.all("restore");
    expect(restore?.thenSend).toMatchObject([{ type: "install-snapshot-response", to: s2, matchIndex: 7 }]);
    expect(server.sent("install-snapshot-response")).toEqual([]);
    expect(server.raft.status).toMatchObject({ commitIndex: 7, base: { index: 7, term: 3 }, durableIndex: 0 });
    server.append(s2, 3, [7, 3], [3]);
    expect(server.all("store")).toMatchObject([{ entries: { first: 8 } }]);
  });

  test("a follower whose log already covers an offered snapshot commits up to it without fetching it (Figure 13)", () => {
    const server = new OneServer({ log: [1, 1, 1], term: 2 });
    const { inTerm: _, ...message } = offer(2, 1, 2);
    server.receive(s2, 2, message);
    expect(server.all("fetch-snapshot")).toEqual([]);
    expect(server.all("commit")).toEqual([{ type: "commit", index: 2 }]);
    expect(server.sent("install-snapshot-response")).toMatchObject([{ matchIndex: 2 }]);
  });

  test("a follower retries a failed snapshot fetch at the next offer, and discards a snapshot it no longer needs", () => {
    const server = new OneServer({ log: [1], term: 2 });
    const { inTerm: _, ...message } = offer(3, 2, 2);
    server.receive(s2, 2, message);
    server.step({ type: "snapshot-missed", snapshot: message.snapshot });
    server.receive(s2, 2, message);
    expect(server.all("fetch-snapshot")).toHaveLength(2);
    server.append(s2, 2, [1, 1], [2, 2], 3);
    server.step({ type: "snapshot-fetched", snapshot: message.snapshot });
    expect(server.all("discard-snapshot")).toHaveLength(1);
    expect(server.all("restore")).toEqual([]);
  });
});
