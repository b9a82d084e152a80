import { Buffer } from "node:buffer";
import { parentOf } from "../../src/core/base/mod.ts";
import { type DiskSpace, FileError, type FileHandle, type Files, type OpenMode } from "../../src/core/ports/mod.ts";

/** Unit of the disk by default. A torn write is torn between sectors. */
const standardSectorBytes = 512;

/** Returns whether all bytes are 0, which they are if the first one is and each equals the next. That compares natively. */
const isBlank = (bytes: Uint8Array): boolean =>
  bytes.length === 0 || (bytes[0] === 0 && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0);

/** An unsynced change of a file's content, with the old bytes. */
interface Change {
  readonly position: number;
  /** The written bytes. Null if the file was truncated or extended to `position`. */
  readonly bytes: Uint8Array | null;
  readonly sizeBefore: number;
  /** The old bytes, as far as the file had any there. */
  readonly bytesBefore: Uint8Array;
}

/** Unit in which a memory card loses writes. */
const blockBytes = 4096;
/** A card can lose the writes of this many syncs. */
const recentSyncsMax = 8;

/** A part of a file that `loseSyncedBlocks` has changed. */
export interface LostBlock {
  readonly path: string;
  readonly position: number;
  readonly fate: "reverted" | "zeroed";
}

/** The thread that has opened a file. */
interface Owner {
  readonly isDead: boolean;
}

/** A file without its name. */
class Inode {
  static #count = 0;
  readonly number = `${++Inode.#count}`;
  /** The content that every reader sees. */
  bytes = new Uint8Array(0);
  size = 0;
  /** Unsynced changes in their order. Without them the file has the content that surely survives a crash. */
  changes: Change[] = [];
  /** Position of the last synced write. */
  lastSyncedFrom = 0;
  /** Time of the last change, if it was set. */
  modifiedMs = 1;
  readonly handles = new Set<FaultyHandle>();

  /** Size of the unsynced writes over old bytes. */
  get overwrittenBytes(): number {
    return this.changes.reduce((sum, { bytes, bytesBefore }) => sum + (bytes === null ? 0 : bytesBefore.length), 0);
  }

  write(from: Uint8Array, position: number): void {
    this.#note(position, from.slice(), position + from.length);
    this.#put(from, position);
  }

  truncate(sizeBytes: number): void {
    this.#note(sizeBytes, null, Number.POSITIVE_INFINITY);
    this.#resize(sizeBytes);
  }

  /** Undoes everything unsynced, and then repeats the parts that `random` keeps. */
  crash(random: () => number, sectorBytes: number): void {
    const { changes } = this;
    this.changes = [];
    for (const { position, sizeBefore, bytesBefore } of changes.toReversed()) {
      this.#resize(sizeBefore);
      this.bytes.set(bytesBefore, Math.min(position, sizeBefore));
    }
    for (const { position, bytes } of changes) {
      const fate = random();
      if (fate < 0.3) continue;
      if (bytes === null) {
        this.#resize(position);
        continue;
      }
      for (let at = position; at < position + bytes.length;) {
        const next = Math.min(position + bytes.length, (Math.floor(at / sectorBytes) + 1) * sectorBytes);
        if (fate > 0.7 || random() < 0.5) this.#put(bytes.subarray(at - position, next - position), at);
        at = next;
      }
    }
  }

  /** Takes the write out of the block at `start`, or zeroes the whole block. Returns whether that has changed a byte. */
  loseBlock({ position, bytes, bytesBefore }: Change, start: number, fate: LostBlock["fate"]): boolean {
    const from = fate === "zeroed" ? start : Math.max(start, position);
    const writtenEnd = fate === "zeroed" ? this.size : position + (bytes?.length ?? 0);
    const part = this.bytes.subarray(from, Math.min(start + blockBytes, writtenEnd, this.size));
    const before = part.slice();
    part.fill(0);
    if (fate === "reverted") part.set(bytesBefore.subarray(from - position, from - position + part.length));
    return Buffer.compare(before, part) !== 0;
  }

  #note(position: number, bytes: Uint8Array | null, end: number): void {
    const bytesBefore = this.bytes.slice(Math.min(position, this.size), Math.min(this.size, end));
    this.changes.push({ position, bytes, sizeBefore: this.size, bytesBefore });
  }

  #put(from: Uint8Array, position: number): void {
    if (position + from.length > this.size) this.#resize(position + from.length);
    this.bytes.set(from, position);
  }

  /** New bytes at the end of a file are zero. */
  #resize(size: number): void {
    if (size > this.bytes.length) {
      const own = new Uint8Array(Math.max(size, this.bytes.length * 2));
      own.set(this.bytes.subarray(0, this.size));
      this.bytes = own;
    }
    if (size > this.size) this.bytes.fill(0, this.size, size);
    this.size = size;
  }
}

