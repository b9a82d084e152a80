/** Derives the planner's estimates from `sqlite_stat1`, as SQLite does when it loads a schema (sqlite.org/fileformat2.html §2.6.4). */
import { foldCase } from "../../base/names/mod.ts";

export interface StatisticsRow {
  readonly table: string;
  readonly index: string | null;
  /** The number of rows, followed by the average number of rows for each prefix of the index's key. */
  readonly counts: readonly number[];
}

/** A table or an index. Its part of the estimates begins at `slot` with 1 if it has statistics, followed by the logarithms of its counts. */
export interface Estimated {
  readonly slot: number;
  /** 0 for a table. */
  readonly keyColumns: number;
}

export interface EstimatedIndex extends Estimated {
  readonly table: Estimated;
  readonly isUnique: boolean;
  readonly isPartial: boolean;
}

/** The maps' keys are in lower case. A primary key's index is also listed under the name of its table. */
export interface EstimatedSchema {
  readonly tables: ReadonlyMap<string, Estimated>;
  readonly indexes: ReadonlyMap<string, EstimatedIndex>;
  readonly slotCount: number;
}

/** SQLite's assumptions without statistics, as logarithms: a million rows in a table, and 10, 9, … 5 for the prefixes of a key. */
const assumed = { tableRows: 200, indexedRowsMin: 99, half: 10, prefixes: [33, 32, 30, 28, 26], longPrefix: 23 };
const fractions = [0, 2, 3, 5, 6, 7, 8, 9];

/** Returns SQLite's approximation of 10 × log2(count), which looks at the four leading bits. */
function logarithmOf(count: number): number {
  if (count < 2) return 0;
  const zeros = Math.clz32(count);
  return 10 * (31 - zeros) + (fractions[((count << zeros) >>> 28) & 7] ?? 0);
}

const lookUp = <T>(map: ReadonlyMap<string, T>, name: string): T | undefined =>
  map.get(name) ?? map.get(foldCase(name));

/** Returns null for statistics that ANALYZE would not have written for this schema. */
export function rowEstimates(schema: EstimatedSchema, rows: readonly StatisticsRow[]): Int16Array | null {
  const estimates = new Int16Array(schema.slotCount);
  const measure = ({ slot, keyColumns }: Estimated, counts: readonly number[]): void => {
    estimates[slot] = 1;
    for (let column = 0; column <= keyColumns; column++)
      estimates[slot + 1 + column] = logarithmOf(counts[column] ?? 0);
  };
  for (const { slot } of schema.tables.values()) estimates[slot + 1] = assumed.tableRows;
  for (const row of rows) {
    const table = lookUp(schema.tables, row.table);
    // Renaming a table leaves its rows behind.
    if (table === undefined) continue;
    const index = row.index === null ? undefined : lookUp(schema.indexes, row.index);
    if (index?.isPartial !== true) measure(table, row.counts);
    if (index === undefined) continue;
    if (index.table !== table || row.counts.length <= index.keyColumns) return null;
    measure(index, row.counts);
  }
  for (const index of schema.indexes.values()) if (estimates[index.slot] === 0) assume(index, estimates);
  return estimates;
}

/** Fills in the estimates of an index without statistics. This also raises those of a small table. */
function assume({ slot, keyColumns, table, isPartial, isUnique }: EstimatedIndex, estimates: Int16Array): void {
  const tableRows = Math.max(estimates[table.slot + 1] ?? 0, assumed.indexedRowsMin);
  estimates[table.slot + 1] = tableRows;
  estimates[slot + 1] = isPartial ? tableRows - assumed.half : tableRows;
  for (let column = 0; column < keyColumns; column++)
    estimates[slot + 2 + column] = assumed.prefixes[column] ?? assumed.longPrefix;
  if (isUnique) estimates[slot + 1 + keyColumns] = 0;
}
