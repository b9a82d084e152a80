import type { Outcome, TableRules } from "../../base/mod.ts";
import { hasTemporaryObjects, type ModeOverrides, withSettings } from "../request/mod.ts";
import {
  type Failure,
  isConstraint,
  isInterrupt,
  isSqlError,
  leftOpenError,
  rerun,
  type StatementError,
} from "../results/mod.ts";
import { type PreparedText, type SqlConnection, type SqlError, type SqlStatement, tempIndex } from "../sqlite/mod.ts";
import {
  isOptimistic,
  nameOf,
  readStatement,
  type TransactionMode,
  type TransactionVerb,
  tokensOf,
  WordReader,
} from "../words/mod.ts";
import { Halt } from "./halt.ts";
import type { RunContext } from "./run-context.ts";
import type { Pause } from "./run-statement.ts";
import { isPlainRead, isWrite, Scope } from "./scope.ts";
import {
  type RecordSpill,
  recordBytesMax,
  replay,
  type SpilledRecord,
  Tape,
  type TransactionRecord,
} from "./transaction-record.ts";

export interface SessionOptions {
  /** The next baton, if the transaction stays open. */
  readonly baton: string;
  /** The next baton, if another transaction is open after a COMMIT. */
  readonly nextBaton: string;
  /** The next baton, if only temporary objects remain. If absent, they are dropped when the transaction ends. */
  readonly restingBaton?: string | undefined;
  /**
   * True for a request that only begins a transaction, and may therefore be retried after a crash. Such a request must
   * not commit anything before its BEGIN.
   */
  readonly commitsOnce?: boolean;
  /** True if the request's node can send it again without `commitsOnce`. */
  readonly mayMove?: boolean;
  readonly modes?: ModeOverrides | undefined;
}

/** Options that last as long as a session. */
export interface SessionSettings {
  /** Null means the node's default. */
  readonly foreignKeys: boolean | null;
  /** Those of the request that has opened the session. */
  readonly tableRules?: TableRules | undefined;
  /** True on the main thread. A request that needs more than short statements halts there, and the session moves to a reader thread. */
  readonly isInline?: boolean;
  /** Lets an inline transaction grow to any length. */
  readonly spill?: RecordSpill | undefined;
  /** The database's time limit for a request on the writer, or 0 for none. */
  readonly timeoutMs?: number;
  /** Returns false if the lock does not cover a database that was attached later. */
  hasAllLocks?(): boolean;
  /** Returns whether SQLite has committed pages. It can do so in what it calls a read, such as `PRAGMA optimize`. */
  hasCommit?(): boolean;
}

const outsideTransaction: Failure = {
  code: "TRANSACTION_UNSUPPORTED",
  message: "a statement before the BEGIN or after the COMMIT of a transaction needs a request of its own",
};

const explainedBytesMax = 64 * 1024;
const decoder = new TextDecoder();
const beginSql = new TextEncoder().encode("BEGIN");
/** Limits on the number and length of the statements kept for `beginAgain` to replay. */
const openingMax = 64;
const openingBytesMax = 1024;

/** A transaction whose statements took longer is not replayed, because all other writes would have to wait for that. */
const replayedMsMax = 500;
/** A record that has spilled once does so again at this size, while its objects are still cheap to collect. */
const spilledPartBytes = 64 * 1024;
const savepointVerbs = ["savepoint", "release", "rollback"] as const;

/** Whether a statement only reads or changes rows, or handles a savepoint that can't be confused with one of the writer's. */
function isOrdinary({ kind, readonly }: SqlStatement, sql: Uint8Array): boolean {
  if (kind !== "transaction") return kind === "change" || kind === "with" || (kind === "other" && readonly);
  if (new WordReader(sql).takeOneOf(savepointVerbs) === null) return false;
  return tokensOf(decoder.decode(sql)).every((token) => nameOf(token) !== "quolite_replay");
}

/** Whether a write certainly touches only the `temp` database. */
function writesOnlyTemporary(connection: SqlConnection, sql: Uint8Array): boolean {
  if (sql.length > explainedBytesMax) return false;
  const written = new Set<number>();
  const program = connection.read(`EXPLAIN ${decoder.decode(sql)}`, (row) => {
    if (decoder.decode(row.columnBytes(1)) === "Transaction" && row.columnNumber(3) > 0)
      written.add(row.columnNumber(2));
  });
  return program.ok && written.size === 1 && written.has(tempIndex);
}