/** An unsynced change of the names in a directory. `to` is null for a removed file, `from` for a new one. */
interface NameChange {
  readonly dir: string;
  readonly from: string | null;
  readonly to: string | null;
  readonly inode: Inode;
}

const dirOf = (path: string): string => (path.includes("/") ? parentOf(path) : "");

/**
 * Files in memory that fail like disks. `crash` loses unsynced data: each write is kept, lost or torn between sectors,
 * independently of the others. Changes of names survive up to some moment, directory by directory. `failAt` makes a call
 * fail, and `roomBytes` fills the disk. Like Windows, it refuses to rename over an open file and to sync a read-only handle.
 */
export class FaultyFiles implements Files {
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();
  #nameChanges: NameChange[] = [];
  #dirs = new Set<string>();
  /** The writes of the latest syncs, newest first. */
  #recentSyncs: { readonly inode: Inode; readonly changes: readonly Change[] }[] = [];
  #calls = 0;
  /** Number of calls so far that changed the disk. */
  get calls(): number {
    return this.#calls;
  }
  /** The changing call with this number (from 1) and all later ones fail with EIO until a crash. */
  failAt = Number.POSITIVE_INFINITY;
  /** Total size that all files may have, until a crash. */
  roomBytes = Number.POSITIVE_INFINITY;
  /**
   * When overwriting takes new room, which is free again after the next sync: btrfs and ZFS look for it at once or at the
   * sync. A sync without room loses all unsynced data of its file.
   */
  copiesOnWrite: "never" | "at-write" | "at-sync" = "never";
  /** Called before each changing call. */
  onChange: (what: string) => void = () => {};
  sectorBytes = standardSectorBytes;

  /** The handle counts as closed once `owner` is dead. */
  open(path: string, mode: OpenMode, owner: Owner = { isDead: false }): FileHandle {
    let inode = this.#names.get(path);
    if (inode === undefined) {
      if (!mode.startsWith("create")) throw new FileError("ENOENT", `no such file: ${path}`);
      this.#changing(`create ${path}`);
      inode = new Inode();
      this.#rename(null, path, inode);
    }
    return new FaultyHandle(this, inode, path, mode, owner);
  }

  exists(path: string): boolean {
    return this.#names.has(path) || this.#dirs.has(path);
  }

  inode(path: string): string | null {
    return this.#names.get(path)?.number ?? null;
  }

  modifiedMs(path: string): number {
    return this.#names.get(path)?.modifiedMs ?? (this.#dirs.has(path) ? 1 : 0);
  }

  setModified(path: string, timeMs: number): void {
    const inode = this.#names.get(path);
    if (inode === undefined) throw new FileError("ENOENT", `no such file: ${path}`);
    this.#changing(`set the time of ${path}`);
    inode.modifiedMs = timeMs;
  }

