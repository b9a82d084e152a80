import type { Caller } from "../../service/mod.ts";
import type { RequestSummary } from "../../sql/request/mod.ts";
import type { TrackedActivity } from "./activity.ts";
import type { LocalReply } from "./refusal-reply.ts";
import type { StatementWork } from "./sql-request.ts";

/** What this module needs of `requests/transactions`, which is built on top of it. */
export interface SessionRunner {
  /** Runs a request that continues a session, or may start one. */
  run(work: StatementWork, summary: RequestSummary, caller: Caller): LocalReply | Promise<LocalReply>;
  /**
   * Gives the open transactions a grace period, `limitMs` for lock holders, then calls `action`. New transactions wait until the action has
   * settled, and then begin on whichever node leads.
   */
  drain<T>(action: () => T | Promise<T>, limitMs?: number): Promise<T>;
  activities(): readonly TrackedActivity[];
}