/** The scope of a session's requests, on its dedicated connection. It pauses for the write lock, commits and new snapshots. */
export class SessionScope extends Scope {
  /** True once the current request has committed something. */
  hasCommitted = false;
  /** True if the current request has tried to begin a transaction since its last commit. */
  hasBegunSinceCommit = false;
  #requestOptions: SessionOptions = { baton: "", nextBaton: "" };
  /** True while the session holds the write lock. */
  #hasLock = false;
  readonly #settings: SessionSettings;
  /** True once a statement may have left something on the connection, such as a temporary table or an uncommitted schema. */
  isAltered = false;
  /** True if what SQLite has cached may be incomplete or wrong for another session. */
  isSuspect = false;
  /** The open transaction's statements. Null if it needs no record, or can't be replayed. */
  #record: TransactionRecord | null = null;
  /** The tape of the record's last statement, the time at which that began, and the time that all statements took. */
  #tape: Tape | null = null;
  #beganMs = 0;
  #tookMs = 0;
  /** Set from a COMMIT that the writer has to replay until its outcome is known. `nothing`: the transaction has changed nothing. */
  toReplay: TransactionRecord | "nothing" | null = null;
  /** True if the last statement has committed something, provided that no transaction is open after it. */
  #mayCommit = false;
  /** True if the current snapshot belongs to a transaction, which may since have ended. */
  #isOfTransaction = false;
  /** The statements to replay in `beginAgain`: BEGIN, savepoints and settings. Null after a write, or if there are too many. */
  #opening: Uint8Array[] | null = [];
  /** True if the stream had temporary objects when the transaction began, which a rollback would have to keep. */
  #hadTemporaryObjects = false;
  /** True once the latest optimistic transaction has written to more than temporary objects. */
  #hasOptimisticWrites = false;

  constructor(context: RunContext, settings: SessionSettings) {
    super(context, "session", true);
    this.#settings = settings;
  }

  /** The open transaction's record, or null if there is none that another connection could replay. */
  get record(): TransactionRecord | null {
    const isTooSlow = this.#settings.spill === undefined && this.#isTooSlowForWriter;
    const isLost = this.#tape?.isReplayable === false || isTooSlow || this.isAutocommit || this.loss !== null;
    if (this.#record !== null && (isLost || this.#hasTemporaryObjects)) this.#record = this.#tape = null;
    return this.#record;
  }

  get #isTooSlowForWriter(): boolean {
    return this.#tookMs > Math.min(replayedMsMax, (this.#settings.timeoutMs || Number.POSITIVE_INFINITY) / 4);
  }

  /** The statements that precede `record`. Only a reader thread can replay such a transaction. */
  get spilled(): SpilledRecord | null {
    return this.#settings.spill?.spilled ?? null;
  }

  /** Call between requests. Spills the record if it is more than the writer would replay. */
  spillIfLong(): void {
    const { record, recordBytes } = this;
    const isLong =
      this.spilled === null ? recordBytes > recordBytesMax || this.#isTooSlowForWriter : recordBytes > spilledPartBytes;
    if (record === null || !isLong || this.#settings.spill?.append(record) !== true) return;
    this.#record = { ...record, counters: this.connection.counters(), statements: [] };
    this.#tape = null;
  }

  /** Whether the open transaction has written to the database without taking the lock. */
  get hasOptimisticWrites(): boolean {
    return this.#hasOptimisticWrites && isOptimistic(this.mode) && !this.isAutocommit;
  }

  get recordBytes(): number {
    return this.record === null ? 0 : (this.#tape?.bytes ?? 0);
  }

  get #hasTemporaryObjects(): boolean {
    return this.isAltered && hasTemporaryObjects(this.connection);
  }

  /** Replays a record, or its next part, of a transaction that began on another connection to the same snapshot. Returns false if that fails. */
  adopt(record: TransactionRecord): boolean {
    const isFirstPart = this.isAutocommit;
    if (isFirstPart && this.change("begin", record.mode) !== null) return false;
    this.#record &&= isFirstPart ? record : null;
    this.#chooseRowIds();
    const isSame = replay(this.context, record, "same") === null;
    this.#hasOptimisticWrites ||= this.connection.totalChanges !== record.counters.totalChanges;
    return isSame;
  }

  #chooseRowIds(): void {
    const reserves = this.mode === "parallel" && !this.isAutocommit;
    this.connection.rowIds.source = reserves ? "reserved" : this.#hasLock ? "shared" : "sqlite";
  }

  override enter(sql: Uint8Array, from: number): StatementError | null {
    const type = this.hasCommitted ? readStatement(sql, from).type : null;
    this.hasBegunSinceCommit ||= type === "begin" || type === "savepoint";
    return super.enter(sql, from);
  }

