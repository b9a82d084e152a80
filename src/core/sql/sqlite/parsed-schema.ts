import { ResultCode } from "./codes.ts";
import type { Connection } from "./connection.ts";

const encoder = new TextEncoder();
/** SQLite compares the schema's version with the file's when a table is missing. No client can create this table. */
const missingTable = "SELECT 1 FROM main.sqlite_missing";

/** The schema that a connection holds in memory. Unlike queries, these calls leave no lock or snapshot behind. */
export class ParsedSchema {
  readonly #owner: Connection;
  readonly #database: number;
  readonly #outPointer: number;

  /** `outPointer` points to a word for results of C functions. */
  constructor(owner: Connection, database: number, outPointer: number) {
    this.#owner = owner;
    this.#database = database;
    this.#outPointer = outPointer;
  }

  /** Returns whether the table exists, and has the column unless that is null. A view is no table. */
  has(table: string, column: string | null = null): boolean {
    const { heap } = this.#owner;
    const code = this.#call(`${table}\0${column ?? ""}`, (name) => {
      const columnName = column === null ? 0 : heap.bytes.indexOf(0, name) + 1;
      return heap.exports.sqlite3_table_column_metadata(this.#database, 0, name, columnName, 0, 0, 0, 0, 0);
    });
    return code === ResultCode.ok;
  }

  /** Reads the schema again if another connection has changed it. */
  update(): void {
    const { exports } = this.#owner.heap;
    this.#call(missingTable, (sql) => exports.sqlite3_prepare_v3(this.#database, sql, -1, 0, this.#outPointer, 0));
  }

  /** Calls SQLite with a pointer to the text, and returns its result code. */
  #call(text: string, work: (pointer: number) => number): number {
    const { heap, bindScratch } = this.#owner;
    const bytes = encoder.encode(`${text}\0`);
    const pointer = bindScratch.take(bytes.length);
    if (pointer === 0) return ResultCode.noMemory;
    heap.bytes.set(bytes, pointer);
    heap.running = this.#owner;
    let code: number;
    try {
      code = work(pointer);
    } catch (error) {
      throw heap.markBroken(error);
    }
    heap.rethrow();
    return code;
  }
}
