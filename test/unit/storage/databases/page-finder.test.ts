import { expect, onTestFinished, test } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import type { SnapshotStore } from "../../../../src/core/sql/sqlite/mod.ts";
import { PageType } from "../../../../src/core/storage/databases/btree-pages.ts";
import { DatabaseRows, pagesOf, pgnoMax } from "../../../../src/core/storage/databases/mod.ts";
import { Rng } from "../../../support/rng.ts";
import { GroupEngine, sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine, fill } from "./databases-fixture.ts";

const instance = await sqlite();

/** The engine's current pages as the finders see them. SQL reads the engine itself, so it is neither counted nor damaged. */
class Snapshot implements SnapshotStore {
  readonly view = 0;
  readonly #engine: GroupEngine;
  readonly pageSize: number;
  stamp = 0;
  reads = 0;
  damage: ((pgno: number, page: Buffer) => void) | null = null;

  constructor(engine: GroupEngine) {
    this.#engine = engine;
    this.pageSize = engine.storage.pageSize;
  }

  get pageCount(): number {
    return this.#engine.storage.pageCount;
  }

  pin(): void {}
  release(): void {}

  readPage(pgno: number, into: Uint8Array): void {
    this.reads++;
    this.#engine.storage.readPage(pgno, into);
    this.damage?.(pgno, Buffer.from(into.buffer, into.byteOffset, into.length));
  }
}

/** Creates the database `a` with pages of `namedPageSize`, and its neighbour `b`. */
function setUp(pageSize: number, namedPageSize: number, rowCount = 40) {
  const engine = new DatabasesEngine(instance, false, pageSize);
  onTestFinished(() => engine.close());
  const loaded = new GroupEngine(instance, false, namedPageSize);
  loaded.run({ sql: ["CREATE TABLE t(v)", fill(rowCount)] });
  engine.create("a", "b");
  engine.takePages("a", loaded);
  loaded.close();
  engine.in("b", "CREATE TABLE t(v)", fill(20, "B"));
  const snapshot = new Snapshot(engine);
  return { engine, snapshot, rows: new DatabaseRows(engine.connection, snapshot) };
}

/** Reads each page of a database in both ways. `direct` is null where the finder has declined. */
function readBothWays(rows: DatabaseRows, name: string) {
  rows.connection.run("BEGIN");
  const database = present(rows.find(name), "the database exists");
  const { pageCount, pageSize } = present(pagesOf(rows, name), "the database exists");
  const pages = Array.from({ length: pageCount + 1 }, (_, at) => {
    const bySql = Buffer.alloc(pageSize, 1);
    const direct = Buffer.alloc(pageSize, 2);
    rows.read(database, at + 1, bySql);
    return { bySql, direct: rows.readDirectly(database, at + 1, direct) ? direct : null };
  });
  rows.connection.run("COMMIT");
  return pages;
}

test.for([
  [4096, 4096],
  [512, 4096],
  [4096, 512],
  [1024, 65_536],
  [65_536, 1024],
] as const)("direct reads equal SQL across copies, writes and sweeps (page sizes %i and %i)", ([outer, inner]) => {
  const rng = new Rng(outer, `finder ${inner}`);
  const { engine, snapshot, rows } = setUp(outer, inner);
  let layersMax = 0;
  for (let step = 0; step < 24; step++) {
    const copy = rng.pick(["c", "d", "e"]);
    if (rng.chance(0.3)) engine.command({ type: "drop", name: copy });
    engine.command({ type: "create", name: copy, from: "a" });
    const update = `UPDATE t SET v = printf('%.*c', ${rng.below(9000)}, 'u') WHERE rowid = ${rng.below(40)}`;
    const removal = `DELETE FROM t WHERE rowid % 7 = ${rng.below(7)}`;
    engine.in(rng.pick(["a", copy]), rng.pick([update, update, removal, fill(rng.within(1, 20)), "VACUUM"]));
    if (rng.chance(0.2)) engine.command({ type: "sweep" });
    snapshot.stamp++;
    for (const name of ["a", "b", copy]) {
      layersMax = Math.max(layersMax, rows.find(name)?.layers.length ?? 0);
      // The finder may decline only pages without a row, which are blank.
      const wrong = readBothWays(rows, name).findIndex(
        ({ bySql, direct }) => !bySql.equals(direct ?? Buffer.alloc(bySql.length)),
      );
      expect(wrong, `${name} after step ${step}`).toBe(-1);
    }
  }
  expect(layersMax).toBeGreaterThan(2);
});

