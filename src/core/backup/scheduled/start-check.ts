import { type Origin, readRecords, restoredClusters, withAncestors } from "./descent.ts";
import type { BackupPlan } from "./plans.ts";
import { StoredBackups } from "./stored-backups.ts";

/**
 * Returns why a node must not create this cluster, which could never upload a backup, or null. `origin` is null unless the cluster is
 * restored. Rejects if the store fails.
 */
export async function checkBackupStart(
  { place, isTimestamped }: BackupPlan,
  { clusterId, origin }: { readonly clusterId: string; readonly origin: Origin | null },
  signal: AbortSignal,
): Promise<string | null> {
  const uploaderId = (await new StoredBackups(place, isTimestamped).newest(signal))?.clusterId ?? null;
  // The other founders may have been faster.
  if (uploaderId === null || uploaderId === clusterId) return null;
  if (origin !== null) {
    const records = await readRecords(place, signal);
    const restored = restoredClusters(origin, place, records, uploaderId);
    if (withAncestors(restored, records, uploaderId).includes(uploaderId)) return null;
  }
  return `${place.name} holds the backup of another cluster, and a new one would lack its data. To continue from that backup, use -auto-restore with the file of -auto-backup. To begin anew, use another destination, or move the backups that are there away`;
}
