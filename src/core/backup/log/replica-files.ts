import type { TxidRange } from "../../storage/ltx/mod.ts";

/** A file of a replica, as its store lists it. */
export interface ReplicaFile extends TxidRange {
  readonly level: number;
  readonly key: string;
  readonly sizeBytes: number;
  /** Unix time of the upload. In a directory, the time of the newest change in the file instead. */
  readonly modifiedMs: number;
}

/** Files with the changes of one interval each. */
export const changesLevel = 0;
/** Files with the whole database. */
export const snapshotLevel = 9;
/** Levels of compacted files. quolite reads level 1 but never writes it, because that stops Litestream's read replicas. */
const compactedLevels = [1, 2, 3] as const;
/**
 * The order in which levels are listed. Level 0 is last, because new states appear there first. The exception is the first snapshot of
 * Litestream 0.5.21 and later, so a replica may have no level 0.
 */
export const allLevels = [snapshotLevel, ...compactedLevels, changesLevel] as const;

/** Returns the file that ends with the newest state, preferring the lowest level, or null if there is none. */
export function newestOf(files: readonly ReplicaFile[], level: number | null = null): ReplicaFile | null {
  let newest: ReplicaFile | null = null;
  for (const file of files) {
    if (level !== null && file.level !== level) continue;
    const isNewer = newest === null || file.last > newest.last;
    if (isNewer || (file.last === newest?.last && file.level < newest.level)) newest = file;
  }
  return newest;
}

/**
 * Returns the shortest chain of files from the state `after` (0 for an empty database) to the state `through`, in the order in which a
 * restore applies them. Returns null if a file is missing.
 */
export function chainOf(files: readonly ReplicaFile[], after: number, through: number): readonly ReplicaFile[] | null {
  const chain: ReplicaFile[] = [];
  for (let reached: number = after; reached < through;) {
    let next: ReplicaFile | null = null;
    for (const file of files)
      if (file.first <= reached + 1 && file.last <= through && file.last > (next?.last ?? reached)) next = file;
    if (next === null) return null;
    chain.push(next);
    reached = next.last;
  }
  return chain;
}

/** Tells whether the newest state can be restored. */
export function isRestorable(files: readonly ReplicaFile[]): boolean {
  const snapshot = newestOf(files, snapshotLevel);
  return snapshot !== null && chainOf(files, snapshot.last, newestOf(files)?.last ?? 0) !== null;
}
