/**
 * libSQL's `ALTER TABLE t ALTER COLUMN c TO definition`. Like libSQL, this replaces the column's definition in the text of the table.
 * Unlike libSQL, it then checks that every value reads as before and that the table is consistent, and otherwise changes nothing.
 */
import type { Outcome } from "../../base/mod.ts";
import { ResultCode, type SqlConnection, type SqlError, textRows, untrustedColumn } from "../sqlite/mod.ts";
import { vectorIndexes } from "../vectors/mod.ts";
import { codeOf, foldCase, quotedName, quotedText, statementEnd, WordReader } from "../words/mod.ts";

export interface ColumnChange {
  /** Names are in lower case. */
  readonly schema: string;
  readonly table: string;
  readonly column: string;
  readonly newName: string;
  /** The new definition, which begins with `newName`. */
  readonly definition: string;
  /** The position behind the statement. */
  readonly end: number;
}

const statementBytesMax = 1024 * 1024;
/** The hasher copies its input into memory that never shrinks. */
const hashedBytesMax = 64 * 1024;
const [open, close, comma] = [0x28, 0x29, 0x2c];
const { corrupt, constraint } = ResultCode;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder("utf-8", { ignoreBOM: true })];

/** Returns null for any other statement. */
export function readColumnChange(sql: Uint8Array, from: number): ColumnChange | null {
  const words = new WordReader(sql, from);
  if (!words.take("alter") || !words.take("table")) return null;
  const end = statementEnd(sql, from);
  if (end - from > statementBytesMax) return null;
  const first = words.name();
  const [schema, table] = words.takeSign(".") ? [first, words.name()] : ["main", first];
  const column = words.take("alter") && words.take("column") ? words.name() : null;
  const start = words.take("to") ? words.at : null;
  const newName = words.name();
  if (schema === null || table === null || column === null || start === null || newName === null) return null;
  words.at = start;
  let last = start;
  while (!words.isAtEnd) last = words.skip();
  return { schema, table, column, newName, definition: decoder.decode(sql.subarray(start, last)), end };
}

/** Returns the positions of the opening bracket in a CREATE TABLE, and of the first and behind the last token of one column. */
function placeOf(sql: Uint8Array, column: number): readonly [body: number, start: number, end: number] {
  const words = new WordReader(sql);
  while (!words.isAtEnd && sql[words.at] !== open) words.skip();
  let [body, start, end] = [words.at, 0, 0];
  for (let at = 0; at <= column; at++) {
    words.skip();
    start = words.at;
    for (let depth = 0; !words.isAtEnd && (depth > 0 || (sql[words.at] !== comma && sql[words.at] !== close)); ) {
      depth += Number(sql[words.at] === open) - Number(sql[words.at] === close);
      end = words.skip();
    }
  }
  return [body, start, end];
}

class Refused extends Error {
  readonly code: number;

  constructor({ code, message }: SqlError) {
    super(message);
    this.code = code;
  }
}

function refuse(message: string, code: number = ResultCode.error): never {
  throw new Refused({ code, message });
}

const must = <T>(outcome: Outcome<T, SqlError>): T =>
  outcome.ok ? outcome.value : refuse(outcome.error.message, outcome.error.code);

