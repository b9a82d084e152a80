import { assert, type Reservation } from "../../base/mod.ts";
import { type FileHandle, type Files, failureText, isDiskFull } from "../../ports/mod.ts";
import { type ChangedTable, RowEncoder } from "../rows/mod.ts";

/** Memory that stays allocated between transactions. */
const keptBytes = 256 * 1024;
/** Optional capture stops after this many bytes, because recording changes takes five times as long as making them. */
const optionalBytesMax = 64 * 1024;
/** Changes up to this size are not charged to the reservation. */
const unreservedBytes = 16 * 1024;

/** Limits on the captured row changes of a session. */
interface SessionRowLimits {
  /** Is charged for the changes in memory. Once it can't grow, they spill to the file. */
  readonly reservation?: Reservation;
  /** Size limit for `handOver`, which loads all changes into memory. */
  readonly handedBytesMax?: number;
}

/** A position that the recorded changes can be rolled back to. */
interface Mark {
  readonly bytes: number;
  /** Number of tables described before it. */
  readonly tables: number;
  /** The database of the last change before it. */
  readonly database: string | null;
}

const nothing: Mark = { bytes: 0, tables: 0, database: null };

/** The rollback positions of one connection. */
interface Marks {
  /** The position at each savepoint, indexed by SQLite's savepoint number. */
  readonly savepoints: Mark[];
  committed: Mark;
}

/**
 * Which connection reports a change: `first` is the default database's, `nested` the one for named databases, whose
 * transactions are nested.
 */
export type RowSource = "first" | "nested";

/**
 * The row changes captured since the last entry, encoded as in `storage/rows`: in memory up to a limit, then in a spill
 * file. Discards changes when SQLite rolls them back.
 */
export class PendingRows {
  readonly #files: Files;
  readonly #path: string;
  readonly #memoryBytesMax: number;
  readonly #limits: SessionRowLimits;
  /** Writes records. Call `ended` after each one. */
  readonly encoder = new RowEncoder();
  #file: FileHandle | null = null;
  /** Number of bytes in the file. The encoder has the rest. */
  #fileBytes = 0;
  #fault: string | null = null;
  #isOn = false;
  #isOptional = false;
  #isCut = false;
  /** The tables described so far. Records refer to them by their index in this array. */
  readonly #tables: ChangedTable[] = [];
  #database: string | null = null;
  readonly #first: Marks = { savepoints: [], committed: nothing };
  readonly #nested: Marks = { savepoints: [], committed: nothing };

  constructor(files: Files, path: string, memoryBytesMax: number, limits: SessionRowLimits = {}) {
    this.#limits = limits;
    this.#files = files;
    this.#path = path;
    this.#memoryBytesMax = memoryBytesMax;
  }

  /** True while change capture is on. Every entry then has at least one byte of row changes. */
  get isOn(): boolean {
    return this.#isOn;
  }

  /** True if optional capture has hit its limit, so that changes are missing. */
  get isCut(): boolean {
    return this.#isCut;
  }

