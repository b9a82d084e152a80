import { protocolTexts } from "../../base/mod.ts";
import { StreamBody } from "../../base/streams/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { ReadJob, ReadJobState } from "../../storage/threads/mod.ts";
import type { RequestContext } from "./request-context.ts";
import { Task } from "./task.ts";

/** How long a read may wait for its turn. Without either limit, it waits as long as its client does. */
export interface ReadWait {
  /** See `RequestOptions`. */
  readonly waitMsMax?: number | undefined;
  /** Monotonic time after which a refusal would come too late for the node that has forwarded the read. */
  readonly readByMs?: number | undefined;
}

/** A request that may run in the reader pool, which streams large results back in chunks. */
export abstract class ReadTask extends Task implements ReadJob {
  lane: ReadJobState = "fresh";
  abstract readonly work: ReadJob["work"];
  protected readonly host: RequestContext;
  /** True while the request is in the reader pool, rather than with the node or the engine. */
  protected isReading = false;
  protected body: StreamBody | null = null;
  #waitedMs = 0;
  /** Time of the previous check, or null unless that found the read waiting for its turn. */
  #seenWaitingMs: number | null = null;

  constructor(host: RequestContext, connection: ConnectionInfo, database: string | undefined) {
    super(connection, database);
    this.host = host;
  }

  /** Ends a read that has failed before its first bytes. */
  protected abstract fail(reason: string): void;

  protected startRead(): void {
    this.isReading = true;
    this.host.pool.add(this);
  }

  /**
   * Takes the read out of the pool if it may wait no longer, and returns whether it did. Called at each periodic check. The time in which
   * the read runs doesn't count, because `db_timeout` limits that. An interval counts only if the checks at both of its ends find the read
   * waiting, so that even a tiny `timeout` survives the ordinary hand-over between threads.
   */
  protected withdrawIfOverdue(nowMs: number, limits: ReadWait): boolean {
    const { waitMsMax = Number.POSITIVE_INFINITY, readByMs = Number.POSITIVE_INFINITY } = limits;
    const { pool } = this.host;
    if (!this.isReading || !pool.isWaiting(this)) {
      this.#seenWaitingMs = null;
      return false;
    }
    this.#waitedMs += nowMs - (this.#seenWaitingMs ?? nowMs);
    this.#seenWaitingMs = nowMs;
    return (this.#waitedMs >= waitMsMax || nowMs >= readByMs) && pool.withdraw(this);
  }

  /** Starts a streamed result. */
  protected stream(first: Uint8Array | null): ReadableStream<Uint8Array> {
    const { pool } = this.host;
    this.body = new StreamBody(
      first,
      { taken: () => pool.credit(this.id), cancelled: () => this.cancel() },
      pool.memory.heldFor(this.namedDatabase ?? null),
    );
    return this.body.stream;
  }

  /** Breaks off a streamed result for an administrator. */
  protected breakOff(): void {
    this.body?.fail(protocolTexts.ended);
    this.cancel();
  }

  chunk(bytes: Uint8Array<ArrayBuffer>): void {
    this.body?.chunk(bytes);
  }

  end(): void {
    this.body?.end();
    this.host.end(this);
  }

  broken(reason: string): void {
    if (this.body === null) this.fail(reason);
    else this.body.fail(reason);
    this.host.end(this);
  }

  override idleMs(nowMs: number): number {
    return this.body?.idleMs(nowMs) ?? 0;
  }
}
