/**
 * Migration tools change a table by copying it, dropping it, and renaming the copy. They turn foreign keys off before, because
 * the DROP would delete the rows that refer to the table. Many send that PRAGMA as a request of its own, where it has no effect.
 */

import { quotedText } from "../dump/mod.ts";
import type { SqlConnection } from "../sqlite/mod.ts";
import { quotedName, WordReader } from "../words/mod.ts";

/** Prefixes and suffixes of the copy's name: those of Drizzle, Prisma, Django, Alembic and TypeORM, and the usual ones. */
const marks = /^_*(?:new|te?mp|temporary|alembic_tmp)_*$/;
const tables = "SELECT lower(name) FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY rowid";

const isCopyOf = (table: string, name: string): boolean =>
  (name.endsWith(`_${table}`) && marks.test(name.slice(0, -table.length))) ||
  (name.startsWith(`${table}_`) && marks.test(name.slice(table.length)));

/** Returns the table that a text's first statement drops, if it is being rebuilt while foreign keys are on. Otherwise null. */
export function rebuiltTable(connection: SqlConnection, sql: Uint8Array): string | null {
  const words = new WordReader(sql);
  if (!words.take("drop") || !words.take("table")) return null;
  if (words.take("if")) words.take("exists");
  const first = words.name();
  const table = words.takeSign(".") ? words.name() : first;
  if (table === null || connection.firstColumn("PRAGMA foreign_keys")[0] !== "1") return null;
  const names = connection.firstColumn(tables);
  // Only Drizzle's prefix is unlike the names that people choose. Other copies must be the newest table.
  return names.includes(`__new_${table}`) || isCopyOf(table, names.at(-1) ?? "") ? table : null;
}

/** Returns the error for dropping a rebuilt table in a transaction, if that would change rows of another table. Otherwise null. */
export function lossOfChildren(connection: SqlConnection, table: string): string | null {
  const text = quotedText(table);
  const children = connection.firstColumn(
    `SELECT s.name FROM sqlite_schema s, pragma_foreign_key_list(s.name) k WHERE s.type = 'table' AND lower(s.name) <> ${text}
     AND lower(k."table") = ${text} AND k.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')`,
  );
  const hasRows = (name: string): boolean =>
    connection.firstColumn(`SELECT 1 FROM ${quotedName(name)} LIMIT 1`).length > 0;
  const child = children.find(hasRows);
  if (child === undefined) return null;
  return (
    `dropping ${table} in order to rebuild it would delete or change rows of ${child}: ` +
    "send PRAGMA foreign_keys=OFF before the BEGIN, in the same request or stream, as migrate() of libSQL's clients does"
  );
}
