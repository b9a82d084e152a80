import { serialize } from "node:v8";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  createHasher,
  type DatabaseIdentity,
  isBytes,
  logIndex,
  present,
  term,
} from "../../../../src/core/base/mod.ts";
import { SnapshotPages } from "../../../../src/core/storage/files/mod.ts";
import { EntryKind, placeWireEntry, restoreWireEntry, verifyWireEntry } from "../../../../src/core/storage/log/mod.ts";
import { decodePageChunk, pageHash, pagesPerChunk } from "../../../../src/core/storage/pages/mod.ts";
import type { LooseEntry, MapNews, MappedShape, MapReport, MapRound } from "../../../../src/core/storage/work/mod.ts";
import { Rng } from "../../../support/rng.ts";
import { addItems, autoVacuumModes, tenantChange, tenantSchema } from "../../../support/tenant-history.ts";
import { firstSeed, isFullTier } from "../../../support/tier.ts";
import { makeImage } from "../background/image-fixture.ts";
import { type Reader, SmallNode } from "../workers/small-node.ts";
import { resultText, sqlite } from "../writer/group-fixture.ts";

const hasher = await createHasher();
const hashPage = (pgno: number, page: Uint8Array): bigint => pageHash(hasher, pgno, page);

/** A node with a mapper, and the copies that guests would make from its reports. */
class Hub {
  readonly node: SmallNode;
  readonly reader: Reader;
  readonly copies = new Map<number, { shape: MappedShape; pages: Uint8Array[] | null }>();
  /** The types of all news, by the database's name. A state is an `entry` if it comes with one. */
  readonly heard = new Map<string, string[]>();
  readonly #names: string[] = [];
  bytesMax = 2 ** 30;

  constructor(node: SmallNode, reader: Reader) {
    this.node = node;
    this.reader = reader;
  }

  static async start(pageSize = 4096): Promise<Hub> {
    const node = await SmallNode.startInMemory(4 << 20);
    if (pageSize !== 4096) await node.load(makeImage(await sqlite(), pageSize, 3));
    return new Hub(node, await node.reader());
  }

