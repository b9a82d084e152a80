import { done, failed, type Outcome } from "../../base/mod.ts";
import {
  migrationsTable,
  ownerFinder,
  ownTableContents,
  type PreparedText,
  type SqlConnection,
  type SqlError,
  untrustedColumn,
  type VirtualTable,
  virtualTablesOf,
} from "../sqlite/mod.ts";
import { dropShadowTables } from "../vectors/mod.ts";
import {
  eachToken,
  foldCase,
  innerEndings,
  isOn,
  quotedName,
  quotedText,
  readStatement,
  replaceTokens,
  statementEnd,
  type Token,
  unquoted,
  WordReader,
  wordOf,
} from "../words/mod.ts";
import { hasForeignLeaseTable } from "./kept-leases.ts";
import { ScriptSummary } from "./script-summary.ts";
import { isSkipped, SqliteTables } from "./sqlite-tables.ts";

const decoder = new TextDecoder();

// These patterns are for the words of a statement, with `x` for each string.
/** A dump's INSERT of a virtual table into the schema. libSQL writes the line ends of its definition with `replace`. */
const schemaRow =
  /^insert into sqlite_(?:schema|master) (?:\( type , name , tbl_name , rootpage , sql \) )?values \( x , x , x , 0 , (?:replace \( ){0,2}x (?:, x , char \( 1[03] \) \) ){0,2}\)$/;
