/**
 * Finds the state of the database that a damaged directory can still supply, and tells its sound pages from the lost ones.
 *
 * A state is a base file with a run of log entries on top. Replaying is idempotent, so a run may begin before the checkpoint, which heals
 * pages that the checkpoint has lost. Each page has an expected hash, from the log or the base's hash file. A lost write can leave an old
 * page beside its old hash, so a state is only *proven* if the hashes add up to the rolling checksum of its last entry. Otherwise the
 * hash file may itself be the damage, so it only counts against pages that are blank.
 */
import { done, failed, type Hasher, type Outcome, present, segmentId, type Verified } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import {
  adoptReplacement,
  adoptSnapshot,
  checksumOf,
  databaseFile,
  initialRecord,
  markedIndex,
  RecordFile,
  recoverLog,
  renameBase,
  segmentPath,
  sumsNameOf,
} from "../files/mod.ts";
import { DraftFiles } from "../inspection/mod.ts";
import { applyRecord, type CheckpointRecord, type RecoveredLog, recordBytesMax, wordsOf } from "../log/mod.ts";
import { differenceMark, type EntryFrames, isDifference, pageHash } from "../pages/mod.ts";
import { databaseHeaderBytes, readDatabaseHeader } from "../work/mod.ts";
import type { DamagedPages } from "./damaged-trees.ts";
import { DamagedDisk, type LogRun, readRuns, unlessUnreadable } from "./log-runs.ts";

/** Each attempt reads the whole database. */
const laterRunsMax = 4;

export interface SalvagedState {
  readonly pages: DamagedPages;
  /** The last entry that the state includes, or null if that is unknown. */
  readonly index: number | null;
  /** Unix time of its last write, or null. */
  readonly timeMs: number | null;
  /** Lines for the report. */
  readonly findings: readonly string[];
  close(): void;
}

interface Candidate {
  readonly base: string;
  readonly frames: readonly EntryFrames[];
  readonly index: number | null;
  readonly shape: { readonly pageSize: number; readonly pageCount: number; readonly checksum: bigint | null };
}

/** Changes nothing. Fails for the format of a newer release, which would look like damage. Throws FileError. */
export function findState(files: Files, dir: string, hasher: Hasher): Outcome<SalvagedState> {
  const disk = new DamagedDisk(new DraftFiles(files), dir, hasher);
  const stored = unlessUnreadable(() => readRecord(disk));
  const { record, adopted } = stored?.ok === true ? stored.value : { record: initialRecord, adopted: done(null) };
  // The log before a snapshot looks complete, although the snapshot has later writes.
  const recovered = adopted.ok
    ? unlessUnreadable(() => recoverLog(new DraftFiles(disk.files), dir, hasher, record))
    : adopted;
  for (const read of [stored, recovered]) if (read?.ok === false && !("isDamage" in read)) return failed(read.error);
  const runs = readRuns(disk, record);
  const { candidate, pages } = choose(disk, candidatesOf(disk, record, runs));
  const { index, frames } = candidate;
  const marked = unlessUnreadable(() => markedIndex(disk)) ?? 0;
  const known = runs.reduce((max, { last }) => Math.max(max, last.index), Math.max(record.target, marked));
  const findings =
    index !== null && known > index
      ? [`missing: all writes after entry ${index}; the log went on at least to entry ${known}`]
      : doubtsAboutEnd(recovered);
  if (!pages.isProven)
    findings.push(
      "uncertain: checksums can't confirm that all pages belong to one state, so any row may be missing, corrupt, outdated or already deleted",
    );
  return done({ pages, index, timeMs: frames.at(-1)?.leaderTimeMs ?? null, findings, close: () => disk.close() });
}

/** `recovered` is what a starting node would make of the log, or null if it could not read it. */
function doubtsAboutEnd(recovered: Outcome<RecoveredLog> | null): string[] {
  const doubt = (reason = "a file is unreadable"): string[] => [
    `uncertain: there may have been later writes (${reason})`,
  ];
  if (recovered?.ok !== true) return doubt(recovered?.error.split(". ")[0]);
  return recovered.value.cut === null ? [] : doubt(`the log ends with ${recovered.value.cut}`);
}

/** `adopted` has an error if the last snapshot is unusable. The record is then the checkpoint before it. */
function readRecord(disk: DamagedDisk): Verified<{ record: CheckpointRecord; adopted: Verified<null> }> {
  const { files, dir, hasher } = disk;
  adoptReplacement(disk);
  const file = RecordFile.open(files, dir, hasher);
  if (!file.ok) return file;
  const adopted = adoptSnapshot(files, dir, hasher, file.value);
  renameBase(files, dir, file.value);
  file.value.close();
  return done({ record: file.value.record, adopted });
}

