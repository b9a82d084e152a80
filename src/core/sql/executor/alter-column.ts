/**
 * libSQL's `ALTER TABLE t ALTER COLUMN c TO definition`. Like libSQL, this replaces the column's definition in the text of the table.
 * Unlike libSQL, it checks the rows as far as the differences can affect them, and changes nothing unless every value stays equal.
 */
import type { Outcome } from "../../base/mod.ts";
import { ResultCode, type SqlConnection, type SqlError, textRows, untrustedColumn } from "../sqlite/mod.ts";
import { vectorIndexes } from "../vectors/mod.ts";
import { foldCase, hasAutoincrement, quotedName, quotedText, statementEnd, WordReader } from "../words/mod.ts";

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
/** A row that is older than a column shows whatever default the column has. If a row really stores this one, it only costs a rewrite. */
const markedDefault = "x'f1c07e5ad9b3486e'";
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
    while (!words.isAtEnd && sql[words.at] !== comma && sql[words.at] !== close) end = skipItem(sql, words);
  }
  return [body, start, end];
}

/** Reads one token, or brackets with their contents. Returns the position behind it. */
function skipItem(sql: Uint8Array, words: WordReader): number {
  for (let depth = 0; ;) {
    depth += Number(sql[words.at] === open) - Number(sql[words.at] === close);
    const end = words.skip();
    if (depth <= 0 || words.isAtEnd) return end;
  }
}

/** Returns what follows each use of a keyword in a column's definition. SQLite's PRAGMAs don't tell these clauses. */
function clausesOf(definition: string, keyword: "as" | "check" | "collate"): string[] {
  const sql = encoder.encode(definition);
  const words = new WordReader(sql);
  const clauses: string[] = [];
  for (words.skip(); !words.isAtEnd;)
    if (!words.take(keyword)) skipItem(sql, words);
    else clauses.push(decoder.decode(sql.subarray(words.at, skipItem(sql, words))));
  return clauses;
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
  const [counters, { settings }] = [connection.counters(), connection];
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
      if (code !== ResultCode.readOnly) connection.mustRun("PRAGMA main.schema_version=0");
      connection.mustRun("ROLLBACK TO quolite_alter; RELEASE quolite_alter");
    });
  }
  if (connection.isAborted) return error;
  settings.setTriggers(true);
  if (hasForeignKeys) settings.resumeForeignKeys();
  connection.restoreCounters(counters);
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
  const before = describeTable(rows, name);
  const at = before.columns.findIndex((one) => foldCase(one.name) === column);
  const old = before.columns[at] ?? refuse("expected a declared column, found the row ID");

  const bytes = encoder.encode(sql);
  const [body, start, end] = placeOf(bytes, at);
  const text = (from: number, to?: number): string => decoder.decode(bytes.subarray(from, to));
  const oldDefinition = text(start, end);
  if (definition === oldDefinition) return;
  const newSql = text(0, start) + definition + text(end);
  if (placeOf(encoder.encode(newSql), at)[2] !== start + encoder.encode(definition).length)
    refuse("expected the definition of one column");
  must(connection.read(`EXPLAIN CREATE TEMP TABLE ${name}${newSql.slice(text(0, body).length)}`, () => undefined));
  const differs = (keyword: Parameters<typeof clausesOf>[1]): boolean =>
    clausesOf(definition, keyword).join() !== clausesOf(oldDefinition, keyword).join();

  let current = sql;
  const define = (next: string): void => {
    const update = `UPDATE main.sqlite_schema SET sql = ${quotedText(next)} WHERE type = 'table' AND sql = ${quotedText(current)}`;
    must(connection.run(`PRAGMA writable_schema=ON; ${update}`));
    if (connection.counters().changes !== 1) refuse("its table's definition is not valid UTF-8");
    must(connection.run("PRAGMA writable_schema=RESET"));
    current = next;
  };
  define(newSql);
  // With `writable_schema`, SQLite reads the schema although it lacks or has surplus indexes for the new constraints.
  must(connection.run("PRAGMA writable_schema=ON"));
  const after = describeTable(rows, name);
  const next = after.columns[at];
  if (
    next === undefined ||
    after.keys !== before.keys ||
    hasAutoincrement(definition) !== hasAutoincrement(oldDefinition)
  )
    refuse(
      "PRIMARY KEY, AUTOINCREMENT, UNIQUE and GENERATED must stay as they are, and so must INTEGER in a primary key",
    );
  must(connection.run("PRAGMA writable_schema=RESET"));
  const hasVectorIndex = (): boolean =>
    vectorIndexes(connection).some((one) => one.table === table && one.column === column);
  if (next.type !== old.type && hasVectorIndex()) refuse("drop its vector index before you change its type");

  const own = quotedName(column);
  const hasRow = (condition: string): boolean =>
    rows(`SELECT 1 FROM ${before.source} WHERE ${condition} LIMIT 1`).length > 0;
  const check = (pragma: "quick_check" | "integrity_check"): void => {
    const [[finding = ""] = []] = rows(`PRAGMA main.${pragma}(${name})`);
    if (finding !== "ok") refuse(finding, constraint);
  };
  const converts = affinityOf(next.type) !== affinityOf(old.type);
  const mustReindex = converts || differs("as") || differs("collate") || after.order !== before.order;
  const hasNewDefault = !old.isGenerated && (converts || next.initial !== old.initial);
  if (hasNewDefault) define(`${text(0, end)} DEFAULT ${markedDefault}${text(end)}`);
  const hasOlderRows =
    hasNewDefault && hasRow(`octet_length(${own}) = length(${markedDefault}) AND ${own} = ${markedDefault}`);

  if (mustReindex || hasOlderRows) {
    // Writing a row again stores its defaults, applies the types, and computes its generated columns.
    const rewrite = (target: string, value = target): unknown =>
      must(untrustedColumn(connection, `UPDATE OR IGNORE main.${name} SET ${target} = ${value}`));
    const written = [old, ...before.columns].filter((one) => !one.isGenerated);
    const anyColumn = quotedName((written.find((one) => !one.isKey) ?? written[0] ?? old).name);
    define(sql);
    const values = fingerprint(connection, before, old);
    if (hasOlderRows) rewrite(anyColumn);
    define(newSql);
    if (mustReindex) must(connection.run(`REINDEX main.${name}`));
    // A column of type REAL stores whole numbers as integers.
    const asReal = `CASE typeof(${own}) WHEN 'integer' THEN CAST(${own} AS REAL) ELSE ${own} END`;
    if (converts && !old.isGenerated) rewrite(own, affinityOf(old.type) === "real" ? asReal : own);
    else if (mustReindex && after.columns.some((one) => one.isGenerated)) rewrite(anyColumn);
    const changed = fingerprint(connection, before, old).findIndex((hash, place) => hash !== values[place]);
    if (changed >= 0)
      refuse(`that would change stored values of ${before.columns[changed]?.name}: convert them first`, constraint);
    check("integrity_check");
  } else {
    if (hasNewDefault) define(newSql);
    const oldChecks = new Set(clausesOf(oldDefinition, "check"));
    // A query would be faster, but would accept a CHECK such as `c < date('now')`, which fails every later write.
    if (clausesOf(definition, "check").some((one) => !oldChecks.has(one))) check("quick_check");
    // SQLite would take `IS NULL` to be false now.
    else if (next.isRequired && !old.isRequired && hasRow(`typeof(${own}) = 'null'`))
      refuse(`NULL value in ${table}.${old.name}`, constraint);
  }
  const [[version] = []] = rows("PRAGMA main.schema_version");
  must(connection.run(`PRAGMA main.schema_version=${(Number(version) + 1) | 0}`));
}

