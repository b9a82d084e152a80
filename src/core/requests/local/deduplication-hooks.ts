/** What running a request needs from `requests/deduplication`, which builds on this module. */
import type { LogIndex } from "../../base/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import type { LoggedReply } from "../../storage/log/mod.ts";
import type { LocalReply } from "./refusal-reply.ts";
import type { SqlRequest } from "./sql-request.ts";

/** An idempotent write and its cached reply. */
export interface RecentWrite {
  readonly forwardId: bigint;
  readonly index: LogIndex;
  readonly answer:
    | { readonly type: "logged"; readonly response: LoggedReply["response"] }
    /** The write is not in the log, because it changed nothing or was refused. `reply` is null if it was too large to cache. */
    | { readonly type: "given"; readonly reply: Reply | null };
}

/** Looks up writes by their forward IDs. See `RecentWrites`. */
export interface KnownWrites {
  covers(sinceIndex: LogIndex): boolean;
  find(forwardId: bigint): RecentWrite | null;
  isCommitted(write: RecentWrite): Promise<boolean>;
}

export type EndWork = (reply: LocalReply) => void;
export type StartWork = (work: SqlRequest, ended: EndWork) => void;

/** Every write with a key passes through this gate, and every load registers with it. See `AutomaticKeys`. */
export interface KeyGate {
  readonly loads: {
    begin(database?: string): () => void;
    track(work: SqlRequest): (() => void) | null;
  };
  provisionalWrites(database?: string): readonly Promise<void>[];
  run(work: SqlRequest, caller: ConnectionInfo, start: StartWork, ended: EndWork): void;
}

/** For a request that a follower begins. If it turns out to write, it must pass `AutomaticKeys`, even if this node leads by then. */
export const onlyReading = (work: SqlRequest): SqlRequest => ({
  ...work,
  write: { forwardId: null, isAllowed: () => false },
});
