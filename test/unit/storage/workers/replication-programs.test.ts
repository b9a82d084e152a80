import { expect, test } from "vitest";
import { type LogIndex, logIndex, term } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import type { EntryBatch } from "../../../../src/core/storage/files/mod.ts";
import { countAppend, type FromEngine, packRequests, type ToEngine } from "../../../../src/core/storage/work/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { makeImage } from "../background/image-fixture.ts";
import { type Ask, resultText, sqlite } from "../writer/group-fixture.ts";
import { SmallNode } from "./small-node.ts";

const passing = ["want-spare", "logged"];

/** Sends a message to the engine and waits for its reply. */
async function tell<Type extends FromEngine["type"]>(
  node: SmallNode,
  message: ToEngine,
  type: Type,
): Promise<Extract<FromEngine, { type: Type }>> {
  node.engine.post(message);
  return node.engine.next(type, ...passing);
}

/** An engine that has nothing in its log yet. */
async function emptyNode(): Promise<SmallNode> {
  const node = await SmallNode.startInMemory();
  await tell(node, { type: "truncate-from", jobId: 0, from: logIndex(1) }, "truncated");
  node.committed = logIndex(0);
  return node;
}

async function append(
  node: SmallNode,
  { first, bytes }: EntryBatch,
  truncateFrom: LogIndex | null = null,
): Promise<void> {
  const message = { type: "append-entries", jobId: 5, truncateFrom, from: first, bytes, images: [] } as const;
  const appended = await tell(node, message, "appended");
  if (truncateFrom !== null) node.frames = node.frames.filter(({ index }) => index < truncateFrom);
  node.frames.push(...appended.frames);
  node.committed = appended.lastIndex;
}

const query = (sql: string): Ask => ({ endpoint: "query", sql: [sql] });

async function ask(node: SmallNode, sql: string): Promise<string> {
  const [result] = await node.read(await node.reader(), [node.request(query(sql))]);
  return result === undefined ? "" : resultText(result);
}

async function entriesFrom(node: SmallNode, from: number): Promise<EntryBatch | null> {
  const message = {
    type: "read-entries",
    jobId: 1,
    from: logIndex(from),
    through: node.committed,
    bytesMax: 1e7,
  } as const;
  return (await tell(node, message, "entries")).entries;
}

test("a write that changes nothing appends a log entry in a cluster, but not on a single node", async () => {
  const node = await SmallNode.startInMemory();
  await node.execute({ sql: ["CREATE TABLE t(x)"] });
  const run = async (...sql: string[]) => {
    const { packed: requests } = packRequests([node.request({ sql })]);
    return (await tell(node, { type: "run-group", jobId: 9, term: term(1), requests }, "executed")).lastIndex;
  };
  expect(await run("UPDATE t SET x = 1")).toBe(2);
  node.engine.post({ type: "share-entries", isOn: true });
  expect(await run("UPDATE t SET x = 1")).toBe(3);
  expect(await run("INSERT INTO nowhere VALUES(1)")).toBe(4);
  expect(await run("INSERT INTO t VALUES(1)")).toBe(5);
});

test("entries replicate between engine threads, and an old leader's extra entries are replaced after a failover", async () => {
  const leader = await SmallNode.startInMemory();
  const follower = await emptyNode();
  await leader.execute({ sql: ["CREATE TABLE t(x)"] });
  leader.engine.post({ type: "share-entries", isOn: true });
  leader.engine.post({ type: "append-configuration", jobId: 7, term: term(1), body: Uint8Array.of(1, 2) });
  const logged = await leader.engine.next("logged", "want-spare");
  const executed = await leader.engine.next("executed");
  expect([logged.jobId, logged.entries.first, executed.jobId, executed.lastIndex]).toEqual([7, 3, 7, 3]);
  leader.engine.post({ type: "share-entries", isOn: false });
  const old = await entriesFrom(leader, 1);
  if (old === null) throw new Error("compacted");
  await append(follower, old);
  await append(follower, logged.entries);
  await leader.execute({ sql: ["INSERT INTO t VALUES(1)"] });
  const more = await entriesFrom(leader, 4);
  if (more === null) throw new Error("compacted");
  await append(follower, more);
  expect(await ask(follower, "SELECT x FROM t")).toContain("[[1]]");

  // The old leader writes alone. The follower becomes leader, and the old leader's extra entry is truncated.
  await leader.execute({ sql: ["INSERT INTO t VALUES(2)"] });
  await follower.execute({ sql: ["INSERT INTO t VALUES(3)"] });
  const newer = await entriesFrom(follower, 5);
  if (newer === null) throw new Error("compacted");
  await append(leader, newer, logIndex(5));
  expect(await ask(leader, "SELECT x FROM t")).toContain("[[1],[3]]");
  const [answer] = await leader.execute({ sql: ["INSERT INTO t VALUES(4)"] });
  expect(answer && resultText(answer)).toContain('"last_insert_id":3');
  const recovered = await follower.restart();
  expect(recovered.log.memberships).toEqual([{ index: 3, term: 1, body: Uint8Array.of(1, 2) }]);
  expect([...recovered.log.entryBytes].length).toBe(5);
});