  list(dir: string, kind?: "directories"): readonly string[] {
    const names: string[] = [];
    for (const path of kind === "directories" ? this.#dirs : this.#names.keys())
      if (dirOf(path) === dir) names.push(path.slice(path.lastIndexOf("/") + 1));
    return names.sort();
  }

  remove(path: string): void {
    const inode = this.#names.get(path);
    if (inode === undefined) return;
    this.#changing(`remove ${path}`);
    this.#rename(path, null, inode);
  }

  rename(from: string, to: string): void {
    const inode = this.#names.get(from);
    if (inode === undefined) throw new FileError("ENOENT", `no such file: ${from}`);
    if ([...(this.#names.get(to)?.handles ?? [])].some(({ owner }) => !owner.isDead))
      throw new FileError("EPERM", `Windows can't rename ${from} over the open file ${to}`);
    this.#changing(`rename ${from} ${to}`);
    this.#rename(from, to, inode);
  }

  link(from: string, to: string): boolean {
    const inode = this.#names.get(from);
    if (inode === undefined) throw new FileError("ENOENT", `no such file: ${from}`);
    if (this.#names.has(to)) return false;
    this.#changing(`link ${from} ${to}`);
    this.#rename(null, to, inode);
    return true;
  }

  makeDir(path: string): void {
    this.#dirs.add(path);
  }

  space(): DiskSpace {
    return { freeBytes: Math.max(0, this.roomBytes - this.usedBytes()), totalBytes: this.roomBytes };
  }

  syncDir(path: string): void {
    this.#changing(`syncDir ${path}`);
    this.#settle((change) => change.dir === path);
  }

  /**
   * Stops the machine. Unsynced data is kept, lost or torn, as `random` (0 ≤ x < 1) decides. All handles become
   * invalid.
   */
  crash(random: () => number): void {
    const kept = new Map<string, number>();
    const left = this.#nameChanges;
    for (const { dir } of left) {
      const ofDir = left.filter((change) => change.dir === dir).length;
      if (!kept.has(dir)) kept.set(dir, Math.floor(random() * (ofDir + 1)));
    }
    this.#settle((change) => {
      const more = kept.get(change.dir) ?? 0;
      kept.set(change.dir, more - 1);
      return more > 0;
    });
    this.#nameChanges = [];
    this.#names = new Map(this.#durableNames);
    for (const inode of new Set(this.#names.values())) {
      inode.crash(random, this.sectorBytes);
      inode.handles.clear();
    }
    this.failAt = Number.POSITIVE_INFINITY;
    this.roomBytes = Number.POSITIVE_INFINITY;
  }

  /**
   * Fails like a cheap memory card, which confirms writes before it has stored them. Call it after `crash`. Each block that the latest
   * syncs wrote gets its old bytes back, or is zeroed, with the probability `share`. Names and sizes stay.
   */
  loseSyncedBlocks(random: () => number, share = 0.3): LostBlock[] {
    const lost: LostBlock[] = [];
    const paths = new Map([...this.#names].map(([path, inode]) => [inode, path]));
    for (const { inode, changes } of this.#recentSyncs.slice(0, 1 + Math.floor(random() * recentSyncsMax))) {
      const path = paths.get(inode);
      if (path === undefined) continue;
      for (const { change, position } of changes.toReversed().flatMap(blocksOf)) {
        const fate = random() < 0.5 ? "reverted" : "zeroed";
        if (random() < share && inode.loseBlock(change, position, fate)) lost.push({ path, position, fate });
      }
    }
    this.#recentSyncs = [];
    return lost;
  }

  /** Returns a copy of the disk as it is seen now, with everything synced. */
  clone(): FaultyFiles {
    const copy = new FaultyFiles();
    for (const [path, inode] of this.#names) copy.put(path, inode.bytes.subarray(0, inode.size));
    for (const dir of this.#dirs) copy.#dirs.add(dir);
    const copies = new Map([...this.#names].map(([path, inode]) => [inode, copy.#names.get(path)]));
    copy.#recentSyncs = this.#recentSyncs.map(({ inode, changes }) => ({ inode: copies.get(inode) ?? inode, changes }));
    return copy;
  }

  /** Returns the total size of all files. */
  usedBytes(): number {
    let used = 0;
    for (const inode of new Set(this.#names.values()))
      used += inode.size + (this.copiesOnWrite === "never" ? 0 : inode.overwrittenBytes);
    return used;
  }

  /** Returns a file's current bytes. */
  bytes(path: string): Uint8Array<ArrayBuffer> {
    const inode = this.#names.get(path);
    if (inode === undefined) throw new FileError("ENOENT", `no such file: ${path}`);
    return inode.bytes.slice(0, inode.size);
  }

  /** Returns some of a file's current bytes. */
  part(path: string, position: number, length: number): Uint8Array<ArrayBuffer> {
    const inode = this.#names.get(path);
    if (inode === undefined) throw new FileError("ENOENT", `no such file: ${path}`);
    return inode.bytes.slice(position, Math.min(inode.size, position + length));
  }

  /** Returns the synced length of a file before the last sync that wrote anything. */
  settledBytes(path: string): number {
    return Math.min(this.#names.get(path)?.lastSyncedFrom ?? 0, this.#names.get(path)?.size ?? 0);
  }

  /** Flips bits of a byte in a file. */
  flip(path: string, position: number, bits: number): void {
    const inode = this.#names.get(path);
    if (inode !== undefined) inode.bytes[position] = (inode.bytes[position] ?? 0) ^ bits;
  }

  /** Adds a synced file. */
  put(path: string, bytes: Uint8Array): void {
    const inode = new Inode();
    inode.bytes = bytes.slice();
    inode.size = bytes.length;
    this.#names.set(path, inode);
    this.#durableNames.set(path, inode);
  }

  /** Called only by `FaultyHandle`. */
  write(inode: Inode, path: string, from: Uint8Array, position: number): void {
    this.#changing(`write ${path} ${position} ${from.length}`);
    const end = position + from.length;
    if (end > inode.size) this.#takeRoom(end - inode.size);
    if (this.copiesOnWrite === "at-write") this.#takeRoom(from.length);
    inode.write(from, position);
  }

  /** Called only by `FaultyHandle`. */
  truncate(inode: Inode, path: string, sizeBytes: number): void {
    this.#changing(`truncate ${path} ${sizeBytes}`);
    inode.truncate(sizeBytes);
  }

  /** Called only by `FaultyHandle`. */
  sync(inode: Inode, path: string): void {
    this.#changing(`dataSync ${path}`);
    if (this.copiesOnWrite === "at-sync" && inode.overwrittenBytes > 0) {
      try {
        this.#takeRoom(0);
      } catch (error) {
        inode.crash(() => 0, this.sectorBytes);
        throw error;
      }
    }
    // Ignore zeros: the data written before them is still the newest.
    const telling = inode.changes.filter(({ bytes }) => bytes === null || !isBlank(bytes));
    const from = telling.reduce((least, { position }) => Math.min(least, position), Number.POSITIVE_INFINITY);
    if (telling.length > 0) {
      inode.lastSyncedFrom = from;
      this.#recentSyncs = [{ inode, changes: telling }, ...this.#recentSyncs.slice(0, recentSyncsMax - 1)];
    }
    inode.changes = [];
  }

  #changing(what: string): void {
    this.onChange(what);
    this.#calls++;
    if (this.#calls >= this.failAt) throw new FileError("EIO", `input/output error: ${what}`);
  }

  #takeRoom(bytes: number): void {
    if (this.roomBytes !== Number.POSITIVE_INFINITY && this.usedBytes() + bytes > this.roomBytes)
      throw new FileError("ENOSPC", "no space left on device");
  }

  #rename(from: string | null, to: string | null, inode: Inode): void {
    this.#nameChanges.push({ dir: dirOf(from ?? to ?? ""), from, to, inode });
    applyName(this.#names, from, to, inode);
  }

  /** Makes the name changes durable that `isKept` selects, in their order. */
  #settle(isKept: (change: NameChange) => boolean): void {
    this.#nameChanges = this.#nameChanges.filter((change) => {
      if (!isKept(change)) return true;
      applyName(this.#durableNames, change.from, change.to, change.inode);
      return false;
    });
  }
}

class FaultyHandle implements FileHandle {
  readonly #files: FaultyFiles;
  readonly #inode: Inode;
  readonly #path: string;
  readonly #mode: OpenMode;
  readonly owner: Owner;

  constructor(files: FaultyFiles, inode: Inode, path: string, mode: OpenMode, owner: Owner) {
    this.#files = files;
    this.#inode = inode;
    this.#path = path;
    this.#mode = mode;
    this.owner = owner;
    inode.handles.add(this);
  }

  readAt(into: Uint8Array, position: number): number {
    const end = Math.min(this.#inode.size, position + into.length);
    if (end <= position) return 0;
    into.set(this.#inode.bytes.subarray(position, end));
    return end - position;
  }

  writeAt(from: Uint8Array, position: number): void {
    this.#files.write(this.#inode, this.#path, from, position);
  }

  dataSync(): void {
    if (this.#mode === "read") throw new FileError("EPERM", `Windows can't sync the read-only handle of ${this.#path}`);
    this.#files.sync(this.#inode, this.#path);
  }

  sizeBytes(): number {
    return this.#inode.size;
  }

  truncate(sizeBytes: number): void {
    this.#files.truncate(this.#inode, this.#path, sizeBytes);
  }

  close(): void {
    this.#inode.handles.delete(this);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Returns the start of each block that a change has written to. */
function blocksOf(change: Change): { readonly change: Change; readonly position: number }[] {
  if (change.bytes === null) return [];
  const first = Math.floor(change.position / blockBytes);
  const length = Math.ceil((change.position + change.bytes.length) / blockBytes) - first;
  return Array.from({ length }, (_, nth) => ({ change, position: (first + nth) * blockBytes }));
}

function applyName(names: Map<string, Inode>, from: string | null, to: string | null, inode: Inode): void {
  if (from !== null) names.delete(from);
  if (to !== null) names.set(to, inode);
}
