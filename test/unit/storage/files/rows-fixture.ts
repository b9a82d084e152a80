import { expect } from "vitest";
import { equalBytes, type LogIndex, logIndex, Prng, segmentId, term } from "../../../../src/core/base/mod.ts";
import type { Files } from "../../../../src/core/ports/mod.ts";
import type { FoundPieces, LaterPieces } from "../../../../src/core/storage/archive/row-archive.ts";
import { EntryLog } from "../../../../src/core/storage/files/entry-log.ts";
import { databaseFile, logDir, segmentIdsOf, segmentPath } from "../../../../src/core/storage/files/paths.ts";
import { recoverLog } from "../../../../src/core/storage/files/recovery.ts";
import { Spares } from "../../../../src/core/storage/files/spare-segments.ts";
import {
  type CheckpointRecord,
  EntryKind,
  encodeImageBody,
  encodePagesHead,
  pagesHeadBytes,
} from "../../../../src/core/storage/log/mod.ts";
import { decodePiece, type RowPosition } from "../../../../src/core/storage/rows/mod.ts";
import { type EncodedChange, streamOf } from "../rows/changes-fixture.ts";
import { dir, hasher, mustDo } from "./storage-fixture.ts";

/** An entry of the log. `cuts`: where the stream of changes is cut to be spread over several entries. */
export type LoggedEntry =
  | { readonly type: "rows"; readonly changes: readonly EncodedChange[]; readonly cuts: readonly number[] }
  | { readonly type: "noop" | "load" | "unrecorded" };

const imageFile = "image-1.sqlite";
const noPages = { pgnos: new Uint32Array(0), hashes: new BigUint64Array(0), from: 0, count: 0 };

/** Returns the checkpoint record of a data directory whose log begins after entry `index`. */
const recordAt = (index: LogIndex): CheckpointRecord => ({
  ...{ index, term: term(0), entryChecksum: 0n, checksum: 0n, segment: segmentId(1), position: 0 },
  ...{ pageSize: 512, pageCount: 0, target: index, base: databaseFile, membership: null, settings: null },
});

/** The log of a node, and what its entries have changed. */
export class RowsLog {
  readonly #files: Files;
  #log: EntryLog;
  #record: CheckpointRecord;
  /** Changes of each entry that has any; null for a load. */
  readonly changes = new Map<LogIndex, readonly EncodedChange[] | null>();

  constructor(files: Files, start: LogIndex | CheckpointRecord = logIndex(0)) {
    this.#files = files;
    this.#record = typeof start === "object" ? start : recordAt(start);
    files.makeDir(dir);
    files.makeDir(logDir(dir));
    files.open(`${dir}/${imageFile}`, "create").close();
    files.open(`${dir}/${databaseFile}`, "create").close();
    this.#log = this.#open();
  }

  get lastIndex(): LogIndex {
    return this.#log.table.lastIndex;
  }

  /** Appends and syncs an entry. */
  append(entry: LoggedEntry): void {
    if (entry.type === "rows") {
      const stream = streamOf(entry.changes);
      const cuts = entry.cuts.filter((cut) => cut < stream.length).sort((a, b) => a - b);
      const parts = [0, ...cuts].map((from, nth) => stream.subarray(from, cuts[nth] ?? stream.length));
      for (const part of parts.slice(0, -1)) this.#appendPages(EntryKind.part, part, 0);
      this.#appendPages(EntryKind.pages, parts.at(-1) ?? stream, cuts.length);
      if (entry.changes.length > 0) this.changes.set(this.lastIndex, entry.changes);
    } else if (entry.type === "unrecorded") this.#appendPages(EntryKind.pages, new Uint8Array(0), 0);
    else if (entry.type === "noop") this.#append(EntryKind.noop, 0, () => undefined);
    else {
      const body = encodeImageBody({ file: imageFile, pageSize: 512, pageCount: 1, checksum: 1n });
      this.#append(EntryKind.image, body.length, (into) => into.set(body));
      this.changes.set(this.lastIndex, null);
    }
    this.#log.flush();
  }

