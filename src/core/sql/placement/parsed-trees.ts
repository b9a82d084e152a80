/**
 * Tenants run the same DDL, but a table that is added later gets another root page in each of them, and each has its own statistics. SQLite
 * keeps both in the parsed schema, and parsing costs several times as much as a point read. Since they are only numbers, `ParsedTrees`
 * overwrites them in SQLite's memory.
 *
 * It first checks that the memory holds exactly what it would write for the database that SQLite has parsed. So if SQLite changes its
 * structures or its estimates, nothing is written, and the schema is parsed again.
 */
import { foldCase } from "../../base/names/mod.ts";
import {
  type Estimated,
  type EstimatedIndex,
  type EstimatedSchema,
  rowEstimates,
  type StatisticsRow,
} from "./row-estimates.ts";

/** What can differ between the parsed schemas of databases with the same definitions. */
export interface Placement {
  readonly version: number;
  /** The root page in each row of `sqlite_schema`, or 0. */
  readonly roots: readonly number[];
  /** Returns null if the statistics contain more than plain counts. */
  statisticsRows(): readonly StatisticsRow[] | null;
}

interface Memory {
  readonly bytes: Uint8Array;
  word(pointer: number): number;
  string(pointer: number): string;
}

/** Offsets and bits in SQLite's private structures `HashElem`, `Table` and `Index`. The tests fail if a new SQLite moves them. */
const inEntry = { next: 0, table: 8 } as const;
const inTable = { name: 0, indexes: 8, root: 20, flags: 28, rows: 38 } as const;
const inIndex = { name: 0, counts: 8, next: 20, where: 36, root: 44, keyColumns: 50, onError: 54, flags: 55 } as const;
const bits = { tableHasStatistics: 0x10, indexHasStatistics: 0x80, indexType: 0x03, primaryKey: 0x02 } as const;

/** The addresses of a table's or an index's numbers. */
interface Tree extends Estimated {
  /** Its position in `Placement.roots`. Undefined for a view, a virtual table and `sqlite_schema`. */
  readonly row: number | undefined;
  readonly rootAt: number;
  readonly countsAt: number;
  readonly flagsAt: number;
  readonly statisticsBit: number;
}

/** All connections can share these, because slots are assigned in the order of names. */
const knownEstimates = new WeakMap<Placement, Int16Array | null>();

/** The tables and indexes of a parsed schema. Valid until SQLite changes or frees that schema. */
export class ParsedTrees implements EstimatedSchema {
  readonly tables = new Map<string, Estimated>();
  readonly indexes = new Map<string, EstimatedIndex>();
  slotCount = 0;
  readonly #memory: Memory;
  readonly #trees: Tree[] = [];
  readonly #rowOfRoot: ReadonlyMap<number, number>;

  /** `firstEntry` begins the schema's hash of tables. Returns null unless the schema was parsed from this placement. */
  static find(memory: Memory, firstEntry: number, placement: Placement): ParsedTrees | null {
    const trees = new ParsedTrees(memory, firstEntry, placement);
    return trees.#holds(placement) ? trees : null;
  }

