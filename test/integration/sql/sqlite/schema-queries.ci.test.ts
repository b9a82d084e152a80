/** Compares generated queries of the schema with plain SQLite, on a whole node in this process. */
import sqlite3InitModule from "@sqlite.org/sqlite-wasm";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";
import { noneInCi } from "../../../support/variants.ts";
import { firstObjects, joins, laterObjects, type Source, scans } from "./schema-queries.ts";

const { oo1 } = await sqlite3InitModule();
const temporaryObjects = "CREATE TEMP TABLE notes(text); CREATE INDEX temp.by_text ON notes(text)";

const schemaTable = (...names: string[]): Source => ({
  table: fc.constantFrom(...names),
  columns: ["name", "tbl_name", "type"],
  hasRowIds: true,
});
const tableList = (hasRowIds: boolean): Source => ({
  table: fc.constantFrom("pragma_table_list", "pragma_table_list()", "pragma_table_list('KEYED')"),
  columns: ["name", "type", "schema", "arg"],
  hasRowIds,
});

/** SQLite has no plan for some joins on the hidden column. Any other error fails the test. */
function unsolvable(error: Error): null {
  expect(error.message).toContain("no query solution");
  return null;
}

describe.for([
  ["default", true],
  ["named", false],
  ["attached", true],
  ...noneInCi([
    ["default", false],
    ["named", true],
    ["attached", false],
  ] as const),
] as const)("schema queries in the %s database (internal table: %s)", ([place, hasInternal]) => {
  /** Expects the same rows as from plain SQLite for each query. */
  async function compare(queries: fc.Arbitrary<string>, isOrdered: boolean): Promise<void> {
    const node = await open({ memory: true });
    const plain = new oo1.DB();
    onTestFinished(() => node.close().finally(() => plain.close()));
    const db = place === "default" ? node : await node.databases.create("shop");
    await db.exec(firstObjects);
    await db.execute("INSERT INTO users VALUES('a', 1)", hasInternal ? { key: "first" } : {});
    await db.exec(laterObjects);
    const internal = await db.query("SELECT count(*) FROM sqlite_requests").then(Boolean, () => false);
    expect(internal).toBe(hasInternal);
    // The placeholder leaves the same gap in the row IDs as the internal table.
    const objects = [firstObjects, hasInternal ? "CREATE TABLE gap(x)" : "", laterObjects, "DROP TABLE IF EXISTS gap"];
    if (place === "attached") plain.exec("ATTACH '' AS shop");
    const prefix = place === "attached" ? "shop." : "";
    plain.exec(objects.join(";").replace(/CREATE \w+ /g, `$&${prefix}`));
    plain.exec(temporaryObjects);
    const shown = (rows: readonly object[]): string[] => {
      const lines = rows.map((row) => JSON.stringify(row));
      return isOrdered ? lines : lines.sort();
    };
    await (place === "attached" ? await node.databases.create("front") : db).transaction(async (tx) => {
      if (place === "attached") await tx.execute("ATTACH 'shop' AS shop");
      await tx.exec(temporaryObjects);
      const property = fc.property(queries, async (sql) => {
        const expected = await (async () => plain.selectObjects(sql))().then(shown, unsolvable);
        expect(await tx.query(sql).then(shown, unsolvable)).toEqual(expected);
      });
      await fc.assert(property, { numRuns: 300, seed: 1 + place.length + Number(hasInternal) });
    });
  }

  const schema =
    place === "attached"
      ? schemaTable("shop.sqlite_master", "shop.sqlite_schema")
      : schemaTable("sqlite_master", "main.sqlite_schema");
  const temporary = schemaTable("temp.sqlite_master", "sqlite_temp_schema");
  // An internal table may rearrange the hash table that `pragma_table_list` walks.
  const list = tableList(!hasInternal);

  test("scans and joins of sqlite_schema return the same rows in the same order as in plain SQLite", () =>
    compare(fc.oneof(scans(schema), scans(schema), joins(schema, false), scans(temporary)), true));

  // For these, SQLite chooses the outer loop by estimates that it makes only for real tables.
  test("filtered joins of sqlite_schema return the same rows as in plain SQLite", () =>
    compare(joins(schema, true), false));

  test("queries of pragma_table_list return the same rows as in plain SQLite", () =>
    compare(fc.oneof(scans(list), joins(list, false), joins(list, true)), !hasInternal));
});
