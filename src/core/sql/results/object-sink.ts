import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import { cachedByColumns } from "./column-shape.ts";
import { type Failure, plainFailure } from "./failure.ts";
import type { ResultSink } from "./result-sink.ts";

/** A value of a row. Integers beyond 2^53 are bigints. */
type DirectValue = null | number | bigint | string | Uint8Array;

export type DirectRow = Record<string, DirectValue>;

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const prototypeName = plainFailure("assigning to __proto__ would set the row's prototype");

const namesOf = (statement: SqlStatement): readonly string[] =>
  Array.from({ length: statement.columnCount() }, (_, column) => decoder.decode(statement.columnName(column)));

/** A sink that collects rows as objects. The caller takes `rows` after each statement. */
export class ObjectSink implements ResultSink {
  rows: DirectRow[] = [];
  readonly #namesOf = cachedByColumns(namesOf);
  #names: readonly string[] = [];

  begin(statement: SqlStatement): void {
    this.#names = this.#namesOf(statement);
  }

  row(statement: SqlStatement): Failure | null {
    const names = this.#names;
    if (this.rows.length === 0 && names.includes("__proto__")) return prototypeName;
    const row: DirectRow = {};
    for (let column = 0; column < names.length; column++) row[names[column] ?? ""] = columnValue(statement, column);
    this.rows.push(row);
    return null;
  }

  end(): void {}
}

/** Returns a copy of the value in the current row. */
function columnValue(statement: SqlStatement, column: number): DirectValue {
  switch (statement.columnType(column)) {
    case StorageClass.integer: {
      const value = statement.columnNumber(column);
      return Number.isSafeInteger(value) ? value : statement.columnBigInt(column);
    }
    case StorageClass.real:
      return statement.columnNumber(column);
    case StorageClass.text:
      return decoder.decode(statement.columnBytes(column));
    case StorageClass.blob:
      return statement.columnBytes(column).slice();
    default:
      return null;
  }
}
