import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import { putBase64 } from "./base64.ts";
import { HranaJson, type ResultNumbers } from "./hrana-json.ts";
import { ProtobufOutput } from "./protobuf-output.ts";
import { isUtf8 } from "./text-encoding.ts";

/** Maximum bytes of protobuf rows in one base64 string. */
const pieceBytesMax = 48 * 1024;
/** Tags of Hrana's fields: a field's number times 8, plus its wire type. */
const tags = { resultRow: 18, cursorRow: 34, value: 10, null: 10, integer: 16, float: 25, text: 34, blob: 42 } as const;

/**
 * Writes JSON in which the rows are already protobuf: base64 strings of complete fields take their place. `api/hrana`
 * encodes the few other parts. This way batons, errors and the log only deal with JSON, and any row may fall back to JSON.
 */
export class HranaProtobuf extends HranaJson {
  /** Rows that are not in the output yet. */
  readonly #rows = new ProtobufOutput(1024);
  #isFirst = true;

  override begin(statement: SqlStatement | null): void {
    this.#rows.length = 0;
    this.#isFirst = true;
    super.begin(statement);
  }

  override row(statement: SqlStatement): boolean {
    const isPacked = this.#pack(statement);
    if (this.isCursor || !isPacked) this.#flush();
    if (isPacked) return true;
    // Fall back to JSON, which repairs invalid UTF-8 and enforces the limits for large rows.
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    return super.row(statement, isFirst);
  }

  override end(numbers: ResultNumbers): void {
    this.#flush();
    super.end(numbers);
  }

  /** Adds a row to `#rows`. Returns false and adds nothing if it does not fit. */
  #pack(statement: SqlStatement): boolean {
    const rows = this.#rows;
    const before = rows.length;
    rows.byte(this.isCursor ? tags.cursorRow : tags.resultRow);
    const row = rows.beginDelimited();
    const count = statement.columnCount();
    let column = 0;
    while (column < count && this.#value(statement, column)) column++;
    rows.endDelimited(row);
    if (column === count && rows.length <= pieceBytesMax && this.output.tryReserve(2 * rows.length)) return true;
    rows.length = before;
    return false;
  }

  #value(statement: SqlStatement, column: number): boolean {
    const rows = this.#rows;
    const type = statement.columnType(column);
    rows.byte(tags.value);
    const start = rows.beginDelimited();
    if (type === StorageClass.integer) {
      const value = statement.columnNumber(column);
      rows.byte(tags.integer);
      rows.zigzag(Number.isSafeInteger(value) ? value : statement.columnBigInt(column));
    } else if (type === StorageClass.real) {
      rows.byte(tags.float);
      rows.double(statement.columnNumber(column));
    } else if (type === StorageClass.null) {
      rows.byte(tags.null);
      rows.byte(0);
    } else {
      const bytes = statement.columnBytes(column);
      if (rows.length + bytes.length > pieceBytesMax || (type === StorageClass.text && !isUtf8(bytes))) return false;
      rows.byte(type === StorageClass.text ? tags.text : tags.blob);
      rows.varint(bytes.length);
      rows.raw(bytes);
    }
    rows.endDelimited(start);
    return true;
  }

  #flush(): void {
    const [output, rows] = [this.output, this.#rows];
    if (rows.length === 0) return;
    output.ascii(this.isCursor ? '{"type":"row","row":"' : this.#isFirst ? '"' : ',"');
    putBase64(output, rows.bytes.subarray(0, rows.length));
    output.ascii(this.isCursor ? '"}\n' : '"');
    rows.length = 0;
    this.#isFirst = false;
  }
}