test("a settings entry replicates, survives a restart, and does not affect last_insert_id", async () => {
  const leader = await SmallNode.startInMemory();
  const follower = await emptyNode();
  await leader.execute({ sql: ["CREATE TABLE t(x)", "INSERT INTO t VALUES(1)"] });
  const change = { type: "append-settings", jobId: 7, term: term(1), change: { capture: true } } as const;
  const { settings, lastIndex, frames } = await tell(leader, change, "executed");
  expect([settings?.index, lastIndex, frames]).toEqual([3, 3, []]);
  const [answer] = await leader.execute({ sql: ["UPDATE t SET x = 1"] });
  expect(answer && resultText(answer)).toContain('"last_insert_id":1');
  const batch = await entriesFrom(leader, 1);
  if (batch === null) throw new Error("compacted");
  await append(follower, batch);
  for (const node of [leader, follower]) expect((await node.restart()).log.settings).toEqual([settings]);
});

test("a follower syncs consecutive appends together, and handles other messages only after that sync", async () => {
  const leader = await SmallNode.startInMemory();
  const follower = await emptyNode();
  const batches: EntryBatch[] = [];
  for (const [nth, sql] of ["CREATE TABLE t(x)", "INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(2)"].entries()) {
    await leader.execute({ sql: [sql] });
    const batch = await entriesFrom(leader, nth === 0 ? 1 : nth + 2);
    if (batch !== null) batches.push(batch);
  }
  const answers = () => follower.engine.takeAll().flatMap((one) => (one.type === "appended" ? [one] : []));
  const post = ({ first, bytes }: EntryBatch, jobId: number): void =>
    follower.engine.post({ type: "append-entries", jobId, truncateFrom: null, from: first, bytes, images: [] });
  const [first, second, third] = batches;
  if (first === undefined || second === undefined || third === undefined) throw new Error("three batches");
  // The main thread has posted two appends by the time the engine receives the first.
  countAppend(follower.appendsPosted);
  countAppend(follower.appendsPosted);
  post(first, 1);
  expect(answers()).toEqual([]);
  post(second, 2);
  const both = answers();
  expect(both.map(({ jobId, lastIndex }) => [jobId, lastIndex])).toEqual([
    [1, 2],
    [2, 3],
  ]);
  expect(both.map(({ logBytes }) => logBytes > 0)).toEqual([true, false]);
  countAppend(follower.appendsPosted);
  countAppend(follower.appendsPosted);
  post(third, 3);
  expect(answers()).toEqual([]);
  follower.engine.post({ type: "save-hard-state", jobId: 4, term: term(1), votedFor: null });
  expect(follower.engine.takeAll()).toMatchObject([
    { type: "appended", jobId: 3, lastIndex: 4 },
    { type: "hard-state-saved", jobId: 4 },
  ]);
});

test("the engine thread rejects entries that don't continue its log, and leaves the log unchanged", async () => {
  const leader = await SmallNode.startInMemory();
  const follower = await emptyNode();
  await leader.execute({ sql: ["CREATE TABLE t(x)"] });
  const batch = await entriesFrom(leader, 2);
  if (batch === null) throw new Error("compacted");
  const message = {
    type: "append-entries",
    jobId: 3,
    truncateFrom: null,
    from: logIndex(2),
    bytes: batch.bytes,
    images: [],
  } as const;
  const refused = await tell(follower, message, "append-refused");
  expect([refused.lastIndex, refused.reason]).toEqual([0, "entry 2 does not follow entry 0"]);
});

