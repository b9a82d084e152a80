import { isJsonObject, parseJson } from "../../base/mod.ts";
import { type Files, readLenientText, replaceText } from "../../ports/mod.ts";
import { decodeConfiguration } from "../replication/mod.ts";

/** What a node remembers of its recoveries with `raft/peers.json`, so that it can continue the backups from before them. */
export interface RecoveryRecord {
  /** Unix time of the last recovery. */
  readonly timeMs: number;
  /** IDs of all clusters that the node's data has belonged to. */
  readonly clusterIds: readonly string[];
}

const pathIn = (dataDir: string): string => `${dataDir}/raft/recovery.json`;

/** Returns null if the node was never recovered, or if the file is damaged. Throws FileError. */
export function readRecovery(files: Files, dataDir: string): RecoveryRecord | null {
  const parsed = parseJson(readLenientText(files, pathIn(dataDir)) ?? "");
  if (!parsed.ok || !isJsonObject(parsed.value)) return null;
  const { time_ms: timeMs, clusters } = parsed.value;
  return typeof timeMs === "number" && Array.isArray(clusters) ? { timeMs, clusterIds: clusters.map(String) } : null;
}

/** Adds a recovery to the record. `memberships` are the entries in the log from before it. Throws FileError. */
export function recordRecovery(
  files: Files,
  dataDir: string,
  { timeMs, clusterId }: { readonly timeMs: number; readonly clusterId: string | null },
  memberships: readonly { readonly body: Uint8Array }[],
): void {
  const clusters = new Set(readRecovery(files, dataDir)?.clusterIds);
  for (const { body } of memberships) {
    const decoded = decodeConfiguration(body);
    if (decoded.ok) clusters.add(decoded.value.clusterId);
  }
  if (clusterId !== null) clusters.add(clusterId);
  replaceText(files, pathIn(dataDir), `${JSON.stringify({ time_ms: timeMs, clusters: [...clusters] })}\n`, "synced");
}
