import { type Files, isDiskFull } from "../../ports/mod.ts";
import { logDir, reserveFile, spareNumbersOf, sparePath, spentReserveFile } from "./paths.ts";
import { SyncingWriter } from "./syncing-writer.ts";

const blockBytes = 1024 * 1024;
/** No reserve is created if less than this fraction of the requested size is available. */
const sizeShareMin = 1 / 16;
/** The reserve takes at most this share of the disk. */
const diskShareMax = 1 / 16;

/**
 * Runs work that must not fail on a full disk. After each disk-full error, frees space with `giveUp` and retries, so
 * `work` must redo all its writes. Throws FileError.
 */
export function withReserve<T>(files: Files, dir: string, work: () => T, giveUp = giveUpReserve): T {
  for (;;) {
    try {
      return work();
    } catch (error) {
      if (!isDiskFull(error) || !giveUp(files, dir)) throw error;
    }
  }
}

/** Deletes the reserve file, which works on a full disk even where renaming does not. False if there is none. Throws FileError. */
export function giveUpReserve(files: Files, dir: string): boolean {
  const path = `${dir}/${reserveFile}`;
  if (!files.exists(path)) return false;
  files.remove(path);
  return true;
}

/**
 * Deletes the reserve, or else a spare segment other than `keptPath`. Only the thread that appends to the log may call this.
 * `Spares` notices that a file is gone. Returns false if there is neither. Throws FileError.
 */
export function freeDiskSpace(files: Files, dir: string, keptPath?: string): boolean {
  if (giveUpReserve(files, dir)) return true;
  const numbers = spareNumbersOf(files.list(logDir(dir))).filter((number) => sparePath(dir, number) !== keptPath);
  if (numbers.length === 0) return false;
  files.remove(sparePath(dir, Math.max(...numbers)));
  return true;
}

/**
 * Records that the log has used up the reserve. This only happens on copy-on-write file systems (btrfs, ZFS), where
 * even preallocated segments need new space. No more entries are accepted until there is a new reserve.
 */
export function noteReserveSpent(files: Files, dir: string): void {
  try {
    files.open(`${dir}/${spentReserveFile}`, "create").close();
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}

/** Whether the log has used up the reserve, and no new one has been created. */
export const isReserveSpent = (files: Files, dir: string): boolean => files.exists(`${dir}/${spentReserveFile}`);

/**
 * Creates a reserve of up to `sizeBytes` if there is none and there is enough free space. Only the background thread
 * calls this. Ignores a full disk, and throws any other FileError.
 */
export function makeReserve(files: Files, dir: string, sizeBytes: number): void {
  const path = `${dir}/${reserveFile}`;
  const unfinished = `${path}.tmp`;
  files.remove(unfinished);
  if (files.exists(path)) {
    files.remove(`${dir}/${spentReserveFile}`);
    return;
  }
  const { freeBytes, totalBytes } = files.space(dir);
  // Leave half of the free space for concurrent writes.
  const ownBytes = Math.floor(Math.min(sizeBytes, totalBytes * diskShareMax, freeBytes / 2));
  if (ownBytes < sizeBytes * sizeShareMin) return;
  try {
    const handle = files.open(unfinished, "create");
    const writer = new SyncingWriter(handle);
    const noise = noiseOf(Math.min(blockBytes, ownBytes));
    for (let position = 0; position < ownBytes; position += noise.length)
      writer.writeAt(noise.subarray(0, Math.min(noise.length, ownBytes - position)), position);
    handle.dataSync();
    handle.close();
    files.rename(unfinished, path);
    files.remove(`${dir}/${spentReserveFile}`);
    files.syncDir(dir);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    files.remove(unfinished);
  }
}

/** Returns incompressible bytes, because zeros may take no space at all on some file systems. */
function noiseOf(sizeBytes: number): Uint8Array<ArrayBuffer> {
  const words = new Uint32Array(Math.ceil(sizeBytes / 4));
  let word = 1;
  for (let at = 0; at < words.length; at++) {
    word ^= word << 13;
    word ^= word >>> 17;
    word ^= word << 5;
    words[at] = word;
  }
  return new Uint8Array(words.buffer, 0, sizeBytes);
}