  override prepare(sql: Uint8Array, from: number): Outcome<PreparedText, SqlError> {
    const { record } = this;
    if (record === null) this.#leaveMainThread();
    const tape = record && new Tape(this.connection, this.#tape);
    if (tape !== null) record?.statements.push(tape.record);
    if (tape !== null && this.#settings.spill !== undefined) tape.bytesMax = 2 * recordBytesMax;
    this.#tape = tape;
    this.#beganMs = this.context.clock.monotonicMs();
    this.#chooseRowIds();
    const prepared = super.prepare(sql, from, tape);
    const { statement, tail } = prepared.ok ? prepared.value : { statement: null, tail: from };
    if (statement === null || isOrdinary(statement, sql.subarray(from, tail))) return prepared;
    this.isAltered = true;
    // Of the other statements, only DDL means the same on the writer, and only if no earlier PRAGMA applies to it.
    if (statement.kind !== "other" || this.earlierForeignKeys !== null || this.guardsChildRows) tape?.spoil();
    return prepared;
  }

  override ended(): void {
    super.ended();
    this.#tookMs += this.context.clock.monotonicMs() - this.#beganMs;
  }

  /** On the main thread, only a violated constraint is final. Other errors may be due to that connection's tighter limits. */
  override failed(error: StatementError): void {
    // After an interrupt, SQLite may have loaded only part of the schema.
    this.isSuspect ||= isInterrupt(error);
    if (!isSqlError(error) || !isConstraint(error.code)) this.#leaveMainThread();
    super.failed(error);
  }

  /** After a commit it is too late to run the request again elsewhere. */
  #leaveMainThread(): void {
    if (this.#settings.isInline === true && !this.hasCommitted) throw new Halt(rerun("inline_session"));
  }

  beginRequest(requestOptions: SessionOptions, mayWrite: boolean, hasLock: boolean): void {
    this.#requestOptions = requestOptions;
    this.mayWrite = mayWrite;
    this.#hasLock = hasLock;
    this.hasCommitted = false;
    this.hasTimedOut = false;
    this.#isOfTransaction = false;
  }

  /** Records whether the lock, commit or snapshot that a pause asked for was granted. */
  resumed(pause: Pause, isMet: boolean): void {
    this.#hasLock = pause === "lock" && isMet;
    if (pause === "commit") {
      this.hasCommitted = true;
      this.hasBegunSinceCommit = false;
    }
    this.toReplay = null;
    if (pause === "snapshot") this.#isOfTransaction = !isMet;
  }

  /**
   * Nothing may autocommit in a request that can be retried, as a write after a failed `INSERT OR ROLLBACK` would. If the request has had
   * no effect yet and may move, this releases the statement and halts, so that its node sends the request again as one that is never retried.
   */
  override refusal(statement: SqlStatement): Failure | null {
    const isOutside = this.#requestOptions.commitsOnce === true && !isPlainRead(statement) && this.isAutocommit;
    if (isOutside && this.hasCommitted) return outsideTransaction;
    if (!isOutside || statement.readonly) return super.refusal(statement);
    const refusal = this.#requestOptions.mayMove === true ? super.refusal(statement) : outsideTransaction;
    if (refusal !== null) return refusal;
    statement.release();
    throw new Halt(leftOpenError);
  }

  override change(type: TransactionVerb["type"], mode?: TransactionMode): StatementError | null {
    if (type === "begin" && this.#requestOptions.commitsOnce === true && this.hasCommitted) return outsideTransaction;
    this.#mayCommit = type === "commit";
    this.#isOfTransaction ||= !this.isAutocommit;
    if (type === "begin" && this.isAutocommit) return this.#begin(this.#modeOf(mode ?? "deferred"));
    // A COMMIT with violated foreign keys must fail here, because that leaves the transaction open.
    if (type !== "commit" || !isOptimistic(this.mode) || this.connection.hasDeferredViolations)
      return super.change(type, mode);
    const record = this.#hasLock || this.spilled !== null ? null : this.record;
    if (record === null) {
      this.#leaveMainThread();
      return super.change(type);
    }
    // The writer commits what is rolled back here.
    this.closeJournal(true);
    const error = super.change("rollback");
    const mayHaveChanged =
      record.counters.totalChanges !== this.connection.totalChanges ||
      record.statements.some((one) => one.isFailedWrite);
    if (error === null) this.toReplay = this.isAltered || mayHaveChanged ? record : "nothing";
    return error;
  }

  #modeOf(mode: TransactionMode): TransactionMode {
    return this.#requestOptions.modes?.[mode] ?? mode;
  }

  #begin(mode: TransactionMode): StatementError | null {
    const { connection } = this;
    const { foreignKeys, tableRules, isInline = false } = this.#settings;
    const { settings, attached, hasCompiledExtensions } = connection;
    // A replay could fail forever on a random function in C, which only the mode that depends on replays has to accept.
    const isWanted = mode === "concurrent" ? !hasCompiledExtensions : mode === "parallel" || isInline;
    const isLikeWriter =
      attached.size === 0 && Object.keys(settings.changed()).every((name) => name === "busy_timeout");
    const start = { mode, foreignKeys, tableRules, identity: settings.identity, counters: connection.counters() };
    this.#record = isWanted && isLikeWriter ? { ...start, statements: [] } : null;
    this.#tape = null;
    this.#tookMs = 0;
    this.#hasOptimisticWrites = false;
    this.#opening = [beginSql];
    this.#hadTemporaryObjects = this.#hasTemporaryObjects;
    return super.change("begin", mode);
  }

  override admit(statement: SqlStatement, sql: Uint8Array): Failure | null {
    this.#mayCommit = !statement.readonly || !this.isAutocommit;
    if (this.isAutocommit) this.#opening = [];
    this.#hasOptimisticWrites ||= isOptimistic(this.mode) && isWrite(statement) && this.#writesDatabase(sql);
    if (statement.kind === "transaction" && this.isAutocommit) this.#hadTemporaryObjects = this.#hasTemporaryObjects;
    if (isWrite(statement)) this.#opening = null;
    else if (!isPlainRead(statement) && this.#opening !== null) {
      const fits = this.#opening.length < openingMax && sql.length <= openingBytesMax;
      this.#opening = fits ? [...this.#opening, sql.slice()] : null;
    }
    // Statistics must not use up the only commit of a request that may arrive again.
    const isOutside = statement.kind === "pragma" && this.#requestOptions.commitsOnce === true && this.isAutocommit;
    this.connection.analyses.isForbidden = !this.mayWrite || isOutside;
    return super.admit(statement, sql);
  }

  /**
   * Rolls back a transaction that has only read, calls `between`, and restarts the transaction, so that SQLite rereads
   * the file size. Returns false, and changes nothing, if that is impossible.
   */
  beginAgain(between: () => void): boolean {
    if (this.#opening === null || !this.context.runWithoutLimit("ROLLBACK").ok) return false;
    between();
    // Other errors than transient ones are ignored, because such a statement also failed the first time.
    for (const sql of this.#opening) void this.context.runWithoutLimit(decoder.decode(sql));
    this.requireReported();
    return true;
  }

  override needsLock(statement: SqlStatement, sql: Uint8Array): boolean {
    if (!isWrite(statement) || (this.#hasLock && this.#settings.hasAllLocks?.() !== false) || isOptimistic(this.mode))
      return false;
    return this.#writesDatabase(sql);
  }

  #writesDatabase(sql: Uint8Array): boolean {
    return !this.isAltered || !writesOnlyTemporary(this.connection, sql);
  }

  /**
   * SQLite's COMMIT makes changes of temporary tables final, even if the engine then finds a conflict. Taking the lock reveals the
   * conflict while the transaction can still be rolled back as a whole.
   */
  override needsLockToCommit(): boolean {
    const { connection } = this;
    if (!this.isAltered || !this.hasOptimisticWrites || this.#hasLock) return false;
    const outlivesTransaction = this.#hadTemporaryObjects || this.#hasTemporaryObjects;
    return outlivesTransaction && connection.writesTemporary && !connection.hasDeferredViolations;
  }

  override needsLockToBegin(mode: TransactionMode): boolean {
    return (
      (this.#modeOf(mode) === "immediate" || mode === "exclusive") &&
      !this.#hasLock &&
      this.mayWrite &&
      this.isAutocommit
    );
  }

  /** True after COMMIT, RELEASE of the outermost savepoint or an autocommit write, whose changes must go to the engine. */
  override needsCommit(): boolean {
    return (this.#mayCommit || this.#settings.hasCommit?.() === true) && this.isAutocommit;
  }

  /** The first statement after a transaction must see what others have committed meanwhile. */
  override needsSnapshot(): boolean {
    this.#isOfTransaction ||= !this.isAutocommit;
    return this.#isOfTransaction && this.isAutocommit;
  }

  override keptBaton(): string | null {
    const { baton, nextBaton, restingBaton } = this.#requestOptions;
    if (this.isAutocommit) return restingBaton !== undefined && this.#hasTemporaryObjects ? restingBaton : null;
    const kept = this.hasCommitted ? nextBaton : baton;
    // Without settings in its baton, the stream is not revived after the loss of this session.
    return this.#hadTemporaryObjects ? kept : withSettings(kept, this.connection.settings.changed());
  }
}
