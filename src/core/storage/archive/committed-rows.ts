import { type Hasher, type LogIndex, logIndex, type SegmentId } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { segmentPath } from "../files/mod.ts";
import { EntryKind, recordedRows } from "../log/mod.ts";
import { LogCursor, type LogPlace } from "./log-cursor.ts";

/** Row changes of a committed entry, or the reason why there are none. */
export type CommittedRows =
  | {
      readonly type: "rows";
      readonly index: LogIndex;
      readonly timeMs: number;
      readonly lengthBytes: number;
      /** The changes, split at arbitrary bytes. Each part is valid until the next one is read. */
      readonly stream: Iterable<Uint8Array>;
    }
  /** The entry has replaced the whole database. */
  | { readonly type: "load"; readonly index: LogIndex }
  /** The log no longer has the changes up to this entry. */
  | { readonly type: "unrecorded"; readonly index: LogIndex };

/** The location in the log of one part of a transaction's changes. */
interface StreamPart {
  readonly segment: SegmentId;
  readonly position: number;
  readonly length: number;
}

/** Reads the row changes of committed entries from the log. Throws FileError. */
export class CommittedRowsReader {
  readonly #options: { readonly files: Files; readonly dir: string; readonly hasher: Hasher };
  /** Where the last call stopped. */
  #place: LogPlace | null = null;

  constructor(options: { readonly files: Files; readonly dir: string; readonly hasher: Hasher }) {
    this.#options = options;
  }

  /**
   * Calls `visit` for each entry after `after` and up to `through` that changed anything. The entries must be synced.
   * Returns the last complete one, because a multi-part transaction may continue past `through`.
   */
  read(after: LogIndex, through: LogIndex, visit: (rows: CommittedRows) => void): LogIndex {
    if (after >= through) return after;
    const cursor = LogCursor.open(this.#options, after, this.#place);
    if (cursor === null) {
      visit({ type: "unrecorded", index: through });
      return through;
    }
    let whole = cursor.place;
    if (whole.index > after) visit({ type: "unrecorded", index: logIndex(Math.min(whole.index, through)) });
    let parts: StreamPart[] = [];
    try {
      while (cursor.place.index < through) {
        const entry = cursor.next();
        if (entry === null) {
          visit({ type: "unrecorded", index: through });
          this.#place = null;
          return through;
        }
        const { header, head, headAt } = entry;
        const { index, kind } = header;
        if (kind === EntryKind.image) visit({ type: "load", index });
        if (kind === EntryKind.pages || kind === EntryKind.part) {
          const { rows, partCount, leaderTimeMs: timeMs } = recordedRows(head);
          const position = headAt + rows.byteOffset - head.byteOffset;
          const part = { segment: cursor.place.segment, position, length: rows.length };
          if (kind === EntryKind.part) {
            parts.push(part);
            continue;
          }
          const all = [...parts.slice(parts.length - partCount), part];
          // The log may begin in the middle of a transaction.
          const lengthBytes = parts.length < partCount ? 0 : all.reduce((sum, { length }) => sum + length, 0);
          const stream = partCount === 0 ? [rows] : this.#read(all);
          visit(
            lengthBytes === 0 ? { type: "unrecorded", index } : { type: "rows", index, timeMs, lengthBytes, stream },
          );
        }
        parts = [];
        whole = cursor.place;
      }
    } finally {
      cursor.close();
    }
    this.#place = whole;
    return logIndex(Math.min(whole.index, through));
  }

  *#read(parts: readonly StreamPart[]): Generator<Uint8Array> {
    const { files, dir } = this.#options;
    for (const { segment, position, length } of parts) {
      const handle = files.open(segmentPath(dir, segment), "read");
      const bytes = new Uint8Array(length);
      handle.readAt(bytes, position);
      handle.close();
      yield bytes;
    }
  }
}
