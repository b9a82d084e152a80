import fs from "node:fs";
import { dirname } from "node:path";
import process from "node:process";
import { codeOf, messageOf } from "../../core/base/mod.ts";
import { type DiskSpace, FileError, type FileHandle, type Files, type OpenMode } from "../../core/ports/mod.ts";
import { sleep } from "./clock.ts";
import { drainPipe } from "./pipes.ts";
import { type Fs, forWindows } from "./windows-files.ts";

export const privateFileMode = 0o600;
const privateDirMode = 0o700;
const isWindows = process.platform === "win32";
/** Each thread keeps descriptors in reserve, since a checkpoint opens several files in a row. On Windows, sockets don't use them up. */
const sparesMax = isWindows ? 0 : 8;
/** How Windows refuses to flush a directory that the user may not write to, such as `C:/`, or whose file system has no such call. */
const unflushableCodes = ["EPERM", "EACCES", "EISDIR", "EINVAL", "ENOTSUP"];
const retryMs = 10;
const { O_RDONLY, O_RDWR, O_CREAT } = fs.constants;

/** The port `Files` over `node:fs`. Except on Windows, each of its calls is one system call on all runtimes. */
export class PosixFiles implements Files {
  readonly #fs: Fs;
  readonly #spares: number[] = [];
  /** Failures are kept too, because a second attempt would get only the rest of the contents. */
  readonly #pipes = new Map<string, Uint8Array | FileError>();

  constructor(fs: Fs) {
    this.#fs = isWindows ? forWindows(fs, sleep) : fs;
  }