  private constructor(memory: Memory, firstEntry: number, { roots }: Placement) {
    this.#memory = memory;
    this.#rowOfRoot = new Map(roots.flatMap((root, row) => (root === 0 ? [] : [[root, row] as const])));
    const tables = this.#list(firstEntry, inEntry.next).map((entry) => memory.word(entry + inEntry.table));
    for (const [name, table] of this.#byName(tables, inTable.name)) this.#addTable(name, table);
  }

  /** Writes the root pages and the estimates. Returns false, and writes nothing, if only SQLite can interpret the statistics. */
  write(placement: Placement): boolean {
    const estimates = this.#estimatesOf(placement);
    if (estimates === null) return false;
    const view = new DataView(this.#memory.bytes.buffer);
    for (const { row, slot, keyColumns, rootAt, countsAt, flagsAt, statisticsBit } of this.#trees) {
      if (row !== undefined) view.setUint32(rootAt, placement.roots[row] ?? 0, true);
      view.setUint8(flagsAt, (view.getUint8(flagsAt) & ~statisticsBit) | (estimates[slot] === 1 ? statisticsBit : 0));
      for (let column = 0; column <= keyColumns; column++)
        view.setInt16(countsAt + 2 * column, estimates[slot + 1 + column] ?? 0, true);
    }
    return true;
  }

  #holds(placement: Placement): boolean {
    const estimates = this.#estimatesOf(placement);
    const rows = new Set(this.#trees.map(({ row }) => row));
    if (estimates === null || placement.roots.some((root, row) => root !== 0 && !rows.has(row))) return false;
    const view = new DataView(this.#memory.bytes.buffer);
    return this.#trees.every(({ row, slot, keyColumns, rootAt, countsAt, flagsAt, statisticsBit }) => {
      if (row === undefined && view.getUint32(rootAt, true) > 1) return false;
      if (Math.sign(view.getUint8(flagsAt) & statisticsBit) !== estimates[slot]) return false;
      const counts = estimates.subarray(slot + 1, slot + 2 + keyColumns);
      return counts.every((count, column) => view.getInt16(countsAt + 2 * column, true) === count);
    });
  }

  #estimatesOf(placement: Placement): Int16Array | null {
    const known = knownEstimates.get(placement);
    if (known !== undefined) return known;
    const rows = placement.statisticsRows();
    const estimates = rows && rowEstimates(this, rows);
    knownEstimates.set(placement, estimates);
    return estimates;
  }

  #addTable(name: string, pointer: number): void {
    const table = this.#add({
      keyColumns: 0,
      rootAt: pointer + inTable.root,
      countsAt: pointer + inTable.rows,
      flagsAt: pointer + inTable.flags,
      statisticsBit: bits.tableHasStatistics,
    });
    this.tables.set(name, table);
    const indexes = this.#list(this.#memory.word(pointer + inTable.indexes), inIndex.next);
    for (const [indexName, index] of this.#byName(indexes, inIndex.name)) this.#addIndex(indexName, index, table, name);
  }

  #addIndex(name: string, pointer: number, table: Estimated, tableName: string): void {
    const memory = this.#memory;
    const fields = new DataView(memory.bytes.buffer, pointer);
    const { slot, keyColumns } = this.#add({
      keyColumns: fields.getUint16(inIndex.keyColumns, true),
      rootAt: pointer + inIndex.root,
      countsAt: memory.word(pointer + inIndex.counts),
      flagsAt: pointer + inIndex.flags,
      statisticsBit: bits.indexHasStatistics,
    });
    const isUnique = fields.getUint8(inIndex.onError) !== 0;
    const index = { slot, keyColumns, table, isUnique, isPartial: memory.word(pointer + inIndex.where) !== 0 };
    this.indexes.set(name, index);
    if ((fields.getUint8(inIndex.flags) & bits.indexType) === bits.primaryKey) this.indexes.set(tableName, index);
  }

  #add({ keyColumns, rootAt, countsAt, flagsAt, statisticsBit }: Omit<Tree, "row" | "slot">): Tree {
    const row = this.#rowOfRoot.get(this.#memory.word(rootAt));
    const tree = { row, slot: this.slotCount, keyColumns, rootAt, countsAt, flagsAt, statisticsBit };
    this.#trees.push(tree);
    this.slotCount += 2 + tree.keyColumns;
    return tree;
  }

  #list(first: number, nextOffset: number): readonly number[] {
    const pointers: number[] = [];
    for (let pointer = first; pointer !== 0; pointer = this.#memory.word(pointer + nextOffset)) pointers.push(pointer);
    return pointers;
  }

  #byName(pointers: readonly number[], nameOffset: number): readonly (readonly [name: string, pointer: number])[] {
    const memory = this.#memory;
    return pointers
      .map((pointer) => [foldCase(memory.string(memory.word(pointer + nameOffset))), pointer] as const)
      .sort(([one], [other]) => (one < other ? -1 : 1));
  }
}
