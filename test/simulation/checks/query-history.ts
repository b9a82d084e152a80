import type { SqlConnection, Sqlite } from "../../../src/core/sql/sqlite/mod.ts";
import { MemorySnapshots, type MemoryStore } from "../../unit/sql/sqlite/memory-store.ts";

/** Results of a few queries after each committed entry, until a database is loaded. */
export class QueryHistory {
  readonly #sqlite: Sqlite;
  readonly #queries: readonly string[];
  /** Results of all queries after an entry, in the order of the log. Null: they are not known from there on. */
  readonly #results: { readonly index: number; readonly texts: readonly string[] | null }[] = [];
  #reader: { readonly pages: MemoryStore; readonly connection: SqlConnection } | null = null;

  /** Each query has one row with one column. */
  constructor(sqlite: Sqlite, queries: readonly string[]) {
    this.#sqlite = sqlite;
    this.#queries = queries;
  }

  /** Handles the database after an entry. Null: it is not known. */
  committed(index: number, pages: MemoryStore | null): void {
    if (pages === null) this.close();
    this.#results.push({ index, texts: pages === null ? null : this.#run(pages) });
  }

  /** Returns the result of a query after this entry. Null: it is not known. */
  resultAt(index: number, query: number): string | null {
    return this.#results.findLast((result) => result.index <= index)?.texts?.[query] ?? null;
  }

  close(): void {
    this.#reader?.connection.close();
    this.#reader = null;
  }

  #run(pages: MemoryStore): readonly string[] {
    pages.publish();
    if (this.#reader?.pages !== pages) {
      this.close();
      const connection = this.#sqlite.openReader(new MemorySnapshots(pages), { foreignKeys: false });
      this.#reader = { pages, connection };
    }
    const { connection } = this.#reader;
    return this.#queries.map((sql) => {
      let text = "";
      const read = connection.read(sql, (row) => {
        text = new TextDecoder().decode(row.columnBytes(0));
      });
      return read.ok ? text : read.error.message;
    });
  }
}
