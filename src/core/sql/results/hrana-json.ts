import type { HranaFormat } from "../kinds/mod.ts";
import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import { cachedByColumns } from "./column-shape.ts";
import type { Failure } from "./failure.ts";
import { JsonOutput } from "./json-output.ts";

/** Numbers at the end of a statement's result. */
export interface ResultNumbers {
  readonly changes: number;
  /** Null for statements that insert nothing. */
  readonly lastInsertRowid: bigint | null;
  /** Rows read by full table scans, or the number of rows returned if that is larger. */
  readonly rowsRead: number;
  /** Rows that the statement has changed, those of triggers and foreign keys included. */
  readonly rowsWritten: number;
  readonly durationMs: number;
}

/** The result of a statement that returns nothing, as an object. */
export const emptyResult = {
  cols: [],
  rows: [],
  affected_row_count: 0,
  last_insert_rowid: null,
  replication_index: null,
  rows_read: 0,
  rows_written: 0,
  query_duration_ms: 0,
} as const;

const noColumns = new TextEncoder().encode("[]");
/** A baton without settings or stored SQL, which needs no encoding. */
const plainBaton = /^[\w.]*$/;
const digitsMax = 20;

const placesUpTo = (count: number): Iterable<number> => new Array(count).keys();

/** Returns the names and declared types of a statement's columns as JSON. */
function columnsOf(statement: SqlStatement): Uint8Array {
  const output = new JsonOutput(256);
  output.list(placesUpTo(statement.columnCount()), (column) => {
    output.ascii('{"name":');
    output.string(statement.columnName(column));
    output.ascii(',"decltype":');
    output.text(statement.columnDeclaredType(column));
    output.ascii("}");
  });
  return output.take();
}

/**
 * Writes Hrana responses as JSON: one line per part for a cursor, and a single object otherwise. The calls nest: response, request, batch
 * step, result. An error replaces whatever its request or step has written. A null statement stands for BEGIN, COMMIT or ROLLBACK.
 */
export class HranaJson {
  protected readonly output: JsonOutput;
  protected isCursor = false;
  readonly #columnsOf = cachedByColumns(columnsOf);
  #form: HranaFormat = "pipeline";
  #requestCount = 0;
  /** Positions in the output at which an error replaces the current request or step. */
  #requestStart = 0;
  #stepStart = 0;
  #step = 0;
  /** The errors of the current batch's steps. Null for other requests. */
  #stepErrors: (Failure | null)[] | null = null;

  constructor(output: JsonOutput) {
    this.output = output;
  }

  open(form: HranaFormat): void {
    this.#form = form;
    this.isCursor = form === "cursor";
    this.#requestCount = 0;
    this.output.restart(false);
    if (form === "pipeline") this.output.ascii('{"base_url":null,"results":[');
  }

  /** Frees the errors of the last batch, which may be many. */
  clear(): void {
    this.#stepErrors = null;
  }

  /** Returns the first line of a cursor. The caller puts it before the output. */
  cursorHead(baton: string): Uint8Array {
    return new TextEncoder().encode(`${JSON.stringify({ baton, base_url: null })}\n`);
  }