test("a follower with a full disk queues the leader's entries, and appends them in order once space is freed", async () => {
  const leader = await SmallNode.startInMemory();
  const follower = await emptyNode();
  if (!(follower.files instanceof FaultyFiles)) throw new Error("files in memory");
  await leader.execute({ sql: ["CREATE TABLE t(x BLOB)"] });
  for (let row = 0; row < 8; row++) await leader.execute({ sql: ["INSERT INTO t VALUES(randomblob(200000))"] });
  const batch = await entriesFrom(leader, 1);
  if (batch === null) throw new Error("compacted");
  const { bytes } = batch;
  const order = { type: "append-entries", truncateFrom: null, images: [] } as const;
  const half = batch.sizes.subarray(0, 4).reduce((sum, size) => sum + size, 0);
  follower.files.roomBytes = 0;
  const first = { ...order, jobId: 5, from: logIndex(1), bytes: bytes.slice(0, half) };
  expect((await tell(follower, first, "disk-full")).reason).toMatch("no room for the log");
  follower.engine.post({ ...order, jobId: 6, from: logIndex(5), bytes: bytes.slice(half) });
  follower.engine.post({ type: "save-hard-state", jobId: 7, term: term(2), votedFor: null });
  expect((await tell(follower, { type: "plan-checkpoint", upTo: logIndex(1) }, "checkpoint-plan")).command).toBeNull();
  await tell(follower, { type: "try-again" }, "disk-full");
  follower.files.roomBytes = Number.POSITIVE_INFINITY;
  const appended = await tell(follower, { type: "try-again" }, "appended");
  expect([appended.jobId, appended.lastIndex]).toEqual([5, 4]);
  expect((await follower.engine.next("appended", ...passing)).lastIndex).toBe(batch.sizes.length);
  expect((await follower.engine.next("hard-state-saved", ...passing)).jobId).toBe(7);
  await follower.engine.next("disk-free", ...passing);
  // The engine can stop while entries wait for space, because it has not acknowledged them.
  follower.files.roomBytes = 0;
  await leader.execute({ sql: ["INSERT INTO t VALUES(randomblob(900000))"] });
  const more = await entriesFrom(leader, batch.sizes.length + 1);
  if (more === null) throw new Error("compacted");
  await tell(follower, { ...order, jobId: 8, from: more.first, bytes: more.bytes }, "disk-full");
  await follower.stop();
});

test("saving the term waits and succeeds on retry if overwriting the hard state file fails with ENOSPC", async () => {
  const node = await emptyNode();
  const { files } = node;
  if (!(files instanceof FaultyFiles)) throw new Error("files in memory");
  // Some file systems never write in place.
  files.onChange = (what) => {
    if (/^write .*hard-state/.test(what)) throw new FileError("ENOSPC", "no space left on device");
  };
  const save = { type: "save-hard-state", jobId: 1, term: term(2), votedFor: "a" } as const;
  const reason = "no room for the hard state: ENOSPC: no space left on device";
  expect((await tell(node, save, "disk-full")).reason).toBe(reason);
  node.engine.post({ ...save, jobId: 2, term: term(3) });
  await tell(node, { type: "try-again" }, "disk-full");
  files.onChange = () => {};
  expect((await tell(node, { type: "try-again" }, "hard-state-saved")).jobId).toBe(1);
  expect((await node.engine.next("hard-state-saved", ...passing)).jobId).toBe(2);
  await node.engine.next("disk-free", ...passing);
  await node.stop();
});

test.each([false, true])(
  "a follower installs a snapshot by fetching only the pages that it lacks (has an older copy: %s)",
  async (hasOlder) => {
    const leader = await SmallNode.startInMemory();
    const follower = await emptyNode();
    await leader.execute({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY, x BLOB)"] });
    await leader.execute({
      sql: [
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) INSERT INTO t(x) SELECT randomblob(3000) FROM n",
      ],
    });
    if (hasOlder) {
      const batch = await entriesFrom(leader, 1);
      if (batch === null) throw new Error("compacted");
      await append(follower, batch);
      await follower.checkpoint([]);
    }
    await leader.execute({ sql: ["UPDATE t SET x = randomblob(3000) WHERE id = 5"] });
    const reader = await leader.reader();
    await leader.checkpoint([reader]);
    await leader.execute({ sql: ["INSERT INTO t(x) VALUES('last')"] });
    expect(await entriesFrom(leader, 3)).toBe(null);
    const at = leader.committed;
    const { snapshot } = await tell(leader, { type: "describe-snapshot", jobId: 1, at }, "snapshot-described");
    if (snapshot === null) throw new Error("no snapshot");
    let bytes = 0;
    follower.background.post({ type: "fetch-begin", id: 9, shape: snapshot });
    for (let image = null; image === null;) {
      const message = await follower.background.receive();
      if (message.type === "fetch-done") image = message.image;
      else if (message.type !== "fetch-ask") throw new Error(JSON.stringify(message.type));
      if (message.type === "fetch-ask") {
        const frames = leader.frames.filter((entryFrames) => entryFrames.index > leader.base.index);
        const known = bytes === 0 ? frames : [];
        reader.post({ type: "snapshot-ask", frames: known, at, id: 4, ask: message.ask });
        const { answer } = await reader.next("snapshot-chunk");
        if (!(answer instanceof Uint8Array)) throw new Error("no chunk");
        bytes += answer.length;
        follower.background.post({ type: "fetch-chunk", id: 9, ask: message.ask, bytes: answer });
      } else if (image !== null) {
        const installed = await tell(
          follower,
          { type: "install-snapshot", jobId: 2, snapshot, image },
          "snapshot-installed",
        );
        follower.frames.push(installed.entryFrames);
        follower.committed = installed.entryFrames.index;
      }
    }
    if (hasOlder) expect(bytes).toBeLessThan(100_000);
    else expect(bytes).toBeGreaterThan(3_000_000);
    const sum = "SELECT count(*), max(id), sum(length(x)), hex(max(x)) FROM t";
    expect(await ask(follower, sum)).toBe(await ask(leader, sum));
    await follower.execute({ sql: ["INSERT INTO t(x) VALUES('more')"] });
    expect(await ask(follower, "SELECT count(*) FROM t")).toContain("[[902]]");
    await follower.checkpoint([await follower.reader()]);
    await follower.restart();
    expect(await ask(follower, "PRAGMA integrity_check")).toContain("ok");
    expect(await ask(follower, "SELECT count(*) FROM t")).toContain("[[902]]");
  },
);

