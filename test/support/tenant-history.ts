/** Random changes of one database, which fill and free every kind of page: B-trees, overflow chains, freelists and pointer maps. */
import type { Rng } from "./rng.ts";

export const autoVacuumModes = ["NONE", "FULL", "INCREMENTAL"] as const;

export const tenantSchema: readonly string[] = [
  "CREATE TABLE items(id INTEGER PRIMARY KEY, name TEXT, body TEXT)",
  "CREATE INDEX by_name ON items(name)",
  "CREATE TABLE tags(tag TEXT PRIMARY KEY, note TEXT) WITHOUT ROWID",
  "CREATE VIRTUAL TABLE docs USING fts5(body)",
  "CREATE TABLE extra(x)",
];

/** Queries whose results together show all rows, also through the indexes. */
export const tenantQueries: readonly string[] = [
  "SELECT * FROM items ORDER BY id",
  "SELECT name FROM items INDEXED BY by_name ORDER BY name",
  "SELECT * FROM tags ORDER BY tag",
  "SELECT rowid, body FROM docs ORDER BY rowid",
  "SELECT rowid FROM docs WHERE docs MATCH 'w1*' ORDER BY rowid",
  "SELECT * FROM extra ORDER BY rowid",
];

const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

/** Returns SQL for a text of this length that repeats the marker, so that any remnant of it can be found. */
export const markedText = (marker: string, length: number | string): string =>
  `substr(replace(hex(zeroblob((${length}) / 8 + 1)), '00', '${marker.padEnd(8, ".")}'), 1, ${length})`;

/** Returns a statement that adds rows to `items`. */
export const addItems = (marker: string, count: number, length: number): string =>
  `${numbers(count)} INSERT INTO items(name, body) SELECT '${marker} ' || (i * 7919 % 1000), ${markedText(marker, `${length} + i`)} FROM n`;

/** Returns the statements of one request. Every text that they store contains the marker. */
export function tenantChange(rng: Rng, marker: string): readonly string[] {
  const length = (): number => rng.pick([20, 300, 3_000, 9_000, 40_000]) + rng.below(900);
  const text = (size: number | string = length()): string => markedText(`${marker}${rng.below(10)}`, size);
  const some = (column: string): string => `${column} % ${rng.within(2, 9)} = ${rng.below(2)}`;
  const oneItem = `id = (SELECT id FROM items WHERE id >= ${rng.below(60)} LIMIT 1)`;
  const add = (): string => addItems(marker, rng.pick([1, 1, 4, 25]), length());
  const tag = `(i * ${rng.below(99)} % 50) || ${text(rng.pick([12, 400, 2_500]))}`;
  const changes: [() => readonly string[], ...(() => readonly string[])[]] = [
    () => [add()],
    () => [add()],
    () => [`DELETE FROM items WHERE ${some("id")}`],
    () => [`DELETE FROM items WHERE ${some("id")}`, add()],
    () => [`UPDATE items SET body = ${text()} WHERE ${oneItem}`],
    // SQLite overwrites a value of the same length in place, and a slightly shorter one leaves the old tail behind.
    () => [`UPDATE items SET body = ${text("length(body)")} WHERE ${some("id")}`],
    () => [`UPDATE items SET body = substr(body, 1, length(body) - 1) || '${rng.below(10)}' WHERE ${oneItem}`],
    () => [`UPDATE items SET body = substr(body, 1, length(body) - ${rng.within(1, 30)}) WHERE ${some("id")}`],
    () => [`REPLACE INTO items SELECT id, name || '+', ${text("length(body)")} FROM items WHERE ${some("id")}`],
    () => [`${numbers(rng.within(1, 30))} REPLACE INTO tags SELECT ${tag}, ${text(rng.below(600))} FROM n`],
    () => [`DELETE FROM tags WHERE ${some("CAST(tag AS INTEGER)")}`],
    () => [`${numbers(rng.within(1, 40))} INSERT INTO docs SELECT 'w' || i || ' ' || ${text(rng.below(3_000))} FROM n`],
    () => [
      `DELETE FROM docs WHERE ${some("rowid")}`,
      `INSERT INTO docs(docs) VALUES('${rng.pick(["optimize", "rebuild"])}')`,
    ],
    () => [
      "DROP TABLE extra",
      "CREATE TABLE extra(x)",
      `${numbers(rng.within(1, 9))} INSERT INTO extra SELECT ${text()} FROM n`,
    ],
    () => [`PRAGMA incremental_vacuum(${rng.within(1, 40)})`],
    () => (rng.chance(0.5) ? ["VACUUM"] : ["DELETE FROM items"]),
  ];
  return rng.pick(changes)();
}
