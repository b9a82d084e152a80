import { equalBytes } from "../../base/mod.ts";
import type { Placement, StatisticsRow } from "../../sql/placement/mod.ts";
import { uint32At } from "./packed-page.ts";
import { type ReadablePages, RecordFields, TableRecords } from "./table-records.ts";

/** A larger schema is never considered equal to another. Every connection has its own copy, so a small node allows less. */
const schemaBytesMax = { usual: 4 * 1024 * 1024, smallNode: 1024 * 1024 } as const;
/** Parts of the header that SQLite keeps in an open connection: page size, reserved bytes, and automatic vacuum. */
const layoutBytes = [16, 17, 20, 52, 53, 54, 55, 67];
/** The parts that belong to the definitions: the file's and the schema's formats, the cache size, the encoding, and the layout. */
const headerRanges = [
  [0, 24],
  [44, 60],
  [64, 68],
] as const;
const versionAt = 40;
const schemaColumns = { type: 0, name: 1, root: 3, count: 5 } as const;
const statisticsColumnCount = 3;
const SerialType = { null: 0, int8: 1, int32: 4, zero: 8, emptyText: 13 } as const;
const plainCounts = /^\d{1,9}(?: \d{1,9})*$/;
const decoder = new TextDecoder();
const fields = new RecordFields();

/** The rows of `sqlite_schema` without their root pages. They are compared instead of a hash, because a false match would corrupt data. */
export interface Definitions {
  readonly bytes: Uint8Array;
  readonly hasVirtualTables: boolean;
  readonly hasViews: boolean;
  readonly hasStatistics: boolean;
}

/** Returns a text that is equal for two databases if a connection can be switched from one to the other. */
export const layoutOf = ({ firstPage }: ReadablePages): string => layoutBytes.map((at) => firstPage[at]).join();

/**
 * Everything from which SQLite builds a database's parsed schema. SQLite itself only compares schema version numbers, which different
 * databases may share.
 */
export class StoredSchema implements Placement {
  readonly definitions: Definitions;
  readonly version: number;
  readonly roots: readonly number[];
  /** The pages that it was read from. */
  readonly pgnos: readonly number[];
  readonly pagesBytes: number;
  /** Equal for equal schemas, and seldom for those with other root pages or statistics. */
  readonly hash: number;
  /** The records of `sqlite_stat1`, one after another. */
  readonly #statistics: Uint8Array;

  /** Returns null if the schema is damaged or too large. It shares its definitions with an equal one among `known`. */
  static read(store: ReadablePages, isOnSmallNode: boolean, known: Iterable<Definitions> = []): StoredSchema | null {
    const records = new TableRecords(store, isOnSmallNode ? schemaBytesMax.smallNode : schemaBytesMax.usual);
    const rows = new SchemaRows(store);
    if (!records.every(1, (record) => rows.addObject(record))) return null;
    const definitions = rows.takeDefinitions(known);
    if (definitions.hasStatistics && !records.every(rows.statisticsRoot, (record) => rows.addStatistics(record)))
      return null;
    return new StoredSchema(store, definitions, rows, records.pgnos);
  }

