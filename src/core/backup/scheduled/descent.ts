/**
 * Decides whose scheduled backups a cluster may replace: its own, and those of its *ancestors*, the clusters from which it was restored or
 * recovered. Any other backup may be the only copy of data that this cluster lacks.
 *
 * Only the nodes that took part in a restore or a recovery know the ancestors, whereas any member may lead at the first upload. They therefore
 * record them in a file beside the backups. That file also links clusters that ended before they had uploaded anything.
 */
import { isJsonObject, parseJson } from "../../base/mod.ts";
import { isDenial } from "../objects/mod.ts";
import { keyBeside } from "./backup-names.ts";
import type { BackupPlace } from "./place.ts";
import { type StoredState, seriesName } from "./stored-backups.ts";

/** What a restore has found out about the cluster that wrote its source. The ID is null if the source has none. */
export type Origin =
  | { readonly type: "backup"; readonly clusterId: string | null; readonly series: string }
  /** `hasPredecessor` tells that the owner has taken the replica over from another cluster. */
  | { readonly type: "replica"; readonly clusterId: string | null; readonly hasPredecessor: boolean };

export interface Ancestry {
  /** Unix time of the restore or recovery. */
  readonly timeMs: number;
  readonly clusterIds: readonly string[];
}

/** The ancestry of each recorded cluster by its ID, oldest first. */
type Records = ReadonlyMap<string, Ancestry>;

const recordsFile = "quolite-backup-ancestors";
/** The number of clusters in the file, and of ancestors for each. */
const recordsMax = 50;
/** An ancestor counts as stopped after this many intervals without an upload. */
const silentIntervalsMin = 3;

/** Credentials may be limited to the backups themselves, in which case nothing is recorded. */
export async function readRecords(place: BackupPlace, signal: AbortSignal): Promise<Records> {
  const body = await place.store.get(keyBeside(place, recordsFile), null, signal).catch(nullIfDenied);
  const parsed = parseJson(await new Response(body).text());
  const records = new Map<string, Ancestry>();
  for (const one of parsed.ok && Array.isArray(parsed.value) ? parsed.value : [])
    if (isJsonObject(one) && Array.isArray(one.ancestors))
      records.set(String(one.cluster), { timeMs: Number(one.time_ms), clusterIds: one.ancestors.map(String) });
  return records;
}

/** Does nothing if the cluster's record is as new. */
export async function addRecord(
  place: BackupPlace,
  records: Records,
  added: Ancestry & { readonly clusterId: string },
  signal: AbortSignal,
): Promise<void> {
  const recorded = records.get(added.clusterId)?.clusterIds ?? [];
  if (added.clusterIds.every((id) => recorded.includes(id))) return;
  const entries = [...new Map(records).set(added.clusterId, added)].slice(-recordsMax);
  const list = entries.map(([cluster, { timeMs, clusterIds }]) => ({
    cluster,
    time_ms: timeMs,
    ancestors: clusterIds,
  }));
  const body = new TextEncoder().encode(`${JSON.stringify(list)}\n`);
  await place.store.put(keyBeside(place, recordsFile), body, {}, signal).catch(nullIfDenied);
}

export function nullIfDenied(error: unknown): null {
  if (isDenial(error)) return null;
  throw error;
}

/**
 * Adds the recorded ancestors of these clusters. If there are too many, it drops the oldest, except `uploaderId`, which has uploaded the
 * newest backup.
 */
export function withAncestors(clusterIds: readonly string[], records: Records, uploaderId: string | null): string[] {
  const all = new Set([...clusterIds, ...clusterIds.flatMap((id) => records.get(id)?.clusterIds ?? [])]);
  return [...all].filter((id, at) => at < recordsMax || id === uploaderId);
}

/** Returns the clusters whose data a restore has brought. `uploaderId` has uploaded the newest backup at the destination. */
export function restoredClusters(
  origin: Origin,
  destination: Pick<BackupPlace, "name">,
  records: Records,
  uploaderId: string | null,
): readonly string[] {
  const { clusterId } = origin;
  // Restoring one of the destination's older backups is a rollback. A replica's earlier owners are unknown unless they were recorded.
  const includesUploader =
    origin.type === "backup"
      ? origin.series === seriesName(destination)
      : origin.hasPredecessor && clusterId !== null && !records.has(clusterId);
  return [clusterId, includesUploader ? uploaderId : null].filter((id) => id !== null);
}

export interface UploadFacts {
  /** The newest backup, which has another cluster's ID or none. */
  readonly stored: Pick<StoredState, "clusterId" | "timeMs">;
  /** Null unless this cluster was restored or recovered. */
  readonly ancestry: Ancestry | null;
  /** Whether this cluster's database has passed through the stored state. */
  readonly isKnownState: boolean;
  /** Whether the database is unchanged since this node last found it backed up. */
  readonly isIdle: boolean;
  readonly nowMs: number;
  readonly intervalMs: number;
}

export type UploadDecision =
  | { readonly type: "upload" }
  /** This cluster does not descend from the one that uploaded the backup. */
  | { readonly type: "foreign" }
  | { readonly type: "ancestor-running" }
  /** The backup is newer than this cluster's last change. */
  | { readonly type: "superseded" };

export function decideUpload({
  stored,
  ancestry,
  isKnownState,
  isIdle,
  nowMs,
  intervalMs,
}: UploadFacts): UploadDecision {
  if (isKnownState) return { type: "upload" };
  if (stored.clusterId !== null) {
    if (!ancestry?.clusterIds.includes(stored.clusterId)) return { type: "foreign" };
    const isRecent = Math.abs(nowMs - stored.timeMs) < silentIntervalsMin * intervalMs;
    if (stored.timeMs >= ancestry.timeMs && isRecent) return { type: "ancestor-running" };
  }
  return { type: isIdle ? "superseded" : "upload" };
}
