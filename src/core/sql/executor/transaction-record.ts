/**
 * Records a transaction's statements, and replays them on another connection. If every statement has the same result there, the
 * client can't tell that the transaction has not run there in the first place.
 *
 * A record has each statement's SQL and parameters, the times and random values that it used, and a hash of its result. It also has a
 * hash of each statement's row changes, which a replay must repeat if its reserved row IDs commit below newer ones. For an updated number
 * that hash covers only the difference, so that additions commute, and it omits the IDs of a trigger's new rows. The first updated values
 * are kept too, so that the replay can recognize an assignment. FTS5's rows are compared through its shadow tables, and other virtual
 * tables only take inserts.
 */

import { Packr } from "msgpackr/pack";
import { type DatabaseIdentity, isBytes, type TableRules } from "../../base/mod.ts";
import { isConstraint } from "../results/mod.ts";
import type {
  ChangeCounters,
  ChangedValue,
  RecordedStatement,
  RowChange,
  SqlConnection,
  SqlError,
  SqlResult,
  SqlStatement,
  StatementTape,
} from "../sqlite/mod.ts";
import { StorageClass } from "../sqlite/mod.ts";
import type { TransactionMode } from "../words/mod.ts";
import { wordFinder } from "../words/mod.ts";
import type { RunContext } from "./run-context.ts";

/** A transaction's statements, including failed and undone ones, and the state of its connection at the BEGIN. */
export interface TransactionRecord {
  readonly mode: TransactionMode;
  readonly foreignKeys: boolean | null;
  readonly identity: DatabaseIdentity;
  readonly tableRules?: TableRules | undefined;
  readonly counters: ChangeCounters;
  readonly statements: RecordedStatement[];
}

/** The beginning of a record, as encoded records that lie one after another in a file. */
export interface SpilledRecord {
  readonly path: string;
  readonly partSizes: readonly number[];
}

/** Takes the statements that don't fit into a record in memory. */
export interface RecordSpill {
  readonly spilled: SpilledRecord | null;
  /** Returns false if the statements could not be stored. */
  append(record: TransactionRecord): boolean;
}

export const recordBytesMax = 1024 * 1024;
const readsLastId = wordFinder(["last_insert_rowid"], "call");
/** Estimated memory of a statement's objects, and of a value's. */
const [statementBytes, valueBytes] = [256, 48];
/** The hasher copies its input into memory that never shrinks. */
const hashedBytesMax = 64 * 1024;
const comparedDigits = 6;
/** Limits for a transaction's `cells`: their number, and the length from which a text is hashed. */
const [cellsMax, cellBytesMax] = [2048, 40];
/** `SQLITE_ERROR`, `SQLITE_TOOBIG` and `SQLITE_MISMATCH`. Like violated constraints, they depend only on the SQL and the data. */
const repeatableCodes = [1, 18, 20];

const noSql = new Uint8Array(0);
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];
const numberBytes = new Uint8Array(8);
const numberView = new DataView(numberBytes.buffer);
const packer = new Packr({ useRecords: false });

export const encodeRecord = (record: TransactionRecord): Uint8Array<ArrayBuffer> => new Uint8Array(packer.pack(record));
export const decodeRecord = (bytes: Uint8Array): TransactionRecord => packer.unpack(bytes);

function changeOf(before: bigint | number | string, after: bigint | number | string): string {
  if (typeof before === "string" || typeof after === "string") return before === after ? "0" : `${before}>${after}`;
  if (typeof before === "bigint" && typeof after === "bigint") return `${after - before}`;
  // The rounding error of a sum depends on the old value.
  return `${Number((Number(after) - Number(before)).toPrecision(comparedDigits))}`;
}

/** Records one run of a statement. */
export class Tape implements StatementTape {
  readonly record: RecordedStatement = {
    sql: noSql,
    hasStrictNames: false,
    bindings: [],
    drawn: [],
    rowIds: [],
    generation: 0n,
    steps: 0,
    hash: 0n,
    effects: null,
    cells: [],
    isLate: false,
    isFailedWrite: false,
  };
  readonly original: RecordedStatement | undefined;
  /** Estimated size of the transaction's record so far. Infinite once the tape is spoiled. */
  bytes: number;
  /** An error that is due to the circumstances, such as a timeout or a lack of memory. */
  accident: SqlError | null = null;
  /** In a replay: the values of rows with reserved IDs, and the values that have overwritten a change since the snapshot. */
  readonly inserted: string[] = [];
  readonly assigned: (readonly [value: string, isIndirect: boolean])[] = [];
  readonly #connection: SqlConnection;
  #cellCount: number;
  /** A record that can spill may exceed the usual limit until the end of a request. */
  bytesMax = recordBytesMax;

