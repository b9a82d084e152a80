import { done, failed, type Outcome, type Term } from "../../base/mod.ts";
import {
  type DifferenceWriter,
  EntryKind,
  encodePagesHead,
  entryHeaderBytes,
  framesIn,
  type LogPoint,
  noReplies,
  pagesBodyBytes,
  pagesHeadBytes,
  segmentHeaderBytes,
} from "../log/mod.ts";
import type { EntryFrames } from "../pages/mod.ts";
import type { Changes } from "./change-finder.ts";
import type { EntryLog } from "./entry-log.ts";
import type { StorageOptions } from "./open-dir.ts";
import type { PendingPages } from "./pending-pages.ts";
import type { PendingRows } from "./pending-rows.ts";

/** Size limit of an entry. Larger transactions are split into parts. */
const entryBytesMax = 4 * 1024 * 1024;
const entryBytesLeast = 1024 * 1024;

/** How many pages and bytes of row changes go into one entry of a transaction. */
interface Part {
  readonly pageCount: number;
  readonly rowBytes: number;
}

/** Converts a transaction's changes to entries. */
export class TransactionWriter {
  readonly #options: Pick<StorageOptions, "clock" | "segmentBytes" | "transactionBytes">;
  readonly #log: EntryLog;
  readonly #pending: PendingPages;
  readonly #rows: PendingRows;
  readonly #differences: DifferenceWriter;
  /** The page numbers and segments of the previous entry, kept for reuse. */
  #pgnos = new Uint32Array(0);
  #segments = new Uint32Array(0);

  constructor(
    options: Pick<StorageOptions, "clock" | "segmentBytes" | "transactionBytes">,
    log: EntryLog,
    pending: PendingPages,
    rows: PendingRows,
    differences: DifferenceWriter,
  ) {
    this.#options = options;
    this.#log = log;
    this.#pending = pending;
    this.#rows = rows;
    this.#differences = differences;
  }

  /**
   * Appends the changes, in parts if they are large. The last part contains `answers`. The error means that the disk is
   * full; nothing was appended.
   */
  append(term: Term, changes: Changes, answers: Uint8Array): Outcome<EntryFrames> {
    const { pgnos, hashes, pageCount } = changes;
    const { pageSize } = this.#pending;
    if (this.#rows.fault !== null) return failed(this.#rows.fault);
    const whole = { pageCount: pgnos.length, rowBytes: this.#rows.bytes };
    const { segmentBytes, transactionBytes } = this.#options;
    // The log's and replication's buffers grow to the size of an entry, so a small node writes smaller entries.
    const affordableBytes = Math.max(entryBytesLeast, Math.floor(transactionBytes / 4));
    const parts = partsOf(whole, pageSize, Math.min(entryBytesMax, affordableBytes, segmentBytes), answers.length);
    const repliesOf = (part: number): Uint8Array => (part === parts.length - 1 ? answers : noReplies);
    const room = this.#log.reserve(
      parts.map(({ pageCount: count, rowBytes }, part) =>
        pagesBodyBytes(count, pageSize, repliesOf(part).length, rowBytes),
      ),
    );
    if (!room.ok) return room;
    const segments = new Uint32Array(pgnos.length);
    const positions = new Float64Array(pgnos.length);
    const leaderTimeMs = Math.floor(this.#options.clock.nowMs());
    const before = this.#log.last;
    let from = 0;
    let rowsFrom = 0;
    let last: LogPoint = before;
    let part = 0;
    for (const { pageCount: count, rowBytes } of parts) {
      const isLast = part === parts.length - 1;
      const checksum = isLast ? changes.checksum : 0n;
      const kept = repliesOf(part);
      const headBytes = pagesHeadBytes(count, kept.length, rowBytes);
      const body = this.#log.begin(pagesBodyBytes(count, pageSize, kept.length, rowBytes));
      const head = { pageSize, pageCount, checksum, leaderTimeMs, partCount: isLast ? part : 0 };
      const section = encodePagesHead(body, head, { pgnos, hashes, from, count }, kept, rowBytes);
      if (rowBytes > 0) this.#rows.read(rowsFrom, section);
      rowsFrom += rowBytes;
      for (let i = 0; i < count; i++) {
        const into = body.subarray(headBytes + i * pageSize, headBytes + (i + 1) * pageSize);
        const page = this.#pending.view(pgnos[from + i] ?? 0, into);
        if (page !== into) into.set(page);
      }
      const kind = isLast ? EntryKind.pages : EntryKind.part;
      const sealed = { kind, term, bodyBytes: body.length, checkedBytes: headBytes };
      const after = isLast ? checksum : before.checksum;
      const { point, pagesAt, places } = this.#log.sealPages(sealed, body, after, this.#differences);
      last = point;
      for (let i = 0; i < count; i++) {
        segments[from + i] = last.segment;
        positions[from + i] = pagesAt + (places?.[i] ?? i * pageSize);
      }
      from += count;
      part++;
    }
    const { index } = last;
    const { checksum } = changes;
    // The node keeps every entry's frames in memory, so share these arrays between consecutive entries if they are equal.
    this.#pgnos = equalWords(this.#pgnos, pgnos) ? this.#pgnos : pgnos;
    this.#segments = equalWords(this.#segments, segments) ? this.#segments : segments;
    return done({
      index,
      term,
      pageSize,
      pageCount,
      checksum,
      leaderTimeMs,
      pgnos: this.#pgnos,
      segments: this.#segments,
      positions,
      image: null,
    });
  }
}

/**
 * Divides a transaction into entries. Row changes that don't fit beside pages precede them, in entries without pages.
 * The last entry has some row changes if there are any.
 */
function partsOf(whole: Part, pageSize: number, entryBytes: number, answerBytes: number): readonly Part[] {
  const bodyBytesMax = entryBytes - segmentHeaderBytes - entryHeaderBytes;
  let { pageCount, rowBytes } = whole;
  if (pagesBodyBytes(pageCount, pageSize, answerBytes, rowBytes) <= bodyBytesMax) return [whole];
  const parts: Part[] = [];
  const rowBytesMax = Math.floor(bodyBytesMax / 2);
  for (; rowBytes > rowBytesMax; rowBytes -= rowBytesMax) parts.push({ pageCount: 0, rowBytes: rowBytesMax });
  const perPart = framesIn(bodyBytesMax - answerBytes - rowBytes, pageSize);
  for (; pageCount > perPart; pageCount -= perPart) parts.push({ pageCount: perPart, rowBytes: 0 });
  parts.push({ pageCount, rowBytes });
  return parts;
}

const equalWords = (one: Uint32Array, other: Uint32Array): boolean =>
  one.length === other.length && one.every((word, place) => word === other[place]);
