import { expect, test } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { textRows } from "../../../../src/core/sql/sqlite/mod.ts";
import { DatabasePages, DatabaseRows, StoredSchema } from "../../../../src/core/storage/databases/mod.ts";
import { Rng } from "../../../support/rng.ts";
import { sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine } from "./databases-fixture.ts";

const instance = await sqlite();

test("a node with little memory does not cache a copy of a named database's multi-megabyte schema", () => {
  const engine = new DatabasesEngine(instance);
  engine.create("acme");
  engine.in("acme", ...Array.from("abc", (name) => `CREATE VIEW ${name} AS SELECT '${"x".repeat(900_000)}'`));
  const rows = new DatabaseRows(engine.connection);
  const pages = new DatabasePages(rows, present(rows.find("acme"), "the database exists"));
  expect(StoredSchema.read(pages, true)).toBeNull();
  expect(StoredSchema.read(pages, false)?.equals(StoredSchema.read(pages, false))).toBe(true);
  engine.close();
});

test("damaged pages never pass for the original definitions if SQLite reads others from them", () => {
  const engine = new DatabasesEngine(instance);
  engine.create("acme");
  const tables = [9, 6000, 2000, 2000, 9].map(
    (size, at) => `CREATE TABLE t${at}(v UNIQUE DEFAULT '${"x".repeat(size)}')`,
  );
  engine.in("acme", ...tables, "INSERT INTO t0 VALUES(1); ANALYZE");
  const rows = new DatabaseRows(engine.connection);
  const pages = new DatabasePages(rows, present(rows.find("acme"), "the database exists"));
  const definitions = () => {
    const connection = instance.openReader(pages, { foreignKeys: false });
    const found = textRows(connection, "SELECT type, name, tbl_name, sql FROM sqlite_schema");
    connection.close();
    return found;
  };
  const expected = definitions();
  const original = present(StoredSchema.read(pages, false), "the schema is sound");
  const readPage = pages.readPage.bind(pages);
  const rng = new Rng(1, "damaged schemas");
  const outcomes = new Set<boolean | undefined>();
  for (let round = 0; round < 500; round++) {
    const damaged = rng.pick([1, ...original.pgnos]);
    const page = new Uint8Array(pages.pageSize);
    readPage(damaged, page);
    const places = [...page.keys()].filter((at) => page[at] !== 0 && page[at] !== 0x78 && (damaged > 1 || at >= 100));
    page[rng.pick([100, ...places])] = rng.pick([0, 1, 0x80, 0xff, rng.below(256)]);
    pages.readPage = (pgno, into) => (pgno === damaged ? into.set(page) : readPage(pgno, into));
    const schema = StoredSchema.read(pages, false);
    schema?.statisticsRows();
    outcomes.add(schema?.hasDefinitionsOf(original));
    const found = schema?.hasDefinitionsOf(original) ? definitions() : null;
    if (found?.ok) expect(found).toEqual(expected);
  }
  expect(outcomes).toEqual(new Set([true, false, undefined]));
  engine.close();
});