test("a follower fetches a loaded database file from the leader before it appends the entry that refers to it", async () => {
  const leader = await SmallNode.startInMemory();
  const follower = await emptyNode();
  expect(await leader.load(makeImage(await sqlite(), 1024))).toBe(null);
  const batch = await entriesFrom(leader, 1);
  const shape = batch?.images[0];
  if (batch === null || shape === undefined) throw new Error("no image");
  follower.background.post({ type: "fetch-begin", id: 1, shape });
  let done = await follower.background.receive();
  while (done.type === "fetch-ask") {
    leader.background.post({ type: "image-ask", id: 2, file: shape.file, pageSize: shape.pageSize, ask: done.ask });
    const { bytes } = await leader.background.next("image-chunk");
    if (bytes === null) throw new Error("no file");
    follower.background.post({ type: "fetch-chunk", id: 1, ask: done.ask, bytes });
    done = await follower.background.receive();
  }
  if (done.type !== "fetch-done") throw new Error(done.type);
  const message = {
    type: "append-entries",
    jobId: 3,
    truncateFrom: null,
    from: logIndex(1),
    bytes: batch.bytes,
    images: [done.image],
  } as const;
  const appended = await tell(follower, message, "appended");
  follower.frames.push(...appended.frames);
  follower.committed = appended.lastIndex;
  expect(await ask(follower, "SELECT count(*) FROM t")).toBe(await ask(leader, "SELECT count(*) FROM t"));
  leader.background.post({
    type: "image-ask",
    id: 2,
    file: "image-99.sqlite",
    pageSize: 1024,
    ask: { first: 1, hashes: new BigUint64Array(0) },
  });
  expect((await leader.background.next("image-chunk")).bytes).toBe(null);
});

test("a snapshot transfer rejects corrupt chunks, keeps its partial file for resuming, and fails on a wrong checksum", async () => {
  const node = await SmallNode.startInMemory();
  const { background } = node;
  background.post({ type: "fetch-begin", id: 1, shape: { pageSize: 512, pageCount: 1, checksum: 1n } });
  const first = await background.next("fetch-ask");
  const damaged = { type: "fetch-damaged", id: 1, ask: first.ask };
  background.post({ type: "fetch-chunk", id: 1, ask: first.ask, bytes: new Uint8Array(50) });
  expect(await background.next("fetch-damaged")).toEqual(damaged);
  background.post({ type: "image-ask", id: 2, file: "hard-state", pageSize: 512, ask: first.ask });
  const { bytes } = await background.next("image-chunk");
  background.post({ type: "fetch-chunk", id: 1, ask: first.ask, bytes: bytes?.slice() ?? new Uint8Array(0) });
  expect(await background.next("fetch-damaged")).toEqual(damaged);
  background.post({ type: "fetch-drop", isNeeded: true });
  expect(node.files.exists("data/fetch.tmp")).toBe(true);
  background.post({ type: "fetch-drop", isNeeded: false });
  expect(node.files.exists("data/fetch.tmp")).toBe(false);
  background.post({ type: "fetch-begin", id: 3, shape: { pageSize: 512, pageCount: 0, checksum: 1n } });
  expect(await background.next("fetch-failed")).toMatchObject({ id: 3 });
});
