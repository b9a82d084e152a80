import { expect, test } from "vitest";
import { createHasher, logIndex, Prng } from "../../../../src/core/base/mod.ts";
import { CopyErasure } from "../../../../src/core/cluster/copy/mod.ts";
import { CopyEraser } from "../../../../src/core/storage/background/copy-eraser.ts";
import type { CopyFindings, CopyReply, CopyTask } from "../../../../src/core/storage/work/mod.ts";
import { ports } from "../../../../src/runtime/node/ports.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { DatabasesEngine } from "../databases/databases-fixture.ts";
import { sqlite } from "../writer/group-fixture.ts";

const hasher = await createHasher();
const name = "replaced.sqlite";
const path = `/data/${name}`;

/** Returns a file with the databases `gone` and `kept`, whose rows share pages, and the same file after `gone` is dropped. */
async function makeFiles(): Promise<{ readonly copy: Buffer; readonly live: Buffer }> {
  const engine = new DatabasesEngine(await sqlite());
  const bytes = (): Buffer => {
    const { pageCount, pageSize } = engine.storage;
    const file = Buffer.alloc(pageCount * pageSize);
    for (let at = 0; at < pageCount; at++)
      engine.storage.readPage(at + 1, file.subarray(at * pageSize, (at + 1) * pageSize));
    return file;
  };
  const insert = (word: string, count: number): readonly string[] => [
    "CREATE TABLE IF NOT EXISTS t(v)",
    `INSERT INTO t VALUES(replace(hex(zeroblob(${count})), '00', '${word}'))`,
  ];
  engine.create("gone", "kept");
  for (let round = 1; round < 8; round++) {
    engine.in("gone", ...insert("SECRET", 150 * round));
    engine.in("kept", ...insert("public", 100 * round));
  }
  const copy = bytes();
  engine.command({ type: "drop", name: "gone" });
  engine.sweepAll();
  const live = bytes();
  engine.close();
  return { copy, live };
}

const { copy, live } = await makeFiles();

function diskWith(bytes: Uint8Array): FaultyFiles {
  const files = new FaultyFiles();
  files.put(path, bytes);
  files.put("/data/db.sqlite", live);
  return files;
}

const eraserOf = (files: FaultyFiles): CopyEraser =>
  new CopyEraser({ ...ports, files, hasher, dir: "/data", loadSqlite: () => sqlite() });

async function findings(files: FaultyFiles): Promise<Extract<CopyFindings, { type: "read" }>> {
  const reply = await eraserOf(files).run({ type: "compare", names: [name] });
  const found = reply.type === "compared" ? reply.comparison.copies[0] : undefined;
  if (found?.type !== "read") throw new Error(JSON.stringify(reply));
  return found;
}

/** Calls `between` before each step. */
async function rewrite(files: FaultyFiles, between = (): void => undefined): Promise<CopyReply> {
  const { stamp } = await findings(files);
  const eraser = eraserOf(files);
  let reply = await eraser.run({ type: "rewrite", name, stamp, databases: ["gone"] });
  while (reply.type === "unfinished") {
    between();
    reply = await eraser.run({ type: "continue" });
  }
  return reply;
}

async function expectErased(files: FaultyFiles): Promise<void> {
  expect(await findings(files)).toMatchObject({ dropped: [], unknown: [], isErasing: false });
  const text = Buffer.from(files.bytes(path)).toString("latin1");
  expect(text).not.toContain("SECRET");
  expect(text).toContain("public".repeat(100));
}

test("a power cut at any disk access leaves the old copy or the erased one", async () => {
  for (let calls = 1, isCut = true; isCut; calls++) {
    const files = diskWith(copy);
    const cutLater = (): void => {
      files.failAt = Math.min(files.failAt, files.calls + calls);
    };
    const { type } = await rewrite(files, cutLater);
    isCut = type !== "done";
    expect(type).toBe(isCut ? "failed" : "done");
    const rng = new Prng(calls);
    files.crash(() => rng.below(1000) / 1000);
    if (!isCut || !copy.equals(files.bytes(path))) await expectErased(files);
  }
});

test("remains in the unused bytes of pages are erased too", async () => {
  const dirty = Buffer.from(copy);
  const pageSize = dirty.readUInt16BE(16);
  // Page 1 has a few cells of the schema at its end, and a gap before them.
  dirty.write("SECRET", pageSize / 4);
  // So has page 3, an index of the catalog.
  dirty.write("SECRET", 2 * pageSize + pageSize / 4);
  const files = diskWith(dirty);
  await rewrite(files);
  await expectErased(files);
});

test("a database is dropped only if the live record says so", async () => {
  expect(await findings(diskWith(copy))).toMatchObject({ dropped: ["gone"], unknown: [] });
  const files = diskWith(copy);
  files.put("/data/db.sqlite", (await makeFiles()).live);
  expect(await findings(files)).toMatchObject({ dropped: [], unknown: ["gone", "kept"] });
});

test("a rewrite doesn't bring back a copy that the operator deletes meanwhile", async () => {
  const files = diskWith(copy);
  await rewrite(files, () => {
    if (files.exists("/data/erasure.tmp")) files.remove(path);
  });
  expect(files.list("/data").filter((one) => /replaced|erasure/.test(one))).toEqual([]);
});

test("a copy for whose draft the disk has no room stays whole and in doubt, until there is room", async () => {
  const files = diskWith(copy);
  await findings(files);
  files.roomBytes = files.usedBytes();
  const eraser = eraserOf(files);
  const index = logIndex(1);
  // This database file has no log, so its checkpoint has no index.
  const workOnCopy = async (task: CopyTask): Promise<CopyReply> => {
    const reply = await eraser.run(task);
    return reply.type === "compared" ? { ...reply, comparison: { ...reply.comparison, index } } : reply;
  };
  const host = {
    isOpen: true,
    space: { roomBytes: copy.length },
    cluster: { role: "leader" },
    node: { commitIndex: index, checkpointIndex: index, currentMs: null },
    eraser: { workOnCopy },
    dispatch: () => undefined,
  };
  const stopping = new AbortController().signal;
  const erasure = new CopyErasure(host, { ...ports, files, log: { log: () => undefined }, dir: "/data", stopping });
  expect(await erasure.erase(index, index)).toBe(true);
  expect([copy.equals(files.bytes(path)), files.exists("/data/erasure.tmp")]).toEqual([true, false]);
  expect([erasure.doubt, erasure.hasGainedRoom]).toEqual([expect.stringContaining("free disk space"), false]);
  files.roomBytes = host.space.roomBytes = Number.MAX_SAFE_INTEGER;
  expect(erasure.hasGainedRoom).toBe(true);
  while (!(await erasure.erase(index, index)));
  expect(erasure.doubt).toBeNull();
  await expectErased(files);
});
