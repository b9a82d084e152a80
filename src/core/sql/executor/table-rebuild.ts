/**
 * Migration tools alter a table by copying it, dropping it, and renaming the copy. Without their `PRAGMA foreign_keys=OFF`, the DROP
 * would delete the rows that reference the table. This file rejects that DROP while it is unknown whether the PRAGMA applies.
 */

import type { SqlConnection } from "../sqlite/mod.ts";
import { quotedName, quotedText, WordReader } from "../words/mod.ts";

type Reading = Pick<SqlConnection, "firstColumn">;

/** Returns the reason to refuse a DROP TABLE, if other tables would lose rows. Otherwise null. */
export function riskOfDrop(connection: Reading, sql: Uint8Array): string | null {
  const table = droppedTable(sql);
  if (table === null || connection.firstColumn("PRAGMA foreign_keys")[0] !== "1") return null;
  const child = affectedChild(connection, table);
  if (child === undefined) return null;
  return (
    `dropping ${table} would delete or change rows of ${child}, and it is unknown whether an earlier PRAGMA foreign_keys=OFF ` +
    "was meant for it. To keep the rows, send PRAGMA foreign_keys=OFF and repeat the DROP TABLE. " +
    `To give them up, run DELETE FROM ${quotedName(table)} first`
  );
}

/** Returns the table that `sql` drops from the main database, or null if it is no such DROP TABLE. */
function droppedTable(sql: Uint8Array): string | null {
  const words = new WordReader(sql);
  if (!words.take("drop") || !words.take("table")) return null;
  if (words.take("if")) words.take("exists");
  const first = words.name();
  if (!words.takeSign(".")) return first;
  return first === "main" ? words.name() : null;
}

const hasRows = (connection: Reading, table: string): boolean =>
  connection.firstColumn(`SELECT 1 FROM ${quotedName(table)} LIMIT 1`).length > 0;

/** Returns another table that has rows and an ON DELETE action for this one. */
function affectedChild(connection: Reading, table: string): string | undefined {
  if (!hasRows(connection, table)) return undefined;
  const name = quotedText(table);
  const children = connection.firstColumn(
    `SELECT s.name FROM sqlite_schema s, pragma_foreign_key_list(s.name) k WHERE s.type = 'table' AND lower(s.name) <> ${name}
     AND lower(k."table") = ${name} AND k.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')`,
  );
  return children.find((child) => hasRows(connection, child));
}
