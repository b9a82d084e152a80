import type { LossReason, NodeEvent, RefusalReason } from "../../consensus/node/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { SettingsChange } from "../../storage/log/mod.ts";
import { lossTexts } from "./refusal-reply.ts";
import type { RequestContext } from "./request-context.ts";
import { type NodeReply, Task } from "./task.ts";

/** An event in a request's life. `lost` means that the node failed or lost leadership, so the request may still take effect. */
export type TaskEvent =
  | NodeReply
  | { readonly type: "refused"; readonly reason: RefusalReason }
  | { readonly type: "cancelled" }
  | { readonly type: "lost"; readonly reason: string };

/** A request without statements, which passes all its events to one callback. */
export class EventTask extends Task {
  /** The requested change of the cluster settings, if any. */
  change: SettingsChange | null = null;
  override readonly answered: (event: TaskEvent) => void;

  constructor(connection: ConnectionInfo | null, receive: (event: TaskEvent) => void, database?: string) {
    super(connection, database);
    this.answered = receive;
  }

  override get writerUser(): string | null {
    return this.change === null ? null : "";
  }

  override refused(reason: RefusalReason): void {
    this.answered({ type: "refused", reason });
  }

  override cancel(): void {
    this.answered({ type: "cancelled" });
  }

  override nodeFailed(reason: string): void {
    this.answered({ type: "lost", reason });
  }

  override outcomeUnknown(reason: LossReason): void {
    this.nodeFailed(lossTexts[reason]);
  }
}

/** Admits a request and dispatches its event. Resolves with `endOf` of the event that ends the request, which may be synchronous. */
export function askNode<End>(
  host: RequestContext,
  caller: ConnectionInfo | null,
  question: (task: EventTask) => NodeEvent,
  endOf: (event: TaskEvent) => End,
): Promise<End> {
  const { promise, resolve } = Promise.withResolvers<End>();
  const task: EventTask = new EventTask(caller, (event) => {
    if (!host.isInProgress(task)) return;
    // A settings change may already be in the log, so only the node can decide how the request ends.
    if (event.type === "cancelled" && task.change !== null) host.dispatch({ type: "gone", request: task.id });
    else {
      resolve(endOf(event));
      host.end(task);
    }
  });
  if (host.admit(task)) host.dispatch(question(task));
  else resolve(endOf({ type: "refused", reason: "full" }));
  return promise;
}
