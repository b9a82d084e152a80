import type { FindUser } from "../../auth/mod.ts";
import { goDuration, isPromise, logFields } from "../../base/mod.ts";
import type { Logger, RuntimePorts } from "../../ports/mod.ts";
import type { EndOutcome, EndRemotely, LinkedActivityRow, LocalActivity, NodeActivity } from "../../service/mod.ts";
import { asOwnSql } from "../../sql/results/mod.ts";
import type { ShortReads } from "../../storage/threads/mod.ts";
import { clientName, type Members } from "../audit/mod.ts";
import { type Activity, correlationPrefix, type TrackedActivity } from "./activity.ts";
import type { SessionRunner } from "./session-runner.ts";
import type { Task } from "./task.ts";

const rowsMax = 200;
/** Younger requests are not listed. */
const ageMsMin = 100;
const endMsMax = 3_000;
/** How long the leader lets a follower end its own write before it does so itself. */
const followerMsMax = 300;
/** Looking up a token may need a reader, and all of them may be busy. */
const userMsMax = 200;
/** Whatever holds a lock for this long is logged. It exceeds the default 5 s timeout of a bound user. */
const heldMsMax = 6_000;
const checkIntervalMs = 500;
/** How long a listing waits for the main thread's reader, and how long it may occupy that thread to look up columns. */
const loadMsMax = 500;
const columnsMsMax = 100;
const columnsSql = asOwnSql("SELECT lower(name) AS name FROM pragma_table_xinfo(?)");

type HasColumn = (database: string | null, table: string, column: string) => boolean;

const notFound: EndOutcome = { type: "not-found" };
const stillRunning: EndOutcome = { type: "unknown", reason: "it was told to end, but has not done so yet" };
const mayHaveMoved: EndOutcome = {
  type: "unknown",
  reason: "it has ended here, but the node that forwarded it may have sent it to another leader",
};

interface MonitorParts {
  readonly host: {
    readonly cluster: {
      readonly id: string;
      readonly term: number;
      readonly configuration: Members;
    };
    readonly isOpen: boolean;
    readonly shortReads: Pick<ShortReads, "load" | "queryNow">;
    readonly tasks: readonly Task[];
    readonly writer: { readonly busyMs: number; readonly isStalled: boolean };
  };
  readonly transactions: Pick<SessionRunner, "activities">;
  readonly userOf: FindUser;
  confirmLeadership(): Promise<boolean>;
  readonly ports: Pick<RuntimePorts, "clock" | "timers">;
  readonly log: Logger;
}

/**
 * Lists, ends and logs this node's requests and transactions. It looks at them only on demand, so they don't have to register.
 *
 * The periodic check for timeouts stamps their age, and users and SQL are worked out only for the rows that are shown. Whatever has held
 * the writer or a write lock for six seconds is logged.
 *
 * Ending a request stops it through its cancel token, as a disconnect does. The writer may still finish first, so the administrator's
 * answer is derived from the reply that the client gets. If the request had no effect, that reply is an error that clients don't retry,
 * and the leader remembers it under the write's forward ID or automatic key. A result that is already being streamed is broken off, or
 * completed with the error (`api/hrana/ended-response.ts`). An ended live query keeps the error as its result until its watchers leave.
 *
 * A forwarded request has a row on two nodes. Both compute the same *correlation ID* from what the call already carries, by which the
 * list joins the rows and either node names the request to the other. A forwarded write is ended through its follower, which first stops
 * retrying and then asks the leader. Otherwise a leader that failed right after the cancellation would leave the follower to send the
 * write to the next one.
 *
 * A batch of queued writes is listed as the write whose position the writer has put into a shared cell. Ending that write rolls the whole
 * batch back. The reply fails this one and marks the others as not begun, so the queue sends them again, as it does when a time limit has
 * cut a batch short.
 *
 * A cancellation is not in the log, because the writer may be what is stuck. So if the leader fails before the error has reached its
 * recipient, a client can still repeat the request on the next leader, and so can a queue, or a follower that can't be asked.
 */
export class ActivityMonitor implements LocalActivity {
  readonly #parts: MonitorParts;
  /** Contains the start time, so that an ID can't hit another request after a restart. */
  readonly #idPrefix: string;
  /** The monotonic time at which each holder of a lock is due to be logged, or Infinity once it has been. */
  #holders = new Map<string, number>();
  #checkedMs = 0;

  constructor(parts: MonitorParts) {
    this.#parts = parts;
    this.#idPrefix = `${parts.host.cluster.id}-${Math.floor(parts.ports.clock.nowMs()).toString(36)}`;
  }

