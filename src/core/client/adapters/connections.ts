/**
 * ORMs expect a single SQLite connection with its own PRAGMAs, counters and temporary objects. A `Pool` keeps that
 * state for one ORM instance. Each `Connection` starts with a copy and merges its changes back on release, so many can
 * run at once.
 */
import { encodeBaton, type HranaStream, hasOpenTransaction, newStream } from "../../sql/request/mod.ts";
import { foldCase, nameOf, readStatement, terminated, tokensOf, wordFinder } from "../../sql/words/mod.ts";
import {
  type BatchResponse,
  type BatchStatement,
  batchResults,
  ConcurrencyLimiter,
  checkedMode,
  type Database,
  encodeBatch,
  encodeExecution,
  failure,
  type HranaResult,
  type RawDatabase,
  type RawRun,
  rawCalls,
  type StreamRequest,
  type TransactionAttempt,
  type TransactionMode,
  tooManyWaiting,
} from "../mod.ts";
import { readsCounters, Stream } from "./stream.ts";

const encoder = new TextEncoder();
const blankBaton = encodeBaton(newStream);

const inUse = (): Error =>
  failure(
    "SQLITE_BUSY",
    "the connection with the temporary tables is in use: inside a transaction, use only that transaction",
  );
const sessionLimits = { runningMax: 1, waitingMax: 10_000, stallTimeoutMs: 8_000, full: inUse };

/**
 * Streams with temporary objects, in LRU order. They are capped because each counts against `-tx-max`, and ORMs are
 * often never closed.
 */
const sessions = new Set<Stream>();
const sessionsMax = 32;

const changesNames = wordFinder(["create", "alter", "drop"]);

/** Returns whether the SQL may refer to one of a stream's temporary objects. Strings count, because PRAGMAs take names in them. */
function mentionsTemporary(stream: Stream | null, sql: string): boolean {
  if (stream === null || stream.temporaryNames.length === 0) return false;
  const names = ["temp", "sqlite_temp_schema", "sqlite_temp_master", ...stream.temporaryNames.map(foldCase)];
  return tokensOf(sql).some((token) => names.includes(nameOf(token)));
}

export interface AdapterOptions {
  readonly transactionMode?: TransactionMode | undefined;
}

/** The state of one ORM instance's connection. */
export class Pool {
  readonly database: RawDatabase;
  /** The mode of transactions that name none. */
  readonly mode: TransactionMode;
  #state = newStream;
  /** The database's own PRAGMAs, as far as `#state` has taken them over. */
  #inherited = newStream.settings;
  /** The stream with the temporary objects, or null. Only one connection at a time can use it. */
  session: Stream | null = null;
  readonly #limiter: ConcurrencyLimiter;
  /** Yielding transactions wait for the lock here, where a burst can't time out. Those that have begun may be long reads, and don't count. */
  readonly #begins: ConcurrencyLimiter;
  #isLent = false;

  constructor(database: Database, mode?: TransactionMode) {
    this.mode = checkedMode(mode);
    this.database = Object(database)[rawCalls];
    if (this.database === undefined)
      throw failure("ARGS_INVALID", "an adapter takes a database: the result of await open(…)");
    this.#limiter = new ConcurrencyLimiter(this.database, sessionLimits);
    this.#begins = new ConcurrencyLimiter(this.database, { ...sessionLimits, full: tooManyWaiting });
  }

  get state(): HranaStream {
    const [before, now] = [this.#inherited, this.database.settings()];
    if (now !== before) this.#state = { ...this.#state, settings: merged(this.#state.settings, before, now) };
    this.#inherited = now;
    return this.#state;
  }

  /** Calls `work` with a connection of its own. */
  async use<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = new Connection(this);
    try {
      return await work(connection);
    } finally {
      await connection.release();
    }
  }

  /** Returns a connection with an open transaction, for `commit` or `rollback` and then `release`. */
  async begin(attempt: TransactionAttempt): Promise<Connection> {
    const connection = new Connection(this);
    const begin = (): Promise<void> => connection.begin(attempt);
    await (attempt.mode === "yielding" ? this.#begins.run(begin) : begin()).catch((error) =>
      connection.release().then(() => Promise.reject(error)),
    );
    return connection;
  }

  /** Waits until no other connection uses `session`, and returns the function that releases it. */
  borrow(): Promise<() => void> {
    return new Promise((resolve, reject) => {
      const hold = async (): Promise<void> => {
        if (this.#isLent) throw inUse();
        this.#isLent = true;
        await new Promise<void>((unlock) => resolve(unlock));
        this.#isLent = false;
      };
      this.#limiter.run(hold).catch(reject);
    });
  }

  /** Merges the changes that a stream has made since the state `before`. */
  async merge(stream: Stream, before: HranaStream): Promise<void> {
    const [own, after] = [this.state, stream.state];
    const totalChanges = Math.max(
      0,
      own.counters.totalChanges + after.counters.totalChanges - before.counters.totalChanges,
    );
    this.#state = {
      ...own,
      counters: { ...merged(own.counters, before.counters, after.counters), totalChanges },
      settings: merged(own.settings, before.settings, after.settings),
    };
    sessions.delete(stream);
    if (stream.session === null) {
      if (stream === this.session && stream.temporaryNames.length === 0) this.session = null;
    } else if (stream === this.session || (this.session?.session ?? null) === null) {
      this.session = stream;
      const [oldest] = sessions.add(stream);
      if (sessions.size > sessionsMax && oldest !== undefined && sessions.delete(oldest)) void oldest.close();
    } else await stream.close();
  }

  /** Drops the temporary objects. */
  async close(): Promise<void> {
    const { session } = this;
    this.session = null;
    if (session !== null && sessions.delete(session)) await session.close();
  }
}

