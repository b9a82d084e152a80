import { logIndex } from "../base/mod.ts";
import type { RowPiece, RowPosition } from "../service/mod.ts";
import { JsonOutput, jsonString } from "../sql/results/mod.ts";
import {
  type ChangedTable,
  type DatabaseReset,
  type ResetReason,
  type RowChange,
  RowDecoder,
  type RowValue,
  type SchemaChange,
} from "../storage/rows/mod.ts";
import { type CopyReset, resetsOf, type TableFilter } from "./copy-resets.ts";

/** Which changes a receiver wants, and in what format. */
export interface ChangeSelection {
  /** Null stands for the default database. */
  hasDatabase(name: string | null): boolean;
  readonly hasTable: TableFilter;
  /** Whether schema changes are events, and the reset of a named database ends the commit. Otherwise both are listed in `reset`. */
  readonly hasSchema: boolean;
  /** Omits column values, except for the primary keys of tables without row IDs. */
  readonly rowIdsOnly: boolean;
  /** Encodes values so that their SQLite types are preserved. */
  readonly exact: boolean;
}

/** A larger commit is written in parts. */
interface PartLimits {
  readonly rowsMax: number;
  readonly bytesMax: number;
}

/** A commit as JSON, or a part of it. */
interface CommitPart {
  /** Null if nothing in it matches the receiver's selection. */
  readonly json: Uint8Array<ArrayBuffer> | null;
  readonly next: RowPosition;
  /** Whether more of this commit follows. */
  readonly hasMore: boolean;
  /** Present if the commit has replaced the receiver's database. The rest of the commit is skipped then. */
  readonly reset?: ResetReason;
}

/** An element of a commit's `reset`. `at` is the number of events that precede it. */
interface ListedReset extends CopyReset {
  readonly database?: string;
  readonly at: number;
}

const encoder = new TextEncoder();
const ops = { insert: "INSERT", update: "UPDATE", delete: "DELETE" } as const;

/** Iterates over the changes in one piece, starting at a given row. */
export class ChangeReader {
  readonly type = "rows";
  readonly piece: RowPiece;
  readonly #changes: RowDecoder;
  /** Number of the next change in the entry. */
  #row: number;

