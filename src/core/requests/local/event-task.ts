import type { LossReason, NodeEvent, RefusalReason } from "../../consensus/node/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { SettingsChange } from "../../storage/log/mod.ts";
import { lossTexts } from "./refusal-reply.ts";
import type { RequestContext } from "./request-context.ts";
import { type NodeReply, Task } from "./task.ts";

/** An event of a request. `lost`: the node has failed or no longer leads, so the request may still take effect. */
export type TaskEvent =
  | NodeReply
  | { readonly type: "refused"; readonly reason: RefusalReason }
  | { readonly type: "cancelled" }
  | { readonly type: "lost"; readonly reason: string };

/** A request that runs no statements itself. It passes all its events to one function. */
export class EventTask extends Task {
  /** The change of the cluster's settings that it asks for, or null. */
  change: SettingsChange | null = null;
  override readonly answered: (event: TaskEvent) => void;

  constructor(connection: ConnectionInfo | null, receive: (event: TaskEvent) => void, database?: string) {
    super(connection, database);
    this.answered = receive;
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

/** Sends the node an event for a new request. Resolves with what `endOf` makes of the event that ends it, which may come at once. */
export function askNode<End>(
  host: RequestContext,
  caller: ConnectionInfo | null,
  question: (task: EventTask) => NodeEvent,
  endOf: (event: TaskEvent) => End,
): Promise<End> {
  const { promise, resolve } = Promise.withResolvers<End>();
  const task: EventTask = new EventTask(caller, (event) => {
    if (!host.isInProgress(task)) return;
    // Settings may be in the log already, so only the node can end their request.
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
