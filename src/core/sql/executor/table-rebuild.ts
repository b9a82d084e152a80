/**
 * Scripts and migration tools alter a table by copying it, dropping it, and renaming the copy. While foreign keys are on, the DROP
 * deletes the rows that reference the table. This file finds such a DROP, for the clients that may not have meant that.
 */

import type { SqlConnection } from "../sqlite/mod.ts";
import { quotedName, quotedText, WordReader } from "../words/mod.ts";

type Reading = Pick<SqlConnection, "firstColumn">;

interface Table {
  readonly schema: string;
  readonly name: string;
}

/** Returns the reason to refuse a DROP TABLE, if other tables would lose rows. Otherwise null. */
export function riskOfDrop(connection: Reading, sql: Uint8Array): string | null {
  const table = droppedTable(connection, sql);
  if (table === null || connection.firstColumn("PRAGMA foreign_keys")[0] !== "1") return null;
  const child = affectedChild(connection, table);
  if (child === undefined) return null;
  return (
    `dropping ${table.name} would delete or change rows of ${child}. To keep the rows, send PRAGMA foreign_keys=OFF and repeat the ` +
    `DROP TABLE. To give them up, run DELETE FROM ${quotedName(table.name)} first`
  );
}

/** Returns the table that `sql` drops, or null if it is no DROP TABLE or there is no such table. */
function droppedTable(connection: Reading, sql: Uint8Array): Table | null {
  const words = new WordReader(sql);
  if (!words.take("drop") || !words.take("table")) return null;
  if (words.take("if")) words.take("exists");
  const first = words.name();
  const [given, name] = words.takeSign(".") ? [first, words.name()] : [null, first];
  if (name === null) return null;
  // SQLite looks among the temporary tables first, and then in the order in which the databases were attached.
  const schemas = connection.firstColumn(
    "SELECT lower(name) FROM temp.pragma_database_list ORDER BY name <> 'temp', seq",
  );
  const hasTable = (schema: string): boolean =>
    connection.firstColumn(`PRAGMA ${quotedName(schema)}.table_xinfo(${quotedText(name)})`).length > 0;
  const schema = schemas.find((each) => (given ?? each) === each && hasTable(each));
  return schema === undefined ? null : { schema, name };
}

/** Returns another table with a row that has an ON DELETE action for this one. A key with a NULL in it refers to nothing. */
function affectedChild(connection: Reading, { schema, name }: Table): string | undefined {
  const hasRow = (table: string, condition: string): boolean =>
    connection.firstColumn(`SELECT 1 FROM ${quotedName(schema)}.${quotedName(table)} WHERE ${condition} LIMIT 1`)
      .length > 0;
  const keys = connection
    .firstColumn(
      `SELECT json_array(s.name, group_concat(format('"%w" NOTNULL', k."from"), ' AND '))
       FROM ${quotedName(schema)}.sqlite_schema s, temp.pragma_foreign_key_list(s.name, ${quotedText(schema)}) k
       WHERE s.type = 'table' AND lower(s.name) <> ${quotedText(name)} AND lower(k."table") = ${quotedText(name)}
       AND k.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT') GROUP BY s.name, k.id`,
    )
    .map((json): readonly [child: string, isSet: string] => JSON.parse(json));
  if (keys.length === 0 || !hasRow(name, "1")) return undefined;
  return keys.find(([child, isSet]) => hasRow(child, isSet))?.[0];
}