/** Runs the statement. SQLite must have accepted another ALTER TABLE of this column, which checks the names and the client's rights. */
export function alterColumn(connection: SqlConnection, change: ColumnChange): SqlError | null {
  const [counters, { totalChanges, settings }] = [connection.counters(), connection];
  const hasForeignKeys = connection.uninterrupted(() => connection.firstColumn("PRAGMA foreign_keys")[0] === "1");
  const begun = connection.run("SAVEPOINT quolite_alter");
  if (!begun.ok) return begun.error;
  connection.uninterrupted(() => settings.suspendForeignKeys());
  settings.setTriggers(false);
  let error: SqlError | null = null;
  try {
    connection.unreported(() => replaceDefinition(connection, change));
    must(connection.uninterrupted(() => connection.run("RELEASE quolite_alter")));
  } catch (thrown) {
    if (!(thrown instanceof Refused)) throw thrown;
    const isOwn = [ResultCode.error, corrupt, constraint].some((code) => code === (thrown.code & 0xff));
    // Corruption can only be due to the new definition, which is rolled back.
    const code = (thrown.code & 0xff) === corrupt ? ResultCode.error : thrown.code;
    error = { code, message: isOwn ? `column ${change.column} can't be altered: ${thrown.message}` : thrown.message };
    connection.uninterrupted(() => {
      connection.forgetSchema();
      if (!connection.inTransaction) return;
      // That has also made SQLite forget that the transaction has changed the schema. It must know for this rollback and later ones.
      connection.run("PRAGMA main.schema_version=0");
      connection.run("ROLLBACK TO quolite_alter; RELEASE quolite_alter");
    });
  }
  if (connection.isAborted) return error;
  settings.setTriggers(true);
  if (hasForeignKeys) settings.resumeForeignKeys();
  connection.restoreCounters(counters);
  connection.totalChanges = totalChanges;
  return error;
}

function replaceDefinition(
  connection: SqlConnection,
  { schema, table, column, newName, definition }: ColumnChange,
): void {
  if (newName !== column) refuse("the name can't change with it: use ALTER TABLE … RENAME COLUMN");
  const rows = (sql: string): readonly (readonly string[])[] => must(textRows(connection, sql));
  const [name, named] = [quotedName(table), `tbl_name = ${quotedText(table)} COLLATE NOCASE`];
  const [[sql = ""] = []] = rows(`SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND ${named}`);
  // Temporary triggers can't be turned off.
  if (schema !== "main" || sql === "" || rows(`SELECT 1 FROM temp.sqlite_schema WHERE ${named}`).length > 0)
    refuse("its table is attached or temporary, or has a temporary trigger");
  if (rows("PRAGMA ignore_check_constraints")[0]?.[0] === "1") refuse("turn PRAGMA ignore_check_constraints off first");
  const describe = (): { readonly columns: readonly Column[]; readonly keys: string } => describeTable(rows, name);
  const before = describe();
  const at = before.columns.findIndex((one) => foldCase(one.name) === column);
  const old = before.columns[at] ?? refuse("expected a declared column, found the row ID");

  const bytes = encoder.encode(sql);
  const [body, start, end] = placeOf(bytes, at);
  const text = (from: number, to?: number): string => decoder.decode(bytes.subarray(from, to));
  const newSql = text(0, start) + definition + text(end);
  if (placeOf(encoder.encode(newSql), at)[2] !== start + encoder.encode(definition).length)
    refuse("expected the definition of one column");
  must(connection.read(`EXPLAIN CREATE TEMP TABLE ${name}${newSql.slice(text(0, body).length)}`, () => undefined));
  const definitions = [text(start, end), definition].map(codeOf);
  const [isAutoincrement, staysAutoincrement] = definitions.map((one) => /\sautoincrement\b/i.test(one));

  // Rows that are older than the column don't store its default. Writing a row again stores it, and applies the types.
  const values = fingerprint(connection, name, before.columns.length);
  const written = [old, ...before.columns]
    .filter((one) => !one.isGenerated)
    .toSorted((a, b) => Number(a.isKey) - Number(b.isKey));
  const rewrite = (target: string, value = target): unknown =>
    must(untrustedColumn(connection, `UPDATE OR IGNORE main.${name} SET ${target} = ${value}`));
  const anyColumn = quotedName(written[0]?.name ?? column);
  rewrite(anyColumn);

  const update = `UPDATE main.sqlite_schema SET sql = ${quotedText(newSql)} WHERE type = 'table' AND sql = ${quotedText(sql)}`;
  must(connection.run(`PRAGMA writable_schema=ON; ${update}`));
  if (connection.counters().changes !== 1) refuse("its table's definition is not valid UTF-8");
  // With `writable_schema`, SQLite reads the schema although it lacks or has surplus indexes for the new constraints.
  must(connection.run("PRAGMA writable_schema=RESET; PRAGMA writable_schema=ON"));
  const after = describe();
  if (after.keys !== before.keys || isAutoincrement !== staysAutoincrement)
    refuse(
      "PRIMARY KEY, AUTOINCREMENT, UNIQUE and GENERATED must stay as they are, and so must INTEGER in a primary key",
    );
  must(connection.run("PRAGMA writable_schema=RESET"));
  const [[version] = []] = rows("PRAGMA main.schema_version");
  must(connection.run(`PRAGMA main.schema_version=${(Number(version) + 1) | 0}`));

  const hasNewType = foldCase(after.columns[at]?.type ?? "") !== foldCase(old.type) || old.isGenerated;
  if (hasNewType && vectorIndexes(connection).some((index) => index.table === table && index.column === column))
    refuse("drop its vector index before you change its type");
  if (hasNewType || /\b(?:collate|desc)\b/i.test(definitions.join())) must(connection.run(`REINDEX main.${name}`));
  // A column of type REAL stores whole numbers as integers.
  const [own, wasReal] = [
    quotedName(column),
    /REAL|FLOA|DOUB/i.test(old.type) && !/INT|CHAR|CLOB|TEXT|BLOB/i.test(old.type),
  ];
  if (hasNewType && wasReal && !old.isGenerated)
    rewrite(own, `CASE typeof(${own}) WHEN 'integer' THEN CAST(${own} AS REAL) ELSE ${own} END`);
  else if (hasNewType || after.columns.some((one) => one.isGenerated)) rewrite(anyColumn);
  const changed = fingerprint(connection, name, values.length).findIndex((hash, place) => hash !== values[place]);
  if (changed >= 0)
    refuse(`that would change stored values of ${before.columns[changed]?.name}: convert them first`, constraint);
  const [[finding = ""] = []] = rows(`PRAGMA main.integrity_check(${name})`);
  if (finding !== "ok") refuse(finding, constraint);
}

