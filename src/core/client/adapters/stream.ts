import { decodeBaton, encodeBaton, type HranaStream, isResting } from "../../sql/request/mod.ts";
import { pragmaRules } from "../../sql/sqlite/mod.ts";
import { beginsWith, readStatement, wordFinder } from "../../sql/words/mod.ts";
import {
  type BatonHolder,
  type EncodedStatement,
  encodeExecution,
  type HranaResult,
  hasCode,
  type PipelineRequests,
  type PipelineResponse,
  type RawDatabase,
  resultOf,
  type StreamRequest,
} from "../mod.ts";

/** The interval of the keep-alive requests for temporary objects, well below the default of `-tx-idle-max`. */
const keepAliveMs = 2_000;
const listObjects = encodeExecution("SELECT DISTINCT tbl_name FROM sqlite_temp_schema", [], true);

const isSelect = beginsWith("select");
const isRowStatement = beginsWith("select", "insert", "replace", "update", "delete");
/** Returns whether SQL calls `last_insert_rowid()`, `changes()` or `total_changes()`. */
export const readsCounters: (sql: string) => boolean = wordFinder(
  ["last_insert_rowid", "changes", "total_changes"],
  "call",
);

interface SingleResponse {
  readonly result: HranaResult & { readonly rows_written: number };
}

function isSetting(sql: string): boolean {
  const words = readStatement(new TextEncoder().encode(sql));
  return words.type === "pragma" && pragmaRules[words.name]?.kind === "setting";
}

/**
 * A Hrana stream, whose requests run in order. Its settings and counters travel in the baton, so they survive a
 * failover. A transaction and temporary objects live in a session on the leader.
 */
export class Stream {
  readonly #database: RawDatabase;
  /** The state as of the last request without a session. */
  state: HranaStream;
  /** The baton of its session, or null. */
  session: string | null = null;
  /** The names of its temporary tables and views, and of tables with temporary triggers. Kept even if the session is lost. */
  temporaryNames: readonly string[] = [];
  #last: Promise<unknown> = Promise.resolve();
  #cancelKeepAlive = (): void => undefined;

  constructor(database: RawDatabase, state: HranaStream) {
    this.#database = database;
    this.state = state;
  }

  /** Lends the baton to `call` once all earlier calls have ended. */
  use<T>(call: (holder: BatonHolder) => Promise<T>): Promise<T> {
    const used = this.#last.then(async () => {
      this.#cancelKeepAlive();
      const holder = { baton: this.session ?? encodeBaton(this.state) };
      try {
        return await call(holder);
      } finally {
        this.#continueWith(holder.baton);
      }
    });
    this.#last = used.catch(() => undefined);
    return used;
  }

  send<T extends { readonly baton: string | null }>(
    requests: PipelineRequests,
    signal: AbortSignal | null,
  ): Promise<T> {
    return this.use(async (holder) => {
      signal?.throwIfAborted();
      const { baton } = holder;
      // A request that fails as a whole ends the session.
      holder.baton = null;
      const response = await this.#database.send<T>({ baton, requests }, signal);
      holder.baton = response.baton;
      return response;
    });
  }

  async run(request: StreamRequest, signal: AbortSignal | null = null): Promise<HranaResult> {
    const stmt = request.type === "execute" ? request.stmt : null;
    if (stmt !== null && this.#needsNoBaton(stmt.sql)) return this.#runSingle(stmt, signal);
    const result = resultOf(await this.send<PipelineResponse>([request], signal));
    // A session does not report its settings, but they must outlive it.
    if (stmt !== null && isResting(this.session ?? "") && isSetting(stmt.sql)) {
      const copy = new Stream(this.#database, this.state);
      await copy.run(request);
      this.state = copy.state;
    }
    return result;
  }

  #needsNoBaton(sql: string): boolean {
    const isBlank = this.session === null && Object.keys(this.state.settings).every((name) => name === "busy_timeout");
    return isBlank && isRowStatement(sql) && !readsCounters(sql);
  }

  /** Uses the node's fast path for single statements, and derives the counters from the result. */
  async #runSingle(stmt: EncodedStatement, signal: AbortSignal | null): Promise<HranaResult> {
    const count = (changes: number, written: number, id: string | null): void => {
      if (isSelect(stmt.sql)) return;
      const { counters } = this.state;
      const lastInsertRowid = BigInt(id ?? 0) || counters.lastInsertRowid;
      this.state = {
        ...this.state,
        counters: { changes, lastInsertRowid, totalChanges: counters.totalChanges + written },
      };
    };
    try {
      const { result } = await this.#database.send<SingleResponse>({ stmt }, signal);
      count(result.affected_row_count, result.rows_written, result.last_insert_rowid);
      return result;
    } catch (error) {
      if (hasCode(error, "SQLITE_CONSTRAINT")) count(0, 0, null);
      throw error;
    }
  }

  #continueWith(baton: string | null): void {
    const decoded = baton === null ? null : decodeBaton(baton);
    if (this.session !== null && decoded?.ok === true) this.temporaryNames = [];
    this.session = decoded?.ok === false ? baton : null;
    if (isResting(this.session ?? ""))
      this.#cancelKeepAlive = this.#database.after(keepAliveMs, () => void this.readTemporaryNames(), "background");
    if (decoded?.ok === true) this.state = decoded.value;
  }

  /** Updates `temporaryNames`. If that fails, the next statement that needs one of them gets the error. */
  async readTemporaryNames(): Promise<void> {
    const result = await this.run(listObjects).catch(() => null);
    if (result !== null && this.session !== null)
      this.temporaryNames = result.rows.map(([name]) => (name?.type === "text" ? name.value : ""));
  }

  /** Ends the session, if there is one. If that fails, the leader ends it after `-tx-idle-max`. */
  async close(): Promise<void> {
    if (this.session !== null) await this.send([{ type: "close" }], null).catch(() => undefined);
  }
}
