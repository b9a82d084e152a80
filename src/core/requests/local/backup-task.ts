import type { RequestId } from "../../base/mod.ts";
import type { RefusalReason } from "../../consensus/node/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { BackupReply } from "../../service/mod.ts";
import type { BackupOrder, CancelToken, ThreadResult } from "../../storage/work/mod.ts";
import { ReadTask } from "./read-task.ts";
import { type NotLeader, refusalReply, textError } from "./refusal-reply.ts";
import type { RequestContext } from "./request-context.ts";

/** A backup in progress: one long read. */
export class BackupTask extends ReadTask {
  readonly work: BackupOrder;
  readonly #reply: (reply: BackupReply | NotLeader) => void;
  readonly #finished: () => void;

  /** `finished` is called when the last byte has been produced. */
  constructor(
    host: RequestContext,
    id: RequestId,
    token: CancelToken,
    { format, vacuum, tables, database }: BackupOrder,
    connection: ConnectionInfo,
    reply: (reply: BackupReply | NotLeader) => void,
    finished: () => void,
  ) {
    super(host, id, token, connection);
    this.#reply = reply;
    this.#finished = finished;
    this.work = { format, vacuum, tables, database };
  }

  override read(): void {
    this.startRead();
  }

  override result(result: ThreadResult): void {
    if (result.type === "stream")
      this.#reply({ type: "stream", body: this.stream(result.body), servedBy: this.host.servedBy });
    else if (result.type === "text" && result.status === 404) {
      this.#reply({ type: "text", status: result.status, message: result.message });
      this.host.end(this);
    } else this.broken(result.type === "text" ? result.message : "context canceled");
  }

  override end(): void {
    this.#finished();
    super.end();
  }

  override refused(reason: RefusalReason): void {
    this.#reply(reason === "no-leader" ? { type: "not-leader", isRead: true } : refusalReply(reason));
    this.host.end(this);
  }

  override cancel(): void {
    if (!this.host.isUnderWay(this)) return;
    if (this.isReading) this.host.pool.stop(this);
    else this.host.dispatch({ type: "gone", request: this.id });
  }

  override nodeFailed(reason: string): void {
    this.broken(reason);
  }

  protected fail(reason: string): void {
    this.#reply(textError(reason));
  }
}
