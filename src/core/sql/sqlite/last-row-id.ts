/**
 * `last_insert_rowid()` for clients without a connection of their own. Their counters start anew with each request, so SQLite's 0 for
 * "no row yet" would end up in a table whenever the INSERT was in an earlier request. The function fails instead.
 *
 * "No row yet" is a placeholder in SQLite's own field for the ID. So it is overwritten exactly when SQLite records a row, also one with
 * the ID 0, and it comes back after a trigger. Only this file sees the placeholders.
 */
import { ConnectionField, type Heap } from "../bindings/mod.ts";
import { eachToken, wordOf } from "../words/mod.ts";
import type { ChangeCounters } from "./api.ts";
import type { Definition } from "./sql-functions.ts";

/** Arbitrary safe integers, which no real row is likely to have as its ID. */
const placeholders = { statements: -0x1d_3c5a_96e1_7b42, writes: -0x1d_3c5a_96e1_7b43 } as const;

const noRow =
  "last_insert_rowid() has no row to return, because this request or transaction has not inserted one: " +
  "put the INSERT in the same one, or pass on the lastInsertId (last_insert_id) of its result";

type Counter = Pick<ChangeCounters, "lastInsertRowid" | "rowIdFailsIn">;

/** The statement that calls the function. */
interface Caller {
  readonly readonly: boolean;
  readonly expectsNoRowId: boolean;
}

/** Whether SQL calls the function only as `nullif(last_insert_rowid(), 0)`, and so can't mistake the 0 for a row. */
export function expectsNoRowId(sql: string): boolean {
  let code = "";
  for (const token of eachToken(sql)) code += wordOf(token);
  const others = code.replaceAll("nullif(last_insert_rowid(),0)", "");
  return others !== code && !others.includes("last_insert_rowid(");
}

export class LastRowId {
  readonly #heap: Heap;
  readonly #database: number;

  constructor(heap: Heap, database: number) {
    this.#heap = heap;
    this.#database = database;
  }

  get #field(): number {
    return this.#heap.int64(this.#database + ConnectionField.lastRowId);
  }

  /** A bigint only if it is no safe integer. */
  get value(): number | bigint {
    const id = this.#field;
    if (id === placeholders.statements || id === placeholders.writes) return 0;
    return Number.isSafeInteger(id) ? id : this.#heap.exports.sqlite3_last_insert_rowid(this.#database);
  }

  get failsIn(): Counter["rowIdFailsIn"] {
    const id = this.#field;
    return id === placeholders.statements ? "statements" : id === placeholders.writes ? "writes" : undefined;
  }

  restore({ lastInsertRowid, rowIdFailsIn }: Counter): void {
    const id = rowIdFailsIn === undefined ? lastInsertRowid : BigInt(placeholders[rowIdFailsIn]);
    this.#heap.exports.sqlite3_set_last_insert_rowid(this.#database, id);
  }

  /**
   * Call after an INSERT. If it has changed nothing, as with OR IGNORE, 0 is the answer that the client has asked for. If it has changed
   * a row without recording its ID, as an upsert may, only a read gets 0.
   */
  insertEnded(changes: number): void {
    if (this.failsIn !== undefined)
      this.restore({ lastInsertRowid: 0n, rowIdFailsIn: changes === 0 ? undefined : "writes" });
  }

  /** Returns the function's result, or null if it must fail. */
  resultFor(caller: Caller | null): bigint | null {
    const { failsIn } = this;
    const isHarmless = failsIn === undefined || caller === null || (failsIn === "writes" && caller.readonly);
    return isHarmless || caller.expectsNoRowId ? BigInt(this.value) : null;
  }
}

/** Returns the function that replaces SQLite's. `resultOn` gets the number of the connection. */
export function lastRowIdFunction(heap: Heap, resultOn: (connection: number) => bigint | null): Definition {
  const { exports } = heap;
  const message = heap.permanentString(noRow);
  const calls = heap.install("v(pip)", (context: number): void => {
    const id = resultOn(exports.sqlite3_user_data(context));
    if (id === null) exports.sqlite3_result_error(context, message, -1);
    else exports.sqlite3_result_int64(context, id);
  });
  return { name: heap.permanentString("last_insert_rowid"), parameters: 0, isDeterministic: false, calls };
}
