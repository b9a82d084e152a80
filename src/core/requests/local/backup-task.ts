import type { ReadLevel, RefusalReason } from "../../consensus/node/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import { type BackupCall, type BackupReply, ownCaller } from "../../service/mod.ts";
import { refusal, textReply } from "../../sql/results/mod.ts";
import type { BackupCommand, ThreadResult } from "../../storage/work/mod.ts";
import { type Activity, endedReply, hasEnded } from "./activity.ts";
import { ReadTask } from "./read-task.ts";
import { type NotLeader, refusalReply } from "./refusal-reply.ts";
import type { RequestContext } from "./request-context.ts";

/** A backup fails if its client has waited this long for the next chunk. */
const stalledMsMax = 60_000;
/** A longer gap between two checks means that the process was paused, so only this much of it counts. */
const checkMsMax = 1_000;

export type BackupWork = BackupCommand & Pick<BackupCall, "slotTimeoutMs">;

/** A backup in progress: one long read. */
export class BackupTask extends ReadTask {
  readonly work: BackupCommand;
  readonly #reply = Promise.withResolvers<BackupReply | NotLeader>();
  readonly #finished: () => void;
  readonly #slotTimeoutMs: number | undefined;
  #stalledMs = 0;
  #checkedMs = 0;
  #isEnded = false;

  /** `finished` is called when the last byte has been produced. */
  constructor(host: RequestContext, command: BackupWork, connection: ConnectionInfo, finished: () => void) {
    const { format, vacuum, tables, database } = command;
    super(host, connection, database);
    this.work = { format, vacuum, tables, database };
    this.#slotTimeoutMs = command.slotTimeoutMs;
    this.#finished = finished;
  }

  /** Resolves with the first bytes, or with the refusal. */
  run(level: ReadLevel): Promise<BackupReply | NotLeader> {
    const { host } = this;
    const requestOptions = { level, freshnessMs: 0, freshnessStrict: false };
    if (host.admit(this)) host.dispatch({ type: "read", request: this.id, ...requestOptions, nowMs: host.nowMs() });
    else this.refused("full");
    return this.#reply.promise;
  }

  override describe(): Activity | null {
    if (this.#isEnded) return null;
    return {
      state: this.isReading ? "reading" : "waiting",
      holdsLock: false,
      database: this.namedDatabase ?? null,
      caller: this.connection ?? ownCaller,
      sql: () => "(backup)",
      end: () => {
        this.#isEnded = true;
        this.fail(endedReply.message);
        this.breakOff();
        return hasEnded;
      },
    };
  }

  override read(): void {
    this.startRead(this.#slotTimeoutMs);
  }

  override result(result: ThreadResult): void {
    if (result.type === "stream" && this.#isEnded) this.cancel();
    else if (result.type === "stream")
      this.#reply.resolve({ type: "stream", body: this.stream(result.body), servedBy: this.host.servedBy });
    else if (result.type === "text" && result.code === "NO_SUCH_DATABASE") {
      this.#reply.resolve(textReply(result));
      this.host.end(this);
    } else this.broken(result.type === "text" ? result.message : "context canceled");
  }

  override chunk(bytes: Uint8Array<ArrayBuffer>): void {
    this.#stalledMs = 0;
    super.chunk(bytes);
  }

  override checkTime(nowMs: number): void {
    if (this.body?.isStarved) this.#stalledMs += Math.min(nowMs - this.#checkedMs, checkMsMax);
    this.#checkedMs = nowMs;
    if (!this.body?.isStarved || this.#stalledMs < stalledMsMax) return;
    this.body.fail(`no progress for ${stalledMsMax / 1000} s: look for a disk that hangs, or a query that never ends`);
    this.cancel();
  }

  override end(): void {
    this.#finished();
    super.end();
  }

  override refused(reason: RefusalReason): void {
    this.#reply.resolve(reason === "no-leader" ? { type: "not-leader", isRead: true } : refusalReply(reason));
    this.host.end(this);
  }

  override cancel(): void {
    if (!this.host.isInProgress(this)) return;
    if (this.isReading) this.host.pool.stop(this);
    else this.host.dispatch({ type: "gone", request: this.id });
  }

  override nodeFailed(reason: string): void {
    this.broken(reason);
  }

  protected fail(reason: string): void {
    this.#reply.resolve(refusal("FAILED", reason));
  }
}
