/** Decides whether a node may create a cluster that is to make scheduled backups. A refused start loses nothing, since the node has no data yet. */
import { isDenial } from "../objects/mod.ts";
import { keyBeside, probeObject, timestampedKey } from "./backup-names.ts";
import { nullIfDenied, type Origin, readRecords, restoredClusters, withAncestors } from "./descent.ts";
import type { BackupPlan } from "./plans.ts";
import { StoredBackups } from "./stored-backups.ts";

/** The cluster that is about to be created. `origin` is null unless it is restored. */
interface NewCluster {
  readonly clusterId: string;
  readonly origin: Origin | null;
}

/** Stands for the cluster of a backup whose description is gone. */
const unknownId = "unknown";

/** Returns why a node must not create this cluster, or null. Rejects if the store fails, or refuses uploads. */
export async function checkBackupStart(
  plan: BackupPlan,
  cluster: NewCluster,
  signal: AbortSignal,
): Promise<string | null> {
  const { place } = plan;
  // Credentials may allow nothing but uploads.
  if (await hasForeignBackup(plan, cluster, signal).catch(nullIfDenied))
    return `${place.name} holds the backup of another cluster, and a new one would lack its data. To continue from that backup, use -auto-restore with the file of -auto-backup. To begin anew, use another destination, or move the backups that are there away`;
  // A directory is probed at every start, by `parseBackupPlan`.
  if (place.id.type !== "file") await probeBucket(plan, signal);
  return null;
}

async function hasForeignBackup(
  { place, isTimestamped }: BackupPlan,
  { clusterId, origin }: NewCluster,
  signal: AbortSignal,
): Promise<boolean> {
  const backups = new StoredBackups(place, isTimestamped);
  const newest = await backups.newest(signal);
  const uploaderId = newest?.clusterId ?? ((await backups.hasUndescribed(signal)) ? unknownId : null);
  // The other founders may have been faster.
  if (uploaderId === null || uploaderId === clusterId) return false;
  if (origin === null) return true;
  const records = await readRecords(place, signal);
  const restored = restoredClusters(origin, place, records, uploaderId);
  return !withAncestors(restored, records, uploaderId).includes(uploaderId);
}

/** Rejects unless the bucket takes an upload. */
async function probeBucket({ place, isTimestamped }: BackupPlan, signal: AbortSignal): Promise<void> {
  const { store, key, clock } = place;
  const probeKey = keyBeside(place, probeObject);
  try {
    await store.put(probeKey, new Uint8Array(0), {}, signal);
  } catch (error) {
    if (!isDenial(error)) throw error;
    // Credentials may be limited to the backups themselves.
    return store.checkUpload?.(isTimestamped ? timestampedKey(key, clock.nowMs(), []) : key, signal);
  }
  // Backups need no permission to delete.
  await store.remove([probeKey], signal).catch(() => undefined);
}
