import { logIndex } from "../../../src/core/base/mod.ts";
import type { RowChanges, RowPosition, RowRead } from "../../../src/core/service/mod.ts";
import { type ChangedTable, RecordKind, RowEncoder } from "../../../src/core/storage/rows/mod.ts";

/** A value for a column; `{ real }` for a REAL that a plain number would make an integer. */
export type Value = number | bigint | string | Uint8Array | null | { readonly real: number };

/** A changed row, or the text of a statement. */
export type Change =
  | string
  | {
      readonly table: ChangedTable;
      readonly kind: "insert" | "update" | "delete";
      readonly id: number | bigint;
      readonly before: readonly Value[] | null;
      readonly after: readonly Value[] | null;
    };

/** Returns a table with a key `id` and these other columns. */
export const tableOf = (name: string, columns: readonly string[], terms: Partial<ChangedTable> = {}): ChangedTable => ({
  name,
  hasRowIds: true,
  isInternal: false,
  columns: ["id", ...columns].map((column, nth) => ({
    name: column,
    isVirtual: false,
    isReal: false,
    keyPosition: nth === 0 ? 1 : 0,
  })),
  ...terms,
});

export const insert = (table: ChangedTable, id: number | bigint, ...values: readonly Value[]): Change => ({
  ...{ table, kind: "insert", id, before: null },
  after: [id, ...values],
});

export const remove = (table: ChangedTable, id: number | bigint, ...values: readonly Value[]): Change => ({
  ...{ table, kind: "delete", id, after: null },
  before: [id, ...values],
});

export const update = (
  table: ChangedTable,
  id: number | bigint,
  before: readonly Value[],
  after: readonly Value[],
): Change => ({ table, kind: "update", id, before: [id, ...before], after: [id, ...after] });

/** Writes changes as a log entry has them. */
export function encodeChanges(changes: readonly Change[]): Uint8Array {
  const encoder = new RowEncoder();
  const tables: ChangedTable[] = [];
  encoder.begin();
  for (const change of changes) {
    if (typeof change === "string") {
      encoder.sql(change);
      continue;
    }
    const { table, kind, id, before, after } = change;
    if (!tables.includes(table)) encoder.table(tables.push(table) - 1, table);
    encoder.change(RecordKind[kind], tables.indexOf(table));
    if (table.hasRowIds) encoder.rowId(id);
    if (table.hasRowIds && kind === "update") encoder.rowId(id);
    for (const value of [...(before ?? []), ...(after ?? [])]) writeValue(encoder, value);
  }
  return encoder.bytes.slice();
}

function writeValue(encoder: RowEncoder, value: Value): void {
  if (value === null) encoder.null();
  else if (typeof value === "number" || typeof value === "bigint") encoder.integer(value);
  else if (value instanceof Uint8Array) encoder.blob(value, 0, value.length);
  else if (typeof value === "object") encoder.real(value.real);
  else {
    const text = new TextEncoder().encode(value);
    encoder.text(text, 0, text.length);
  }
}

interface Entry {
  readonly index: number;
  /** "load": the database was replaced. */
  readonly changes: readonly Change[] | "load";
}

/** Row changes in memory, returned in chunks of `pieceRows` rows. */
export class RecordedChanges implements RowChanges {
  /** Rows per chunk. */
  pieceRows = 1_000_000;
  /** Changes after this entry are available. */
  start = 0;
  commitIndex = logIndex(0);
  reads = 0;
  /** Null: reads work. */
  fault: Error | null = null;
  readonly #entries: Entry[] = [];
  readonly #listeners = new Set<() => void>();

  get isFollowed(): boolean {
    return this.#listeners.size > 0;
  }

  /** Commits an entry. Without changes it is one that changes no rows. */
  commit(...changes: readonly Change[]): void {
    this.#add(changes);
  }

  load(): void {
    this.#add("load");
  }

  #add(changes: Entry["changes"]): void {
    this.commitIndex = logIndex(this.commitIndex + 1);
    if (changes.length > 0) this.#entries.push({ index: this.commitIndex, changes });
    for (const listener of this.#listeners) listener();
  }

  async read({ index, row }: RowPosition): Promise<RowRead> {
    this.reads++;
    if (this.fault !== null) throw this.fault;
    if (index < this.start) return { type: "missing", oldest: logIndex(this.start + 1), newest: this.commitIndex };
    const entry = this.#entries.find((entry) => entry.index > index);
    if (entry === undefined) return { type: "end", index: this.commitIndex };
    const place = logIndex(entry.index);
    if (entry.changes === "load") return { type: "loaded", index: place };
    // A chunk may begin before the requested position.
    const firstRow = row - (row % this.pieceRows);
    const changes = entry.changes.slice(firstRow, firstRow + this.pieceRows);
    const end = firstRow + changes.length;
    const isLast = end >= entry.changes.length;
    return {
      type: "rows",
      index: place,
      timeMs: 1_767_600_000_000 + entry.index,
      firstRow,
      isLast,
      changes: encodeChanges(changes),
      next: isLast ? { index: place, row: 0 } : { index: logIndex(entry.index - 1), row: end },
    };
  }

  onCommit(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
