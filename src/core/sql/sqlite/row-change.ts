import { Action, type Heap, ResultCode } from "../bindings/mod.ts";
import type { ChangedValue, RowChange, TransientErrors } from "./api.ts";
import type { NativeConnection } from "./instance-state.ts";
import { noMemory } from "./transient-errors.ts";

const operations: Readonly<Record<number, RowChange["operation"]>> = {
  [Action.insert]: "insert",
  [Action.update]: "update",
  [Action.delete]: "delete",
};

/** Reads the row that SQLite's pre-update hook reports. One object serves all rows of a connection. */
export class HookedRow implements RowChange, ChangedValue {
  operation: RowChange["operation"] = "insert";
  alias: string | null = null;
  oldRowId: number | bigint = 0;
  newRowId: number | bigint = 0;
  type = 0;
  readonly #heap: Heap;
  readonly #database: number;
  readonly #transientErrors: TransientErrors;
  /** Pointer to a word for results. */
  readonly #outPointer: number;
  /** Pointers to the table's name and to the value that was read last. */
  #name = 0;
  #value = 0;
  /** The last table's name, including its NUL terminator. */
  #nameBytes = new Uint8Array(0);
  #nameText = "";

  constructor({ heap, database, shared, transientErrors }: NativeConnection) {
    this.#transientErrors = transientErrors;
    this.#heap = heap;
    this.#database = database;
    this.#outPointer = shared.outPointer;
  }

  /** Begins with the next row. The arguments are those of the hook. */
  set(operation: number, name: number, oldRowId: bigint, newRowId: bigint): void {
    this.operation = operations[operation] ?? "insert";
    this.#name = name;
    this.oldRowId = smallest(oldRowId);
    this.newRowId = smallest(newRowId);
  }

  get tableName(): string {
    const { bytes } = this.#heap;
    const known = this.#nameBytes;
    let at = 0;
    while (at < known.length && bytes[this.#name + at] === known[at]) at++;
    if (at < known.length || at === 0) {
      this.#nameBytes = bytes.slice(this.#name, bytes.indexOf(0, this.#name) + 1);
      this.#nameText = this.#heap.string(this.#name);
    }
    return this.#nameText;
  }

  get columnCount(): number {
    return this.#heap.exports.sqlite3_preupdate_count(this.#database);
  }

  oldValue(column: number): ChangedValue | null {
    return this.#read(this.#heap.exports.sqlite3_preupdate_old(this.#database, column, this.#outPointer));
  }

  newValue(column: number): ChangedValue | null {
    return this.#read(this.#heap.exports.sqlite3_preupdate_new(this.#database, column, this.#outPointer));
  }

  get number(): number {
    return this.#heap.exports.sqlite3_value_double(this.#value);
  }

  get bigInt(): bigint {
    return this.#heap.exports.sqlite3_value_int64(this.#value);
  }

  get start(): number {
    return this.#heap.exports.sqlite3_value_blob(this.#value);
  }

  get length(): number {
    return this.#heap.exports.sqlite3_value_bytes(this.#value);
  }

  get memory(): Uint8Array {
    return this.#heap.bytes;
  }

  #read(code: number): ChangedValue | null {
    // The statement itself goes on, so only this keeps it from committing with a wrong record of its changes.
    if (code === ResultCode.noMemory) this.#transientErrors.note(noMemory);
    if (code !== ResultCode.ok) return null;
    this.#value = this.#heap.word(this.#outPointer);
    this.type = this.#heap.exports.sqlite3_value_type(this.#value);
    return this;
  }
}

/** Converts to a number if that is exact, because numbers are cheaper. */
function smallest(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}
