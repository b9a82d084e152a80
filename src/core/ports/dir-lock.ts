/**
 * A data directory has two locks, and is in use if either is taken. The lock on the file `lock/held` is respected by every release, in
 * every container and on every system, but is lost if the file is deleted, or if its owner reads it, as an application that copies the
 * directory does. The lock on the directory's inode survives both, but exists only on Linux and within one network namespace.
 */
import { done, failed, type Outcome } from "../base/mod.ts";
import type { Files } from "./files.ts";
import { dirInUse, type Process } from "./process.ts";

const lockDirOf = (dataDir: string): string => `${dataDir}/lock`;
const lockFileOf = (dataDir: string): string => `${lockDirOf(dataDir)}/held`;

/** Locks a data directory for a node, and creates it if necessary. Resolves to a function that unlocks it. Throws FileError. */
export function lockDataDir(files: Files, system: Process, dataDir: string): Promise<Outcome<() => void>> {
  files.makeDir(lockDirOf(dataDir));
  return takeBothLocks(system, dataDir);
}

/**
 * Locks a data directory for a command, without creating anything. Resolves to a function that unlocks it, or to null if it is in use.
 * If the lock file is missing or can't be locked, as on a read-only disk, this only checks that no node is running.
 */
export async function lockStoppedDir(files: Files, system: Process, dataDir: string): Promise<(() => void) | null> {
  const lock = files.exists(lockFileOf(dataDir)) ? await takeBothLocks(system, dataDir) : null;
  if (lock?.ok) return lock.value;
  if (lock?.error === dirInUse) return null;
  const unlockInode = await system.lockInode(dataDir);
  if (unlockInode === null) return null;
  unlockInode();
  return () => undefined;
}

async function takeBothLocks(system: Process, dataDir: string): Promise<Outcome<() => void>> {
  const fileLock = system.lockFile(lockFileOf(dataDir));
  if (!fileLock.ok) return fileLock;
  let unlockInode: (() => void) | null = null;
  try {
    unlockInode = await system.lockInode(dataDir);
  } finally {
    if (unlockInode === null) fileLock.value();
  }
  if (unlockInode === null) return failed(dirInUse);
  return done(() => {
    unlockInode();
    fileLock.value();
  });
}