  constructor(connection: SqlConnection, previous: Tape | null, original?: RecordedStatement) {
    this.#connection = connection;
    this.bytes = (previous?.bytes ?? 0) + statementBytes;
    this.#cellCount = previous === null ? 0 : previous.#cellCount;
    this.original = original;
  }

  get isReplayable(): boolean {
    return this.bytes <= this.bytesMax;
  }

  spoil(): void {
    this.bytes = Number.POSITIVE_INFINITY;
  }

  prepared(sql: Uint8Array, error: SqlError | null): void {
    if (this.#fits(sql)) this.record.sql = new Uint8Array(sql);
    if (error !== null) this.#failed(error);
  }

  bound(index: number, type: number, value: number | bigint | Uint8Array): void {
    // MessagePack would drop the sign of a negative zero.
    const exact = Object.is(value, -0) ? "-0" : value;
    if (this.#fits(value)) this.record.bindings.push([index, type, isBytes(exact) ? exact.slice() : exact]);
  }

  draw<T extends SqlResult>(source: string, fresh: T): T {
    const { drawn } = this.record;
    const earlier = this.original?.drawn[drawn.length];
    const value = earlier?.[0] === source ? (earlier[1] as T) : fresh;
    if (this.#fits(value)) drawn.push([source, value]);
    return value;
  }

  /** Hashes what a change does to its row. Additions commute, and so do a trigger's inserts, so only their differences and values count. */
  changed(row: RowChange, isIndirect: boolean): void {
    if (!this.isReplayable) return;
    const [{ operation, tableName, oldRowId, newRowId }, { original }] = [row, this];
    const isAppended = operation === "insert" && isIndirect;
    const inserted = operation === "insert" && !isIndirect && original?.rowIds.length ? this.inserted : null;
    inserted?.push(`${newRowId}`);
    let text = `${operation} ${tableName} ${isAppended ? "" : [oldRowId, newRowId]}`;
    for (let column = 0, count = row.columnCount; column < count; column++) {
      const before = this.#comparable(operation === "insert" ? null : row.oldValue(column));
      const after = this.#comparable(operation === "delete" ? null : row.newValue(column));
      const [value, change] = [`${after}`, isAppended && after === BigInt(newRowId) ? "id" : changeOf(before, after)];
      const at = isAppended || operation === "update" ? this.#cellCount++ : Number.POSITIVE_INFINITY;
      if (original === undefined && at < cellsMax) this.record.cells.push([value, change]);
      // The same value as in the first run, but from another old one, is an assignment.
      const [firstValue, firstChange] = original?.cells[at] ?? [];
      const isAssigned = value === firstValue && change !== firstChange;
      if (isAssigned && !isAppended && before !== after) this.assigned.push([value, isIndirect]);
      inserted?.push(value);
      text += ` ${isAssigned ? firstChange : change}`;
    }
    this.record.effects = this.#hashed(this.record.effects ?? 0n, encoder.encode(text));
  }

  #comparable(value: ChangedValue | null): bigint | number | string {
    if (value === null || value.type === StorageClass.null) return "null";
    if (value.type <= StorageClass.real) return value.type === StorageClass.real ? value.number : value.bigInt;
    const { type, start, length, memory } = value;
    const bytes = memory.subarray(start, start + length);
    return type === StorageClass.text && length < cellBytesMax
      ? decoder.decode(bytes)
      : `${type}:${this.#hashed(0n, bytes)}`;
  }

  stepped(statement: SqlStatement, step: "row" | "done" | SqlError): void {
    const isFirst = this.record.steps++ === 0;
    this.record.isFailedWrite = typeof step === "object" && !statement.readonly;
    if (typeof step === "object") this.#failed(step);
    if (typeof step === "object" || !this.isReplayable) return;
    for (let column = 0, count = statement.columnCount(); column < count; column++) {
      if (isFirst) this.#hash(0, statement.columnName(column));
      if (step === "done") continue;
      const type = statement.columnType(column);
      if (type === StorageClass.integer) numberView.setBigInt64(0, statement.columnBigInt(column));
      else if (type === StorageClass.real) numberView.setFloat64(0, statement.columnNumber(column));
      this.#hash(type, type <= StorageClass.real ? numberBytes : statement.columnBytes(column));
    }
    if (step === "row" || !statement.countsChanges) return;
    const { changes, lastInsertRowid } = this.#connection.counters();
    numberView.setBigInt64(0, lastInsertRowid);
    this.#hash(changes, numberBytes);
  }

  #failed(error: SqlError): void {
    this.#hash(error.code, encoder.encode(error.message));
    if (isConstraint(error.code) || repeatableCodes.includes(error.code & 0xff)) return;
    this.accident = error;
    this.spoil();
  }

  #fits(value: SqlResult): boolean {
    this.bytes += valueBytes + (typeof value === "string" || isBytes(value) ? value.length : 0);
    return this.isReplayable;
  }