const createdTable = /^create table (\w+) \(/;
const emptiedTable = /^delete from \w+$/;
/** More than any of these patterns needs. */
const tokensMax = 64;

/** Errors of virtual tables that only this build can't use. */
const notAvailable = /no such (?:module|tokenizer)/;

const constraintIndex = "object name reserved for internal use: sqlite_autoindex_";

const violations = "SELECT count(*) FROM pragma_foreign_key_check";

const abandoned = "ROLLBACK; -- due to errors";
const abandonedBytesMax = 64;
const abandonedMessage =
  'nothing was loaded: the dump ends with "ROLLBACK; -- due to errors", because sqlite3 could not read its whole ' +
  "database. To load what it could read, write COMMIT instead";

/**
 * Runs the statements that `sqlite3` writes into dumps but that clients may not run otherwise. Dumps turn
 * `writable_schema` on, INSERT virtual tables into the schema, and then fill their shadow tables. This class allows
 * exactly these statements, and no other change to the schema table.
 */
export class DumpLoad {
  readonly #connection: SqlConnection;
  /** Names of the virtual tables that were added. */
  readonly #added = new Set<string>();
  /** Adminer defines a view as a table at first, and lists the view's triggers with that table. They wait for the end. */
  readonly #viewTriggers: string[] = [];
  /** Number of rows that broke a foreign key before the load. Null unless the check is left to `finish`. */
  #violationsBefore: number | null = null;
  #replacesAll = false;
  readonly #sqliteTables: SqliteTables;
  #hasRunRefused = false;

  constructor(connection: SqlConnection) {
    this.#connection = connection;
    this.#sqliteTables = new SqliteTables(connection);
  }

  /** Whether it has run statements of its own, which may have changed something. */
  get hasRun(): boolean {
    return this.#hasRunRefused || this.#sqliteTables.hasRun;
  }

  /** Starts the load. For a D1 export, defers foreign key checks to `finish`, because children may come before their parents. */
  begin(sql: Uint8Array): void {
    const hasKeys = this.#connection.firstColumn("SELECT 1 FROM sqlite_requests LIMIT 1").length > 0;
    this.#replacesAll = hasKeys && new ScriptSummary([sql], this.#connection).replacesAllTables;
    if (!isDeferringExport(sql) || this.#connection.firstColumn("PRAGMA foreign_keys")[0] !== "1") return;
    const before = untrustedColumn(this.#connection, violations);
    if (!before.ok) return;
    this.#violationsBefore = Number(before.value[0]);
    this.#connection.setForeignKeys(false);
  }

  /** Prepares the first statement from `from` on that SQLite accepts. Runs or skips those before it, unless no dump contains such a one. */
  prepare(
    sql: Uint8Array,
    from: number,
    prepareAt: (at: number) => Outcome<PreparedText, SqlError>,
  ): Outcome<PreparedText, SqlError> {
    for (let at = from; ; at = statementEnd(sql, at)) {
      const ready = this.#sqliteTables.prepareFor(sql, at);
      if (!ready.ok) return ready;
      const prepared = prepareAt(at);
      if (prepared.ok) return prepared;
      if (isSkipped(sql, at, prepared.error)) continue;
      const ran = this.#run(textOf(sql.subarray(new WordReader(sql, at).at, statementEnd(sql, at))), prepared.error);
      if (!ran.ok) return ran;
      this.#hasRunRefused = true;
    }
  }

  /** Call after a successful load. If it has replaced all data, forgets the idempotency keys, which vouch for writes that it may lack. */
  forgetKeys(): string | null {
    if (!this.#replacesAll) return null;
    const ignore = (): null => null;
    const deleted = this.#connection.runNested("DELETE FROM main.sqlite_requests", ignore, ignore);
    return deleted.ok ? null : deleted.error.message;
  }

  /** Ends the load, outside of a transaction. Returns an error if the database is inconsistent; the caller must then roll back. */
  finish(): string | null {
    const connection = this.#connection;
    for (const trigger of this.#viewTriggers) {
      const created = untrustedColumn(connection, trigger);
      if (!created.ok) return created.error.message;
    }
    if (this.#violationsBefore !== null) {
      const after = untrustedColumn(connection, violations);
      if (!after.ok) return after.error.message;
      if (Number(after.value[0]) > this.#violationsBefore) return "FOREIGN KEY constraint failed: nothing was loaded";
    }
    const merged = this.#sqliteTables.finish();
    if (!merged.ok) return merged.error.message;
    const error = dropShadowTables(connection);
    if (error !== null || this.#added.size === 0) return error;
    connection.mustRun("PRAGMA writable_schema=RESET");
    const tables = virtualTablesOf(connection);
    if (!tables.ok) return tables.error.message;
    const added = tables.value.filter(({ name }) => this.#added.has(name));
    if (added.length === 0) return null;
    for (const { name } of added) {
      const problem = integrityProblem(connection, name);
      if (problem !== null) return `virtual table ${name}: ${problem}`;
    }
    // Other connections read the schema again when its version changes.
    const version = untrustedColumn(connection, "PRAGMA schema_version");
    const next = version.ok ? Number(version.value[0]) + 1 : 0;
    const changed = connection.runOnSchema(`PRAGMA schema_version=${next}`);
    return changed.ok ? null : changed.error.message;
  }

  #run(statement: string, refusal: SqlError): Outcome<unknown, SqlError> {
    const connection = this.#connection;
    const tokens: Token[] = [];
    for (const token of eachToken(statement)) if (tokens.push(token) === tokensMax) break;
    const code = tokens.map(wordOf).join(" ");
    const name = schemaRow.test(code) ? addedTable(tokens.filter((token) => wordOf(token) === "x")) : null;
    if (name !== null) {
      this.#added.add(name);
      return connection.runOnSchema(statement);
    }
    const owner = this.#ownerOf(/^table (.*) may not be dropped$/s.exec(refusal.message)?.[1]);
    // `finish` notices a lost shadow table only if the module checks its integrity, which an extension may not.
    if (owner !== undefined && innerEndings(owner.sql) !== null) return this.#keepOnlyDefinition(owner);
    const emptied = emptiedTable.test(code) ? /^table (.*) may not be modified$/s.exec(refusal.message) : null;
    const refilled = this.#ownerOf(emptied?.[1]);
    if (refilled !== undefined && innerEndings(refilled.sql) !== null) return this.#emptyInnerTables(refilled);
    if (refusal.message.startsWith("cannot create INSTEAD OF trigger on table"))
      return done(this.#viewTriggers.push(statement));
    // Adminer puts MySQL's `DELIMITER ;;` and `DELIMITER ;` around triggers, and lists the indexes that UNIQUE constraints create.
    if (code === "delimiter" || refusal.message.startsWith(constraintIndex)) return done(null);
    // The `.schema` of a backup lists quolite's own tables, which it creates when it needs them.
    if (ownTableContents.has(createdTable.exec(code)?.[1] ?? "")) return done(null);
    if (refusal.message === "table quolite_leases already exists") return this.#emptyLeases(refusal);
    // The hidden table outlives the others.
    if (refusal.message === `table ${migrationsTable} already exists`)
      return untrustedColumn(connection, `DELETE FROM main.${migrationsTable}`);
    if (refusal.message.endsWith(" already exists") && this.#isInnerDefinition(statement)) return done(null);
    // `sqlite3` 3.52 and 3.53 write an infinite number as `Inf`, and libSQL as `inf`. Before VALUES, that is a name.
    const infinity = /^no such column: ([Ii]nf)$/.exec(refusal.message)?.[1];
    if (infinity === undefined) return failed(refusal);
    let valuesAt = infinity === "inf" ? Infinity : 0;
    for (const token of eachToken(statement)) {
      if (wordOf(token) !== "values") continue;
      valuesAt = token.start;
      break;
    }
    const finite = replaceTokens(statement, ({ text, start }) =>
      text === infinity && start > valuesAt ? "9e999" : text,
    );
    return untrustedColumn(connection, finite);
  }

  /** The table may have outlived the others. `keepLeases` puts its rows back, so nothing may react to their deletion. */
  #emptyLeases(refusal: SqlError): Outcome<unknown, SqlError> {
    const connection = this.#connection;
    if (hasForeignLeaseTable(connection) || connection.firstColumn("PRAGMA foreign_keys")[0] === "1")
      return failed(refusal);
    connection.settings.setTriggers(false);
    const emptied = untrustedColumn(connection, "DELETE FROM quolite_leases");
    connection.settings.setTriggers(true);
    return emptied;
  }

  /** Adminer creates a virtual table and then replaces its shadow tables. This lets it go on as a dump by `sqlite3` would. */
  #keepOnlyDefinition({ name, sql }: VirtualTable): Outcome<unknown, SqlError> {
    const dropped = untrustedColumn(this.#connection, `DROP TABLE main.${quotedName(name)}`);
    if (!dropped.ok) return dropped;
    this.#added.add(name);
    const row = `'table', ${quotedText(name)}, ${quotedText(name)}, 0, ${quotedText(sql)}`;
    return this.#connection.runOnSchema(`INSERT INTO main.sqlite_schema VALUES(${row})`);
  }

  /** rqlite creates a virtual table, and then empties and fills each of its shadow tables. This empties all, and leaves them writable. */
  #emptyInnerTables(table: VirtualTable): Outcome<unknown, SqlError> {
    const names = innerEndings(table.sql)?.map((ending) => quotedText(`${table.name}_${ending}`));
    const definitions = this.#connection.firstColumn(
      `SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name COLLATE NOCASE IN (${names})`,
    );
    let ran = this.#keepOnlyDefinition(table);
    for (const sql of definitions) if (ran.ok) ran = untrustedColumn(this.#connection, sql);
    return ran;
  }

  /** Whether a virtual table has already run this exact CREATE TABLE for a shadow table, which `.schema` lists anyway. */
  #isInnerDefinition(statement: string): boolean {
    const [name] = this.#connection.firstColumn(`SELECT name FROM sqlite_schema WHERE sql = ${quotedText(statement)}`);
    return this.#ownerOf(name) !== undefined;
  }

  /** Returns the virtual table that has a shadow table of this name. */
  #ownerOf(name: string | undefined): VirtualTable | undefined {
    if (name === undefined) return undefined;
    const tables = virtualTablesOf(this.#connection);
    return tables.ok ? ownerFinder(this.#connection, tables.value)(name) : undefined;
  }
}

/** Returns null for a virtual table that is intact, or that only this build can't use. */
function integrityProblem(connection: SqlConnection, name: string): string | null {
  const found = untrustedColumn(connection, `PRAGMA integrity_check(${quotedName(name)})`);
  const problem = found.ok ? (found.value[0] ?? "") : found.error.message;
  if (problem === "ok") return null;
  // FTS5 names a missing tokenizer only in a search.
  const search = untrustedColumn(connection, `SELECT 1 FROM ${quotedName(name)}('""') LIMIT 1`);
  return notAvailable.test(problem) || (!search.ok && notAvailable.test(search.error.message)) ? null : problem;
}

/**
 * Returns the name of the virtual table that the values of a `schemaRow` describe, or null. Its shadow tables follow as ordinary ones.
 * SQLite never creates a table whose name starts with `sqlite_`, and could never drop it.
 */
function addedTable(values: readonly Token[]): string | null {
  if (!values.every(({ text }) => text.startsWith("'"))) return null;
  const [type = "", name = "", table = "", sql = "", ...marks] = values.map(unquoted);
  // A mark for line ends has a backslash, so replacing it can't change the first words.
  const isVirtual = foldCase(sql).startsWith("create virtual table ") && marks.every((mark) => /^\(?\\/.test(mark));
  const isNamed = foldCase(name) === foldCase(table) && !foldCase(name).startsWith("sqlite_");
  return foldCase(type) === "table" && isVirtual && isNamed ? name : null;
}

/**
 * Returns whether the text defers foreign keys, and then only creates and fills tables, so that they have nothing to cascade.
 * Such is an export of Cloudflare D1, which runs the file as one transaction although it has no BEGIN.
 */
function isDeferringExport(sql: Uint8Array): boolean {
  const first = readStatement(sql);
  if (first.type !== "pragma" || first.name !== "defer_foreign_keys" || !isOn(first.argument ?? "")) return false;
  for (let from = statementEnd(sql, 0); from < sql.length; from = statementEnd(sql, from)) {
    const words = new WordReader(sql, from);
    const verb = words.takeOneOf(["create", "analyze", "insert", "delete"]);
    if (verb === "insert" && !words.take("into")) return false;
    if (verb === "delete" && !(words.take("from") && words.name() === "sqlite_sequence")) return false;
    if (verb === null && !words.isAtEnd) return false;
  }
  return true;
}

/** Returns a statement's text without its semicolon. */
const textOf = (statement: Uint8Array): string => decoder.decode(statement).replace(/;$/, "").trimEnd();

/** Returns an error for a dump that `sqlite3` has marked as incomplete. Loading it changes nothing. */
export function abandonedDump(sql: Uint8Array): string | null {
  return decoder.decode(sql.subarray(-abandonedBytesMax)).trimEnd().endsWith(abandoned) ? abandonedMessage : null;
}