  async list(): Promise<NodeActivity> {
    const { host } = this.#parts;
    if (host.isOpen && this.#tracked(ageMsMin).length > 0)
      await this.#within<unknown>(loadMsMax, host.shortReads.load(true), null);
    const { writer } = host;
    const hasColumn = this.#columnTest();
    // The holder of a lock explains all who wait, so it is never omitted for them.
    const all = this.#tracked(ageMsMin).sort(
      (one, other) => Number(other.activity.holdsLock) - Number(one.activity.holdsLock) || one.sinceMs - other.sinceMs,
    );
    const writerStalledMs = writer.isStalled ? Math.round(writer.busyMs) : null;
    const rows = await Promise.all(all.slice(0, rowsMax).map((tracked) => this.#rowOf(tracked, hasColumn)));
    return { rows, omitted: all.length - rows.length, writerStalledMs };
  }

  /** Other nodes pass a correlation ID instead of an ID. */
  async end(id: string, remotely: EndRemotely): Promise<EndOutcome> {
    const activity = this.#find(id);
    if (activity === null) return notFound;
    const correlationId = activity.isRetried && !id.startsWith(correlationPrefix) ? activity.correlationId?.() : null;
    const outcome = correlationId
      ? this.#endThroughFollower(id, activity, correlationId, remotely)
      : activity.end(remotely);
    return this.#within(endMsMax, outcome, stillRunning);
  }

  /** Logs what has held a lock for too long. Call it periodically while requests are in flight. */
  check(): void {
    const nowMs = this.#parts.ports.clock.monotonicMs();
    if (nowMs - this.#checkedMs < checkIntervalMs) return;
    this.#checkedMs = nowMs;
    const earlier = this.#holders;
    this.#holders = new Map();
    for (const tracked of this.#tracked(ageMsMin).filter(({ activity }) => activity.holdsLock)) {
      const dueMs = earlier.get(tracked.name) ?? Math.max(tracked.sinceMs, nowMs - checkIntervalMs) + heldMsMax;
      this.#holders.set(tracked.name, nowMs < dueMs ? dueMs : Number.POSITIVE_INFINITY);
      if (nowMs >= dueMs) void this.log(`a write lock has been held for ${goDuration(heldMsMax)}`, tracked);
    }
  }

  async log(event: string, tracked: TrackedActivity): Promise<void> {
    const { id, user, db, client, sql } = await this.#rowOf(tracked, this.#columnTest());
    this.#parts.log.log("store", `${event}:${logFields({ id, user, db, client })} sql=${JSON.stringify(sql)}`);
  }

  /** Only the follower can promise that the write stays ended, because it would retry if this node failed before its reply arrived. */
  async #endThroughFollower(
    id: string,
    { caller }: Activity,
    correlationId: string,
    remotely: EndRemotely,
  ): Promise<EndOutcome> {
    const { cluster } = this.#parts.host;
    const { term } = cluster;
    const asked = remotely(caller.remoteAddress, correlationId);
    const early = await this.#within(followerMsMax, asked, null);
    if (early?.type === "ended" || early?.type === "conflict") return early;
    const here = (await this.#find(id)?.end(remotely)) ?? notFound;
    const there = await asked;
    if (there === null) return here;
    if (there.type !== "not-found") return there;
    if (here.type !== "ended") return here;
    // The follower is done with the write, which it can't have sent elsewhere if this node has led all along.
    return (await this.#parts.confirmLeadership()) && cluster.term === term ? here : mayHaveMoved;
  }

  /** Each write of a batch has its own ID, so that a late cancellation can't hit the next one. */
  #idOf(name: string, { batchPlace }: Activity): string {
    return `${this.#idPrefix}${batchPlace === undefined ? "" : `q${batchPlace}`}-${name}`;
  }

  /** A correlation ID that several requests share finds none of them. */
  #find(id: string): Activity | null {
    const isCorrelationId = id.startsWith(correlationPrefix);
    const [found, other] = this.#tracked(0).filter(
      ({ name, activity }) => id === (isCorrelationId ? activity.correlationId?.() : this.#idOf(name, activity)),
    );
    return found !== undefined && other === undefined ? found.activity : null;
  }

  /** Returns all open transactions, and the requests of at least this age. */
  #tracked(ageMs: number): TrackedActivity[] {
    const { host, transactions, ports } = this.#parts;
    const nowMs = ports.clock.monotonicMs();
    const requests = host.tasks.flatMap((task) => {
      const sinceMs = task.firstCheckMs ?? nowMs;
      const activity = nowMs - sinceMs >= ageMs ? task.describe() : null;
      return activity === null ? [] : { name: `${task.id}`, sinceMs, activity };
    });
    return [...requests, ...transactions.activities()];
  }

  /** A word in double quotes is a value unless a column has that name, so whatever can't be looked up in time stays redacted. */
  #columnTest(): HasColumn {
    const { host, ports } = this.#parts;
    const known = new Map<string, ReadonlySet<unknown>>();
    let spentMs = 0;
    return (database, table, column) => {
      const key = `${database ?? ""} ${table}`;
      if (!known.has(key) && host.isOpen && spentMs < columnsMsMax) {
        const beganMs = ports.clock.monotonicMs();
        const rows = host.shortReads.queryNow(
          { sql: columnsSql, values: [table], ...(database !== null && { database }) },
          columnsMsMax,
        );
        known.set(key, new Set(rows?.map(({ name }) => name)));
        spentMs += ports.clock.monotonicMs() - beganMs;
      }
      return known.get(key)?.has(column) === true;
    };
  }

  async #rowOf({ name, sinceMs, activity }: TrackedActivity, hasColumn: HasColumn): Promise<LinkedActivityRow> {
    const { host, ports, userOf } = this.#parts;
    const { authorization = null, remoteAddress } = activity.caller;
    // The request may end, and free its body, while its user is looked up.
    const sql = activity.sql({
      resultTables: () => [],
      hasColumn: (table, column) => hasColumn(activity.database, table, column),
    });
    const correlationId = activity.correlationId?.() ?? null;
    return {
      id: this.#idOf(name, activity),
      node: host.cluster.id,
      db: activity.database,
      user: activity.user ?? (await this.#within(userMsMax, userOf({ authorization, remoteAddress }), null)),
      client: clientName(host.cluster.configuration, remoteAddress),
      age_ms: Math.round(ports.clock.monotonicMs() - sinceMs),
      state: activity.state,
      holds_lock: activity.holdsLock,
      sql,
      link: correlationId,
    };
  }

  #within<T>(limitMs: number, result: T | Promise<T>, fallback: T): T | Promise<T> {
    if (!isPromise(result)) return result;
    const late = Promise.withResolvers<T>();
    const cancelTimer = this.#parts.ports.timers.after(limitMs, () => late.resolve(fallback));
    return Promise.race([result, late.promise]).finally(cancelTimer);
  }
}
