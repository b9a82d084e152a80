import { ResultCode } from "./codes.ts";
import type { NativeConnection } from "./instance-state.ts";

const encoder = new TextEncoder();
/** A missing table makes SQLite compare its schema version with the file's. No client can create this table. */
const missingTable = "SELECT 1 FROM main.sqlite_missing";

/** The schema that a connection holds in memory. Unlike queries, these calls leave no lock or snapshot behind. */
export class ParsedSchema {
  readonly #owner: NativeConnection;

  constructor(owner: NativeConnection) {
    this.#owner = owner;
  }

  /** Whether the table exists, and has `column` unless that is null. Views don't count. */
  has(table: string, column: string | null = null): boolean {
    const { heap, database, shared } = this.#owner;
    const code = this.#call(`${table}\0${column ?? ""}`, (name) => {
      const columnName = column === null ? 0 : heap.bytes.indexOf(0, name) + 1;
      return heap.exports.sqlite3_table_column_metadata(database, 0, name, columnName, 0, 0, 0, 0, shared.outPointer);
    });
    return code === ResultCode.ok;
  }

  /** Whether a table has AUTOINCREMENT. Null if it has no row IDs. */
  isAutoincrement(table: string): boolean | null {
    const { heap, shared } = this.#owner;
    return this.has(table, "_rowid_") ? heap.word(shared.outPointer) !== 0 : null;
  }

  /** Reads the schema again if another connection has changed it. */
  update(): void {
    const { heap, database, shared } = this.#owner;
    this.#call(missingTable, (sql) => heap.exports.sqlite3_prepare_v3(database, sql, -1, 0, shared.outPointer, 0));
  }

  /** Calls SQLite with a pointer to the text, and returns its result code. */
  #call(text: string, work: (pointer: number) => number): number {
    const owner = this.#owner;
    if (owner.isAborted) return ResultCode.interrupt;
    const pointer = owner.shared.bindScratch.takeText(encoder.encode(text));
    return pointer === 0 ? ResultCode.noMemory : owner.heap.enter(owner, () => work(pointer));
  }
}
