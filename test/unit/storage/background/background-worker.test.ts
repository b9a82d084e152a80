import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createHasher, requestId } from "../../../../src/core/base/mod.ts";
import type { Files } from "../../../../src/core/ports/mod.ts";
import { type LtxHeader, LtxReader, txid } from "../../../../src/core/storage/ltx/mod.ts";
import { emptyFirstPage, setJournalVersion } from "../../../../src/core/storage/work/database-header.ts";
import {
  type CancelToken,
  createCancelTokens,
  type FromBackground,
  queueCancelToken,
  reclaimCancelToken,
  type ToBackground,
} from "../../../../src/core/storage/work/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { MemoryStore } from "../../sql/sqlite/memory-store.ts";
import { databaseChecksum } from "../pages/database-checksum.ts";
import { WorkerDouble, wasm } from "../workers/worker-double.ts";
import { sqlite } from "../writer/group-fixture.ts";
import { makeImage } from "./image-fixture.ts";

const cells = createCancelTokens();
const cell: CancelToken = { slot: 0, key: 1 };
let dir = "";

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "quolite-keeper-"));
  queueCancelToken(cells, cell);
});
afterEach(() => rmSync(dir, { recursive: true }));

const startBackground = (files?: Files): WorkerDouble<ToBackground, FromBackground> =>
  new WorkerDouble("background", { dir, cells, wasm, sqlBytesMax: 10_000 }, files);

let lastId = 0;
async function upload(background: WorkerDouble<ToBackground, FromBackground>, image: Uint8Array, chunkBytes = 10_000) {
  const id = requestId(++lastId);
  background.post({ type: "upload-begin", id });
  for (let from = 0; from < image.length; from += chunkBytes) {
    background.post({ type: "upload-chunk", id, bytes: image.slice(from, from + chunkBytes) });
    await background.next("upload-credit");
  }
  background.post({ type: "upload-end", id, cancelToken: cell });
  return id;
}