interface Column {
  readonly name: string;
  readonly type: string;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
}

/** `keys` has everything that determines the layout of rows and the indexes of constraints. */
function describeTable(
  rows: (sql: string) => readonly (readonly string[])[],
  table: string,
): { readonly columns: readonly Column[]; readonly keys: string } {
  const columns = rows(`PRAGMA main.table_xinfo(${table})`);
  const indexes = rows(`PRAGMA main.index_list(${table})`).map(([, name = "", , origin]) => [
    name,
    origin,
    rows(`PRAGMA main.index_info(${quotedName(name)})`).map(([, column]) => column),
  ]);
  return {
    columns: columns.map(([, name = "", type = "", , , key, hidden]) => ({
      name,
      type,
      isKey: key !== "0",
      isGenerated: hidden !== "0",
    })),
    keys: JSON.stringify([columns.map(([, , , , , key, hidden]) => [key, hidden]), indexes.sort()]),
  };
}

/** Returns a hash of each column's values and their types, in any order. */
function fingerprint(connection: SqlConnection, table: string, columnCount: number): BigUint64Array {
  const sums = new BigUint64Array(columnCount);
  const read = connection.read(`SELECT * FROM main.${table} NOT INDEXED`, (row) => {
    for (let column = 0; column < columnCount; column++) {
      let hash = BigInt(row.columnType(column));
      const bytes = row.columnBytes(column);
      for (let at = 0; at <= bytes.length; at += hashedBytesMax)
        hash = connection.hasher.hash64(bytes.subarray(at, at + hashedBytesMax), hash);
      sums[column] = (sums[column] ?? 0n) + hash;
    }
  });
  must(read);
  return sums;
}
