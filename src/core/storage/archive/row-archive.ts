import { assert, type Hasher, joinBytes, type LogIndex, logIndex, present } from "../../base/mod.ts";
import type { FileHandle, Files } from "../../ports/mod.ts";
import { changesDir, rowFilePath, rowFilesOf } from "../files/mod.ts";
import {
  type ArchivedPiece,
  behind,
  decodePiece,
  encodePiece,
  type FoundPiece,
  findPiece,
  hasPiece,
  noChanges,
  type RowPosition,
} from "../rows/mod.ts";

const windowBytes = 256 * 1024;

/** Reads and verifies the pieces of an open file, one after another. Throws FileError. */
class PieceReader {
  readonly #handle: FileHandle;
  readonly #hasher: Hasher;
  #window = new Uint8Array(0);
  /** Position of the next piece in the window. */
  #at = 0;
  /** File offset after the last piece that was returned. */
  position: number;

  constructor(handle: FileHandle, hasher: Hasher, position: number) {
    this.#handle = handle;
    this.#hasher = hasher;
    this.position = position;
  }

  /** Returns the next piece, whose changes are valid until the next call. Null: the file ends, or its next bytes are damaged. */
  next(): ArchivedPiece | null {
    const piece = this.#decode() ?? this.#refill(windowBytes) ?? this.#refill(findPiece(this.#window, 0)?.end ?? 0);
    if (piece === null) return null;
    this.position += piece.end - this.#at;
    this.#at = piece.end;
    return piece;
  }

  #decode(): FoundPiece | null {
    return decodePiece(this.#window, this.#at, this.#hasher);
  }

  /** Reads `wantedBytes` from `position` on, unless the file ends before. Returns the first piece in them. */
  #refill(wantedBytes: number): FoundPiece | null {
    const leftBytes = Math.max(0, this.#handle.sizeBytes() - this.position);
    const bytes = new Uint8Array(Math.min(leftBytes, wantedBytes));
    this.#window = bytes.subarray(0, this.#handle.readAt(bytes, this.position));
    this.#at = 0;
    return this.#decode();
  }
}

/** Complete pieces that follow a stream position. */
export interface FoundPieces {
  readonly type: "pieces";
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The position after the pieces, or later if nothing else has changed up to there. */
  readonly end: RowPosition;
}

/** The reply for a position that the archive no longer covers. It has the changes after entry `after`. */
export interface LaterPieces {
  readonly type: "later";
  readonly after: LogIndex;
}

export interface ArchiveLimits {
  readonly bytesMax: number;
  /** Entries after this one are still needed by the webhook, and are kept up to `neededBytesMax`. Null if none are. */
  readonly neededAfter: LogIndex | null;
  readonly neededBytesMax: number;
}

export interface ArchiveOptions {
  readonly files: Files;
  /** The data directory. */
  readonly dir: string;
  readonly hasher: Hasher;
  /** Tells the operator which changes are lost. */
  readonly log: (text: string) => void;
}

interface RowFile {
  /** All changes from this entry on are in this file or in later ones. */
  readonly first: LogIndex;
  sizeBytes: number;
}

/** Name of a file while it is rewritten. */
const draftName = "rewrite.tmp";
const fileBytesMost = 16 * 1024 * 1024;
const fileBytesLeast = 64 * 1024;
/** Retention deletes whole files, so there should be at least this many. */
const filesLeast = 8;
/** An erasure rewrites whole files, so they exceed this size only in an archive that would otherwise have more than `filesUsual`. */
const fileBytesUsual = 2 * 1024 * 1024;
const filesUsual = 128;
const bufferBytesMax = 256 * 1024;
/** Size of the cache of file offsets. It helps because consumers continue where they stopped. */
const placesMax = 64;

/**
 * Stores the row changes of all committed entries from some index on, in files of which the oldest can be deleted.
 * Throws FileError. After a full disk, reopen the archive: it has everything at least up to the last `sync`.
 */
export class RowArchive {
  readonly #options: ArchiveOptions;
  /** Ascending and never empty. The last one grows. */
  #rowFiles: RowFile[] = [];
  /** The newest file. */
  #handle: FileHandle | null = null;
  /** Pieces that are not written yet. */
  #buffer: Uint8Array[] = [];
  #bufferBytes = 0;
  #through = logIndex(0);
  /** The last entry that the newest file covers by its pieces. Nothing has changed from there to `through`. */
  #coveredThrough = logIndex(0);
  /** Maps a stream position to its offset in a file. */
  readonly #places = new Map<string, number>();