  constructor(piece: RowPiece, row: number) {
    this.piece = piece;
    this.#changes = new RowDecoder(piece.changes);
    this.#row = piece.firstRow;
    while (this.#row < row && this.next() !== null);
  }

  get row(): number {
    return this.#row;
  }

  get database(): string | null {
    return this.#changes.database;
  }

  get isAtEnd(): boolean {
    return this.#changes.isAtEnd;
  }

  /** The position after the last change that was read. */
  get place(): RowPosition {
    return this.isAtEnd ? this.piece.next : { index: logIndex(this.piece.index - 1), row: this.#row };
  }

  /** Returns null at the end. Corrupt bytes throw, because they have already passed a checksum. */
  next(): RowChange | SchemaChange | DatabaseReset | null {
    const change = this.#changes.next();
    if (this.#changes.fault !== null) throw new Error(`entry ${this.piece.index}: ${this.#changes.fault}`);
    if (change !== null) this.#row++;
    return change;
  }
}

/** Writes commits as JSON, for streams and for the webhook, in the form of rqlite's change data capture (docs/changes.md). */
export class CommitWriter {
  readonly #output = new JsonOutput();

  /**
   * Writes the reader's next changes. `isBegun` means that the receiver already has an earlier part of this commit, and therefore needs the
   * final part even if it is empty.
   */
  write(reader: ChangeReader, selection: ChangeSelection, limits: PartLimits, isBegun: boolean): CommitPart {
    const { index, timeMs, isLast } = reader.piece;
    const output = this.#output;
    const firstRow = reader.row;
    output.restart(false);
    output.open("{");
    output.member("index");
    output.integer(index);
    output.member("commit_timestamp");
    output.integer(timeMs);
    output.member("events");
    output.open("[");
    let events = 0;
    const resets: ListedReset[] = [];
    while (events < limits.rowsMax && output.length < limits.bytesMax) {
      const change = reader.next();
      if (change === null) break;
      if (!selection.hasDatabase(reader.database)) continue;
      if ("table" in change && !selection.hasTable(change.table)) continue;
      if (!("table" in change) && !selection.hasSchema) {
        for (const reset of resetsOf(change, selection.hasTable)) addReset(resets, reset, reader.database, events);
        continue;
      }
      if (change.type === "reset") return { json: null, next: { index, row: 0 }, hasMore: false, reset: change.reason };
      events++;
      this.#event(change, reader.database, selection);
    }
    output.close("]");
    if (resets.length > 0) this.#resets(resets);
    const hasMore = !isLast || !reader.isAtEnd;
    if (hasMore || firstRow > 0) {
      output.member("row");
      output.integer(firstRow);
    }
    if (hasMore) {
      output.member("more");
      output.ascii("true");
    }
    output.close("}");
    const isWanted = events > 0 || resets.length > 0 || (isBegun && !hasMore);
    return { json: isWanted ? output.take() : null, next: reader.place, hasMore };
  }

  #resets(resets: readonly ListedReset[]): void {
    const output = this.#output;
    output.member("reset");
    output.open("[");
    for (const { at, ...texts } of resets) {
      output.item();
      output.open("{");
      for (const [name, text] of Object.entries(texts)) {
        output.member(name);
        output.text(text);
      }
      output.member("at");
      output.integer(at);
      output.close("}");
    }
    output.close("]");
  }

  #event(change: RowChange | SchemaChange, database: string | null, selection: ChangeSelection): void {
    const output = this.#output;
    output.item();
    output.open("{");
    if (database !== null) {
      output.member("database");
      output.text(database);
    }
    output.member("op");
    if (change.type === "sql") {
      output.ascii('"SCHEMA"');
      output.member("sql");
      output.string(change.text);
    } else {
      output.ascii(`"${ops[change.type]}"`);
      this.#row(change, selection);
    }
    output.close("}");
  }

  #row({ table, oldRowId, newRowId, before, after }: RowChange, { rowIdsOnly, exact }: ChangeSelection): void {
    const output = this.#output;
    output.member("table");
    output.text(table.name);
    if (table.hasRowIds && after !== null) {
      output.member("new_row_id");
      this.#integer(newRowId, exact);
    }
    if (table.hasRowIds && before !== null) {
      output.member("old_row_id");
      this.#integer(oldRowId, exact);
    }
    if (rowIdsOnly && table.hasRowIds) return;
    const { length, depth } = output;
    const isWritten =
      (before === null || this.#values("before", before, table, rowIdsOnly, exact)) &&
      (after === null || this.#values("after", after, table, rowIdsOnly, exact));
    if (isWritten) return;
    output.rewind(length, depth);
    output.member("error");
    output.text("the row is too big for JSON");
  }

  /** Returns false if the values are too large. */
  #values(
    name: "before" | "after",
    values: readonly RowValue[],
    table: ChangedTable,
    keysOnly: boolean,
    exact: boolean,
  ): boolean {
    const output = this.#output;
    output.member(name);
    output.open("{");
    for (const { nth, quotedName, isKey } of columnsOf(table)) {
      const value = values[nth];
      if (value === undefined || (keysOnly && !isKey)) continue;
      output.memberQuoted(quotedName);
      if (!this.#value(value, exact)) return false;
    }
    output.close("}");
    return true;
  }

  #value(value: RowValue, exact: boolean): boolean {
    const output = this.#output;
    switch (value.type) {
      case "integer":
        this.#integer(value.value, exact);
        return true;
      case "real":
        this.#real(value.value, exact);
        return true;
      case "text":
        return output.string(value.bytes);
      case "blob":
        return exact ? output.exactBlob(value.bytes) : output.base64(value.bytes);
      case "null":
        output.ascii("null");
        return true;
    }
  }

  #integer(value: number | bigint, exact: boolean): void {
    if (typeof value === "number") this.#output.integer(value);
    else if (exact) this.#output.exactInteger(value);
    else this.#output.ascii(String(value));
  }

  #real(value: number, exact: boolean): void {
    const output = this.#output;
    if (exact) output.exactReal(value);
    else if (Number.isFinite(value)) output.real(value);
    else output.ascii(`"${value}"`);
  }
}

/** Skips a repetition, because the rename of a database is recorded as two drops. */
function addReset(resets: ListedReset[], reset: CopyReset, database: string | null, at: number): void {
  const listed = { ...reset, ...(database !== null && { database }), at };
  if (JSON.stringify(listed) !== JSON.stringify(resets.at(-1))) resets.push(listed);
}

/** A column whose values are in the changes. */
interface StoredColumn {
  /** Index of the column's value in a row. */
  readonly nth: number;
  readonly quotedName: Uint8Array;
  readonly isKey: boolean;
}

const knownColumns = new WeakMap<ChangedTable, readonly StoredColumn[]>();

/** Returns the columns in the order of rqlite's JSON, which is by name. */
function columnsOf(table: ChangedTable): readonly StoredColumn[] {
  const known = knownColumns.get(table);
  if (known !== undefined) return known;
  const columns = table.columns
    .filter(({ isVirtual }) => !isVirtual)
    .map(({ name, keyPosition }, nth) => ({ nth, name, isKey: keyPosition > 0 }))
    .sort((left, right) => (left.name < right.name ? -1 : 1))
    .map(({ nth, name, isKey }) => ({ nth, quotedName: jsonString(encoder.encode(name)), isKey }));
  knownColumns.set(table, columns);
  return columns;
}
