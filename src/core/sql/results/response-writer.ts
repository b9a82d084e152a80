import type { Clock } from "../../ports/mod.ts";
import type { SqlConnection, SqlStatement } from "../sqlite/mod.ts";
import { beginEnvelope, endEnvelope, writeTime } from "./envelope.ts";
import { plainFailure } from "./failure.ts";
import { errorMessageOf, type StatementError, structuredMessageOf } from "./fault.ts";
import { resultCodeOf } from "./hrana-error.ts";
import type { JsonOutput } from "./json-output.ts";
import { plainOptions, type StatementOptions } from "./options.ts";
import type { JsonReply } from "./reply.ts";
import type { ResultSink } from "./result-sink.ts";

/** Kind of an entry. After an error, only an entry of kind "rows" keeps an empty list of rows. */
export type EntryKind = "write" | "rows";

/** Writes rqlite responses, one at a time. It is also the sink for entries with change counters; `RowsWriter` is the one for rows. */
export class ResponseWriter implements ResultSink {
  readonly output: JsonOutput;
  options: StatementOptions = plainOptions;
  /** First error of a statement or of the whole request. */
  firstError: string | null = null;
  readonly #connection: SqlConnection;
  readonly #clock: Clock;
  #takesBefore = 0;
  #startedMs = 0;
  #entryStartedMs = 0;
  #entryLength = 0;
  #entryDepth = 0;
  /** Whether a statement of the entry's SQL has changed rows. `total_changes()` can't tell, because FTS5 delays its own writes. */
  #hasChangedRows = false;

  constructor(output: JsonOutput, connection: SqlConnection, clock: Clock) {
    this.output = output;
    this.#connection = connection;
    this.#clock = clock;
  }

  /** Begins a response. */
  open(options: StatementOptions): void {
    this.options = options;
    this.firstError = null;
    this.#takesBefore = this.output.takes;
    if (options.output.timings) this.#startedMs = this.#clock.monotonicMs();
    beginEnvelope(this.output, options.output.pretty);
  }

  /** Ends the response, and returns the part not yet sent. An error of the whole request replaces the entries, unless some were sent. */
  close(error: string | null): JsonReply {
    const { output, options } = this;
    this.firstError ??= error;
    if (error !== null && output.takes === this.#takesBefore) beginEnvelope(output, options.output.pretty);
    endEnvelope(output, error, options.output.timings ? this.#clock.monotonicMs() - this.#startedMs : null);
    return { type: "json", body: output.take(), failure: error === null ? null : plainFailure(error) };
  }

  begin(): void {}

  row(): "enough" {
    return "enough";
  }

  /** SQLite keeps the counters of an earlier write, so the entry has none after DDL, or if its SQL has changed no row. */
  end(statement: SqlStatement): void {
    const connection = this.#connection;
    this.noteChanges(statement);
    if (statement.changesSchema || !this.#hasChangedRows) this.endWriteEntry(0, 0);
    else this.endWriteEntry(connection.lastInsertRowid, connection.changes);
  }

  /** Call when an earlier statement of the entry's SQL has ended. */
  noteChanges({ countsChanges }: SqlStatement): void {
    this.#hasChangedRows ||= countsChanges && this.#connection.changes > 0;
  }

  beginEntry(): void {
    const { output } = this;
    output.item();
    this.#entryLength = output.length;
    this.#entryDepth = output.depth;
    this.#hasChangedRows = false;
    if (this.options.output.timings) this.#entryStartedMs = this.#clock.monotonicMs();
    output.open("{");
  }

  /** Ends an entry after its last member except `time`. */
  endEntry(): void {
    this.#writeEntryTime();
    this.output.close("}");
  }

  /** Ends the entry of a write. It leaves out the counters that are 0. */
  endWriteEntry(lastInsertRowid: number | bigint, changes: number): void {
    const { output } = this;
    if (lastInsertRowid !== 0) {
      output.member("last_insert_id");
      if (typeof lastInsertRowid === "number") output.integer(lastInsertRowid);
      else output.ascii(String(lastInsertRowid));
    }
    if (changes !== 0) {
      output.member("rows_affected");
      output.integer(changes);
    }
    this.#writeEntryTime();
    if (this.options.output.associative) {
      output.member("rows");
      output.ascii("null");
    }
    output.close("}");
  }

  /** Replaces the entry by an error. No part of the entry may have been taken from the output. */
  failEntry(error: StatementError, kind: EntryKind): void {
    const { output, options } = this;
    const message = errorMessageOf(error);
    this.firstError ??= message;
    output.rewind(this.#entryLength, this.#entryDepth);
    output.open("{");
    if (kind === "rows" && options.output.associative) {
      output.member("rows");
      output.ascii("[]");
    }
    if (options.output.errors !== "v2") {
      output.member("error");
      output.text(message);
    }
    if (options.output.errors !== "v1") this.#writeStructuredError(error);
    output.close("}");
  }

  #writeStructuredError(error: StatementError): void {
    const { output } = this;
    const code = resultCodeOf(error);
    output.member("error_v2");
    output.open("{");
    output.member("message");
    output.text(structuredMessageOf(error));
    if (code !== null) {
      output.member("sqlite");
      output.open("{");
      output.member("code");
      output.integer(code & 0xff);
      output.member("extended_code");
      output.integer(code);
      output.close("}");
    }
    output.close("}");
  }

  #writeEntryTime(): void {
    if (this.options.output.timings) writeTime(this.output, this.#clock.monotonicMs() - this.#entryStartedMs);
  }
}