  #hash(tag: number, bytes: Uint8Array): void {
    // The hash function adds the length to the seed, so the tag is kept clear of the bits of a length.
    this.record.hash = this.#hashed(this.record.hash ^ (BigInt(tag) << 32n), bytes);
  }

  #hashed(seed: bigint, bytes: Uint8Array): bigint {
    let hash = seed;
    for (let at = 0; at === 0 || at < bytes.length; at += hashedBytesMax) {
      const part = bytes.length > hashedBytesMax ? bytes.subarray(at, at + hashedBytesMax) : bytes;
      hash = this.#connection.hasher.hash64(part, hash);
    }
    return hash;
  }
}

/**
 * Runs recorded statements in the connection's open transaction. Returns the tape of the first one whose result differs, or null.
 * Reads on the `same` snapshot are not compared, because another query plan may return the same rows in another order.
 * A transaction whose IDs place it before newer rows must also change what it changed on its snapshot, which lacks those rows. It may
 * overwrite newer changes with a timestamp that no trigger has copied, or with a value that comes neither from a trigger, nor from one of its new rows or their IDs.
 */
export function replay(
  { connection, clock }: RunContext,
  record: TransactionRecord,
  snapshot: "same" | "newer",
): Tape | null {
  connection.restoreCounters(record.counters);
  let [isLate, hasOtherEffects] = [false, false];
  const tapes = new Map(record.statements.map((original) => [original, new Tape(connection, null, original)]));
  for (const [original, tape] of tapes) {
    const prepared = connection.prepare(original.sql, 0, tape);
    const statement = prepared.ok ? prepared.value.statement : null;
    if (statement !== null) runAgain(statement, original);
    const isSame = tape.record.hash === original.hash || (snapshot === "same" && statement?.readonly === true);
    isLate ||= tape.record.isLate;
    hasOtherEffects ||= tape.record.effects !== original.effects;
    if (!isSame || (isLate && hasOtherEffects) || !tape.isReplayable || !connection.inTransaction) return tape;
  }
  const late = isLate ? [...tapes.values()] : [];
  const inserted = new Set(late.flatMap((tape) => tape.inserted));
  const usesId = isLate && record.statements.some(({ sql }) => readsLastId(new TextDecoder().decode(sql)));
  const isStale = ([value, isIndirect]: Tape["assigned"][number]): boolean =>
    isTimestamp(value, clock.nowMs()) ? isIndirect && inserted.has(value) : isIndirect || usesId || inserted.has(value);
  return late.find((tape) => tape.assigned.some(isStale)) ?? null;
}

/** Recognizes ISO 8601, and a Unix time in seconds or milliseconds that is within a day of now. */
const isTimestamp = (value: string, nowMs: number): boolean =>
  /^\d{4}-\d\d-\d\d[ T]\d\d:[\d:.+ -]*(?:Z|UTC)?$/.test(value) ||
  [1, 1e3].some((ms) => Math.abs(Number(value) * ms - nowMs) < 864e5);

function runAgain(statement: SqlStatement, { bindings, steps, hash }: RecordedStatement): void {
  for (const [index, type, value] of bindings) {
    if (isBytes(value)) statement[type === StorageClass.text ? "bindText" : "bindBlob"](index, value);
    else if (type === StorageClass.null) statement.bindNull(index);
    else if (type === StorageClass.real) statement.bindReal(index, Number(value));
    else statement.bindInteger(index, BigInt(value));
  }
  // A write that could not be prepared may be cached here from a request with other settings, and then fails at its first step.
  const hasFailedToPrepare = steps === 0 && hash !== 0n;
  const count = hasFailedToPrepare && statement.countsChanges ? 1 : steps;
  for (let step = 0; step < count && statement.step() === "row"; step++);
  // The next run of the cached statement must not be charged for the replay.
  statement.takeWork();
  statement.release();
}
