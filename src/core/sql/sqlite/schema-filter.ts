/**
 * Hides quolite's own tables from clients that read `sqlite_schema`, because schema tools would try to drop them.
 *
 * SQLite has no API to filter that table, and rewriting the SQL would miss views and change column names. But when SQLite can't find a
 * table, it looks for a virtual table module of that name. So while a client's statement is prepared, this class misspells the schema
 * table's key in SQLite's hash of tables, and the name resolves to `listingModules` instead.
 */

import { Action, tempIndex } from "../bindings/mod.ts";
import { eachToken, foldCase, nameOf, type Token, tokenAt, wordFinder } from "../words/mod.ts";
import type { NativeConnection } from "./instance-state.ts";
import type { ListingOwner } from "./listing-modules.ts";
import { isHiddenTable, mayBeHidden, mayBeReserved } from "./own-tables.ts";
import type { ParsedSchema } from "./parsed-schema.ts";
import type { StatementFacts } from "./statement-facts.ts";

interface Owner extends NativeConnection {
  readonly schema: ParsedSchema;
}

/** Offsets in SQLite's private structure `HashElem`. The tests fail if a new SQLite moves them. */
const at = { data: 8, key: 12 } as const;
const joinsByName = wordFinder(["using", "natural"]);
const decoder = new TextDecoder();

function addListed(facts: StatementFacts, database: string): void {
  if (database === "temp") return;
  facts.listedDatabases ??= new Set();
  facts.listedDatabases.add(database);
}

/** One for each connection. The authorizer tells it which schema tables a statement reads. */
export class SchemaFilter implements ListingOwner {
  readonly #connection: Owner;
  /** True once the statement being prepared has changed the schema table. Its later reads are SQLite's own. */
  #isChanging = false;
  /** Index of the database that the virtual table stands in for, or null. */
  #filtered: number | null = null;
  #isHidden = false;

  constructor(connection: Owner) {
    this.#connection = connection;
  }

  /** Call before a statement is prepared. */
  begin(): void {
    this.#isChanging = false;
  }

  /** Records one authorizer call. `table` and `database` are pointers. */
  note(facts: StatementFacts | null, action: number, table: number, database: number): void {
    const { heap } = this.#connection;
    if (action === Action.alterTable) this.#isChanging = true;
    const isCreation = action === Action.createTable || action === Action.createTempTable;
    if (isCreation && this.#filtered !== null) this.#setHidden(true);
    const isAccess = action === Action.read || action === Action.update || action === Action.delete;
    if (!isAccess || !mayBeReserved(heap, table)) return;
    const tableName = foldCase(heap.string(table));
    if (!/^sqlite_(?:temp_)?(?:master|schema)$/.test(tableName)) return;
    const name = foldCase(heap.stringOrNull(database) ?? (tableName.includes("temp") ? "temp" : "main"));
    if (action !== Action.read) this.#isChanging = true;
    else if (!this.#isChanging && facts !== null) addListed(facts, name);
  }

  /** Call after a query is prepared. The authorizer isn't told about a table whose columns are only read by USING or NATURAL. */
  noteJoins(facts: StatementFacts, text: Uint8Array): void {
    const sql = decoder.decode(text);
    if (this.#isChanging || !joinsByName(sql)) return;
    let qualifier: Token | undefined;
    let dot: Token | undefined;
    for (const token of eachToken(sql)) {
      if ((token.type === "word" || token.type === "name") && /^sqlite_(?:master|schema)$/.test(nameOf(token))) {
        const name = dot?.text === "." ? nameOf(qualifier) : "main";
        if (tokenAt(sql, token.end)?.text !== ".") addListed(facts, name);
      }
      [qualifier, dot] = [dot, token];
    }
  }

  /**
   * Returns the index of the database whose schema table a statement reads, if it has tables to hide. A module can't tell by which
   * database it was named, so the result is null for a statement that reads the schema tables of several.
   */
  target(listed: ReadonlySet<string>): number | null {
    const { heap, database } = this.#connection;
    if (listed.size !== 1) return null;
    for (const [index, entry] of this.#prefixedTables()) {
      const isRead = listed.has(foldCase(heap.string(heap.exports.sqlite3_db_name(database, index))));
      if (isRead && isHiddenTable(heap.string(heap.word(entry + at.key)))) return index;
    }
    return null;
  }

  /**
   * Runs `work`, during which the name of a schema table means the filtered one of this database. A running CREATE TABLE … AS SELECT
   * needs the real table, so with `isCreating` that begins only if SQLite compiles the statement again.
   */
  during<T>(index: number, work: () => T, isCreating = false): T {
    this.#filtered = index;
    this.#setHidden(!isCreating);
    try {
      return work();
    } finally {
      this.#filtered = null;
      this.reveal();
    }
  }

  plan(): number | null {
    // CREATE TABLE … AS SELECT goes on to update the real table.
    if (this.#isChanging) this.reveal();
    return this.#filtered;
  }

  reveal(): void {
    if (this.#isHidden && !this.#connection.isAborted && !this.#connection.heap.broken) this.#setHidden(false);
  }

  /** The key normally points to the table's name. It is looked up each time, because SQLite may have reloaded the schema. */
  #setHidden(isHidden: boolean): void {
    const { heap } = this.#connection;
    this.#isHidden = isHidden;
    for (const [, entry] of this.#prefixedTables()) {
      const name = heap.word(heap.word(entry + at.data));
      if (heap.string(name) === "sqlite_master") heap.setWord(entry + at.key, name + Number(isHidden));
    }
  }

  /** Yields the hash entries of the tables whose names may begin with `sqlite_` or `quolite_`, with the index of their database. */
  *#prefixedTables(): Generator<readonly [index: number, entry: number]> {
    const { heap, schema } = this.#connection;
    for (let index = 0; index < schema.databaseCount; index++) {
      if (index === tempIndex) continue;
      for (let entry = schema.firstTableOf(index); entry !== 0; entry = heap.word(entry))
        if (mayBeHidden(heap, heap.word(heap.word(entry + at.data)))) yield [index, entry];
    }
  }
}
