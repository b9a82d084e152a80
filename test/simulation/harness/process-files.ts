import { type DiskSpace, FileError, type FileHandle, type Files, type OpenMode } from "../../../src/core/ports/mod.ts";
import type { FaultyFiles } from "../../support/faulty-files.ts";
import type { Rng } from "../../support/rng.ts";
import type { Thread } from "./thread.ts";

/** The speed of a disk, for all processes that use it. */
export interface DiskTempo {
  /** Duration of each call. */
  readonly callMs: number;
  readonly syncMs: number;
  /** Probability that a sync takes `stallMs` longer. */
  readonly stallChance: number;
  readonly bytesPerMs: number;
}

/** A write extends its file or overwrites a part of it. `space` asks how much of the disk is free. */
export type FileCall = "read" | "overwrite" | "extend" | "truncate" | "space";

/** Returns the error with which a call fails, or null to let it succeed. */
export type FileJudge = (call: FileCall, path: string) => "EIO" | "ENOSPC" | null;

/** Faults in a process's next calls. */
export interface FileFaults {
  /** Number of changing calls before one fails with EIO. Null if none will. */
  callsUntilFault: number | null;
  /** Number of changing calls before `stop` is called in the middle of one. Null if it never is. */
  callsUntilStop: number | null;
  /** Whether only calls that make data durable count. Faults are most dangerous there. */
  stopsAtSyncs: boolean;
  /** Whether that stop is a power loss and not only the end of the process. */
  stopLosesPower: boolean;
  /** Factor for the duration of each call. */
  slowness: number;
  /** No sync returns before this time. */
  hangsUntilMs: number;
  judge: FileJudge | null;
}

/** Events of a disk. */
export interface FileEvents {
  /** Called before each call. `byName` is true for calls with a file name instead of an open file. */
  calling(thread: Thread, byName: boolean): void;
  /** Called before each call that changes the disk. */
  changing(thread: string, what: string): void;
  /** Called after a write to a file. */
  written(path: string, bytes: Uint8Array, position: number): void;
  /** Called when the written data of a file is on the disk. */
  synced(path: string): void;
  /** Called when a thread begins a sync that hangs until `untilMs`. */
  hanging(thread: Thread, untilMs: number): void;
  /** Called when a fault was injected. */
  faulted(what: string): void;
  /** Ends the process at once, in the middle of the call. */
  stop(what: string, losesPower: boolean): void;
}

/** One thread's access to the disk. Calls take time, may fail, and have no effect after the end of the process. */
export class ProcessFiles implements Files {
  readonly #disk: FaultyFiles;
  readonly #thread: Thread;
  readonly #tempo: DiskTempo;
  readonly #faults: FileFaults;
  readonly #events: FileEvents;
  readonly #rng: Rng;

  constructor(disk: FaultyFiles, thread: Thread, tempo: DiskTempo, faults: FileFaults, events: FileEvents, rng: Rng) {
    this.#disk = disk;
    this.#thread = thread;
    this.#tempo = tempo;
    this.#faults = faults;
    this.#events = events;
    this.#rng = rng;
  }

