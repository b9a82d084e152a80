/**
 * Protects shadow tables ("inner tables" here), in which virtual tables keep their content. SQLite's defensive mode
 * guards them by name alone: it mistakes a user's `search_content` for part of `search`, and can't read a schema with a
 * trigger on it. So that mode is off, and this guard rejects writes to real shadow tables.
 */

import { done, type Outcome } from "../../base/mod.ts";
import { Action, ResultCode } from "../bindings/mod.ts";
import { innerEndings, moduleOf, quotedName } from "../words/mod.ts";
import type { SqlConnection, SqlError } from "./api.ts";
import type { NativeConnection } from "./instance-state.ts";
import type { ParsedSchema } from "./parsed-schema.ts";
import type { StatementFacts, TableChange } from "./statement-facts.ts";
import { textRows } from "./text-rows.ts";

/** For each shadow table suffix of the built-in modules, a column that such a table has. */
const typicalColumns: ReadonlyMap<string, string> = new Map(
  Object.entries({
    ...{ data: "block", idx: "pgno", content: "c0", docsize: "sz", config: "k" },
    ...{ node: "nodeno", rowid: "nodeno", parent: "parentnode" },
  }),
);
const typicalEndings = Array.from(typicalColumns.keys(), (ending) => `_${ending}`);
const contentEndings = [...typicalEndings, "sqlite_stat1"];
const rowActions: readonly number[] = [Action.read, Action.insert, Action.update, Action.delete];
const tablelessActions: readonly number[] = [Action.select, Action.call, Action.transaction, Action.savepoint];
const virtualTables = "SELECT name, sql FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0";

/** A virtual table with the text of its CREATE statement. */
export interface VirtualTable {
  readonly name: string;
  readonly sql: string;
}

/** Returns the virtual tables of the schema table, also those whose module is missing. */
export function virtualTablesOf(connection: SqlConnection): Outcome<readonly VirtualTable[], SqlError> {
  const rows = textRows(connection, virtualTables);
  return rows.ok ? done(rows.value.map(([name = "", sql = ""]) => ({ name, sql }))) : rows;
}

/**
 * FTS5 caches the list of its segments, and notices another connection's writes only when it opens a cursor. Its part of an integrity check
 * opens none, and would call a healthy table corrupt. A search for an empty phrase opens one without reading any content.
 */
export function refreshSearchIndexes(connection: SqlConnection): void {
  const tables = virtualTablesOf(connection);
  for (const { name, sql } of tables.ok ? tables.value : [])
    if (moduleOf(sql) === "fts5") void connection.read(`SELECT 1 FROM main.${quotedName(name)}('""')`, () => undefined);
}

/** Returns whether the virtual table keeps its content in a table of this name. */
function isInnerTable(connection: Pick<SqlConnection, "isShadowName">, virtual: VirtualTable, name: string): boolean {
  const start = `${virtual.name}_`;
  if (name.slice(0, start.length).toLowerCase() !== start.toLowerCase()) return false;
  const module = moduleOf(virtual.sql);
  if (module === null) return false;
  const ending = name.slice(start.length);
  return innerEndings(virtual.sql)?.includes(ending.toLowerCase()) ?? connection.isShadowName(module, ending);
}

/** Returns a lookup for the virtual table that owns a shadow table. Trying each one would take quadratic time for a schema. */
export function ownerFinder(
  connection: Pick<SqlConnection, "isShadowName">,
  tables: readonly VirtualTable[],
): (name: string) => VirtualTable | undefined {
  const byName = Map.groupBy(tables, ({ name }) => name.toLowerCase());
  const lengths = [...new Set(tables.map(({ name }) => name.length))];
  return (name) =>
    lengths
      .flatMap((length) => (name[length] === "_" ? (byName.get(name.slice(0, length).toLowerCase()) ?? []) : []))
      .find((table) => isInnerTable(connection, table, name));
}