  private constructor(options: ArchiveOptions) {
    this.#options = options;
  }

  /** Opens the archive and truncates a torn write at its end. Null if there is no archive. */
  static open(options: ArchiveOptions): RowArchive | null {
    options.files.remove(`${changesDir(options.dir)}/${draftName}`);
    const firsts = rowFilesOf(options.files.list(changesDir(options.dir)));
    if (firsts.length === 0) return null;
    // A killed process may have created the newest file without syncing the directory.
    options.files.syncDir(changesDir(options.dir));
    const archive = new RowArchive(options);
    archive.#rowFiles = firsts.map((first) => ({ first, sizeBytes: sizeOf(options, first) }));
    archive.#recover();
    return archive;
  }

  /** Creates an archive for the changes after entry `after`, replacing any existing one. */
  static create(options: ArchiveOptions, after: LogIndex): RowArchive {
    RowArchive.remove(options);
    options.files.makeDir(changesDir(options.dir));
    const archive = new RowArchive(options);
    archive.#through = after;
    archive.#begin();
    return archive;
  }

  /** Removes all files, the oldest first. */
  static remove({ files, dir }: Pick<ArchiveOptions, "files" | "dir">): void {
    const firsts = rowFilesOf(files.list(changesDir(dir)));
    files.remove(`${changesDir(dir)}/${draftName}`);
    for (const first of firsts) files.remove(rowFilePath(dir, first));
    if (firsts.length > 0) files.syncDir(changesDir(dir));
  }