  open(path: string, mode: OpenMode): FileHandle {
    if (mode.startsWith("create") && !this.#disk.exists(path)) this.#change(`create ${path}`, 0);
    else this.#look(0, true);
    return new ProcessFile(this, this.#disk.open(path, mode, this.#thread), path);
  }

  exists(path: string): boolean {
    this.#look(0, true);
    return this.#disk.exists(path);
  }

  inode(path: string): string | null {
    return this.#disk.inode(path);
  }

  modifiedMs(path: string): number {
    this.#look(0, true);
    return this.#disk.modifiedMs(path);
  }

  setModified(path: string, timeMs: number): void {
    this.#change(`set the time of ${path}`, 0);
    this.#disk.setModified(path, timeMs);
  }

  list(dir: string, kind?: "directories"): readonly string[] {
    this.#look(0, true);
    return this.#disk.list(dir, kind);
  }

  remove(path: string): void {
    if (this.#disk.exists(path)) this.#change(`remove ${path}`, 0);
    else this.#look(0, true);
    this.#disk.remove(path);
  }

  rename(from: string, to: string): void {
    this.#change(`rename ${from} ${to}`, 0);
    this.#disk.rename(from, to);
  }

  link(from: string, to: string): boolean {
    this.#change(`link ${from} ${to}`, 0);
    return this.#disk.link(from, to);
  }

  makeDir(path: string): void {
    this.#look(0, true);
    this.#disk.makeDir(path);
  }

  space(): DiskSpace {
    this.#look(0, true);
    const space = this.#disk.space();
    return this.#faults.judge?.("space", "") === "ENOSPC" ? { ...space, freeBytes: 0 } : space;
  }

  syncDir(path: string): void {
    this.#change(`sync folder ${path}`, 0);
    this.#sync();
    this.#disk.syncDir(path);
  }

  /** Called only by `ProcessFile`. */
  read(handle: FileHandle, path: string, into: Uint8Array, position: number): number {
    this.#look(into.length);
    this.#judge("read", path);
    return handle.readAt(into, position);
  }

  /** Called only by `ProcessFile`. */
  write(handle: FileHandle, path: string, from: Uint8Array, position: number): void {
    if (this.#faults.judge !== null && !this.#thread.isDead)
      this.#judge(position + from.length > handle.sizeBytes() ? "extend" : "overwrite", path);
    // A failed write may have written a part.
    this.#change(`write ${path} ${position}+${from.length}`, from.length, () => {
      const part = from.subarray(0, this.#rng.below(from.length + 1));
      if (part.length === 0) return;
      handle.writeAt(part, position);
      this.#events.written(path, part, position);
    });
    handle.writeAt(from, position);
    this.#events.written(path, from, position);
  }

  /** Called only by `ProcessFile`. */
  sync(handle: FileHandle, path: string): void {
    this.#change(`sync ${path}`, 0);
    this.#sync();
    handle.dataSync();
    this.#events.synced(path);
  }

  /** Called only by `ProcessFile`. */
  truncate(handle: FileHandle, path: string, sizeBytes: number): void {
    this.#change(`truncate ${path} ${sizeBytes}`, 0);
    this.#judge("truncate", path);
    handle.truncate(sizeBytes);
  }

  /** Called only by `ProcessFile`. */
  size(handle: FileHandle): number {
    this.#look(0);
    return handle.sizeBytes();
  }

  #judge(call: FileCall, path: string): void {
    const code = this.#faults.judge?.(call, path) ?? null;
    if (code !== null) throw new FileError(code, `${code}: an injected fault`);
  }

  #look(bytes: number, byName = false): void {
    this.#events.calling(this.#thread, byName);
    if (this.#thread.isDead) throw ended();
    this.#thread.spend(this.#tempo.callMs + bytes / this.#tempo.bytesPerMs);
  }

  #change(what: string, bytes: number, partly: () => void = () => {}): void {
    this.#look(bytes, namedChange.test(what));
    this.#events.changing(this.#thread.name, what);
    const faults = this.#faults;
    const counts = !faults.stopsAtSyncs || what.startsWith("sync");
    if (faults.callsUntilStop !== null && counts && faults.callsUntilStop-- === 0) {
      faults.callsUntilStop = null;
      partly();
      this.#events.stop(what, faults.stopLosesPower);
      throw ended();
    }
    if (faults.callsUntilFault !== null && faults.callsUntilFault-- === 0) {
      faults.callsUntilFault = null;
      partly();
      this.#events.faulted(what);
      throw new FileError("EIO", `EIO: i/o error, ${what}`);
    }
  }

  #sync(): void {
    const { syncMs, stallChance } = this.#tempo;
    const { hangsUntilMs } = this.#faults;
    if (hangsUntilMs > this.#thread.localMs) {
      this.#events.hanging(this.#thread, hangsUntilMs);
      this.#thread.spend(hangsUntilMs - this.#thread.localMs);
    }
    const stalledMs = this.#rng.chance(stallChance) ? stallMs : 0;
    this.#thread.spend(syncMs * this.#faults.slowness * (0.5 + this.#rng.random()) + stalledMs);
  }
}

const stallMs = 60;
const namedChange = /^(?:create|remove|rename) /;

/** Error of a call after the end of its process. Nothing receives it. */
const ended = (): FileError => new FileError("EIO", "the process has ended");

class ProcessFile implements FileHandle {
  readonly #files: ProcessFiles;
  readonly #handle: FileHandle;
  readonly #path: string;

  constructor(files: ProcessFiles, handle: FileHandle, path: string) {
    this.#files = files;
    this.#handle = handle;
    this.#path = path;
  }

  readAt(into: Uint8Array, position: number): number {
    return this.#files.read(this.#handle, this.#path, into, position);
  }

  writeAt(from: Uint8Array, position: number): void {
    this.#files.write(this.#handle, this.#path, from, position);
  }

  dataSync(): void {
    this.#files.sync(this.#handle, this.#path);
  }

  sizeBytes(): number {
    return this.#files.size(this.#handle);
  }

  truncate(sizeBytes: number): void {
    this.#files.truncate(this.#handle, this.#path, sizeBytes);
  }

  close(): void {
    this.#handle.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