  /** Removes the entries from `index` on. */
  truncateFrom(index: LogIndex): void {
    this.#log.truncateFrom(index);
    for (const changed of this.changes.keys()) if (changed >= index) this.changes.delete(changed);
  }

  /** Drops the entries up to `index` and their segments. */
  checkpoint(index: LogIndex): void {
    this.#record = { ...this.#record, ...this.#log.table.at(index), target: index };
    this.#log.dropThrough(index);
    for (const id of segmentIdsOf(this.#files.list(logDir(dir))))
      if (id < this.#record.segment) this.#files.remove(segmentPath(dir, id));
  }

  /** Returns the log of a node with a copy of the files. */
  copy(files: Files): RowsLog {
    const copy = new RowsLog(files, this.#record);
    for (const [index, changes] of this.changes) copy.changes.set(index, changes);
    return copy;
  }

  /** Recovers the log after a crash. */
  reopen(): void {
    this.#log = this.#open();
  }

  #appendPages(kind: EntryKind, rows: Uint8Array, partCount: number): void {
    const head = { pageSize: 512, pageCount: 0, checksum: 0n, leaderTimeMs: 1000 + this.lastIndex, partCount };
    this.#append(kind, pagesHeadBytes(0, 0, rows.length), (body) =>
      encodePagesHead(body, head, noPages, undefined, rows.length).set(rows),
    );
  }

  #append(kind: EntryKind, bodyBytes: number, fill: (body: Uint8Array) => void): void {
    mustDo(this.#log.reserve([bodyBytes]));
    fill(this.#log.begin(bodyBytes));
    this.#log.seal({ kind, term: term(1), bodyBytes, checkedBytes: bodyBytes }, 0n);
  }

  #open(): EntryLog {
    const options = { files: this.#files, dir, hasher, segmentBytes: 8192, wantSpare: () => undefined };
    const rng = new Prng(7);
    const entropy = { fill: (into: Uint8Array) => into.set(into.map(() => rng.below(256))) };
    const log = mustDo(recoverLog(this.#files, dir, hasher, this.#record));
    return new EntryLog({ ...options, entropy, spares: new Spares(options) }, log, this.#record);
  }
}

/** Reads all changes after a position, and checks that none is missing or duplicated. */
export function expectChanges(
  log: RowsLog,
  read: (after: RowPosition) => FoundPieces | LaterPieces,
  start: RowPosition,
  through: LogIndex,
): void {
  let after = start;
  const seen: string[] = [];
  while (after.index < through) {
    const found = read(after);
    if (found.type !== "pieces") throw new Error(`nothing after ${after.index}: ${JSON.stringify(found)}`);
    for (let at = 0; at < found.bytes.length;) {
      const piece = decodePiece(found.bytes, at, hasher);
      if (piece === null) throw new Error("a damaged piece");
      at = piece.end;
      if (piece.type === "none") continue;
      const changes = log.changes.get(piece.index);
      const count = piece.rowCount ?? (changes?.length ?? 0) - piece.firstRow;
      if (piece.type === "load") expect(changes).toBe(null);
      else {
        const wanted = streamOf((changes ?? []).slice(piece.firstRow, piece.firstRow + count));
        expect(equalBytes(piece.changes, wanted), `changes of entry ${piece.index}`).toBe(true);
      }
      for (let row = piece.firstRow; row < piece.firstRow + Math.max(count, 1); row++)
        if (piece.index !== start.index + 1 || row >= start.row) seen.push(`${piece.index} ${row}`);
    }
    expect(found.end.index > after.index || found.end.row > after.row).toBe(true);
    after = found.end;
  }
  const wanted: string[] = [];
  for (const [index, changes] of log.changes) {
    if (index <= start.index || index > through) continue;
    for (let row = index === start.index + 1 ? start.row : 0; row < (changes?.length ?? 1); row++)
      wanted.push(`${index} ${row}`);
  }
  expect(seen).toEqual(wanted);
}

export const startAt = (index: number, row = 0): RowPosition => ({ index: logIndex(index), row });