test("the finder reads each interior page only once for a snapshot", () => {
  const { snapshot, rows } = setUp(512, 512, 400);
  const interior: number[] = [];
  snapshot.damage = (pgno, page) => {
    if (page[0] === PageType.tableInterior) interior.push(pgno);
  };
  readBothWays(rows, "a");
  readBothWays(rows, "a");
  expect(interior.length).toBeGreaterThan(10);
  expect(interior).toEqual([...new Set(interior)]);
});

test("a child pointer to any other page, even in a cycle, never yields another row", () => {
  const { snapshot, rows } = setUp(4096, 4096);
  for (let target = 0; target <= snapshot.pageCount + 1; target++) {
    snapshot.stamp++;
    snapshot.damage = (_, page) => {
      if (page[0] !== PageType.tableInterior) return;
      page.writeUInt32BE(target, 8);
      for (let cell = 0; cell < page.readUInt16BE(3); cell++)
        page.writeUInt32BE(target, page.readUInt16BE(12 + 2 * cell));
    };
    const pages = readBothWays(rows, "a");
    expect(pages.every(({ bySql, direct }) => direct?.equals(bySql) ?? true)).toBe(true);
    expect(pages.filter(({ direct }) => direct === null).length).toBeGreaterThan(5);
  }
});

test("a cyclic overflow chain is left to SQL", () => {
  const { snapshot, rows } = setUp(512, 4096);
  expect(readBothWays(rows, "a")[3]?.direct).not.toBeNull();
  snapshot.damage = (pgno, page) => {
    if (page[0] === 0) page.writeUInt32BE(pgno, 0);
  };
  expect(readBothWays(rows, "a")[3]?.direct).toBeNull();
});

test.for([512, 4096, 65_536])(
  "damaged headers and cell sizes never show a neighbour's bytes (page size %i)",
  (size) => {
    const rng = new Rng(size, "damage");
    const { snapshot, rows } = setUp(size, 4096, 12);
    for (let round = 0; round < 100; round++) {
      snapshot.stamp++;
      snapshot.damage = null;
      // This leaves the neighbour's bytes in the finder's buffers.
      readBothWays(rows, "b");
      if (rng.chance(0.5)) snapshot.stamp++;
      snapshot.damage = (_, page) => {
        if (page[0] === PageType.tableLeaf && rng.chance(0.5)) page[page.readUInt16BE(8)] = rng.below(256);
        else if (page[0] !== 0) page[rng.below(24)] = rng.below(256);
      };
      expect(readBothWays(rows, "a").some(({ direct }) => direct?.includes("BBBB"))).toBe(false);
    }
  },
);

test("a page number beyond the largest doesn't reach the next database", () => {
  const { rows } = setUp(4096, 4096);
  rows.connection.run("BEGIN");
  const database = present(rows.find("a"), "a exists");
  const page = Buffer.alloc(4096);
  const pgno = pgnoMax + 4;
  expect(rows.readDirectly(database, pgno, page)).toBe(false);
  const isSound = rows.readIfSound(database, pgno, page);
  expect(page.includes("BBBB")).toBe(false);
  expect(isSound).toBe(false);
});

test("a transaction uses SQL for its first pages, and the finder for all further ones, in any order", () => {
  const { snapshot, rows } = setUp(4096, 512, 400);
  rows.connection.run("BEGIN");
  const pages = present(pagesOf(rows, "a"), "a exists");
  expect(pages.pageCount).toBeGreaterThan(700);
  const directReadsAfter = (count: number): number => {
    snapshot.reads = 0;
    pages.pin();
    for (let nth = 0; nth < count; nth++) pages.readPage(pages.pageCount - nth, new Uint8Array(pages.pageSize));
    pages.release();
    return snapshot.reads;
  };
  expect([directReadsAfter(500), directReadsAfter(500)]).toEqual([0, 0]);
  expect(directReadsAfter(700)).toBeGreaterThan(10);
});
