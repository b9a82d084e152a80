/**
 * Decides whether a node may create a cluster that is to ship to a backup replica. A cluster that could never upload would serve an empty or
 * outdated database and have no backup, whereas a refused start loses nothing, since the node has no data yet.
 */
import { txid, txidText } from "../../storage/ltx/mod.ts";
import type { BackupReplica, Rollback } from "./replica.ts";
import { newestOf } from "./replica-files.ts";

/** The cluster that is about to be created. */
export interface NewCluster {
  readonly clusterId: string;
  /** Null unless it is restored from this replica. `point` is what `-restore-at` names. */
  readonly restored: { readonly point: string | null } | null;
  /** Whether the operator allows taking over another cluster's backup replica. */
  readonly mayReplace: boolean;
}

export interface StoredReplica {
  readonly name: string;
  readonly ownerId: string | null;
  /** 0 if the replica has no files. */
  readonly newestTxid: number;
  readonly rollbacks: readonly Rollback[];
}

/** Returns why the cluster must not be created, or null. */
export function startRefusal({ clusterId, restored, mayReplace }: NewCluster, replica: StoredReplica): string | null {
  const { name, ownerId, newestTxid, rollbacks } = replica;
  // The other founders may have been faster.
  if (ownerId === clusterId) return null;
  if (restored === null) {
    if (newestTxid === 0 || mayReplace) return null;
    return `${name} holds the backup of another cluster, and a new one would lack its data. To continue from that backup, add -restore-from with the URL of -replicate. To begin anew, use another URL, or add -replicate-takeover`;
  }
  const earlier = earlierRollback(rollbacks, restored.point, newestTxid);
  return earlier && `${name} ${repeatedRollbackText(earlier)}`;
}

/** Returns the rollback that one to this point would repeat, or null. One that was recorded but never uploaded may be tried again. */
export const earlierRollback = (
  rollbacks: readonly Rollback[],
  point: string | null,
  newestTxid: number,
): Rollback | null => rollbacks.find((one) => one.point === point && newestTxid > one.replacedTxid) ?? null;

/** Completes a sentence about the replica. */
export const repeatedRollbackText = ({ point, replacedTxid }: Rollback): string =>
  `has already been rolled back to ${point}, and doing so again would discard all writes since. To keep them, remove -restore-at. To discard them, pass the TXID with which that rollback began, ${txidText(txid(replacedTxid + 1))}, or another one from quolite restore -list`;

/** Returns why no cluster may be created with this store, or null. Rejects if the store fails. The shipper probes again, and logs the warnings. */
export async function checkStore(replica: BackupReplica, signal: AbortSignal): Promise<string | null> {
  const fault = await replica.probe(signal, () => undefined);
  return fault && `nothing can be replicated to ${replica.name}: ${fault}`;
}

/** Returns why the cluster must not be created, or null. Rejects if the store fails. */
export async function checkReplicaStart(
  replica: BackupReplica,
  cluster: NewCluster,
  signal: AbortSignal,
): Promise<string | null> {
  const { name } = replica;
  const files = await replica.files(signal);
  const rollbacks = cluster.restored?.point == null ? [] : await replica.rollbacks(signal);
  // An owner records itself before its first file.
  const { clusterId: ownerId } = await replica.owner(signal);
  return startRefusal(cluster, { name, ownerId, newestTxid: newestOf(files)?.last ?? 0, rollbacks });
}
