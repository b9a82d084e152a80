/**
 * Makes an unknown name in double quotes an error. SQLite reads such a name as a string, so after a column is renamed, an ORM's
 * `DELETE … WHERE "deleted_at" IS NOT NULL` deletes every row.
 *
 * SQLite's own switch for this also judges the views and triggers that a statement uses, and the whole schema in an ALTER TABLE. A name in
 * backticks, however, is never a string. So SQLite gets a strict statement with backticks in place of its double quotes. That judges only
 * the statement's own text, and still holds when SQLite compiles it again for a changed schema. The text keeps its length, so all offsets
 * stay valid. A definition is stored as it is written, so only a copy of it is checked (`definition-parts.ts`).
 */
import { protocolTexts } from "../../base/mod.ts";
import { Action, type Heap } from "../bindings/mod.ts";
import { quotedName, type StatementKind, WordReader } from "../words/mod.ts";
import type { SqlError } from "./api.ts";

const doubleQuote = 0x22;
const backtick = 0x60;
const openingBracket = 0x5b;
const closingBracket = 0x5d;
const space = 0x20;
const queryWords = ["select", "values"];
const migrationMark = new TextEncoder().encode(protocolTexts.migrationMark);
const decoder = new TextDecoder();

/** SQLite uses the same words where its own switch is off. */
const hint = " - should this be a string literal in single-quotes?";
const noSuchColumn = "no such column: ";

export const isMigration = (sql: Uint8Array): boolean => migrationMark.every((byte, at) => sql[at] === byte);

/** Whether a statement has expressions, and leaves none of its text in the schema. */
export const isRequotable = (kind: StatementKind, sql: Uint8Array, from: number): boolean =>
  kind === "other"
    ? new WordReader(sql, from).takeOneOf(queryWords) !== null
    : kind === "change" || kind === "with" || kind === "explain";

/** Replaces the double quotes of the first statement in place. Returns the offset behind the last change, or 0. */
export function requote(sql: Uint8Array): number {
  let changedEnd = 0;
  for (const words = new WordReader(sql); !words.isAtEnd;) {
    const start = words.at;
    const end = words.skip();
    if (sql[start] === doubleQuote && requoteName(sql, start, end)) changedEnd = end;
  }
  return changedEnd;
}

/** Returns false, and changes nothing, if neither backticks nor brackets can enclose the name. */
function requoteName(sql: Uint8Array, start: number, end: number): boolean {
  let quoteCount = 0;
  // Two adjacent backticks would join the name with its neighbor.
  let hasBacktick = sql[start - 1] === backtick || sql[end] === backtick;
  let hasBracket = false;
  for (let at = start; at < end; at++) {
    if (sql[at] === doubleQuote) quoteCount++;
    hasBacktick ||= sql[at] === backtick;
    hasBracket ||= sql[at] === closingBracket;
  }
  const isClosed = quoteCount % 2 === 0;
  if (!isClosed || (hasBacktick && hasBracket)) return false;
  let written = start;
  sql[written++] = hasBacktick ? openingBracket : backtick;
  for (let at = start + 1; at < end - 1; at++) {
    if (sql[at] === doubleQuote) at++;
    sql[written++] = sql[at] ?? space;
  }
  sql[written++] = hasBacktick ? closingBracket : backtick;
  while (written < end) sql[written++] = space;
  return true;
}

/** SQLite names a column without an alias after the text of its expression, so the backticks would show. */
export function mayHaveRequotedNames(heap: Heap, statement: number): boolean {
  for (let column = heap.exports.sqlite3_column_count(statement) - 1; column >= 0; column--) {
    const name = heap.exports.sqlite3_column_name(statement, column);
    if (name === 0 || heap.text(name).includes(backtick)) return true;
  }
  return false;
}

/** Maps the column names of a requoted statement to those of the same one as it was written. Returns null if there is no memory. */
export function writtenNamesOf(heap: Heap, requoted: number, written: number): Map<string, Uint8Array> | null {
  const { sqlite3_column_count: countOf, sqlite3_column_name: nameOf } = heap.exports;
  const names = new Map<string, Uint8Array>();
  for (let column = 0; column < countOf(requoted); column++) {
    const from = nameOf(requoted, column);
    const to = nameOf(written, column);
    if (from === 0 || to === 0) return null;
    names.set(heap.string(from), heap.text(to).slice());
  }
  return names;
}

/** Adds the way out to SQLite's error, if that is about a name which `sql` has in double quotes. */
export function withQuotingHint(error: SqlError, sql: Uint8Array): SqlError {
  if (!error.message.startsWith(noSuchColumn)) return error;
  const name = quotedName(error.message.slice(noSuchColumn.length));
  return decoder.decode(sql).includes(name) ? { ...error, message: noSuchColumn + name + hint } : error;
}

export const isUnknownName = ({ message }: SqlError): boolean => message.endsWith(hint);

const sqliteTable = /^sqlite_/i;
/** These are read-only, and a user's table may have such a name. */
const sqliteFunction = /^(?:pragma_|dbstat$)/i;
const tableActions: readonly number[] = [
  Action.read,
  Action.update,
  Action.delete,
  Action.createIndex,
  Action.createTable,
  Action.createTempIndex,
  Action.createTempTable,
];

/** Finds out whether a statement reads only SQLite's own tables. It then keeps its strings, because tools send `type="table"`. */
export class TableUse {
  #hasSqliteTable = false;
  #hasOtherTable = false;

  /** Records one authorizer call. `name` is a pointer. */
  note(heap: Heap, action: number, name: number): void {
    if (action !== Action.insert && !tableActions.includes(action)) return;
    const table = heap.string(name);
    if (sqliteTable.test(table) || (action === Action.read && sqliteFunction.test(table))) this.#hasSqliteTable = true;
    else if (action !== Action.insert) this.#hasOtherTable = true;
  }

  get isOnlySqlite(): boolean {
    return this.#hasSqliteTable && !this.#hasOtherTable;
  }
}