/** Detects writes to shadow tables among the actions that the authorizer reports while a statement is prepared. */
export class InnerTableGuard {
  readonly #connection: NativeConnection;
  readonly #schema: ParsedSchema;

  constructor(connection: NativeConnection, schema: ParsedSchema) {
    this.#connection = connection;
    this.#schema = schema;
  }

  /** Records one authorizer call. `first` and `second` are its pointer arguments. */
  note(facts: StatementFacts, action: number, first: number, second: number): void {
    const verb = verbOf(action);
    const name = action === Action.alterTable ? second : first;
    // An UPDATE has a call for each column.
    if (verb === null || name === facts.lastChangedName) return;
    facts.lastChangedName = name;
    const { heap, extensions } = this.#connection.shared;
    // Decoding every name would make the preparation of a short write a third slower.
    if (extensions === null && !hasEnding(heap.bytes, name, typicalEndings)) return;
    const table = heap.string(name);
    if (facts.guardedChanges?.some((change) => change.table === table)) return;
    const isNamedSo = splits(table).some(([, ending]) => typicalColumns.has(ending) || this.#isExtensions(ending));
    if (isNamedSo) facts.guardedChanges = [...(facts.guardedChanges ?? []), { table, verb }];
  }

  /** A cheap pre-check for `refusal` that runs no query. Returns false if none of the tables can be a shadow table. */
  suspects(changes: readonly TableChange[] | null): boolean {
    if (changes === null) return false;
    return changes.some(({ table }) =>
      splits(table).some(([owner, ending]) => {
        const column = typicalColumns.get(ending);
        const isBuiltSo = (column !== undefined && this.#schema.has(table, column)) || this.#isExtensions(ending);
        return isBuiltSo && this.#schema.has(owner);
      }),
    );
  }

  /** Returns the error for a write to a shadow table, or null. */
  refusal(changes: readonly TableChange[] | null): SqlError | null {
    if (changes === null || !this.suspects(changes)) return null;
    const listed = virtualTablesOf(this.#connection);
    if (!listed.ok) return listed.error;
    // A dump adds virtual tables directly to the schema table, and must then be able to fill their shadow tables.
    const known = listed.value.filter(({ name }) => this.#schema.has(name));
    const found = changes.find(({ table }) => known.some((virtual) => isInnerTable(this.#connection, virtual, table)));
    return found === undefined
      ? null
      : { code: ResultCode.error, message: `table ${found.table} may not be ${found.verb}` };
  }

  #isExtensions(ending: string): boolean {
    return this.#connection.isShadowName(null, ending);
  }
}

function verbOf(action: number): TableChange["verb"] | null {
  if (action === Action.insert || action === Action.update || action === Action.delete) return "modified";
  if (action === Action.dropTable) return "dropped";
  return action === Action.alterTable ? "altered" : null;
}

/**
 * Whether an authorizer call may lead SQLite to keep some of the database's content with the parsed schema. The built-in modules read
 * their shadow tables when they are first used, and statistics change through their table or through actions such as ANALYZE.
 */
export function mayLoadContent(bytes: Uint8Array, action: number, name: number): boolean {
  return rowActions.includes(action) ? hasEnding(bytes, name, contentEndings) : !tablelessActions.includes(action);
}

/** Whether the C string at `start` has one of these endings. */
function hasEnding(bytes: Uint8Array, start: number, endings: readonly string[]): boolean {
  let end = start;
  while (bytes[end] !== 0) end++;
  for (const ending of endings) {
    const from = end - ending.length;
    let at = 0;
    while (at < ending.length && bytes[from + at] === ending.charCodeAt(at)) at++;
    if (at === ending.length && from >= start) return true;
  }
  return false;
}

/** Returns a name's parts before and after each `_`. */
function splits(name: string): (readonly [owner: string, ending: string])[] {
  const found: (readonly [string, string])[] = [];
  for (let at = name.indexOf("_"); at >= 0; at = name.indexOf("_", at + 1))
    found.push([name.slice(0, at), name.slice(at + 1)]);
  return found;
}
