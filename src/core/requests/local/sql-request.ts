import type { ConnectionInfo } from "../../ports/mod.ts";
import { type Caller, housekeeper, OwnSql, type RequestOptions } from "../../service/mod.ts";
import type { ValuesKind } from "../../sql/kinds/mod.ts";
import type { OverlaySource } from "../../storage/threads/mod.ts";
import type { Overlay, SqlWork, WatchedResults, Work, WorkOf } from "../../storage/work/mod.ts";
import type { DirectEffect, DirectWrite } from "../../storage/writer/mod.ts";
import { type LocalReply, withoutLeader } from "./refusal-reply.ts";

/** A request as a node runs or forwards it. Its kind says what it is, and `planOf` where it goes. */
export type SqlRequest = Work & WorkTerms;
export type StatementWork = SqlWork & WorkTerms;

/** A write of the embedded library, which needs no JSON if it runs inline. */
export interface ValuesWork extends WorkOf<ValuesKind, DirectWrite>, WorkTerms {
  /** Returns the same write as a request, for the engine thread. */
  encode(write: DirectWrite): SqlWork;
  /** Receives the result of an inline write, instead of a reply. */
  wrote(effect: DirectEffect): void;
}

interface WorkTerms {
  /** A read that only waits for its consistency level, and so needs no reader thread. Its reply may be empty. */
  readonly isBarrier?: boolean;
  readonly requestOptions: Pick<RequestOptions, "options" | "level" | "freshnessMs" | "freshnessStrict"> &
    Partial<Pick<RequestOptions, "timeoutMs" | "slotTimeoutMs" | "isForSession" | "mayMove" | "mayUseLeader">>;
  /** What a read of the node itself sees in place of the newest snapshot. */
  readonly overlay?: Overlay;
  /** Receives the results of live queries. The reply is empty then. */
  watched?(results: WatchedResults): void;
  /** True for a run of several live queries. */
  readonly isShared?: boolean;
  /** True if another node has sent it. */
  readonly isForwarded?: boolean;
  /** Monotonic time at which a forwarded write is refused unless it has started. */
  readonly startByMs?: number | undefined;
  /** For writes that must run only once (`IdempotentWrites`), or only in one term. */
  readonly write?: {
    readonly forwardId: bigint | null;
    /** True if an earlier attempt got no reply. */
    readonly isRetry?: boolean;
    /** Checked just before the write is dispatched. Returning false refuses it with `not-leader`. */
    isAllowed(): boolean;
  };
}

/** Marks a stream request to run in a session on the leader. Such a request is never retried, so it may commit. */
export const forSession = <Call extends SqlRequest>(work: Call): Call => ({
  ...work,
  requestOptions: { ...work.requestOptions, isForSession: true },
});

export const isForSession = (work: SqlRequest): boolean =>
  work.kind.isOfStream && work.requestOptions.isForSession === true;

/** Returns the source of the overlay that a read has to see, or null if it reads the database itself, as the node's own SQL does. */
export function overlaysFor(
  { overlays }: { readonly overlays: OverlaySource | null },
  { kind, requestOptions }: SqlRequest | ValuesWork,
  caller: ConnectionInfo | null,
): OverlaySource | null {
  if (overlays?.isInUse !== true || requestOptions.options.target.database !== undefined) return null;
  return kind.type === "watch" || (kind.type === "statements" && caller !== housekeeper) ? overlays : null;
}

/** Returns whether a request may write, and has its client's idempotency key. */
export const hasKey = ({ kind, requestOptions }: SqlRequest): boolean =>
  requestOptions.options.once.idempotencyKey !== undefined && !kind.isReadOnly;

/** Tells the leader that this node sends a stream's request again, `forSession`, if a reply asks for that. */
export const movable = <Call extends SqlRequest>(work: Call): Call => ({
  ...work,
  requestOptions: { ...work.requestOptions, mayMove: true },
});

/** Treats a half-closed connection as closed, because that client can't send its transaction's next request. */
export const impatient = (client: ConnectionInfo & Partial<Caller>): Caller => ({
  isClosed: () => client.isClosed(true),
  remoteAddress: client.remoteAddress,
  authorization: client.authorization ?? null,
  isEmbedded: client.isEmbedded === true,
});

/** Returns a client for internal SQL that is never forwarded. What only a leader can run fails with `no-leader` on a follower. */
export function localSql(
  local: { statements(work: SqlRequest, caller: Caller): LocalReply | Promise<LocalReply> },
  caller = housekeeper,
): OwnSql {
  return new OwnSql({ submit: async (call) => withoutLeader(await local.statements(call, caller)) }, caller);
}
