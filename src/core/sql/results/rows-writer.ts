import { outOfMemory, type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import { blobType, ColumnShape, type ColumnType, cachedByColumns, Encoding, textOrBlob } from "./column-shape.ts";
import { CsvRows } from "./csv-rows.ts";
import { type Failure, plainFailure } from "./failure.ts";
import { JsonOutput } from "./json-output.ts";
import { jsonString, writeJsonString } from "./json-string.ts";
import { plainOptions } from "./options.ts";
import type { ResponseWriter } from "./response-writer.ts";
import type { ResultSink } from "./result-sink.ts";
import { characterStart, isUtf8 } from "./text-encoding.ts";
import { formatTimeText, formatUnixTime } from "./time-text.ts";
import { heldBytesMax, UntypedBlobs } from "./untyped-blobs.ts";

const tooBig = plainFailure("string or blob too big");
const resultTooBig = plainFailure("result too big");
const noMemory = plainFailure(outOfMemory);
/** Initial size of the buffer for names and types. Most fit. */
const headBytes = 256;
const nothing = new Uint8Array(0);
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** The sink for entries with rows in rqlite's JSON. It copies values directly from SQLite's memory. */
export class RowsWriter implements ResultSink {
  /** Number of rows that the statement has returned, including those omitted from the output. */
  count = 0;
  /** True if the response is streamed. Otherwise the output's `bytesMax` limits all rows together. */
  isStreamed = false;
  readonly #response: ResponseWriter;
  readonly #output: JsonOutput;
  readonly #blobs: UntypedBlobs;
  readonly #shapeOf = cachedByColumns(
    (statement) => new ColumnShape(statement, false),
    (shape) => shape.isCacheable,
  );
  #options = plainOptions.output;
  #types: readonly ColumnType[] = [];
  /** The columns of an associative row in order, and their names as JSON strings. */
  #order: readonly number[] = [];
  #keys: readonly Uint8Array[] = [];
  /**
   * Untyped columns that began with a BLOB and have had no text so far, with the offset of their type in the output. Clients such as
   * pyrqlite decode every string in a `blob` column as base64, so the type becomes `blob` only after the last row.
   */
  readonly #binaryColumns = new Map<number, number>();
  /** Offsets of the member `types` and of the member with the rows. */
  #typesOffset = 0;
  #rowsOffset = 0;
  /** True if `types` has been cut from the output, and has to follow the rows. */
  #areTypesDeferred = false;
  /** Writes the rows of the current result instead, if they are CSV. */
  #csv: CsvRows | null = null;

  constructor(response: ResponseWriter) {
    this.#response = response;
    this.#output = response.output;
    this.#blobs = new UntypedBlobs(response.output, (bytes) => this.#binary(bytes));
  }

  /** Writes the entry's members before the rows. */
  begin(statement: SqlStatement, hasRow: boolean): void {
    const { options } = this.#response;
    // The columns of RETURNING keep their names.
    const qualify = options.output.qualifyColumns && statement.readonly;
    const shape = qualify ? new ColumnShape(statement, true) : this.#shapeOf(statement);
    this.#reset();
    this.#types = shape.types;
    if (hasRow) shape.inferTypes(statement, options.output.exact);
    if (options.output.associative) this.#writeAssociativeHead(shape);
    else if (shape.count > 0) this.#writeHead(shape, statement);
    if (hasRow) this.#openList();
    const { csvRows } = options.local;
    if (hasRow && csvRows !== undefined && this.isStreamed) this.#csv = new CsvRows(this.#output, csvRows, shape.names);
  }

  row(statement: SqlStatement): Failure | "enough" | null {
    const output = this.#output;
    const { associative, rowsMax } = this.#options;
    if (++this.count > rowsMax && rowsMax > 0) return "enough";
    if (this.#csv !== null) return this.#csv.row(statement) ? null : this.#sizeError;
    const types = this.#types;
    const { length } = associative ? this.#order : types;
    output.item();
    output.open(associative ? "{" : "[");
    for (let i = 0; i < length; i++) {
      const column = associative ? (this.#order[i] ?? 0) : i;
      if (associative) output.memberQuoted(this.#keys[i] ?? nothing);
      else output.item();
      const fault = this.#value(statement, column, types[column]?.encoding ?? Encoding.plain);
      if (fault !== null) return fault;
    }
    output.close(associative ? "}" : "]");
    this.#limitHeldOutput();
    return this.isStreamed || output.length < output.bytesMax ? null : resultTooBig;
  }

  get holdsOutput(): boolean {
    return this.#heldFrom !== null;
  }

  /** Offset of the first byte of the output that may still change, or null. */
  get #heldFrom(): number | null {
    return this.#binaryColumns.size > 0 && !this.#areTypesDeferred ? this.#rowsOffset : this.#blobs.undecidedFrom;
  }

  /** Forces the undecided types and BLOB encodings, if they would hold back too much output. */
  #limitHeldOutput(): void {
    if (this.#binaryColumns.size > 0) this.#dropTextColumns();
    const heldFrom = this.#heldFrom;
    if (heldFrom === null || (this.#output.length - heldFrom <= heldBytesMax && !this.#blobs.isFull)) return;
    this.#blobs.settle();
    this.#dropTextColumns();
    if (!this.isStreamed || !this.holdsOutput) return;
    this.#output.cut(this.#typesOffset, this.#rowsOffset);
    this.#areTypesDeferred = true;
  }

  #dropTextColumns(): void {
    for (const column of this.#binaryColumns.keys())
      if (this.#blobs.hasText(column)) this.#binaryColumns.delete(column);
  }

  /** Writes the entry for SQL that has no statement. */
  emptyEntry(): void {
    this.#reset();
    this.end();
  }

  #reset(): void {
    this.#options = this.#response.options.output;
    this.count = 0;
    this.#csv = null;
    this.#areTypesDeferred = false;
    this.#blobs.reset();
    if (this.#binaryColumns.size > 0) this.#binaryColumns.clear();
  }

  end(): void {
    const { associative, rowsMax } = this.#options;
    this.#csv?.end();
    this.#blobs.settle();
    if (this.#binaryColumns.size > 0) this.#dropTextColumns();
    if (associative && this.count === 0) this.#openList();
    if (associative || this.count > 0) this.#output.close("]");
    if (this.#areTypesDeferred) this.#writeTypes(this.#output);
    if (this.#binaryColumns.size > 0)
      for (const offset of this.#binaryColumns.values()) this.#output.bytes.set(blobType.json, offset);
    if (rowsMax > 0 && this.count > rowsMax) {
      this.#output.member("more");
      this.#output.ascii("true");
    }
    this.#response.endEntry();
  }

  /** Writes column names and types. Caching their JSON saves 10 % of a point read's SQL time. */
  #writeHead(shape: ColumnShape, statement: SqlStatement): void {
    if (shape.head === null && statement.isRepeated && shape.isCacheable)
      shape.head = this.#writeNamesAndTypes(new JsonOutput(headBytes), shape).take();
    if (shape.head === null || this.#options.pretty) this.#writeNamesAndTypes(this.#output, shape);
    else {
      this.#output.item();
      this.#output.raw(shape.head);
    }
  }

  #writeNamesAndTypes(output: JsonOutput, { names }: ColumnShape): JsonOutput {
    output.member("columns");
    output.list(names, (name) => output.string(name));
    this.#writeTypes(output);
    return output;
  }

  #writeAssociativeHead(shape: ColumnShape): void {
    this.#order = shape.byName();
    this.#keys = this.#order.map((column) => jsonString(shape.names[column] ?? nothing));
    if (shape.count > 0) this.#writeTypes(this.#output);
  }

  #writeTypes(output: JsonOutput): void {
    this.#typesOffset = output.member("types");
    if (this.#options.associative) this.#writeTypesByName(output);
    else output.list(this.#types.keys(), (column) => this.#writeType(output, column));
  }

  #writeType(output: JsonOutput, column: number): void {
    const type = this.#types[column];
    const isBinary = this.#areTypesDeferred ? this.#binaryColumns.has(column) : type === textOrBlob;
    if (isBinary) this.#binaryColumns.set(column, output.length);
    output.raw(type?.json ?? nothing);
  }

  #writeTypesByName(output: JsonOutput): void {
    output.open("{");
    for (const [i, column] of this.#order.entries()) {
      output.memberQuoted(this.#keys[i] ?? nothing);
      this.#writeType(output, column);
    }
    output.close("}");
  }

  #openList(): void {
    this.#rowsOffset = this.#output.member(this.#options.associative ? "rows" : "values");
    this.#output.open("[");
  }

  #value(statement: SqlStatement, column: number, encoding: number): Failure | null {
    const output = this.#output;
    const { exact } = this.#options;
    switch (statement.columnType(column)) {
      case StorageClass.integer: {
        const value = statement.columnNumber(column);
        if (encoding === Encoding.time && !exact && this.#time(formatUnixTime(value))) return null;
        if (encoding === Encoding.boolean && !exact) output.ascii(value > 0 ? "true" : "false");
        else if (Number.isSafeInteger(value)) output.integer(value);
        else if (exact) output.exactInteger(statement.columnBigInt(column));
        else output.ascii(String(statement.columnBigInt(column)));
        return null;
      }
      case StorageClass.real: {
        const value = statement.columnNumber(column);
        if (exact) output.exactReal(value);
        else if (Number.isFinite(value)) output.real(value);
        else output.ascii(`"${value}"`);
        return null;
      }
      case StorageClass.text:
        return this.#text(statement, column, encoding);
      case StorageClass.blob: {
        const bytes = statement.columnBytes(column);
        if (this.#isTooLong(bytes.length)) return this.#start("blob", bytes);
        return this.#blob(bytes, column, encoding) ? null : this.#sizeError;
      }
      default:
        output.ascii("null");
        return null;
    }
  }

  #text(statement: SqlStatement, column: number, encoding: number): Failure | null {
    const { memory, start, length } = statement.columnSpan(column);
    const end = start + length;
    if (encoding === Encoding.textLike) this.#blobs.note(column, "text");
    this.#blobs.beforeValue(length);
    if (this.#isTooLong(length)) return this.#start("text", memory.subarray(start, end));
    const isTime = encoding === Encoding.time && !this.#options.exact;
    if (isTime && this.#time(formatTimeText(decoder.decode(memory.subarray(start, end))))) return null;
    return writeJsonString(this.#output, memory, start, end) ? null : this.#sizeError;
  }

  /** Returns false if the BLOB is too big. */
  #blob(bytes: Uint8Array, column: number, encoding: number): boolean {
    const output = this.#output;
    if (this.#options.exact) return output.exactBlob(bytes);
    if (encoding === Encoding.textLike) {
      if (isUtf8(bytes)) return this.#blobs.writeUtf8(column, bytes);
      this.#blobs.note(column, "binary");
    }
    this.#blobs.beforeValue(bytes.length);
    return this.#binary(bytes);
  }

  #binary(bytes: Uint8Array): boolean {
    return this.#options.blobArray ? this.#output.byteArray(bytes) : this.#output.base64(bytes);
  }

  #isTooLong(length: number): boolean {
    return this.#options.valueBytesMax > 0 && length > this.#options.valueBytesMax;
  }

  /** Writes a value that exceeds `valueBytesMax` as its beginning and its full length. */
  #start(type: "text" | "blob", bytes: Uint8Array): Failure | null {
    const output = this.#output;
    output.ascii(`{"${type}":`);
    const isWritten =
      type === "text"
        ? output.string(bytes.subarray(0, characterStart(bytes, this.#options.valueBytesMax)))
        : output.base64(bytes.subarray(0, this.#options.valueBytesMax));
    output.ascii(`,"bytes":${bytes.length}}`);
    return isWritten ? null : this.#sizeError;
  }

  /** Returns the reason why a value could not be written. */
  get #sizeError(): Failure {
    return this.#output.isOutOfMemory ? noMemory : tooBig;
  }

  /** Writes a formatted time. Returns false for null, which means that the value is not a time and must be written as stored. */
  #time(text: string | null): boolean {
    if (text !== null) this.#output.ascii(`"${text}"`);
    return text !== null;
  }
}
