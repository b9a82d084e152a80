/** Tells from the first words of a script's statements what it will do to a database's tables. */
import { migrationsTable, ownerFinder, type SqlConnection, virtualTablesOf } from "../sqlite/mod.ts";
import {
  foldCase,
  isOnSqliteTable,
  qualifiedName,
  readTableStatement,
  statementEnd,
  type TableStatement,
  WordReader,
} from "../words/mod.ts";

export const usersTables = `main.sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'
  AND name NOT IN ('quolite_leases', '${migrationsTable}')`;

/** Returns whether a text begins as a dump does, with `PRAGMA foreign_keys` and BEGIN. Other PRAGMAs and DROPs may come before the BEGIN. */
export function beginsAsDump(sql: Uint8Array): boolean {
  let setsForeignKeys = false;
  for (let words = new WordReader(sql); ; words = new WordReader(sql, statementEnd(sql, words.at))) {
    if (words.take("pragma")) setsForeignKeys ||= words.take("foreign_keys");
    else if (!words.take("drop")) return setsForeignKeys && words.take("begin");
  }
}

export class ScriptSummary {
  /** Whether it defines the record of migrations. */
  hasRecord = false;
  /** Who has last set `user_version`. A dump does that between its record and its COMMIT. */
  versionSetter: "nobody" | "dump" | "user" = "nobody";
  /** The present tables that it doesn't drop. */
  readonly #left: Set<string>;
  readonly #created = new Set<string>();
  readonly #hadTables: boolean;
  /** True for a script with a rollback, and for one that rebuilds tables, which gives itself away by renaming a table or dropping a copy. */
  #mayCarryRows = false;
  #isInDump = false;

  /** Call before the texts run. */
  constructor(texts: readonly Uint8Array[], connection: SqlConnection) {
    const virtual = virtualTablesOf(connection);
    const ownerOf = ownerFinder(connection, virtual.ok ? virtual.value : []);
    const names = connection.firstColumn(`SELECT name FROM ${usersTables}`);
    this.#left = new Set(names.flatMap((name) => (ownerOf(name) ? [] : foldCase(name))));
    this.#hadTables = this.#left.size > 0;
    for (const sql of texts)
      for (let from = 0; from < sql.length; from = statementEnd(sql, from)) {
        const words = new WordReader(sql, from);
        from = words.at;
        this.#readStatement(words);
      }
  }

  get createsTables(): boolean {
    return this.#created.size > 0;
  }

  /** Whether any of the database's present rows may remain. */
  get keepsTables(): boolean {
    return this.#left.size > 0 || (this.#hadTables && this.#mayCarryRows);
  }

  /** Whether it drops all tables, or creates some where none are left. */
  get replacesAllTables(): boolean {
    return this.#left.size === 0 && !this.#mayCarryRows && (this.#hadTables || this.createsTables);
  }

  #readStatement(words: WordReader): void {
    const statement = readTableStatement(words);
    if (statement !== null) this.#noteDefinition(statement, words);
    else if (words.take("rollback")) this.#mayCarryRows = true;
    else if (words.take("commit")) this.#isInDump = false;
    else if (words.take("pragma") && qualifiedName(words).join(".") === "main.user_version" && !words.isAtEnd)
      this.versionSetter = this.#isInDump ? "dump" : "user";
  }

  #noteDefinition(statement: TableStatement, words: WordReader): void {
    const { verb, schema, table: name } = statement;
    if ((verb !== "alter" && verb !== "create" && verb !== "drop") || isOnSqliteTable(statement)) return;
    if (name === migrationsTable) {
      this.#isInDump = verb === "create";
      this.hasRecord ||= this.#isInDump;
      return;
    }
    this.#mayCarryRows ||= verb === "alter" ? words.take("rename") : verb === "drop" && this.#created.has(name);
    if (verb !== "drop") this.#created.add(name);
    else if (schema === "main") this.#left.delete(name);
  }
}
