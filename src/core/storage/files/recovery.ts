import { damaged, done, failed, freeIfLong, type Hasher, type SegmentId, type Verified } from "../../base/mod.ts";
import { FileError, type FileHandle, type Files, unlessDiskFull, verifyStored } from "../../ports/mod.ts";
import {
  type CheckpointRecord,
  decodeCheckpointRecord,
  decodeSegmentHeader,
  decodeTruncation,
  encodeCheckpointRecord,
  encodeEndMark,
  encodeTruncation,
  entryHeaderBytes,
  type LogEnd,
  LogRecovery,
  type NewestSegment,
  possibleEntryPositions,
  type RecoveredLog,
  repairAdvice,
  SlotKind,
  segmentHeaderBytes,
  settingsOf,
  type Truncation,
} from "../log/mod.ts";
import { pageHash } from "../pages/mod.ts";
import { isGone } from "./file-pages.ts";
import { databaseFile, logDir, logStartFile, segmentIdsOf, segmentPath, truncationFile } from "./paths.ts";
import { SlotFile } from "./slot-file.ts";

type Disk = { readonly files: Files; readonly dir: string; readonly hasher: Hasher };
const isTruncation = (saved: object | null): saved is Truncation => saved !== null && "index" in saved;

/** Reads whole segments, one at a time, into a reused buffer. */
class SegmentReader {
  readonly #files: Files;
  readonly #dir: string;
  #buffer = new Uint8Array(0);
  #lastId = 0;
  #lastBytes = 0;

  constructor(files: Files, dir: string) {
    this.#files = files;
    this.#dir = dir;
  }

