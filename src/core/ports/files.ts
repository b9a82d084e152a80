import { ConfigurationError, encodingOf, isError, joinBytes, parentOf } from "../base/mod.ts";

/**
 * An open file. All calls are synchronous and throw `FileError`. After a failed `writeAt` or `dataSync`, the state on disk of everything
 * written since the last sync is unknown. If the disk was full, all of it may be written again. Any other error stops the node.
 */
export interface FileHandle extends Disposable {
  /** Reads bytes at `position` and returns their number. It is below `into.length` only at the end of the file. */
  readAt(into: Uint8Array, position: number): number;
  /** Writes all of `from` at `position`. */
  writeAt(from: Uint8Array, position: number): void;
  /** Returns once everything that was written through this handle is on the disk (`fdatasync`). Windows refuses this in the mode `read`. */
  dataSync(): void;
  sizeBytes(): number;
  truncate(sizeBytes: number): void;
  /** `using` calls this too. It suits files that are only read, because an error in closing would wrap that of a failed write. */
  close(): void;
}

/** Advice for a file that Windows refuses because it is in use. */
export const heldFileHint = "close any program that has the file open, and exclude the directory from virus scanners";

/** Size of a file system. A quota may allow less. */
export interface DiskSpace {
  /** Bytes that this process may still use. */
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** All modes but `read` also allow writing. The last creates a missing file, for its owner only. */
export type OpenMode = "read" | "write" | "create";

export interface Files {
  open(path: string, mode: OpenMode): FileHandle;
  exists(path: string): boolean;
  /** Identifies a file or directory by its device and inode. Null if it is missing, and on Windows, which refuses to replace open files. */
  inode(path: string): string | null;
  /** Returns all that a pipe or device delivers, or null for any other path. It is read once, and later calls get the same bytes. */
  readPipe?(path: string): Uint8Array | null;
  /** Time of the last change in Unix ms; 0 if the file is missing or a pipe. */
  modifiedMs(path: string): number;
  /** Sets the time of the last change, to the millisecond. */
  setModified(path: string, timeMs: number): void;
  /** Returns the sorted names of the files in a directory, or of its subdirectories, or none if it is missing. */
  list(dir: string, kind?: "directories"): readonly string[];
  /** Removes a file if it exists. Open handles stay usable, and the name is free at once. */
  remove(path: string): void;
  /** Replaces `to` atomically. `from` may be open, but Windows refuses with `EPERM` while any thread has `to` open. */
  rename(from: string, to: string): void;
  /** Creates a hard link. Returns false if `to` exists. */
  link(from: string, to: string): boolean;
  /** Durably creates a directory and any missing parents, for their owner only. */
  makeDir(path: string): void;
  /** Returns the size of an existing directory's file system. */
  space(dir: string): DiskSpace;
  /** Syncs the directory itself, so that creations, renames and removals survive a power loss. */
  syncDir(path: string): void;
}

/** An error of the operating system, with its code: `ENOSPC`, `EIO`, `ENOENT`. */
export class FileError extends Error {
  override readonly name = "FileError";
  readonly code: string;
  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** A file of the data directory is corrupt or missing, although the operating system works. */
export class DamageError extends FileError {}

/** Throws DamageError unless stored data has the property `expected`. */
export function verifyStored(holds: boolean, expected: string): asserts holds {
  if (!holds) throw new DamageError("EIO", `the data directory is corrupt: expected that ${expected}`);
}

/** Opens a file that the data directory must have, for reading. */
export function openStored(files: Files, path: string): FileHandle {
  try {
    return files.open(path, "read");
  } catch (error) {
    throw error instanceof FileError && error.code === "ENOENT" ? new DamageError(error.code, error.message) : error;
  }
}

/** Returns what to log when a thread fails: the message of a file or configuration error, otherwise the stack. */
export function failureText(error: unknown): string {
  if (error instanceof FileError) {
    // Most runtimes put the code into the message.
    return error.message.startsWith(`${error.code}: `) ? error.message : `${error.code}: ${error.message}`;
  }
  if (error instanceof ConfigurationError) return error.message;
  if (isError(error)) return error.stack ?? error.message;
  return String(error);
}

/** Returns whether an error means that the disk, a quota or the file size limit is exhausted. */
export function isDiskFull(error: unknown): error is FileError {
  return error instanceof FileError && ["ENOSPC", "EDQUOT", "EFBIG"].includes(error.code);
}

/** Returns the result of `act`. If the disk is full, returns that of `full`, which gets the error's text. */
export function unlessDiskFull<T>(act: () => T, full: (reason: string) => T): T {
  try {
    return act();
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    return full(failureText(error));
  }
}

const chunkBytes = 16 * 1024;
const notText = "is binary, or UTF-16 without a byte order mark: save text as UTF-8, and certificates and keys as PEM";

/** Reads a user's file or pipe, in UTF-8 or by its byte order mark. Returns null if it is missing. Throws FileError, also if it is no such text. */
export function readText(files: Pick<Files, "exists" | "open" | "readPipe">, path: string): string | null {
  if (!files.exists(path)) return null;
  const bytes = files.readPipe?.(path) ?? readBytes(files, path);
  const encoding = encodingOf(bytes);
  if (new TextDecoder(encoding).decode(bytes).includes("\0")) throw new FileError("EILSEQ", `${path} ${notText}`);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new FileError("EILSEQ", `${path} is not valid ${encoding.toUpperCase()}: save it as UTF-8`);
  }
}

/** Like `readText`, for a file that a program has written, and whose parser deals with damage. Invalid bytes become U+FFFD. */
export const readLenientText = (files: Pick<Files, "exists" | "open">, path: string): string | null =>
  files.exists(path) ? new TextDecoder().decode(readBytes(files, path)) : null;

/** Reads a whole file. Throws FileError. */
export function readBytes(files: Pick<Files, "open">, path: string): Uint8Array {
  using file = files.open(path, "read");
  // Reads up to the end: files in /proc have a size of 0.
  const chunks: Uint8Array[] = [];
  let length: number;
  do {
    const chunk = new Uint8Array(chunkBytes);
    length = file.readAt(chunk, chunks.length * chunkBytes);
    chunks.push(chunk.subarray(0, length));
  } while (length === chunkBytes);
  return joinBytes(chunks);
}

/**
 * Atomically replaces or creates a file. With "synced", the replacement is also atomic across a power loss, and durable on return. Throws
 * FileError.
 */
export function replaceText(files: Files, path: string, text: string, durability: "synced" | "unsynced"): void {
  const isSynced = durability === "synced";
  const scratch = `${path}.new`;
  files.remove(scratch);
  const file = files.open(scratch, "create");
  try {
    file.writeAt(new TextEncoder().encode(text), 0);
    if (isSynced) file.dataSync();
  } finally {
    file.close();
  }
  files.rename(scratch, path);
  if (isSynced) files.syncDir(parentOf(path));
}

/** Returns the memory of this process that the system can't reclaim, or 0 if the system doesn't tell. */
export const privateBytes = (files: Pick<Files, "exists" | "open">): number =>
  1024 * (processCounter(files, "self/status", /^RssAnon:\s+(\d+) kB$/m) ?? 0);

/** What has held up a thread since it started. */
export interface ThreadDelays {
  /** Bytes that it has read from disks, as opposed to the system's file cache. */
  readonly diskReadBytes: number;
  /** Time in which it was ready to run but had no core. 0 if the system does not tell. */
  readonly preemptedMs: number;
}

/** Returns the delays of the calling thread, or null if the system does not tell. */
export function threadDelays(files: Pick<Files, "exists" | "open">): ThreadDelays | null {
  const diskReadBytes = processCounter(files, "thread-self/io", /^read_bytes: (\d+)$/m);
  if (diskReadBytes === null) return null;
  const preemptedNs = processCounter(files, "thread-self/schedstat", /^\d+ (\d+) /) ?? 0;
  return { diskReadBytes, preemptedMs: preemptedNs / 1e6 };
}

/** Returns the limit on open files, or infinity if the system does not tell. */
export const openFilesMax = (files: Pick<Files, "exists" | "open">): number =>
  processCounter(files, "self/limits", /^Max open files +(\d+)/m) ?? Number.POSITIVE_INFINITY;

function processCounter(files: Pick<Files, "exists" | "open">, name: string, line: RegExp): number | null {
  try {
    const digits = line.exec(readLenientText(files, `/proc/${name}`) ?? "")?.[1];
    return digits === undefined ? null : Number(digits);
  } catch (error) {
    if (error instanceof FileError) return null;
    throw error;
  }
}