  async run(database: string | undefined, ...sql: readonly string[]): Promise<string> {
    const [result] = await this.node.execute({ endpoint: "request", sql, options: database ? { database } : {} });
    const text = resultText(present(result, "a request has a result"));
    expect(text).toMatch(/^\{"results"(?!.*"error")/);
    return text;
  }

  async create(name: string, ...sql: readonly string[]): Promise<void> {
    await this.node.command({ type: "create", name });
    await this.run(name, ...sql);
  }

  /** Starts to map the databases, and returns the first report. */
  async map(...names: readonly string[]): Promise<MapReport> {
    const added = [];
    for (const name of names) {
      const found = await this.run(
        undefined,
        `SELECT settings ->> 'identity' FROM sqlite_databases WHERE name = '${name}'`,
      );
      const identity: DatabaseIdentity = JSON.parse(found).results[0].values[0][0];
      added.push({ id: this.#names.push(name) - 1, name, identity });
      this.heard.set(name, []);
    }
    return this.round({ added });
  }

  async round(own: Partial<MapRound> = {}): Promise<MapReport> {
    const round = { added: [], removed: [], viewed: [], bytesMax: this.bytesMax, ...own };
    const report = await this.node.ask(this.reader, round);
    if (report === null || isBytes(report)) throw new Error("a round has a report");
    for (const news of report.news) await this.#hear(news);
    return report;
  }

  async settle(): Promise<MapReport> {
    let report = await this.round();
    while (report.behind.size > 0) report = await this.round();
    const viewed = [...this.copies].filter(([, { pages }]) => pages === null).map(([id]) => id);
    return viewed.length === 0 ? report : this.round({ viewed });
  }

  /** A backup zeroes the same bytes, but finds them by walking the whole database. */
  async expectCopyOf(name: string): Promise<void> {
    const { pages, shape } = present(this.copies.get(this.#names.lastIndexOf(name)), "the database is mapped");
    const backup = Buffer.from(await this.node.backup(this.reader, { format: "delete", database: name }));
    const pageOf = (at: number): Buffer => backup.subarray(at * shape.pageSize, (at + 1) * shape.pageSize);
    expect(pages?.length).toBe(backup.length / shape.pageSize);
    expect(pages?.findIndex((page, at) => !pageOf(at).equals(page))).toBe(-1);
    expect(pages?.reduce((sum, page, at) => sum ^ hashPage(at + 1, page), 0n)).toBe(shape.checksum);
  }

  async #hear(news: MapNews): Promise<void> {
    const note = (kind: string): void => void this.heard.get(this.#names[news.id] ?? "")?.push(kind);
    const copy = this.copies.get(news.id);
    if (news.type === "ended") {
      note(JSON.stringify(news.cause));
      this.copies.delete(news.id);
    } else if (news.type === "view") await this.#fetch(news);
    else if (news.shape.checksum !== copy?.shape.checksum) {
      note(news.entry === null ? "snapshot" : "entry");
      const pages = news.entry && copy?.pages ? applied(news.entry, copy.pages, news.shape) : null;
      this.copies.set(news.id, { shape: news.shape, pages });
    }
  }

  async #fetch({ id, at, view }: Extract<MapNews, { type: "view" }>): Promise<void> {
    const copy = present(this.copies.get(id), "a view follows its state");
    const { pageSize, pageCount } = copy.shape;
    copy.pages = [];
    for (let first = 1; first <= pageCount; first += pagesPerChunk(pageSize)) {
      const roles = view.roles.slice(first - 1, first - 1 + pagesPerChunk(pageSize));
      const ask = { first, hashes: new BigUint64Array(0), view: { ...view, roles } };
      const bytes = await this.node.ask(this.reader, ask, at);
      const chunk = isBytes(bytes) ? decodePageChunk(bytes, hasher) : null;
      if (!chunk?.ok) throw new Error("the chunk is sound");
      for (let from = 0; from < chunk.value.pages.length; from += pageSize)
        copy.pages.push(chunk.value.pages.subarray(from, from + pageSize));
    }
  }
}

function applied(entry: LooseEntry, before: readonly Uint8Array[], { pageSize, pageCount }: MappedShape): Uint8Array[] {
  const bytes = placeWireEntry(entry.bytes, { index: logIndex(7), term: term(3) }, hasher);
  const changes = verifyWireEntry(bytes, 0, hasher, hashPage);
  if (changes.kind !== EntryKind.changes) throw new Error("the entry is sound");
  expect(changes.header).toMatchObject({ index: 7, term: 3 });
  const readPrevious = (pgno: number, into: Uint8Array): void => into.fill(0).set(before[pgno - 1] ?? []);
  const restored = restoreWireEntry(changes, { pageSize, readPrevious }, hashPage);
  if (!restored.ok) throw new Error(restored.error);
  const pages = before.slice(0, pageCount);
  for (const [nth, pgno] of changes.pages.pgnos.entries())
    pages[pgno - 1] = restored.value.body.subarray(changes.header.checkedBytes + nth * pageSize).subarray(0, pageSize);
  return pages;
}

const seeds = Array.from({ length: isFullTier ? 60 : 3 }, (_, nth) => firstSeed + nth);

test.for(seeds)(
  "the entries of a random history lead to the pages of the database's backup (seed %i)",
  async (seed) => {
    const rng = new Rng(seed, "mapper");
    // In small pages of the default database, every row continues on overflow pages.
    const hub = await Hub.start(rng.pick([1024, 4096]));
    const { node } = hub;
    const names = ["shop", "other"] as const;
    await hub.create("template", `PRAGMA auto_vacuum = ${autoVacuumModes[seed % 3]}`, "VACUUM", ...tenantSchema);
    expect(await hub.run("template", "PRAGMA auto_vacuum")).toContain(`[[${seed % 3}]]`);
    for (let step = 0; step < 8; step++) await hub.run("template", ...tenantChange(rng, "old"));
    for (const name of names) await node.command({ type: "create", name, from: "template" });
    let report = await hub.map(...names);
    const events = [
      () => node.command({ type: "create", name: "copy", from: rng.pick(names) }),
      () => node.command({ type: "drop", name: rng.pick(["copy", "copy", "template"]) }),
      () => node.command({ type: "sweep", rowsMax: rng.pick([20, 256]), isAnnounced: true }),
      () => node.command({ type: "release", name: rng.pick(names) }),
      () => node.checkpoint([hub.reader], report.oldest),
      () => hub.run(undefined, rng.pick(["VACUUM", "CREATE TABLE IF NOT EXISTS own AS SELECT 1"])),
    ] as const;
    for (let step = 0; step < 90; step++) {
      if (rng.chance(0.25)) await rng.pick(events)();
      else await hub.run(rng.pick(names), ...tenantChange(rng, "new"));
      if (rng.chance(0.5)) report = await hub.round();
      if (rng.chance(0.7)) continue;
      report = await hub.settle();
      for (const name of names) await hub.expectCopyOf(name);
    }
    expect(hub.heard.get("shop")).toContain("entry");
  },
);

test("a write to one database is no news for another, even if their rows share a leaf", async () => {
  const hub = await Hub.start();
  for (const name of ["a", "b"]) await hub.create(name, "CREATE TABLE t(x)");
  await hub.map("a", "b");
  await hub.run("a", "INSERT INTO t VALUES(1)");
  await hub.node.command({ type: "create", name: "c", from: "b" });
  await hub.settle();
  expect(Object.fromEntries(hub.heard)).toEqual({ a: ["snapshot", "entry"], b: ["snapshot"] });
});

test("a change takes one round while a large database is being scanned, which misses none of its own", async () => {
  const hub = await Hub.start();
  await hub.create("large", ...tenantSchema, addItems("large", 200, 40_000));
  await hub.create("small", "CREATE TABLE t(x)");
  const { oldest } = await hub.map("large", "small");
  await hub.round();
  await hub.run("small", "INSERT INTO t VALUES(1)");
  await hub.run("large", "DELETE FROM items WHERE id IN (1, 200)");
  expect(await hub.round()).toMatchObject({ behind: new Map([[0, 0]]), oldest });
  expect(Object.fromEntries(hub.heard)).toEqual({ large: [], small: ["snapshot", "entry"] });
  expect(await hub.settle()).toMatchObject({ oldest: hub.node.committed });
  await hub.expectCopyOf("large");

  await hub.run("large", "DELETE FROM items");
  await hub.settle();
  expect(hub.heard.get("large")).toEqual(["snapshot", "entry", "snapshot"]);
  await hub.expectCopyOf("large");
});

test("a small write to a large database reads a few pages, and its report doesn't grow with the database", async () => {
  const hub = await Hub.start();
  await hub.create("large", ...tenantSchema, addItems("large", 200, 40_000), "DELETE FROM items WHERE id % 2 = 0");
  await hub.map("large");
  await hub.settle();
  expect(hub.copies.get(0)?.shape.pageCount).toBeGreaterThan(1_900);
  await hub.run("large", "INSERT INTO extra VALUES(1)");
  const readPage = vi.spyOn(SnapshotPages.prototype, "readPage");
  onTestFinished(() => readPage.mockRestore());
  const report = await hub.round();
  expect(hub.heard.get("large")).toEqual(["snapshot", "entry"]);
  expect(readPage.mock.calls.length).toBeGreaterThan(0);
  expect(readPage.mock.calls.length).toBeLessThan(50);
  expect(serialize(report).length).toBeLessThan(600);
});

test("a map ends with its database's name, and doesn't pass to the next holder of that name", async () => {
  const hub = await Hub.start();
  for (const name of ["a", "b", "c"]) await hub.create(name, "CREATE TABLE t(x)");
  await hub.map("a", "b");
  await hub.node.command({ type: "drop", name: "a" }, { type: "change", name: "c", newName: "a" });
  await hub.node.command({ type: "change", name: "b", newName: "d" }, { type: "create", name: "b" });
  expect(await hub.round()).toMatchObject({ memoryBytes: 0 });
  expect(Object.fromEntries(hub.heard)).toEqual({ a: ["snapshot", '"gone"'], b: ["snapshot", '"gone"'] });
});

test("a map that doesn't fit into the memory ends, and the others go on", async () => {
  const hub = await Hub.start();
  for (const name of ["a", "b"]) await hub.create(name, ...tenantSchema);
  await hub.create("large", ...tenantSchema, addItems("large", 30, 40_000));
  hub.bytesMax = (await hub.map("a", "b")).memoryBytes + 2_000;
  await hub.map("large");
  await hub.run("a", addItems("a", 30, 40_000));
  await hub.run("b", "INSERT INTO extra VALUES(1)");
  expect((await hub.settle()).memoryBytes).toBeLessThan(hub.bytesMax);
  const refused = '"no-memory"';
  expect(Object.fromEntries(hub.heard)).toEqual({
    a: ["snapshot", refused],
    b: ["snapshot", "entry"],
    large: [refused],
  });
});
