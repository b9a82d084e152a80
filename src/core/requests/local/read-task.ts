import { markSentOnce, protocolTexts } from "../../base/mod.ts";
import { StreamBody } from "../../base/streams/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { OverlayLease, OverlaySource, ReadJob, ReadJobState } from "../../storage/threads/mod.ts";
import type { RequestContext } from "./request-context.ts";
import { Task } from "./task.ts";

/** A request that may run in the reader pool, which streams large results back in chunks. */
export abstract class ReadTask extends Task implements ReadJob {
  lane: ReadJobState = "fresh";
  slotLimit: ReadJob["slotLimit"];
  overlay: ReadJob["overlay"];
  abstract readonly work: ReadJob["work"];
  protected readonly host: RequestContext;
  /** True while the request is in the reader pool, rather than with the node or the engine. */
  protected isReading = false;
  protected body: StreamBody | null = null;
  #lease: OverlayLease | null = null;

  constructor(host: RequestContext, connection: ConnectionInfo, database: string | undefined) {
    super(connection, database);
    this.host = host;
  }

  /** Ends a read that has failed before its first bytes. */
  protected abstract fail(reason: string): void;

  /** A timeout of zero or less only prevents forwarding, and sets no limit here. */
  protected startRead(slotTimeoutMs = 0): void {
    if (slotTimeoutMs > 0) this.slotLimit = { timeoutMs: slotTimeoutMs, sinceMs: this.host.nowMs() };
    this.isReading = true;
    this.host.pool.add(this);
  }

  /** Like `startRead`, once the source has an overlay for it. A read that is cancelled meanwhile ends in the pool. */
  protected async startOnOverlay(overlays: OverlaySource, isCurrent: boolean, slotTimeoutMs?: number): Promise<void> {
    this.isReading = true;
    const leased = await overlays.lease(isCurrent);
    this.#lease = leased.ok ? leased.value : null;
    this.overlay = this.#lease?.overlay;
    if (!this.host.isInProgress(this)) this.#lease?.release();
    else if (!leased.ok) this.broken(leased.error);
    else {
      this.startRead(slotTimeoutMs);
      this.host.pool.dispatch();
    }
  }

  /** Ends the request. */
  protected leaveHost(): void {
    this.#lease?.release();
    this.#lease = null;
    this.host.end(this);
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
    markSentOnce(bytes);
    this.body?.chunk(bytes);
  }

  end(): void {
    this.body?.end();
    this.leaveHost();
  }

  broken(reason: string): void {
    if (this.body === null) this.fail(reason);
    else this.body.fail(reason);
    this.leaveHost();
  }

  override idleMs(nowMs: number): number {
    return this.body?.idleMs(nowMs) ?? 0;
  }
}