  /** The changes of all entries after this one are here, up to `through`. */
  get after(): LogIndex {
    return logIndex(this.#oldest.first - 1);
  }

  get through(): LogIndex {
    return this.#through;
  }

  get sizeBytes(): number {
    return this.#rowFiles.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** The files, each by the entry with which it begins. */
  get files(): readonly LogIndex[] {
    return this.#rowFiles.map(({ first }) => first);
  }

  /** Calls `take` for each piece of a file, if it still exists. Returns false if it is corrupt or a gap follows it. */
  visit(file: LogIndex, take: (piece: ArchivedPiece) => void): boolean {
    const nth = this.files.indexOf(file);
    const { sizeBytes } = this.#rowFiles[nth] ?? {};
    if (sizeBytes === undefined) return true;
    this.writeOut();
    const { files, dir, hasher } = this.#options;
    using handle = files.open(rowFilePath(dir, file), "read");
    const reader = new PieceReader(handle, hasher, 0);
    let reached = file - 1;
    for (let piece = reader.next(); piece !== null; piece = reader.next()) {
      reached = piece.index;
      take(piece);
    }
    return reader.position === sizeBytes && reached + 1 >= (this.#rowFiles[nth + 1]?.first ?? 0);
  }

  /** Atomically rewrites a file, if it still exists, passing each piece through `change`. */
  rewrite(file: LogIndex, change: (piece: ArchivedPiece) => ArchivedPiece): void {
    const rowFile = this.#rowFiles[this.files.indexOf(file)];
    if (rowFile === undefined) return;
    const { files, dir, hasher } = this.#options;
    const [draft, path] = [`${changesDir(dir)}/${draftName}`, rowFilePath(dir, file)];
    const handle = files.open(draft, "create");
    let sizeBytes = 0;
    try {
      const isWhole = this.visit(file, (piece) => {
        const bytes = encodePiece(change(piece), hasher);
        handle.writeAt(bytes, sizeBytes);
        sizeBytes += bytes.length;
      });
      if (!isWhole) this.removeThrough(file);
      handle.dataSync();
    } finally {
      handle.close();
    }
    if (!this.#rowFiles.includes(rowFile)) {
      files.remove(draft);
      return;
    }
    if (rowFile === this.#newest) this.close();
    files.rename(draft, path);
    files.syncDir(changesDir(dir));
    this.#handle ??= files.open(path, "write");
    rowFile.sizeBytes = sizeBytes;
    this.#places.clear();
  }

  /** Deletes a file and all earlier ones, so that a consumer can't silently skip over the gap. */
  removeThrough(file: LogIndex): void {
    if (file === this.#newest.first) this.#begin();
    while (this.#oldest.first <= file && this.removeOldest());
  }

  /** Adds the next piece. */
  append(piece: ArchivedPiece): void {
    assert(piece.index > this.#through, `entry ${piece.index} comes after entry ${this.#through}`);
    this.#add(piece);
    if (piece.rowCount !== null) return;
    this.#through = piece.index;
    this.#coveredThrough = piece.index;
  }

  /** Notes that no other entry up to `index` has changed anything. */
  cover(index: LogIndex): void {
    if (index > this.#through) this.#through = index;
  }

  /** Writes the buffered pieces to the file, so that `read` sees them. */
  writeOut(): void {
    if (this.#bufferBytes === 0) return;
    const position = this.#newest.sizeBytes - this.#bufferBytes;
    present(this.#handle, "the newest file is open").writeAt(joinBytes(this.#buffer), position);
    this.#buffer = [];
    this.#bufferBytes = 0;
  }

  /** Continues after entry `after`, leaving a gap. Earlier changes are kept. */
  skip(after: LogIndex): void {
    assert(after > this.#through, `entry ${after} comes after entry ${this.#through}`);
    this.sync();
    this.#through = after;
    this.#coveredThrough = after;
    this.#begin();
  }

  /** Everything up to `through` is on disk on return. */
  sync(): void {
    if (this.#coveredThrough < this.#through) {
      this.#add({ type: "none", index: this.#through, ...noChanges });
      this.#coveredThrough = this.#through;
    }
    this.writeOut();
    this.#handle?.dataSync();
  }

  /**
   * Removes the oldest files until the rest is within the limits. The newest file stays. Returns whether all of them are
   * within the limits now.
   */
  shrink({ bytesMax, neededAfter, neededBytesMax }: ArchiveLimits): boolean {
    for (;;) {
      const { sizeBytes } = this;
      const next = this.#rowFiles[1];
      const isNeeded = neededAfter !== null && (next === undefined || next.first - 1 > neededAfter);
      if (sizeBytes <= (isNeeded ? Math.max(neededBytesMax, bytesMax) : bytesMax)) return true;
      if (next === undefined) return false;
      if (isNeeded)
        this.#options.log(`row changes up to entry ${next.first - 1} are dropped before the webhook has them`);
      this.removeOldest();
    }
  }

  /** Returns false if only the newest file is left. */
  removeOldest(): boolean {
    if (this.#rowFiles.length === 1) return false;
    this.#options.files.remove(rowFilePath(this.#options.dir, this.#oldest.first));
    this.#rowFiles.shift();
    return true;
  }

  /** Starts a new file if the newest is large enough for an archive of `bytesMax`. Call it between entries. */
  roll(bytesMax: number): void {
    const usualBytes = Math.max(fileBytesUsual, bytesMax / filesUsual);
    const wantedBytes = Math.max(fileBytesLeast, Math.min(fileBytesMost, usualBytes, bytesMax / filesLeast));
    if (this.#newest.sizeBytes >= wantedBytes) this.#begin();
  }

  /** Returns the pieces after a position: up to `bytesMax`, but at least one if any exists. Call `writeOut` first. */
  read(after: RowPosition, bytesMax: number): FoundPieces | LaterPieces {
    let from = after;
    while (from.index >= this.after && from.index < this.#through) {
      const nth = this.#rowFiles.findLastIndex(({ first }) => first <= from.index + 1);
      const found = this.#readFile(nth, from, bytesMax);
      if (found === null) this.#dropDamaged(nth);
      else if (found.bytes.length > 0) return found;
      else {
        const next = this.#rowFiles[nth + 1];
        if (next !== undefined && found.end.index < next.first - 1)
          return { type: "later", after: logIndex(next.first - 1) };
        from = found.end;
      }
    }
    if (from.index < this.after) return { type: "later", after: this.after };
    return { type: "pieces", bytes: new Uint8Array(0), end: from };
  }

  close(): void {
    this.#handle?.close();
    this.#handle = null;
  }

  get #oldest(): RowFile {
    return present(this.#rowFiles[0], "an archive has a file");
  }

  get #newest(): RowFile {
    return present(this.#rowFiles[this.#rowFiles.length - 1], "an archive has a file");
  }

  #add(piece: ArchivedPiece): void {
    const bytes = encodePiece(piece, this.#options.hasher);
    this.#buffer.push(bytes);
    this.#bufferBytes += bytes.length;
    this.#newest.sizeBytes += bytes.length;
    if (this.#bufferBytes > bufferBytesMax) this.writeOut();
  }

  /** Syncs the current file, and starts a new one for the entries after `through`. */
  #begin(): void {
    const { files, dir } = this.#options;
    if (this.#handle !== null) this.sync();
    this.close();
    const first = logIndex(this.#through + 1);
    this.#handle = files.open(rowFilePath(dir, first), "create");
    files.syncDir(changesDir(dir));
    this.#rowFiles.push({ first, sizeBytes: 0 });
    this.#coveredThrough = this.#through;
  }

  /** Finds the end of the newest file, and truncates whatever follows its last complete entry. */
  #recover(): void {
    const { files, dir, hasher } = this.#options;
    const newest = this.#newest;
    this.#through = logIndex(newest.first - 1);
    newest.sizeBytes = 0;
    const handle = files.open(rowFilePath(dir, newest.first), "write");
    this.#handle = handle;
    const reader = new PieceReader(handle, hasher, 0);
    for (let piece = reader.next(); piece !== null && piece.index > this.#through; piece = reader.next()) {
      if (piece.rowCount !== null) continue;
      this.#through = piece.index;
      newest.sizeBytes = reader.position;
    }
    this.#coveredThrough = this.#through;
    if (handle.sizeBytes() === newest.sizeBytes) return;
    handle.truncate(newest.sizeBytes);
    handle.dataSync();
  }

  /** Returns the pieces after a position in one file. Null if the file is corrupt. */
  #readFile(nth: number, after: RowPosition, bytesMax: number): FoundPieces | null {
    const { files, dir, hasher } = this.#options;
    const { first, sizeBytes } = present(this.#rowFiles[nth], "the file is known");
    const next = this.#rowFiles[nth + 1];
    using handle = files.open(rowFilePath(dir, first), "read");
    const known = this.#places.get(keyOf(first, after));
    const reader = new PieceReader(handle, hasher, known ?? 0);
    /** The last entry that is known to be in the file. Each file ends with a piece that tells how far it reaches. */
    let reached = known === undefined ? logIndex(first - 1) : after.index;
    let from: number | null = null;
    let to = reader.position;
    let last: RowPosition = after;
    while (reader.position < sizeBytes && (from === null || to - from < bytesMax)) {
      const { position } = reader;
      const piece = reader.next();
      if (piece === null) return null;
      if (piece.rowCount === null) reached = piece.index;
      if (from === null && hasPiece(after, piece)) continue;
      from ??= position;
      to = reader.position;
      last = behind(piece);
    }
    const isEnd = reader.position >= sizeBytes;
    const end = isEnd ? { index: next === undefined ? this.#through : reached, row: 0 } : last;
    this.#notePlace(keyOf(first, end), reader.position);
    const bytes = new Uint8Array(from === null ? 0 : to - from);
    if (from !== null) handle.readAt(bytes, from);
    return { type: "pieces", bytes, end };
  }

  #notePlace(key: string, position: number): void {
    this.#places.delete(key);
    this.#places.set(key, position);
    const [oldest] = this.#places.keys();
    if (this.#places.size > placesMax && oldest !== undefined) this.#places.delete(oldest);
  }

  #dropDamaged(nth: number): void {
    const { first } = present(this.#rowFiles[nth], "the file is known");
    this.removeThrough(first);
    const path = rowFilePath(this.#options.dir, first);
    this.#options.log(`${path} is damaged: this node has no row changes up to entry ${this.after} any more`);
  }
}

function sizeOf({ files, dir }: ArchiveOptions, first: LogIndex): number {
  const handle = files.open(rowFilePath(dir, first), "read");
  const sizeBytes = handle.sizeBytes();
  handle.close();
  return sizeBytes;
}

const keyOf = (first: LogIndex, { index, row }: RowPosition): string => `${first} ${index} ${row}`;