  private constructor(store: ReadablePages, definitions: Definitions, rows: SchemaRows, pgnos: readonly number[]) {
    this.definitions = definitions;
    this.version = uint32At(store.firstPage, versionAt) | 0;
    this.roots = rows.roots;
    this.pgnos = pgnos;
    this.pagesBytes = pgnos.length * store.firstPage.length;
    this.#statistics = rows.take().slice();
    let hash = this.version;
    for (const root of this.roots) hash = (Math.imul(hash, 31) + root) | 0;
    for (const byte of this.#statistics) hash = (Math.imul(hash, 31) + byte) | 0;
    this.hash = hash;
  }

  /** About how much memory it takes besides its definitions, including the estimates that are derived from it. */
  get ownBytes(): number {
    return 512 + 16 * this.roots.length + this.#statistics.length;
  }

  hasDefinitionsOf(other: StoredSchema | null): boolean {
    if (other === null) return false;
    return this.definitions === other.definitions || equalBytes(this.definitions.bytes, other.definitions.bytes);
  }

  /** Whether SQLite would build the same parsed schema from both. */
  equals(other: StoredSchema | null): boolean {
    if (other === this) return true;
    if (other?.hash !== this.hash || other.version !== this.version) return false;
    if (this.roots.some((root, row) => root !== other.roots[row])) return false;
    return equalBytes(this.#statistics, other.#statistics) && this.hasDefinitionsOf(other);
  }

  statisticsRows(): readonly StatisticsRow[] | null {
    const bytes = this.#statistics;
    const whole = decoder.decode(bytes);
    const textOf = (column: number): string | null => {
      const type = fields.types[column] ?? 0;
      if (type < SerialType.emptyText || type % 2 === 0) return null;
      const from = fields.valuesAt[column];
      const to = fields.valuesAt[column + 1];
      // Decoding each value would take most of the time of a switch between tenants.
      return whole.length === bytes.length ? whole.slice(from, to) : decoder.decode(bytes.subarray(from, to));
    };
    const rows: StatisticsRow[] = [];
    for (let at = 0; at < bytes.length;) {
      at = fields.read(bytes, at, statisticsColumnCount);
      const table = textOf(0);
      const index = textOf(1);
      const counts = countsIn(textOf(2) ?? "");
      if (table === null || counts === null || (index === null && fields.types[1] !== SerialType.null)) return null;
      rows.push({ table, index, counts });
    }
    return rows;
  }
}

/** Returns null unless the text has only numbers. Splitting it would take several times as long. */
function countsIn(text: string): readonly number[] | null {
  if (!plainCounts.test(text)) return null;
  const counts: number[] = [];
  let count = 0;
  for (let at = 0; at < text.length; at++) {
    const digit = text.charCodeAt(at) - 0x30;
    if (digit < 0) counts.push(count);
    count = digit < 0 ? 0 : 10 * count + digit;
  }
  counts.push(count);
  return counts;
}

/** Holds the records that are being collected, unless they are larger. */
const sharedBuffer = new Uint8Array(64 * 1024);

/** Collects the records of `sqlite_schema`, and then those of `sqlite_stat1`. The methods that add one return false if it is irregular. */
class SchemaRows {
  readonly roots: number[] = [];
  statisticsRoot = 0;
  readonly #pageCount: number;
  #buffer = sharedBuffer;
  #length = 0;
  #hasViews = false;
  #hasVirtualTables = false;

  constructor({ firstPage, pageCount }: ReadablePages) {
    this.#pageCount = pageCount;
    for (const [from, to] of headerRanges) this.#append(firstPage.subarray(from, to));
  }

  addObject(record: Uint8Array): boolean {
    if (fields.read(record, 0, schemaColumns.count) !== record.length) return false;
    const type = fields.types[schemaColumns.root] ?? 0;
    const from = fields.valuesAt[schemaColumns.root] ?? 0;
    const to = fields.valuesAt[schemaColumns.root + 1] ?? 0;
    const isInteger = type >= SerialType.int8 && type <= SerialType.int32 && (record[from] ?? 0) < 0x80;
    let root = 0;
    for (let at = from; at < to; at++) root = root * 256 + (record[at] ?? 0);
    if (!(isInteger || type === SerialType.zero) || root === 1 || root > this.#pageCount) return false;
    this.roots.push(root);
    this.#classify(record, root);
    const start = this.#length;
    this.#append(record);
    // All that remains of the root page is whether there is one.
    this.#buffer[start + (fields.typesAt[schemaColumns.root] ?? 0)] = Math.sign(root);
    this.#buffer.copyWithin(start + from, start + to, this.#length);
    this.#length -= to - from;
    return true;
  }

  addStatistics(record: Uint8Array): boolean {
    this.#append(record);
    return fields.read(record, 0, statisticsColumnCount) === record.length;
  }

  /** Returns the records that were added since the last call, valid until the next one is added. */
  take(): Uint8Array {
    const bytes = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    return bytes;
  }

  takeDefinitions(known: Iterable<Definitions>): Definitions {
    const bytes = this.take();
    for (const definitions of known) if (equalBytes(bytes, definitions.bytes)) return definitions;
    return {
      bytes: bytes.slice(),
      hasVirtualTables: this.#hasVirtualTables,
      hasViews: this.#hasViews,
      hasStatistics: this.statisticsRoot !== 0,
    };
  }

  #classify(record: Uint8Array, root: number): void {
    if (root !== 0) {
      if (hasText(record, schemaColumns.name, "sqlite_stat1")) this.statisticsRoot = root;
    } else if (hasText(record, schemaColumns.type, "view")) this.#hasViews = true;
    else if (!hasText(record, schemaColumns.type, "trigger")) this.#hasVirtualTables = true;
  }

  #append(bytes: Uint8Array): void {
    if (this.#length + bytes.length > this.#buffer.length) {
      const larger = new Uint8Array(2 * this.#length + bytes.length);
      larger.set(this.#buffer.subarray(0, this.#length));
      this.#buffer = larger;
    }
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }
}

/** Whether a column of the record in `fields` has this ASCII text. */
function hasText(record: Uint8Array, column: number, text: string): boolean {
  if (fields.types[column] !== SerialType.emptyText + 2 * text.length) return false;
  const from = fields.valuesAt[column] ?? 0;
  for (let at = 0; at < text.length; at++) if (record[from + at] !== text.charCodeAt(at)) return false;
  return true;
}
