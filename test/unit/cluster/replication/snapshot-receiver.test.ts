import { expect, test } from "vitest";
import { type LogIndex, logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { SnapshotReceiver } from "../../../../src/core/cluster/replication/snapshot-receiver.ts";
import type { AppendEntries, InstallSnapshot } from "../../../../src/core/consensus/raft/mod.ts";
import type { EntryPayload, PeerNetwork } from "../../../../src/core/peers/transport/mod.ts";
import type { ImageEntry } from "../../../../src/core/storage/files/mod.ts";
import type { ToBackground } from "../../../../src/core/storage/work/mod.ts";
import { compression } from "../../../../src/runtime/shared/compression.ts";

const n1 = nodeId("n1");

/** A message with one entry: a loaded database. */
function loadAt(index: number): [AppendEntries, EntryPayload] {
  const message: AppendEntries = {
    type: "append-entries",
    from: n1,
    to: nodeId("n2"),
    term: term(3),
    prevLogIndex: logIndex(index - 1),
    prevLogTerm: term(3),
    entries: {
      first: logIndex(index),
      runs: [{ first: logIndex(index), term: term(3) }],
      bytes: [10],
      configurations: [],
    },
    leaderCommit: logIndex(0),
    round: 0,
  };
  const image = { index: logIndex(index), file: `image-${index}`, pageSize: 4096, pageCount: 1, checksum: 1n };
  return [message, { bytes: new Uint8Array(10), images: [image] }];
}

const offerOf = (from: string, index: number, leaderTerm = 3) =>
  ({ type: "install-snapshot", from, term: leaderTerm, snapshot: { index, term: 3 } }) as InstallSnapshot;

/** A node whose log ends at `lastIndex`. */
class Follower {
  lastIndex: LogIndex;
  readonly #sent: ToBackground[] = [];
  /** The address of each request for pages so far. None gets through. */
  readonly called: string[] = [];
  readonly dispatched: string[] = [];
  readonly receiver: SnapshotReceiver;

  constructor(lastIndex: number) {
    this.lastIndex = logIndex(lastIndex);
    this.receiver = new SnapshotReceiver(
      {
        clock: { nowMs: () => 0, monotonicMs: () => 0 },
        timers: { soon: () => undefined, after: () => () => undefined },
        compression,
        network: {
          call: (async (address: string, name: string) => {
            if (name === "snapshot-describe") return { type: "answered", value: { pageSize: 4096, pageCount: 1 } };
            if (name.endsWith("-ask")) this.called.push(address);
            return { type: "unsent", reason: "connection refused" };
          }) as PeerNetwork["call"],
        },
        addressOf: (id) => `${id}:4002`,
      },
      {
        continuesLog: ({ prevLogIndex }) => prevLogIndex <= this.lastIndex,
        toBackground: (message) => this.#sent.push(message),
        dispatch: ({ type }) => this.dispatched.push(type),
        log: () => undefined,
      },
    );
  }

  requestPages(id: number): Promise<void> {
    this.receiver.receive({ type: "fetch-ask", id, ask: { first: 1, hashes: new BigUint64Array() }, busyMs: 0 });
    return new Promise((resolve) => setImmediate(resolve));
  }

  /** Index of the loaded database of each download so far. */
  get begun(): readonly number[] {
    return this.#sent.flatMap((message) =>
      message.type === "fetch-begin" ? [(message.shape as ImageEntry).index] : [],
    );
  }
}

test("a follower downloads the database files of two log entries that load a database one at a time, in log order", () => {
  const follower = new Follower(24);
  const { receiver } = follower;
  const [first, second] = [loadAt(25), loadAt(40)];
  for (const [message, batch] of [first, second, first, second])
    expect(receiver.bodiesFor(message, batch)).toBeUndefined();
  expect(follower.begun).toEqual([25]);
  const image = { file: "fetched-1", pageSize: 4096, pageCount: 1, checksum: 1n };
  receiver.receive({ type: "fetch-done", id: 1, image });
  expect(receiver.takeBodies(receiver.bodiesFor(...first)).images).toEqual([image]);
  follower.lastIndex = logIndex(39);
  expect(receiver.bodiesFor(...second)).toBeUndefined();
  expect(follower.begun).toEqual([25, 40]);
});

test("a follower gets a loaded database from the new leader as soon as the old one fails to send it", async () => {
  const follower = new Follower(24);
  const { receiver } = follower;
  const [ofOldLeader, batch] = loadAt(25);
  const ofNewLeader = { ...ofOldLeader, from: nodeId("n3"), term: term(4) };
  for (const message of [ofOldLeader, ofNewLeader]) receiver.bodiesFor(message, batch);
  await follower.requestPages(1);
  receiver.bodiesFor(ofOldLeader, batch);
  expect(follower.begun).toEqual([25]);

  receiver.bodiesFor(ofNewLeader, batch);
  await follower.requestPages(2);
  expect(follower.called).toEqual(["n1:4002", "n3:4002"]);
  receiver.bodiesFor(ofOldLeader, batch);
  expect(follower.begun).toEqual([25, 25]);
});

test("a follower continues a snapshot's download at a new leader that offers the same one", async () => {
  const follower = new Follower(0);
  await follower.receiver.download(n1, offerOf("n1", 25).snapshot, null, () => undefined);
  for (const offer of [offerOf("n1", 25), offerOf("n4", 24, 4), offerOf("n3", 25, 5), offerOf("n1", 25)]) {
    follower.receiver.bodiesFor(offer, null);
    await follower.requestPages(1);
  }
  expect(follower.called).toEqual(["n1:4002", "n1:4002", "n3:4002", "n3:4002"]);
});

test("Raft hears only of the last download if it asks for a snapshot twice, as it may after a recovery", async () => {
  const { receiver, dispatched } = new Follower(0);
  for (const { from, snapshot } of [offerOf("n1", 25), offerOf("n3", 25, 4)]) {
    receiver.fetchSnapshot(from, snapshot);
    await new Promise(setImmediate);
  }
  expect(dispatched).toEqual([]);
  receiver.receive({ type: "fetch-failed", id: 2, reason: "the disk is full" });
  expect(dispatched).toEqual(["snapshot-missed"]);
});