describe("database file uploads", () => {
  test.each([512, 1024, 4096, 16_384, 65_536])(
    "a valid uploaded database with %i-byte pages is stored unchanged and its checksum is reported",
    async (pageSize) => {
      const image = makeImage(await sqlite(), pageSize);
      const background = startBackground();
      const id = await upload(background, image);
      const checked = await background.next("upload-checked");
      const hasher = await createHasher();
      expect(checked).toEqual({
        type: "upload-checked",
        hasDatabases: false,
        id,
        image: {
          file: "image-1.sqlite",
          pageSize,
          pageCount: image.length / pageSize,
          checksum: databaseChecksum(hasher, new MemoryStore(pageSize, image)),
        },
        warning: null,
      });
      expect(readdirSync(dir)).toEqual(["image-1.sqlite", "image-1.sums"]);
      expect(Buffer.compare(readFileSync(join(dir, "image-1.sqlite")), image)).toBe(0);
      background.post({ type: "image-drop", file: "image-1.sqlite" });
      expect(readdirSync(dir)).toEqual([]);
    },
  );

  test("an uploaded WAL-mode database is switched to rollback journal mode and stored under an unused file name", async () => {
    const image = makeImage(await sqlite());
    writeFileSync(join(dir, "image-6.sqlite"), "");
    setJournalVersion(image, 2);
    const background = startBackground();
    await upload(background, image);
    expect((await background.next("upload-checked")).image.file).toBe("image-7.sqlite");
    expect([...readFileSync(join(dir, "image-7.sqlite")).subarray(18, 20)]).toEqual([1, 1]);
  });

  test("an upload accepts an empty database, and trims trailing pages beyond the size in the header", async () => {
    const background = startBackground();
    await upload(background, emptyFirstPage(4096));
    expect((await background.next("upload-checked")).image.pageCount).toBe(1);
    const image = makeImage(await sqlite());
    const longer = new Uint8Array(image.length + 3 * 4096);
    longer.set(image);
    queueCancelToken(cells, cell);
    await upload(background, longer);
    const { file, pageCount } = (await background.next("upload-checked")).image;
    expect(pageCount).toBe(image.length / 4096);
    expect(statSync(join(dir, file)).size).toBe(image.length);
  });

  test("an uploaded database is accepted even if a row violates a CHECK constraint", async () => {
    const instance = await sqlite();
    const store = new MemoryStore(4096, makeImage(instance));
    const writer = instance.openWriter(store, { foreignKeys: false });
    writer.run("PRAGMA ignore_check_constraints=1");
    writer.run("INSERT INTO rowless VALUES('z', 99)");
    writer.close();
    const background = startBackground();
    await upload(background, store.image());
    await background.next("upload-checked");
  });

  test("an uploaded database is rejected if its schema exceeds this node's SQL length limit", async () => {
    const store = new MemoryStore(4096);
    const writer = (await sqlite()).openWriter(store, { foreignKeys: false });
    writer.run(`CREATE TABLE t(${"a".repeat(10_000)})`);
    writer.close();
    const background = startBackground();
    await upload(background, store.image());
    expect(JSON.stringify(await background.receive())).toContain("malformed database schema (t)");
  });

  const broken: readonly (readonly [string, (image: Uint8Array) => Uint8Array, RegExp])[] = [
    [
      "a file that is not a SQLite database",
      () => new TextEncoder().encode("Hello, world! ".repeat(100)),
      /does not begin as a SQLite/,
    ],
    ["an empty file", () => new Uint8Array(0), /shorter than a database header/],
    ["a truncated file", (image) => image.subarray(0, image.length - 4096), /truncated/],
    ["a file truncated in the middle of a page", (image) => image.subarray(0, image.length - 1000), /truncated/],
    [
      "a partial first page without a valid page count",
      (image) => image.fill(9, 92, 96).subarray(0, 1000),
      /truncated/,
    ],
    ["a database with a zeroed page", (image) => image.fill(0, 8192, 12_288), /./],
    ["a database with a page of garbage", (image) => image.fill(0xa7, 4096 * 5, 4096 * 6), /./],
    ["a valid first page followed by zeros", (image) => image.fill(0, 4096), /./],
    ["a valid header followed by garbage", (image) => image.fill(0x5b, 100), /./],
  ];
  test.each(broken)("uploading %s is rejected and leaves no file behind", async (_name, damage, reason) => {
    const image = damage(makeImage(await sqlite()));
    const background = startBackground();
    const id = await upload(background, image);
    const refused = await background.next("upload-refused");
    expect(refused).toMatchObject({ id, kind: "unsound", reason: expect.stringMatching(reason) });
    expect(readdirSync(dir)).toEqual([]);
  });

  test("an uploaded database is rejected if any single page is corrupt", async () => {
    const image = makeImage(await sqlite(), 1024, 60);
    const background = startBackground();
    for (let page = 0; page < image.length / 1024; page++) {
      queueCancelToken(cells, cell);
      await upload(background, image.slice().fill(0xee, page * 1024, page * 1024 + 1024), image.length);
      await background.next("upload-refused");
    }
    expect(readdirSync(dir)).toEqual([]);
  });

  test("a canceled upload is reported as stopped and its file is deleted", async () => {
    const background = startBackground();
    reclaimCancelToken(cells, cell);
    await upload(background, makeImage(await sqlite()));
    expect((await background.next("upload-refused")).kind).toBe("stopped");
    expect(readdirSync(dir)).toEqual([]);
  });

  test("aborting an upload midway deletes its temporary file, and later chunks are ignored", async () => {
    const background = startBackground();
    const id = requestId(++lastId);
    background.post({ type: "upload-begin", id });
    background.post({ type: "upload-chunk", id, bytes: new Uint8Array(100) });
    await background.next("upload-credit");
    expect(readdirSync(dir)).toEqual([`upload-${id}.tmp`]);
    background.post({ type: "upload-drop", id });
    background.post({ type: "upload-chunk", id, bytes: new Uint8Array(100) });
    background.post({ type: "upload-end", id, cancelToken: cell });
    await background.next("upload-credit");
    expect(readdirSync(dir)).toEqual([]);
  });

  test("a full disk fails an upload and the preallocation of a log segment, but the background I/O thread keeps working", async () => {
    const disk = new FaultyFiles();
    disk.roomBytes = 1000;
    const background = startBackground(disk);
    const id = requestId(++lastId);
    background.post({ type: "upload-begin", id });
    background.post({ type: "upload-chunk", id, bytes: new Uint8Array(2000) });
    expect(await background.next("upload-refused")).toMatchObject({ id, kind: "no-room" });
    background.post({ type: "make-spare", path: `${dir}/log/spare-1`, sizeBytes: 4096 });
    expect(await background.next("spare-failed")).toMatchObject({ path: `${dir}/log/spare-1` });
    expect(disk.list(dir)).toEqual([]);
    expect(disk.list(`${dir}/log`)).toEqual([]);
    background.post({ type: "make-spare", path: `${dir}/log/spare-2`, sizeBytes: 512 });
    await background.next("spare-made");
  });

  test("an I/O error stops the background thread, which reports the failure once", async () => {
    const disk = new FaultyFiles();
    const background = startBackground(disk);
    background.post({ type: "upload-begin", id: requestId(++lastId) });
    background.post({ type: "measure" });
    await background.next("measured");
    disk.failAt = disk.calls + 1;
    background.post({ type: "upload-chunk", id: requestId(lastId), bytes: new Uint8Array(10) });
    expect((await background.next("failed")).reason).toMatch(/^EIO/);
    background.post({ type: "measure" });
    expect(background.takeAll()).toEqual([]);
  });
});

test("the background thread measures the sizes of the data directory, the database and the log", async () => {
  mkdirSync(join(dir, "log"));
  for (const [name, text] of [
    ["db.sqlite", "four"],
    ["checkpoint", "x"],
    ["log/0000000000000001.log", "seven.."],
  ] as const) {
    writeFileSync(join(dir, name), text);
  }
  const background = startBackground();
  background.post({ type: "measure" });
  expect(await background.next("measured")).toMatchObject({
    sizes: { dirBytes: 12, databaseBytes: 4, logBytes: 7 },
  });
});

test("the background thread encodes an LTX file for a backup replica in chunks", async () => {
  const background = startBackground();
  const [pageSize, pages] = [512, new Uint8Array(1024).fill(7)];
  const range = { first: txid(1), last: txid(1) };
  const header: LtxHeader = {
    ...range,
    pageSize,
    pageCount: 2,
    timeMs: 1,
    secondOpinionMs: null,
    entry: null,
  };
  const reader = new LtxReader(await createHasher());
  const messages: readonly ToBackground[] = [
    { type: "pack-begin", id: 3, header },
    { type: "pack-pages", id: 3, pgnos: Uint32Array.of(1, 2), pages },
    { type: "pack-end", id: 3 },
  ];
  for (const message of messages) {
    background.post(message);
    reader.feed((await background.next("packed")).bytes);
  }
  const found = [1, 2].map(() => reader.next()).map((next) => next.ok && next.value?.pgno);
  expect([found, reader.next().ok, reader.end().ok]).toEqual([[1, 2], true, true]);
});
