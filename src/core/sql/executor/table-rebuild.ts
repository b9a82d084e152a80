/**
 * Migration tools change a table by copying it, dropping it, and renaming the copy. If their `PRAGMA foreign_keys=OFF` was lost,
 * the DROP would delete the rows that refer to the table. This file recognises such a DROP, so that it can be refused.
 */
import { quotedText } from "../dump/mod.ts";
import type { SqlConnection } from "../sqlite/mod.ts";
import { quotedName, WordReader } from "../words/mod.ts";

type Reading = Pick<SqlConnection, "firstColumn">;

/** Returns the reason to refuse a DROP TABLE, if the table has been copied and other tables would lose rows. Otherwise null. */
export function riskOfDrop(connection: Reading, sql: Uint8Array): string | null {
  const table = droppedTable(sql);
  if (table === null || connection.firstColumn("PRAGMA foreign_keys")[0] !== "1") return null;
  const child = affectedChild(connection, table);
  const copy = child === undefined ? undefined : copyOf(connection, table);
  if (copy === undefined) return null;
  return (
    `dropping ${table} would delete or change rows of ${child}, although ${copy} looks like its replacement, and an earlier ` +
    "PRAGMA foreign_keys=OFF may have been lost. To keep the rows, send PRAGMA foreign_keys=OFF and repeat the DROP TABLE. " +
    `To give them up, run DELETE FROM ${quotedName(table)} first`
  );
}

/** Returns the name of the table in the main database that a DROP TABLE names, or null. */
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

/**
 * Returns a newer table that has most of this one's columns, and either as many rows or a first row that this one has too.
 * A table that refers to this one is no copy, unless this one refers to itself.
 */
function copyOf(connection: Reading, table: string): string | undefined {
  const name = quotedText(table);
  const columnsOf = (of: string) =>
    connection.firstColumn(`SELECT lower(name) FROM pragma_table_info(${quotedText(of)})`);
  const references = (of: string) =>
    `EXISTS(SELECT 1 FROM pragma_foreign_key_list(${of}) WHERE lower("table") = ${name})`;
  const newer = connection.firstColumn(
    `SELECT s.name FROM sqlite_schema s WHERE s.type = 'table' AND s.rootpage > 0 AND ${references("s.name")} <= ${references(name)}
     AND s.rowid > (SELECT rowid FROM sqlite_schema WHERE type = 'table' AND lower(name) = ${name})`,
  );
  const columns = new Set(columnsOf(table));
  return newer.find((candidate) => {
    const shared = columnsOf(candidate).filter((column) => columns.has(column));
    if (shared.length * 2 <= columns.size) return false;
    const [original, copy, list] = [quotedName(table), quotedName(candidate), shared.map(quotedName).join(", ")];
    const [isCopy] = connection.firstColumn(
      `SELECT (SELECT count(*) FROM ${original}) = (SELECT count(*) FROM ${copy})
       OR EXISTS(SELECT 1 FROM ${original} WHERE (${list}) IS (SELECT ${list} FROM ${copy} LIMIT 1))`,
    );
    return isCopy === "1";
  });
}