  /** Turns change capture on or off; nothing may be pending. `isOptional` means that nobody needs the changes yet. */
  capture(isOn: boolean, isOptional = false): void {
    this.#isOptional = isOptional;
    if (isOn === this.#isOn) return;
    assert(this.bytes <= 1, "recording begins and ends between transactions");
    this.#isOn = isOn;
    this.#restart();
  }

  get bytes(): number {
    return this.#fileBytes + this.encoder.length;
  }

  /** Why the changes are incomplete, which prevents the transaction from being logged. Null if they are complete. */
  get fault(): string | null {
    return this.#fault;
  }

  fail(reason: string): void {
    this.#fault ??= reason;
  }

  /** Copies bytes from `position` on to `into`. */
  read(position: number, into: Uint8Array): void {
    const fromFile = Math.max(0, Math.min(into.length, this.#fileBytes - position));
    if (fromFile > 0) {
      const read = this.#scratch().readAt(into.subarray(0, fromFile), position);
      assert(read === fromFile, "the scratch file holds what was put there");
    }
    const start = position + fromFile - this.#fileBytes;
    if (fromFile < into.length) into.set(this.encoder.bytes.subarray(start, start + into.length - fromFile), fromFile);
  }

  /** Ends a record. */
  ended(): void {
    if (this.#isOptional && this.bytes > optionalBytesMax) this.#isCut = true;
    else if (this.encoder.length > this.#memoryBytesMax || !this.#isPaidFor()) this.#moveToFile();
  }

  /** Reserves twice the length, because the encoder's buffer doubles when it grows. */
  #isPaidFor(): boolean {
    return this.#limits.reservation?.covers(2 * (this.encoder.length - unreservedBytes)) !== false;
  }

  #emptyEncoder(): void {
    const { reservation } = this.#limits;
    this.encoder.clear(reservation === undefined ? keptBytes : 2 * unreservedBytes);
    reservation?.resize(0);
  }

  /** Sets the database of the following changes, and records it if it differs. Null is the default database. */
  enter(database: string | null): void {
    if (database !== this.#database) this.encoder.database(database);
    this.#database = database;
  }

  /** Returns the table's number in the records. Describes the table before its first use. */
  numberOf(table: ChangedTable): number {
    const known = this.#tables.indexOf(table);
    if (known !== -1) return known;
    this.encoder.table(this.#tables.length, table);
    return this.#tables.push(table) - 1;
  }

  /** Notes savepoint `number` of the transaction. The outermost may have the number -1. */
  savepoint(number: number, source: RowSource = "first"): void {
    const { savepoints } = this.#marksOf(source);
    savepoints.length = Math.max(0, number);
    if (number >= 0) savepoints[number] = this.#mark();
  }

  /** An unknown savepoint falls back to the nested connection's last commit, because no savepoint is older than that. */
  rollbackTo(number: number, source: RowSource = "first"): void {
    this.#cut(this.#marksOf(source).savepoints[number] ?? this.#nested.committed);
  }

  commit(source: RowSource = "first"): void {
    const marks = this.#marksOf(source);
    marks.savepoints.length = 0;
    marks.committed = this.#mark();
    this.#nested.committed = marks.committed;
  }

  rollback(source: RowSource = "first"): void {
    const { savepoints, committed } = this.#marksOf(source);
    savepoints.length = 0;
    this.#cut(committed);
    this.#nested.committed = committed;
    if (this.bytes > 1) return;
    // The first byte, which names the format, may have been lost with a spill that found the disk full.
    this.#cut(nothing);
    if (this.#isOn) this.encoder.begin();
    this.#fault = null;
    this.#isCut = false;
  }

  /** Returns a session's changes for the engine, or a message saying why they are incomplete. Null if they were not captured. */
  handOver(): Uint8Array | string | null {
    if (this.#isCut) return null;
    if (!this.#isOn || this.#fault !== null) return this.#fault;
    const { handedBytesMax = 64 * 2 ** 20 } = this.#limits;
    if (this.bytes > handedBytesMax)
      return `the transaction has changed more than ${handedBytesMax / 2 ** 20} MiB of rows: send large changes in one request, with batch()`;
    const rows = new Uint8Array(this.bytes);
    this.read(0, rows);
    return rows;
  }

  /** Replaces everything by what another connection has committed. */
  replace(bytes: Uint8Array): void {
    this.#restart();
    this.encoder.truncate(0);
    this.encoder.copy(bytes);
    this.ended();
    this.commit();
  }

  /** Drops all changes, after they have been logged or rolled back. */
  clear(): void {
    if (this.bytes > 1 || this.#fault !== null || this.#isCut) this.#restart();
  }

  /** Frees the buffer too, because a pooled connection keeps this object. */
  close(): void {
    this.#restart();
  }

  #restart(): void {
    this.#file?.close();
    this.#file = null;
    this.#fileBytes = 0;
    this.#fault = null;
    this.#isCut = false;
    this.#tables.length = 0;
    this.#database = null;
    this.#nested.savepoints.length = 0;
    this.#emptyEncoder();
    if (this.#isOn) this.encoder.begin();
    this.commit();
  }

  #marksOf(source: RowSource): Marks {
    return source === "first" ? this.#first : this.#nested;
  }

  #mark(): Mark {
    return { bytes: this.bytes, tables: this.#tables.length, database: this.#database };
  }

  #cut({ bytes, tables, database }: Mark): void {
    this.#database = database;
    this.encoder.truncate(Math.max(0, bytes - this.#fileBytes));
    this.#fileBytes = Math.min(this.#fileBytes, bytes);
    this.#tables.length = tables;
  }

  #moveToFile(): void {
    const { bytes } = this.encoder;
    try {
      if (this.#fault === null) this.#scratch().writeAt(bytes, this.#fileBytes);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      this.fail(`no room for the changed rows of the transaction: ${failureText(error)}`);
    }
    this.#fileBytes += bytes.length;
    this.#emptyEncoder();
  }

  #scratch(): FileHandle {
    if (this.#file !== null) return this.#file;
    this.#file = this.#files.open(this.#path, "create");
    // Unlink it immediately, so that the OS frees the space whenever the process exits.
    this.#files.remove(this.#path);
    return this.#file;
  }
}