  beginRequest(type: string): void {
    const { output } = this;
    if (this.isCursor) return;
    if (this.#requestCount++ > 0) output.ascii(",");
    this.#requestStart = output.length;
    this.#stepErrors = type === "batch" ? [] : null;
    if (this.#form === "single") output.ascii('{"result":');
    else {
      output.ascii(`{"type":"ok","response":{"type":"${type}"`);
      if (type === "execute" || type === "batch" || type === "describe") output.ascii(',"result":');
    }
    if (type === "batch") output.ascii('{"step_results":[');
  }

  beginStep(place: number): void {
    if (place > 0 && !this.isCursor) this.output.ascii(",");
    this.#step = place;
    this.#stepStart = this.output.length;
  }

  begin(statement: SqlStatement | null): void {
    const { output } = this;
    output.ascii(this.isCursor ? `{"type":"step_begin","step":${this.#step},"cols":` : '{"cols":');
    output.raw(statement === null ? noColumns : this.#columnsOf(statement));
    output.ascii(this.isCursor ? "}\n" : ',"rows":[');
  }

  /** Writes the current row. Returns false if it is too big, and writes nothing then. */
  row(statement: SqlStatement, isFirst: boolean): boolean {
    const { output } = this;
    const start = output.length;
    if (this.isCursor) output.ascii('{"type":"row","row":');
    else if (!isFirst) output.byte(0x2c);
    output.byte(0x5b);
    const count = statement.columnCount();
    for (let column = 0; column < count; column++) {
      if (column > 0) output.byte(0x2c);
      if (this.#value(statement, column)) continue;
      output.length = start;
      return false;
    }
    output.ascii(this.isCursor ? "]}\n" : "]");
    return true;
  }

  end({ changes, lastInsertRowid, rowsRead, rowsWritten, durationMs }: ResultNumbers): void {
    const { output } = this;
    output.ascii(this.isCursor ? '{"type":"step_end","affected_row_count":' : '],"affected_row_count":');
    output.integer(changes);
    output.ascii(',"last_insert_rowid":');
    output.ascii(lastInsertRowid === null ? "null" : `"${lastInsertRowid}"`);
    if (!this.isCursor) {
      output.ascii(',"replication_index":null,"rows_read":');
      output.integer(rowsRead);
      output.ascii(',"rows_written":');
      output.integer(rowsWritten);
      output.ascii(',"query_duration_ms":');
      output.real(Math.round(durationMs * 1_000) / 1_000);
    }
    output.ascii(this.isCursor ? "}\n" : "}");
  }

  /** Ends a step of a batch. In a cursor the error follows the step's rows. */
  endStep(hasRun: boolean, error: Failure | null): void {
    if (this.isCursor) {
      if (error !== null) this.#error(`{"type":"step_error","step":${this.#step},"error":`, error, "}\n");
      return;
    }
    this.#stepErrors?.push(error);
    if (hasRun && error === null) return;
    this.output.length = this.#stepStart;
    this.output.ascii("null");
  }

  description(statement: SqlStatement | null): void {
    const { output } = this;
    output.ascii('{"params":');
    output.list(placesUpTo(statement?.parameterCount ?? 0), (place) => {
      output.ascii('{"name":');
      output.text(statement?.parameterName(place + 1) ?? null);
      output.ascii("}");
    });
    output.ascii(',"cols":');
    output.raw(statement === null ? noColumns : this.#columnsOf(statement));
    output.ascii(`,"is_explain":${(statement?.explain ?? 0) !== 0},"is_readonly":${statement?.readonly ?? true}}`);
  }

  autocommit(isAutocommit: boolean): void {
    this.output.ascii(`,"is_autocommit":${isAutocommit}`);
  }

  endRequest(error: Failure | null): void {
    const { output } = this;
    if (this.isCursor) return;
    if (error !== null) {
      output.length = this.#requestStart;
      this.#error('{"type":"error","error":', error, "}");
      return;
    }
    if (this.#stepErrors !== null) {
      output.ascii('],"step_errors":');
      output.list(this.#stepErrors, (each) => (each === null ? output.ascii("null") : this.#error("", each, "")));
      output.ascii(',"replication_index":null}');
      this.clear();
    }
    output.ascii(this.#form === "single" ? "}" : "}}");
  }

  /** Ends the response. Only a pipeline whose stream stays open has a baton here. */
  close(baton: string | null): void {
    const { output } = this;
    if (this.isCursor) output.ascii('{"type":"replication_index","replication_index":null}\n');
    if (this.#form !== "pipeline") return;
    output.ascii('],"baton":');
    if (baton !== null && plainBaton.test(baton)) output.ascii(`"${baton}"`);
    else output.text(baton);
    output.ascii("}");
  }

  #error(before: string, { message, code, extendedCode }: Failure, after: string): void {
    const { output } = this;
    output.ascii(`${before}{"message":`);
    output.text(message);
    output.ascii(`,"code":"${code}"`);
    if (extendedCode !== undefined) output.ascii(`,"extended_code":"${extendedCode}"`);
    output.ascii(`}${after}`);
  }

  #value(statement: SqlStatement, column: number): boolean {
    const { output } = this;
    if (!output.tryReserve(2 * digitsMax)) return false;
    switch (statement.columnType(column)) {
      case StorageClass.integer: {
        const value = statement.columnNumber(column);
        output.ascii('{"type":"integer","value":"');
        if (Number.isSafeInteger(value)) output.integer(value);
        else output.ascii(String(statement.columnBigInt(column)));
        output.ascii('"}');
        return true;
      }
      case StorageClass.real: {
        const value = statement.columnNumber(column);
        output.ascii('{"type":"float","value":');
        // JSON has no infinity, but parsers read an overflowing number as one.
        if (Number.isFinite(value)) output.real(value);
        else output.ascii(value > 0 ? "1e999" : "-1e999");
        output.ascii("}");
        return true;
      }
      case StorageClass.text: {
        output.ascii('{"type":"text","value":');
        const isWritten = output.string(statement.columnBytes(column));
        output.ascii("}");
        return isWritten;
      }
      case StorageClass.blob: {
        output.ascii('{"type":"blob","base64":');
        // Some clients refuse the padding.
        const isWritten = output.base64(statement.columnBytes(column), false);
        output.ascii("}");
        return isWritten;
      }
      default:
        output.ascii('{"type":"null"}');
        return true;
    }
  }
}
