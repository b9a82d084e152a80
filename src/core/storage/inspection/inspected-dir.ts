import { done, type Hasher, type Outcome } from "../../base/mod.ts";
import { FileError, type Files } from "../../ports/mod.ts";
import { type ArchiveOptions, RowArchive } from "../archive/mod.ts";
import { databaseFile, type OpenedDir, openDir, PageVersions, RecordFile, SnapshotPages } from "../files/mod.ts";
import type { MembershipEntry } from "../log/mod.ts";
import { DraftFiles } from "./draft-files.ts";

/** Recovery needs it only for new segments. */
const segmentBytes = 16_777_216;
const windowBytes = 1_048_576;

/** Returns the membership at the last checkpoint, also if the log is damaged. Changes nothing. Throws FileError. */
export function membershipAtCheckpoint(disk: Files, dir: string, hasher: Hasher): MembershipEntry | null {
  const record = RecordFile.open(new DraftFiles(disk), dir, hasher);
  return record.ok ? record.value.record.membership : null;
}

/** The archived row changes in a data directory. */
interface ArchivedChanges {
  /** The changes belong to the entries after `after`, up to `through`. */
  readonly after: number;
  readonly through: number;
  readonly sizeBytes: number;
  /** Damage that loses some row changes, but leaves the database whole. */
  readonly damage: readonly string[];
}

/** A data directory as a node would find it at startup. Nothing in it is changed. */
export class InspectedDir {
  readonly #disk: Omit<ArchiveOptions, "log">;
  readonly #opened: OpenedDir;
  /** The database after the last entry of the log. */
  readonly pages: SnapshotPages;

  private constructor(files: Files, dir: string, hasher: Hasher, opened: OpenedDir) {
    this.#disk = { files, dir, hasher };
    this.#opened = opened;
    const { index, pageSize, pageCount } = opened.record;
    const versions = new PageVersions(files, dir, hasher, { index, file: databaseFile, pageSize, pageCount });
    for (const frames of opened.log.frames) versions.index.add(frames);
    this.pages = new SnapshotPages(versions);
    this.pages.target(opened.log.entries.lastIndex);
  }

  /** The error says why a node would not start. Throws FileError. */
  static open(disk: Files, dir: string, hasher: Hasher): Outcome<InspectedDir> {
    const files = new DraftFiles(disk);
    const opened = openDir({ files, dir, hasher, segmentBytes });
    return opened.ok ? done(new InspectedDir(files, dir, hasher, opened.value)) : opened;
  }

  get lastIndex(): number {
    return this.#opened.log.entries.lastIndex;
  }

  /** Number of entries that the checkpoint does not contain. */
  get newEntries(): number {
    return this.lastIndex - this.#opened.record.index;
  }

  /** Describes a torn write at the log's end, which the next start will discard, or null. */
  get cut(): string | null {
    return this.#opened.log.cut;
  }

  /** The newest membership entry, or null. */
  get membership(): MembershipEntry | null {
    return this.#opened.log.memberships.at(-1) ?? this.#opened.record.membership;
  }

  /** Reads all recorded row changes. Returns null if there are none. */
  readChanges(): ArchivedChanges | null {
    const damage: string[] = [];
    const archive = RowArchive.open({ ...this.#disk, log: (text) => damage.push(text) });
    if (archive === null) return null;
    let place = { index: archive.after, row: 0 };
    while (place.index < archive.through) {
      const found = archive.read(place, windowBytes);
      place = found.type === "later" ? { index: found.after, row: 0 } : found.end;
    }
    const { after, through, sizeBytes } = archive;
    archive.close();
    return { after, through, sizeBytes, damage };
  }

  /** Reads all pages. Returns the reasons why some can't be used, by page number. */
  damagedPages(): ReadonlyMap<number, string> {
    const { pages } = this;
    const damaged = new Map<number, string>();
    pages.pin();
    const { pageSize, pageCount } = pages;
    const windowPages = Math.max(1, Math.floor(windowBytes / pageSize));
    const window = new Uint8Array(windowPages * pageSize);
    /** Returns the reason if one of the pages is damaged. */
    const read = (pgno: number, count: number): string | null => {
      try {
        pages.readPages(pgno, window.subarray(0, count * pageSize));
        return null;
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
        return error.message;
      }
    };
    for (let first = 1; first <= pageCount; first += windowPages) {
      const count = Math.min(windowPages, pageCount + 1 - first);
      if (read(first, count) === null) continue;
      for (let pgno = first; pgno < first + count; pgno++) {
        const reason = read(pgno, 1);
        if (reason !== null) damaged.set(pgno, reason);
      }
    }
    pages.release();
    return damaged;
  }
}