/** Returns the states to try, in the order of preference. */
function candidatesOf(disk: DamagedDisk, record: CheckpointRecord, runs: readonly LogRun[]): readonly Candidate[] {
  const names = disk.files.list(disk.dir);
  const image = names.findLast((name) => /^image-\d+\.sqlite$/.test(name));
  const base = names.includes(databaseFile) ? databaseFile : (image ?? databaseFile);
  const replaying = (all: readonly EntryFrames[], index: number): Candidate => {
    const frames = all.slice(
      Math.max(
        0,
        all.findLastIndex((entry) => entry.image !== null),
      ),
    );
    return {
      base: names.find((name) => name === frames[0]?.image) ?? base,
      frames,
      index,
      shape: all.at(-1) ?? record,
    };
  };
  const later = runs
    .filter(({ frames, last }) => frames.length > 0 && last.index > record.index)
    .slice(-laterRunsMax)
    .map(({ frames, last }) => replaying(frames, last.index))
    .reverse();
  const run = runs.findLast(({ meetsCheckpoint }) => meetsCheckpoint);
  const frames = run?.frames ?? [];
  const load = frames.findLast((entry) => entry.image !== null && entry.index > record.index);
  const lacksImage = load !== undefined && disk.sizeBytes(`${disk.dir}/${load.image}`) === 0;
  const index = lacksImage ? load.index - 1 : (run?.last.index ?? record.index);
  const usual = replaying(
    frames.filter((entry) => entry.index <= index),
    index,
  );
  const path = `${disk.dir}/${base}`;
  if (record.index > 0 || disk.sizeBytes(path) === 0) return [usual, ...later];
  // No record says which state the base file has.
  const header = readDatabaseHeader(disk.read(path, 0, new Uint8Array(databaseHeaderBytes)));
  const { pageSize } = header.ok ? header.value : record;
  const shape = { pageSize, pageCount: Math.floor(disk.sizeBytes(path) / pageSize), checksum: null };
  return [{ base, frames: [], index: null, shape }, ...later, ...(usual.frames.length > 0 ? [usual] : [])];
}

/** Returns the first state that is proven, or else the first one. */
function choose(disk: DamagedDisk, candidates: readonly Candidate[]): { candidate: Candidate; pages: DamagedPages } {
  const candidate = present(candidates[0], "there is a state to try");
  const first = { candidate, pages: verifiedPages(disk, candidate) };
  if (first.pages.isProven || candidates.length === 1) return first;
  const other = choose(disk, candidates.slice(1));
  return other.pages.isProven ? other : first;
}

function verifiedPages(disk: DamagedDisk, candidate: Candidate): DamagedPages {
  const { pageSize, pageCount, checksum } = candidate.shape;
  const replay = replayer(disk, candidate);
  const expected = new BigUint64Array(pageCount);
  disk.read(`${disk.dir}/${sumsNameOf(candidate.base)}`, 0, new Uint8Array(expected.buffer));
  const page = new Uint8Array(pageSize);
  const lost = new Set<number>();
  const disputed: number[] = [];
  let actualChecksum = 0n;
  for (let pgno = 1; pgno <= pageCount; pgno++) {
    const logged = replay(pgno, page);
    const wanted = logged ?? expected[pgno - 1];
    const actual = pageHash(disk.hasher, pgno, page);
    expected[pgno - 1] = wanted || actual;
    actualChecksum ^= actual;
    if (expected[pgno - 1] === actual) continue;
    lost.add(pgno);
    if (logged === null && page.some((byte) => byte !== page[0])) disputed.push(pgno);
  }
  const isExact = actualChecksum === checksum;
  if (isExact) lost.clear();
  const isProven = isExact || checksumOf(expected) === checksum;
  if (!isProven) for (const pgno of disputed) lost.delete(pgno);
  // The record may be older than the file.
  const storedCount = isProven ? 0 : Math.floor(disk.sizeBytes(`${disk.dir}/${candidate.base}`) / pageSize);
  return { pageSize, pageCount: Math.max(pageCount, storedCount), lost, isProven, reservedBytes: 0, readPage: replay };
}

/** Returns a function that reads a page. Its result is the hash that the log expects, or null for a page of the base file. */
function replayer(disk: DamagedDisk, candidate: Candidate): (pgno: number, into: Uint8Array) => bigint | null {
  const { pageSize } = candidate.shape;
  const chains = new Map<number, { readonly segment: number; readonly position: number }[]>();
  for (const { pgnos, segments, positions } of candidate.frames) {
    for (const [nth, pgno] of pgnos.entries()) {
      const place = { segment: segments[nth] ?? 0, position: positions[nth] ?? 0 };
      if (!isDifference(place.position) || !chains.has(pgno)) chains.set(pgno, []);
      chains.get(pgno)?.push(place);
    }
  }
  const record = new Uint8Array(recordBytesMax(pageSize));
  return (pgno, into) => {
    disk.read(`${disk.dir}/${candidate.base}`, (pgno - 1) * pageSize, into);
    let hash: bigint | null = null;
    for (const { segment, position } of chains.get(pgno) ?? []) {
      const path = segmentPath(disk.dir, segmentId(segment));
      hash = isDifference(position)
        ? applyRecord(wordsOf(disk.read(path, position - differenceMark, record)), wordsOf(into))
        : pageHash(disk.hasher, pgno, disk.read(path, position, into));
    }
    return hash;
  };
}
