import type { LtxHeader, Txid } from "../../storage/ltx/mod.ts";
import type { ChangeHistory } from "./change-history.ts";
import { PageSet } from "./page-set.ts";

/** What a leader needs to know about a backup replica to decide whether to continue it. */
interface FoundReplica {
  /** ID of the cluster that ships there, or null if none is recorded. */
  readonly owner: string | null;
  /** Null if there is no file with changes. */
  readonly newest: {
    readonly header: LtxHeader;
    /** Unix time of the upload. */
    readonly modifiedMs: number;
  } | null;
}

/** The node that is about to ship. */
interface NewShipper {
  readonly clusterId: string;
  /** Whether it may take over from another cluster, because the operator allows it or it was restored from there. */
  readonly mayReplace: boolean;
  /** Whether a majority confirmed this node's leadership after the backup replica was read. */
  readonly isConfirmed: boolean;
  readonly history: ChangeHistory;
  /** Unix time. */
  readonly nowMs: number;
}

export type Takeover =
  /** Ship these pages next. `isFresh` means all pages, because the next state can't build on the existing files. */
  | { readonly type: "ship"; readonly after: Txid | 0; readonly changed: PageSet; readonly isFresh: boolean }
  /** The backup replica is ahead of this node, which must confirm its leadership with a majority. */
  | { readonly type: "behind" }
  /** The replica belongs to another cluster. */
  | { readonly type: "foreign" }
  /** Another cluster has shipped there within the last minute. */
  | { readonly type: "busy" };

/** Another cluster's backup replica counts as abandoned after this long without an upload. */
const silenceMsMin = 60_000;

/** Decides how a leader continues a backup replica. */
export function takeOver({ owner, newest }: FoundReplica, shipper: NewShipper): Takeover {
  const { clusterId, mayReplace, isConfirmed, history, nowMs } = shipper;
  const entry = newest?.header.entry ?? null;
  const changed = entry === null ? null : history.since(entry.checksum);
  // The file with the owner's name may have been removed.
  const isForeign = owner === null ? newest !== null && changed === null : owner !== clusterId;
  if (isForeign && !mayReplace) return { type: "foreign" };
  if (isForeign && newest !== null && nowMs - newest.modifiedMs < silenceMsMin) return { type: "busy" };
  const all = new PageSet();
  all.add("all");
  if (newest === null) return { type: "ship", after: 0, changed: all, isFresh: true };
  const { last: after, pageSize } = newest.header;
  if (changed !== null && pageSize === history.newest.pageSize)
    return { type: "ship", after, changed, isFresh: changed.isAll };
  const isNewer = !isForeign && entry !== null && entry.index > history.newest.index;
  if (isNewer && !isConfirmed) return { type: "behind" };
  return { type: "ship", after, changed: all, isFresh: true };
}