/** Returns `own` with the members that differ between `before` and `after`. */
function merged<T extends object>(own: T, before: T, after: T): T {
  const result = { ...own };
  for (const key of Object.keys({ ...before, ...after }) as (keyof T)[]) {
    if (!(key in after)) delete result[key];
    else if (after[key] !== before[key]) result[key] = after[key];
  }
  return result;
}

/** A transaction that is ended by an explicit call, as ORMs require. */
interface OpenTransaction {
  readonly run: RawRun;
  end(how: "commit" | "rollback"): Promise<void>;
}

/** A connection, from its first statement until `release`. */
export class Connection {
  readonly #pool: Pool;
  /** The stream and its initial state. Null as long as the connection has run only stateless reads. */
  #bound: { readonly stream: Stream; readonly before: HranaStream; readonly unlock: (() => void) | null } | null = null;
  #transaction: OpenTransaction | null = null;
  #mayHaveNewNames = false;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  /** Returns whether a statement gives the same result on the database itself, which has a fast path for reads. */
  isPlainRead(sql: string): boolean {
    const settings = Object.keys({
      ...(this.#bound?.stream ?? this.#pool).state.settings,
      ...this.#pool.database.settings(),
    });
    return this.#isStatelessRead(sql) && settings.every((name) => name === "foreign_keys" || name === "busy_timeout");
  }

  /** Returns whether a statement is a read that depends on nothing but the settings. */
  #isStatelessRead(sql: string): boolean {
    const stream = this.#bound?.stream ?? null;
    if (this.#transaction !== null || (stream?.session ?? null) !== null || readsCounters(sql)) return false;
    return readStatement(encoder.encode(sql)).type === "read" && !mentionsTemporary(stream ?? this.#pool.session, sql);
  }

  async run(request: StreamRequest, signal: AbortSignal | null = null): Promise<HranaResult> {
    const sql = request.type === "execute" ? request.stmt.sql : request.sql;
    const isStateless = request.type === "execute" && this.#bound === null && this.#isStatelessRead(sql);
    const stream = isStateless ? new Stream(this.#pool.database, this.#pool.state) : await this.#streamFor(sql);
    return this.#transaction === null ? stream.run(request, signal) : this.#transaction.run(signal, request);
  }

  /** Runs statements as one transaction. */
  async batch(statements: readonly BatchStatement[]): Promise<HranaResult[]> {
    const request = encodeBatch(statements);
    const stream = await this.#streamFor(statements.map((statement) => terminated(`${Object(statement)[0]}`)).join(""));
    return batchResults(await stream.send<BatchResponse>([request], null));
  }

  /** Begins a transaction, which is queued like those of `Database.transaction`. */
  async begin(attempt: TransactionAttempt): Promise<void> {
    const stream = await this.#streamFor("");
    const [begun, end] = [Promise.withResolvers<RawRun>(), Promise.withResolvers<void>()];
    const work = (transaction: object): Promise<void> => {
      begun.resolve(Object(transaction)[rawCalls]);
      return end.promise;
    };
    const ended = stream.use(async (holder) => {
      await this.#pool.database.transaction(work, attempt, holder);
      // A node that recovered the COMMIT from its log doesn't know the stream's state, so keep ours.
      if (holder.baton === blankBaton && stream.session === null) holder.baton = null;
    });
    ended.catch(begun.reject);
    this.#transaction = {
      run: await begun.promise,
      end(how) {
        if (how === "commit") end.resolve();
        else end.reject();
        return how === "commit" ? ended : ended.catch(() => undefined);
      },
    };
  }

  /** Ends the transaction, if there is one. */
  async end(how: "commit" | "rollback"): Promise<void> {
    const transaction = this.#transaction;
    this.#transaction = null;
    await transaction?.end(how);
  }

  /** Ends the transaction and releases the connection. */
  finish(how: "commit" | "rollback"): Promise<void> {
    return this.end(how).finally(() => this.release());
  }

  /** Returns the state to the pool. If a BEGIN statement has left a transaction open, rolls it back and throws. */
  async release(): Promise<void> {
    await this.end("rollback");
    if (this.#bound === null) return;
    const { stream, before, unlock } = this.#bound;
    this.#bound = null;
    const isLeftOpen = hasOpenTransaction(stream.session ?? "");
    if (isLeftOpen) await stream.run(encodeExecution("ROLLBACK", [], false)).catch(() => stream.close());
    if (stream.session !== null && this.#mayHaveNewNames) await stream.readTemporaryNames();
    await this.#pool.merge(stream, before);
    unlock?.();
    if (isLeftOpen)
      throw failure(
        "TRANSACTION_UNSUPPORTED",
        "one call can't leave a transaction open: use transaction() instead of BEGIN",
      );
  }

  /** Returns the connection's stream. Throws, only once, if the SQL needs temporary objects that were lost. */
  async #streamFor(sql: string): Promise<Stream> {
    const pool = this.#pool;
    const isTemporary = readStatement(encoder.encode(sql)).type === "temporary";
    if (this.#bound === null) {
      const unlock = isTemporary || (pool.session?.session ?? null) !== null ? await pool.borrow() : null;
      const session = unlock === null || pool.session?.session === null ? null : pool.session;
      const stream = session ?? new Stream(pool.database, pool.state);
      this.#bound = { stream, before: stream.state, unlock };
    }
    const { stream } = this.#bound;
    this.#mayHaveNewNames ||= changesNames(sql);
    for (const owner of [stream, pool.session]) {
      if (owner?.session !== null || !mentionsTemporary(owner, sql)) continue;
      owner.temporaryNames = [];
      if (!isTemporary)
        throw failure("STREAM_EXPIRED", "the connection's temporary tables are lost: create them again");
    }
    return stream;
  }
}