  /** Returns the bytes of the segment. They are valid until the next read. */
  read(id: SegmentId, bytesMax = Number.POSITIVE_INFINITY): Uint8Array<ArrayBuffer> {
    if (id === this.#lastId) return this.#buffer.subarray(0, this.#lastBytes);
    using handle = this.#files.open(segmentPath(this.#dir, id), "read");
    const sizeBytes = Math.min(handle.sizeBytes(), bytesMax);
    if (this.#buffer.length < sizeBytes) this.#buffer = new Uint8Array(sizeBytes);
    this.#lastBytes = handle.readAt(this.#buffer.subarray(0, sizeBytes), 0);
    this.#lastId = id;
    return this.#buffer.subarray(0, this.#lastBytes);
  }

  close(): void {
    freeIfLong(this.#buffer);
  }
}

/**
 * Recovers the log, after completing a truncation that was in progress. The error says why the node must not start;
 * nothing was changed then. Throws FileError.
 */
export function recoverLog(
  files: Files,
  dir: string,
  hasher: Hasher,
  record: CheckpointRecord,
): Verified<RecoveredLog> {
  // Create the file now if it is missing, because a truncation must also work on a full disk.
  const slots = SlotFile.open(files, dir, truncationFile, SlotKind.truncation, hasher);
  if (!slots.ok) return { ...slots, error: `${slots.error}. ${repairAdvice}` };
  const { payload } = slots.value;
  const truncation = payload === null ? done(null) : decodeTruncation(payload);
  if (!truncation.ok) return failed(`the file ${truncationFile} ${truncation.error}`);
  const saved = truncation.value;
  const log = recoverEntries(files, dir, hasher, record, saved);
  if (log.ok && (isTruncation(saved) || (log.value.end.position > 0 && log.value.end.segment !== saved?.segment)))
    slots.value.save(encodeTruncation(newestAt(files, dir, log.value.end)));
  slots.value.close();
  return log;
}

/** A log, and the point after which it begins. */
export interface StartedLog {
  readonly start: CheckpointRecord;
  readonly log: RecoveredLog;
}

/** Records where the kept entries begin, or with null that there are none. A full disk costs only those entries. Throws FileError. */
export function saveLogStart({ files, dir, hasher }: Disk, start: CheckpointRecord | null): void {
  files.remove(`${logDir(dir)}/${logStartFile}`);
  if (start === null) return;
  const save = (): void => {
    const slots = SlotFile.open(files, logDir(dir), logStartFile, SlotKind.logStart, hasher);
    verifyStored(slots.ok, "a new file is whole");
    try {
      slots.value.save(encodeCheckpointRecord(start));
    } finally {
      slots.value.close();
    }
  };
  unlessDiskFull(save, () => undefined);
}

/**
 * Extends a recovered log backwards by the entries that checkpoints have kept for lagging followers and guests.
 *
 * This node doesn't need them, so the saved start is only a hint. It may be outdated by a crash, or by a release that doesn't know it. The
 * entries are taken only if all are intact, if their hash chain leads to the checkpoint, and if a checkpoint would still keep them, which
 * rules out a load or an erasure among them. Otherwise the log begins at the checkpoint, and a node that lags gets a snapshot.
 */
export function withKeptEntries(disk: Disk, record: CheckpointRecord, live: RecoveredLog): StartedLog {
  const kept = readKeptEntries(disk, record);
  if (kept === null) return { start: record, log: live };
  const { entries } = kept.log;
  entries.pushAll(live.entries.columns);
  const memberships = [...kept.log.memberships, ...live.memberships];
  const settings = [...kept.log.settings, ...live.settings];
  return { start: kept.start, log: { ...live, entries, memberships, settings } };
}

function readKeptEntries(disk: Disk, record: CheckpointRecord): StartedLog | null {
  const { files, dir, hasher } = disk;
  const reader = new SegmentReader(files, dir);
  try {
    const payload = SlotFile.read(files, `${logDir(dir)}/${logStartFile}`, SlotKind.logStart, hasher);
    const start = payload && decodeCheckpointRecord(payload);
    if (!start?.ok) return null;
    const erasure = (record.settings && settingsOf(record.settings).erasure) ?? 0;
    if (start.value.index < erasure || start.value.index >= record.index) return null;
    return scanKeptEntries(disk, reader, start.value, record);
  } catch (error) {
    if (error instanceof FileError) return null;
    throw error;
  } finally {
    reader.close();
  }
}

function scanKeptEntries(
  { files, dir, hasher }: Disk,
  reader: SegmentReader,
  start: CheckpointRecord,
  record: CheckpointRecord,
): StartedLog | null {
  const ids = segmentIdsOf(files.list(logDir(dir))).filter((id) => id >= start.segment && id <= record.segment);
  if (start.position > 0 && ids[0] !== start.segment) return null;
  const recovery = new LogRecovery(start, hasher, (pgno, bytes) => pageHash(hasher, pgno, bytes), record, "kept");
  for (const id of ids) {
    const bytes = id === record.segment ? reader.read(id, record.position) : reader.read(id);
    if (!recovery.scan(id, bytes, false).ok) return null;
  }
  const log = recovery.finish();
  const { index, entryChecksum } = log.entries.last;
  return index === record.index && entryChecksum === record.entryChecksum ? { start, log } : null;
}

/** Describes the segment in which the log ends. Its size is 0 if it has no header yet, and perhaps no file. */
export function newestAt(files: Files, dir: string, { segment, position }: LogEnd): NewestSegment {
  return { segment, sizeBytes: position === 0 ? 0 : (sizeOf(files, segmentPath(dir, segment)) ?? 0) };
}

/** Durably records a truncation that is about to begin, or else the newest segment. Throws FileError. */
export function saveLogEnd({ files, dir, hasher }: Disk, state: Truncation | NewestSegment): void {
  const slots = SlotFile.open(files, dir, truncationFile, SlotKind.truncation, hasher);
  verifyStored(slots.ok, "the truncation record is still whole");
  slots.value.save(encodeTruncation(state));
  slots.value.close();
}

/**
 * Recovers the entries after the checkpoint and clears everything after the log's end. `saved` is the content of the
 * truncation file. The error says why the node must not start; nothing was changed then. Throws FileError.
 */
function recoverEntries(
  files: Files,
  dir: string,
  hasher: Hasher,
  record: CheckpointRecord,
  saved: Truncation | NewestSegment | null,
): Verified<RecoveredLog> {
  const truncation = isTruncation(saved) ? saved : null;
  const ids = segmentIdsOf(files.list(logDir(dir))).filter((id) => id >= record.segment);
  if (record.position > 0 && ids[0] !== record.segment)
    return damaged(
      `segment ${record.segment} of the log, where the checkpoint ends, is missing. Nothing was changed. ${repairAdvice}`,
    );
  const reader = new SegmentReader(files, dir);
  const recovery = new LogRecovery(record, hasher, (pgno, bytes) => pageHash(hasher, pgno, bytes), truncation);
  const lastId = truncation === null ? ids.at(-1) : truncation.segment;
  for (const id of ids) {
    if (lastId === undefined || id > lastId) break;
    const scanned = recovery.scan(id, reader.read(id), id === lastId);
    if (!scanned.ok) return scanned;
  }
  const log = recovery.finish();
  if (truncation !== null && log.entries.lastIndex !== truncation.index)
    return damaged(
      `the log was to be cut after entry ${truncation.index}, but ends at entry ${log.entries.lastIndex}. Nothing was changed. ${repairAdvice}`,
    );
  if (saved !== null && "sizeBytes" in saved && saved.segment >= record.segment) {
    const isBlank = log.end.segment === saved.segment && log.end.position === 0;
    if ((isBlank ? 0 : (sizeOf(files, segmentPath(dir, saved.segment)) ?? 0)) < saved.sizeBytes)
      return damaged(
        `segment ${saved.segment} of the log, which has its newest entries, is missing or incomplete. Nothing was changed. ${repairAdvice}`,
      );
  }
  const trusted = checkDir(files, dir, record, log);
  if (!trusted.ok) return trusted;
  // A killed process may have deleted segments without syncing the directory, and they could reappear after a power loss.
  files.syncDir(logDir(dir));
  const { end, entries } = log;
  const tail = end.position === 0 ? new Uint8Array(0) : reader.read(end.segment).subarray(end.position);
  clearAfterEnd(files, dir, hasher, end, entries.last, tail);
  return done(log);
}

/** Checks that the files that the checkpoint record and the log refer to exist, and that none is ahead of the log. */
function checkDir(files: Files, dir: string, record: CheckpointRecord, log: RecoveredLog): Verified<null> {
  const { lastIndex } = log.entries;
  if (lastIndex < record.target) {
    const ends = `the log ends at entry ${lastIndex}, but entry ${record.target} was committed before`;
    return damaged(`${ends}: its end is damaged or missing. Nothing was changed. ${repairAdvice}`);
  }
  const sizeBytes = sizeOf(files, `${dir}/${databaseFile}`);
  if (record.index === 0 && record.target === 0) {
    if (sizeBytes !== null && sizeBytes > 0)
      return damaged(
        `${databaseFile} exists, but has no checkpoint record: load it through the API instead. Nothing was changed. ${repairAdvice}`,
      );
  } else if (sizeBytes === null || (record.target === record.index && sizeBytes < record.pageCount * record.pageSize))
    return damaged(
      `${databaseFile} is shorter than its checkpoint says, or missing. Nothing was changed. ${repairAdvice}`,
    );
  for (const { image } of log.frames) {
    if (image !== null && isGone(files, `${dir}/${image}`))
      return damaged(`the file ${image}, which the log refers to, is missing. Nothing was changed. ${repairAdvice}`);
  }
  return done(null);
}

function sizeOf(files: Files, path: string): number | null {
  if (isGone(files, path)) return null;
  const handle = files.open(path, "read");
  const sizeBytes = handle.sizeBytes();
  handle.close();
  return sizeBytes;
}

/**
 * Clears everything after the log's end. Deletes later segments, last first and syncing each deletion, so that an interruption
 * still looks like a torn write. Then overwrites anything after the end that looks like an entry, and writes the end mark.
 *
 * `last` is the end of the last entry, which may be in the previous segment. `tail` is the rest of the segment. Throws FileError.
 */
export function clearAfterEnd(
  files: Files,
  dir: string,
  hasher: Hasher,
  { segment, position }: LogEnd,
  last: LogEnd,
  tail: Uint8Array,
): void {
  for (const id of segmentIdsOf(files.list(logDir(dir))).reverse()) {
    if (id < segment || (id === segment && position > 0)) break;
    files.remove(segmentPath(dir, id));
    files.syncDir(logDir(dir));
  }
  const marked = position > 0 ? { segment, position } : last;
  if (marked.position === 0) return;
  const view = new DataView(tail.buffer, tail.byteOffset, tail.byteLength);
  const handle = files.open(segmentPath(dir, marked.segment), "write");
  const blank = new Uint8Array(entryHeaderBytes);
  for (const at of possibleEntryPositions(view, segment, 0)) handle.writeAt(blank, position + at);
  // This also syncs the entries before the end. A killed process may have left them in the operating system's cache
  // only, and the mark, like any entry, implies that everything before it is on disk.
  handle.dataSync();
  markEnd(handle, hasher, marked);
  handle.dataSync();
  handle.close();
}

/** Writes the end mark if it fits. Otherwise the segment is full, and the next segment serves the same purpose. */
export function markEnd(handle: FileHandle, hasher: Hasher, { segment, position }: LogEnd): void {
  const start = new Uint8Array(segmentHeaderBytes);
  handle.readAt(start, 0);
  const header = decodeSegmentHeader(start, segment, hasher);
  verifyStored(typeof header === "object", `segment ${segment} of the log has a header`);
  if (position + entryHeaderBytes <= handle.sizeBytes())
    handle.writeAt(encodeEndMark(segment, position, header.salt, hasher), position);
}
