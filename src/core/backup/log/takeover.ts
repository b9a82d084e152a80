import type { LtxHeader } from "../../storage/ltx/mod.ts";
import type { ChangeHistory } from "./change-history.ts";
import { PageSet } from "./page-set.ts";

/** What a leader needs to know about a backup replica to decide whether to continue it. */
interface FoundReplica {
  /** ID of the cluster that ships there, or null if none is recorded. */
  readonly owner: string | null;
  /** Whether its writer may still be running. */
  readonly mayBeInUse: boolean;
  /** Null if there is no file with changes. */
  readonly newest: LtxHeader | null;
}

/** The node that is about to ship. */
interface NewShipper {
  readonly clusterId: string;
  /** Whether it may replace another writer, because the operator allows it, or it was restored or recovered from there. */
  readonly mayReplace: boolean;
  /** Whether the backup replica has changes that were made under this cluster's ID, but that this node lacks. */
  readonly isInConflict: boolean;
  readonly history: ChangeHistory;
}

export type Takeover =
  /** The replica was another writer's, so this cluster first records itself as the owner. */
  | { readonly type: "own" }
  /** Ship these pages next. `isFresh` means all pages, because the next state can't build on the existing files. */
  | { readonly type: "ship"; readonly changed: PageSet; readonly isFresh: boolean }
  /** The replica belongs to another cluster, or to another copy of this one. */
  | { readonly type: "foreign" }
  /** Another writer may still be running. */
  | { readonly type: "busy" };

/** Decides how a leader continues a backup replica. */
export function takeOver({ owner, mayBeInUse, newest }: FoundReplica, shipper: NewShipper): Takeover {
  const { clusterId, mayReplace, isInConflict, history } = shipper;
  const entry = newest?.entry ?? null;
  const changed = entry === null ? null : history.since(entry.checksum);
  // The file with the owner's name may have been removed.
  const isForeign = owner === null ? newest !== null && changed === null : owner !== clusterId || isInConflict;
  if (isForeign && !mayReplace) return { type: "foreign" };
  if (isForeign && newest !== null && mayBeInUse) return { type: "busy" };
  if (isForeign || owner === null) return { type: "own" };
  if (changed !== null && newest?.pageSize === history.newest.pageSize)
    return { type: "ship", changed, isFresh: changed.isAll };
  const all = new PageSet();
  all.add("all");
  return { type: "ship", changed: all, isFresh: true };
}
