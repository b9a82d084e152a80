import {
  assert,
  damaged,
  done,
  failed,
  type Hasher,
  type Term,
  term as termOf,
  type Verified,
} from "../../base/mod.ts";
import type { Clock, Entropy, Files } from "../../ports/mod.ts";
import {
  type CheckpointRecord,
  decodeHardState,
  type HardState,
  type RecoveredLog,
  repairAdvice,
  SlotKind,
  segmentBytesMax,
} from "../log/mod.ts";
import { checksumOf, ensureSums, hashPages, sumsChecksum, writeSums } from "./base-sums.ts";
import { adoptReplacement, adoptSnapshot, RecordFile, renameBase } from "./checkpoint-file.ts";
import { databaseFile, hardStateFile, logDir } from "./paths.ts";
import { recoverLog } from "./recovery.ts";
import { freeDiskSpace, withReserve } from "./reserve.ts";
import { SlotFile } from "./slot-file.ts";

export interface StorageOptions {
  readonly files: Files;
  /** The data directory. Created if it is missing. */
  readonly dir: string;
  readonly hasher: Hasher;
  /** Provides the leader's time for entries. */
  readonly clock: Clock;
  /** Provides the segments' salts. */
  readonly entropy: Entropy;
  /** Size of a log segment. 16 MiB except in tests. */
  readonly segmentBytes: number;
  /** Maximum bytes of entries retained in the log after a checkpoint. */
  readonly keptBytesMax: number;
  /** Memory limit for a transaction's dirty pages. The excess spills to a file. */
  readonly transactionBytes: number;
  /** If absent, a transaction may change any number of pages. */
  readonly memory?: { readonly sizes: { readonly transactionPagesMax: number } };
  /** Requests a preallocated segment (`makeSpare`), to be passed to `addSpare` when ready. Any method of `Storage` may call this. */
  readonly wantSpare: (path: string, sizeBytes: number) => void;
  /** Requests a checkpoint soon, because the disk is nearly full. */
  readonly wantCheckpoint: () => void;
}

export interface OpenedDir {
  readonly record: CheckpointRecord;
  readonly log: RecoveredLog;
  readonly hardStateSlots: SlotFile;
  readonly hardState: HardState;
}

type DirOptions = Pick<StorageOptions, "files" | "dir" | "hasher" | "segmentBytes">;

/** Opens or creates the data directory and recovers its log. The error says why the node must not start, and what to do. */
export function openDir(options: DirOptions): Verified<OpenedDir> {
  return withReserve(options.files, options.dir, () => recoverDir(options), freeDiskSpace);
}

function recoverDir(options: DirOptions): Verified<OpenedDir> {
  const { files, dir, hasher, segmentBytes } = options;
  assert(segmentBytes <= segmentBytesMax, "a segment's positions fit into 32 bits");
  for (const path of [dir, logDir(dir), `${dir}/raft`]) files.makeDir(path);
  adoptReplacement(options);
  const recordFile = RecordFile.open(files, dir, hasher);
  if (!recordFile.ok) return { ...recordFile, error: `${dir}: ${recordFile.error}. ${repairAdvice}` };
  const slots = SlotFile.open(files, dir, hardStateFile, SlotKind.hardState, hasher);
  if (!slots.ok) return { ...slots, error: `${dir}: ${slots.error}. ${repairAdvice}` };
  const adopted = adoptSnapshot(files, dir, hasher, recordFile.value);
  if (!adopted.ok) return { ...adopted, error: `${dir}: ${adopted.error}. ${repairAdvice}` };
  renameBase(files, dir, recordFile.value);
  const { record } = recordFile.value;
  recordFile.value.close();
  const log = recoverLog(files, dir, hasher, record);
  if (!log.ok) return { ...log, error: `${dir}: ${log.error}` };
  const hardState = hardStateOf(slots.value, log.value.entries.last.term);
  if (!hardState.ok) return { ...hardState, error: `${dir}: ${hardState.error}. ${repairAdvice}` };
  if (!files.exists(`${dir}/${databaseFile}`)) files.open(`${dir}/${databaseFile}`, "create").close();
  const sound = repairSums(files, dir, hasher, record);
  if (!sound.ok) return { ...sound, error: `${dir}: ${sound.error}` };
  // A stored image may lack its hash file.
  for (const { image, pageSize } of log.value.frames)
    if (image !== null) ensureSums(files, dir, hasher, image, pageSize);
  files.syncDir(dir);
  return done({ record, log: log.value, hardStateSlots: slots.value, hardState: hardState.value });
}

/**
 * Verifies the database against its checksum, and rebuilds the hash file if that doesn't match. After an interrupted checkpoint
 * this is impossible, but the affected pages are then read from the log. The error means that the database is corrupt.
 */
function repairSums(files: Files, dir: string, hasher: Hasher, record: CheckpointRecord): Verified<null> {
  const { index, target, pageSize, pageCount, checksum } = record;
  if (target !== index) {
    ensureSums(files, dir, hasher, databaseFile, pageSize);
    return done(null);
  }
  if (sumsChecksum(files, dir, databaseFile, pageCount) === checksum) return done(null);
  const hashes = hashPages(files, dir, hasher, { base: databaseFile, pageSize, pageCount });
  if (checksumOf(hashes) !== checksum)
    return damaged(`${databaseFile} is corrupt. Nothing was changed. ${repairAdvice}`);
  writeSums(files, dir, databaseFile, hashes);
  return done(null);
}

/** The error means that the hard state is damaged, or older than the log. */
function hardStateOf(slots: SlotFile, lastTerm: Term): Verified<HardState> {
  const { payload } = slots;
  const state: Verified<HardState> =
    payload === null ? done({ term: termOf(0), votedFor: null }) : decodeHardState(payload);
  if (!state.ok) return failed(`the file ${hardStateFile} ${state.error}`);
  if (state.value.term < lastTerm)
    return damaged(`the file ${hardStateFile} is older than the log: its term is below ${lastTerm}`);
  return state;
}