  open(path: string, mode: OpenMode): PosixFile {
    const flags = mode === "read" ? O_RDONLY : mode === "write" ? O_RDWR : O_RDWR | O_CREAT;
    const descriptor = attempt(() => this.#withDescriptor(() => this.#fs.openSync(path, flags, privateFileMode)));
    return new PosixFile(this.#fs, descriptor);
  }

  exists(path: string): boolean {
    // Deno throws if it lacks the permission for the path.
    return attempt(() => this.#fs.existsSync(path));
  }

  inode(path: string): string | null {
    const stats = isWindows ? null : unlessMissing(null, () => this.#fs.statSync(path));
    return stats && `${stats.dev}:${stats.ino}`;
  }

  readPipe(path: string): Uint8Array | null {
    const stats = unlessMissing(null, () => this.#fs.statSync(path));
    if (stats === null || !isPipe(stats)) return null;
    const contents = this.#pipes.getOrInsertComputed(path, () => attempt(() => drainPipe(path, stats, sleep)));
    if (contents instanceof FileError) throw contents;
    return contents;
  }

  modifiedMs(path: string): number {
    const stats = unlessMissing(null, () => this.#fs.statSync(path));
    return stats === null || isPipe(stats) ? 0 : stats.mtimeMs;
  }

  setModified(path: string, timeMs: number): void {
    // Fractional seconds are inexact and get truncated, which could lose a millisecond without this extra microsecond.
    const seconds = (timeMs + 0.001) / 1000;
    attempt(() => this.#fs.utimesSync(path, seconds, seconds));
  }

  list(directory: string, kind?: "directories"): readonly string[] {
    const entries = unlessMissing([], () =>
      this.#withDescriptor(() => this.#fs.readdirSync(directory, { withFileTypes: true })),
    );
    return entries
      .filter((entry) => entry.isDirectory() === (kind === "directories"))
      .map((entry) => entry.name)
      .sort();
  }

  remove(path: string): void {
    unlessMissing(undefined, () => this.#fs.unlinkSync(path));
  }

  rename(from: string, to: string): void {
    attempt(() => this.#fs.renameSync(from, to));
  }

  link(from: string, to: string): boolean {
    try {
      attempt(() => this.#fs.linkSync(from, to));
      return true;
    } catch (error) {
      if (error instanceof FileError && error.code === "EEXIST") return false;
      throw error;
    }
  }

  makeDir(path: string): void {
    const isThere = (): boolean => unlessMissing(false, () => this.#fs.statSync(path).isDirectory());
    if (isThere()) return;
    const parent = dirname(path);
    // With the option `recursive`, Node's call never returns in a directory that accepts no children, such as /proc.
    if (parent !== path && !this.exists(parent)) this.makeDir(parent);
    try {
      this.#fs.mkdirSync(path, privateDirMode);
    } catch (error) {
      // Another process may have created it meanwhile, and may not have synced the parent yet.
      if (codeOf(error) !== "EEXIST" || !isThere()) throw fileError(error);
    }
    this.syncDir(parent);
  }

  space(directory: string): DiskSpace {
    const { bavail, blocks, bsize } = attempt(() => this.#fs.statfsSync(directory));
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  }

  syncDir(path: string): void {
    try {
      // Windows only flushes handles that may write. Without the slash, `C:` would mean the drive's working directory.
      const dir = isWindows ? this.open(`${path}/`, "write") : this.open(path, "read");
      try {
        dir.fullSync();
      } finally {
        dir.close();
      }
    } catch (error) {
      if (!isWindows || !unflushableCodes.includes(codeOf(error))) throw error;
    }
  }

  /**
   * Makes a call that needs a descriptor, and gives up a spare one if clients have used up the limit of the process. A node that
   * couldn't open its next file would have to stop. Without spares, the thread waits until a connection closes.
   */
  #withDescriptor<T>(call: () => T): T {
    for (;;) {
      try {
        const result = call();
        this.#refillSpares();
        return result;
      } catch (error) {
        if (!isExhausted(error)) throw error;
        const spare = this.#spares.pop();
        // A new connection may take the descriptor first, hence the loop.
        if (spare === undefined) sleep(retryMs);
        else this.#fs.closeSync(spare);
      }
    }
  }

  #refillSpares(): void {
    try {
      while (this.#spares.length < sparesMax) this.#spares.push(this.#fs.openSync("/", O_RDONLY));
    } catch (error) {
      if (!isExhausted(error)) throw error;
    }
  }
}

const isPipe = (stats: fs.Stats): boolean => stats.isFIFO() || stats.isSocket() || stats.isCharacterDevice();
const isExhausted = (error: unknown): boolean => ["EMFILE", "ENFILE"].includes(codeOf(error));

class PosixFile implements FileHandle {
  readonly #fs: Fs;
  readonly #descriptor: number;

  constructor(fs: Fs, descriptor: number) {
    this.#fs = fs;
    this.#descriptor = descriptor;
  }

  // The next three methods run for every page and every write, so they create no closures.
  readAt(into: Uint8Array, position: number): number {
    try {
      let count = 0;
      while (count < into.length) {
        const more = this.#fs.readSync(this.#descriptor, into, count, into.length - count, position + count);
        if (more === 0) break;
        count += more;
      }
      return count;
    } catch (error) {
      throw fileError(error);
    }
  }

  writeAt(from: Uint8Array, position: number): void {
    try {
      let count = 0;
      while (count < from.length) {
        count += this.#fs.writeSync(this.#descriptor, from, count, from.length - count, position + count);
      }
    } catch (error) {
      throw fileError(error);
    }
  }

  dataSync(): void {
    try {
      this.#fs.fdatasyncSync(this.#descriptor);
    } catch (error) {
      throw fileError(error);
    }
  }

  fullSync(): void {
    attempt(() => this.#fs.fsyncSync(this.#descriptor));
  }

  sizeBytes(): number {
    return attempt(() => this.#fs.fstatSync(this.#descriptor).size);
  }

  truncate(sizeBytes: number): void {
    attempt(() => this.#fs.ftruncateSync(this.#descriptor, sizeBytes));
  }

  close(): void {
    attempt(() => this.#fs.closeSync(this.#descriptor));
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Turns the errors of a call into `FileError`. */
export function attempt<T>(call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw fileError(error);
  }
}

function unlessMissing<T>(missing: T, call: () => T): T {
  try {
    return call();
  } catch (error) {
    const known = fileError(error);
    if (known.code === "ENOENT") return missing;
    throw known;
  }
}

/** Errors about invalid arguments, such as a closed descriptor, have no code. */
const fileError = (error: unknown): FileError => new FileError(codeOf(error) || "UNKNOWN", messageOf(error));

export const files: Files = new PosixFiles(fs);
