import { joinBytes, type LogIndex, logIndex } from "../../base/mod.ts";
import { isDiskFull } from "../../ports/mod.ts";
import { noChanges, pieceBytesMax, RowCutter, type RowPosition } from "../rows/mod.ts";
import { type CommittedRows, CommittedRowsReader } from "./committed-rows.ts";
import {
  type ArchiveLimits,
  type ArchiveOptions,
  type FoundPieces,
  type LaterPieces,
  RowArchive,
} from "./row-archive.ts";
import { eraseDropped } from "./row-eraser.ts";

/** The range of row changes that the archive should contain, and its size limits. */
export interface ArchiveCommand extends ArchiveLimits {
  /** Changes are recorded after this entry, and this node's log has all of them. */
  readonly after: LogIndex;
  /** The last committed entry. It is on disk. */
  readonly through: LogIndex;
}

/** The fractions of the available disk space that the archive may use, normally and for changes that the webhook still needs. */
const shareMax = 1 / 8;
const neededShareMax = 1 / 2;

/** Copies the row changes of committed entries from the log to the archive. A full disk loses changes. Throws FileError. */
export class RowArchiver {
  readonly #options: ArchiveOptions;
  readonly #log: CommittedRowsReader;
  /** Null: it is not open, or there is none. */
  #archive: RowArchive | null = null;
  /** Changes up to this entry were dropped for lack of space. The log may lose them at any time, so they are not read again. */
  #droppedThrough = logIndex(0);
  /** The erasure in progress. It restarts if the archive was reopened. */
  #erasure: { readonly archive: RowArchive; readonly steps: Generator<void, void> } | null = null;

  constructor(options: ArchiveOptions) {
    this.#options = options;
    this.#log = new CommittedRowsReader(options);
  }

  /** Copies what the archive lacks. On a full disk, drops the oldest changes first, and all of them if necessary. */
  catchUp(command: ArchiveCommand): void {
    while (!this.#tryOnDisk(() => this.#copy(command))) {
      // Reopen it, because any part of the last writes may have reached the disk.
      if (this.#tryOnDisk(() => this.#open()) && this.#archive?.removeOldest() === true) continue;
      this.#drop(command.through);
      return;
    }
  }

  /** Syncs what `catchUp` has copied. On a full disk, all of it is removed. */
  sync(): void {
    const through = this.#archive?.through ?? this.#droppedThrough;
    if (!this.#tryOnDisk(() => this.#archive?.sync())) this.#drop(through);
  }

  /** See `RowArchive.read`. Call `catchUp` with the same command first. */
  read({ through }: ArchiveCommand, after: RowPosition, bytesMax: number): FoundPieces | LaterPieces {
    return this.#archive?.read(after, bytesMax) ?? { type: "later", after: through };
  }

  /** Does the next step of erasing the changes of dropped databases. Returns true after the last one. */
  erase(command: ArchiveCommand): boolean {
    this.catchUp(command);
    const archive = this.#archive;
    if (archive === null) return true;
    const steps = this.#erasure?.archive === archive ? this.#erasure.steps : eraseDropped(archive);
    let isDone = false;
    const hasRoom = this.#tryOnDisk(() => {
      isDone = steps.next().done === true;
    });
    if (!hasRoom) this.#drop(command.through);
    this.#erasure = isDone ? null : { archive, steps };
    return isDone;
  }

  /** Deletes the archive, because change capture was turned off. */
  remove(): void {
    this.#archive?.close();
    this.#archive = null;
    RowArchive.remove(this.#options);
  }

  #drop(through: LogIndex): void {
    this.remove();
    this.#droppedThrough = through;
    this.#options.log(`no room for row changes: those up to entry ${through} are dropped`);
  }

  /** Returns false if the disk is full. */
  #tryOnDisk(work: () => void): boolean {
    try {
      work();
      return true;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      this.#archive?.close();
      this.#archive = null;
      return false;
    }
  }

  #copy(command: ArchiveCommand): void {
    if (this.#archive === null) this.#open();
    const after = logIndex(Math.max(command.after, this.#droppedThrough));
    let archive = this.#archive ?? this.#begin(after);
    if (archive.through < after) archive.skip(after);
    const limits = this.#limits(command, archive);
    /** The last entry whose changes are neither here nor in the log. */
    let unrecorded: LogIndex | null = null;
    const skip = (): void => {
      if (unrecorded === null) return;
      this.#options.log(`this node has no row changes of entries ${archive.through + 1} to ${unrecorded}`);
      archive.skip(unrecorded);
      unrecorded = null;
    };
    const whole = this.#log.read(archive.through, command.through, (rows) => {
      if (rows.type === "unrecorded") {
        unrecorded = rows.index;
        return;
      }
      skip();
      if (this.#add(archive, rows, limits)) archive.roll(limits.bytesMax);
      else {
        this.#options.log(`the row changes of entry ${rows.index} are too many for this node's disk`);
        archive = this.#begin(rows.index);
      }
    });
    skip();
    archive.cover(whole);
    archive.shrink(limits);
    archive.writeOut();
  }

  #open(): void {
    this.#archive = RowArchive.open(this.#options);
  }

  /** Begins a new archive after entry `after`. */
  #begin(after: LogIndex): RowArchive {
    this.#archive?.close();
    this.#archive = RowArchive.create(this.#options, after);
    return this.#archive;
  }

  #limits({ bytesMax, neededAfter, neededBytesMax }: ArchiveCommand, { sizeBytes }: RowArchive): ArchiveLimits {
    const { files, dir } = this.#options;
    const roomBytes = files.space(dir).freeBytes + sizeBytes;
    return {
      bytesMax: Math.min(bytesMax, roomBytes * shareMax),
      neededAfter,
      neededBytesMax: Math.min(neededBytesMax, roomBytes * neededShareMax),
    };
  }

  /** Returns false if the changes of this entry alone exceed the limits. */
  #add(archive: RowArchive, rows: Exclude<CommittedRows, { type: "unrecorded" }>, limits: ArchiveLimits): boolean {
    const { type, index } = rows;
    if (type === "load") {
      archive.append({ type, index, ...noChanges });
      return true;
    }
    const { timeMs, lengthBytes, stream } = rows;
    if (lengthBytes <= pieceBytesMax) {
      // The first byte only says that change capture is on.
      if (lengthBytes > 1)
        archive.append({ type, index, timeMs, firstRow: 0, rowCount: null, changes: joinBytes([...stream]) });
      return true;
    }
    let hasRoom = true;
    const cutter = new RowCutter(pieceBytesMax, ({ firstRow, rowCount, isLast, changes }) => {
      if (!hasRoom) return;
      archive.append({ type, index, timeMs, firstRow, rowCount: isLast ? null : rowCount, changes });
      hasRoom = archive.shrink(limits);
    });
    for (const bytes of stream) cutter.add(bytes);
    cutter.end();
    return hasRoom;
  }
}