/** SQLite's rules for a declared type, in their order. Types of one affinity store the same values, also in a STRICT table. */
function affinityOf(type: string): "integer" | "text" | "blob" | "real" | "numeric" {
  const has = (...parts: readonly string[]): boolean => parts.some((part) => type.includes(part));
  if (has("int")) return "integer";
  if (has("char", "clob", "text")) return "text";
  if (has("blob") || type === "") return "blob";
  return has("real", "floa", "doub") ? "real" : "numeric";
}

interface Column {
  readonly name: string;
  /** In lower case. */
  readonly type: string;
  /** The text of its default, or "". */
  readonly initial: string;
  readonly isRequired: boolean;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
}

interface Table {
  readonly columns: readonly Column[];
  /** Everything that determines the layout of rows and the indexes of constraints. */
  readonly keys: string;
  /** The directions and collations of its indexes. */
  readonly order: string;
  /** For a FROM clause that reads the rows themselves. SQLite ignores NOT INDEXED for a table WITHOUT ROWID. */
  readonly source: string;
}

function describeTable(rows: (sql: string) => readonly (readonly string[])[], table: string): Table {
  const columns = rows(`PRAGMA main.table_xinfo(${table})`);
  const indexes = rows(`PRAGMA main.index_list(${table})`)
    .map(
      ([, name = "", , origin]) =>
        [name, origin, rows(`PRAGMA main.index_info(${quotedName(name)})`).map(([, column]) => column)] as const,
    )
    .sort();
  const hasRowIds = rows(`PRAGMA main.index_info(${table})`).length === 0;
  const [key = ""] = indexes.find(([, origin]) => origin === "pk") ?? [];
  return {
    columns: columns.map(([, name = "", type = "", required, initial = "", key, hidden]) => ({
      name,
      type: foldCase(type),
      initial,
      isRequired: required !== "0",
      isKey: key !== "0",
      isGenerated: hidden !== "0",
    })),
    keys: JSON.stringify([columns.map(([, , , , , key, hidden]) => [key, hidden]), indexes]),
    order: JSON.stringify(indexes.map(([name]) => rows(`PRAGMA main.index_xinfo(${quotedName(name)})`))),
    source: `main.${table} ${hasRowIds ? "NOT INDEXED" : `INDEXED BY ${quotedName(key)}`}`,
  };
}

/**
 * Returns a hash of each column's values in any order, for which 5 and 5.0 are the same. For columns that can't depend on the altered
 * one it only adds up the types, because a rewrite can only convert values that libSQL has left with a wrong type.
 */
function fingerprint(connection: SqlConnection, { columns, source }: Table, altered: Column): BigUint64Array {
  const sums = new BigUint64Array(columns.length);
  const isHashed = columns.map((one) => one === altered || one.isGenerated);
  const values = columns
    .map(({ name }) => quotedName(name))
    .map((own, at) =>
      isHashed[at] ? `iif(typeof(${own}) = 'real' AND ${own} = CAST(${own} AS INT), CAST(${own} AS INT), ${own})` : own,
    );
  const read = connection.read(`SELECT ${values} FROM ${source}`, (row) => {
    for (let column = 0; column < sums.length; column++) {
      let hash = BigInt(row.columnType(column));
      const bytes = isHashed[column] ? row.columnBytes(column) : null;
      for (let at = 0; bytes !== null && at <= bytes.length; at += hashedBytesMax)
        hash = connection.hasher.hash64(bytes.subarray(at, at + hashedBytesMax), hash);
      sums[column] = (sums[column] ?? 0n) + hash;
    }
  });
  must(read);
  return sums;
}
