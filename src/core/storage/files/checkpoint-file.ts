import {
  assert,
  damaged,
  dataPaths,
  done,
  failed,
  type Hasher,
  logIndex,
  segmentId,
  term,
  type Verified,
} from "../../base/mod.ts";
import { clearFiles, DamageError, type Files, verifyStored } from "../../ports/mod.ts";
import {
  type CheckpointRecord,
  decodeCheckpointRecord,
  encodeCheckpointRecord,
  encodeHardState,
  SlotKind,
} from "../log/mod.ts";
import { sumsChecksum, sumsNameOf } from "./base-sums.ts";
import { type Disk, type Patch, withPatch } from "./patch-file.ts";
import { checkpointFile, databaseFile, hardStateFile, snapshotFile } from "./paths.ts";
import type { SnapshotShape } from "./shapes.ts";
import { SlotFile } from "./slot-file.ts";

/** Page size of a database without pages. */
const emptyPageSize = 4096;

/** The record before the first checkpoint: an empty database, and a log that starts at its first entry. */
export const initialRecord: CheckpointRecord = {
  index: logIndex(0),
  term: term(0),
  entryChecksum: 0n,
  segment: segmentId(0),
  position: 0,
  pageSize: emptyPageSize,
  pageCount: 0,
  checksum: 0n,
  target: logIndex(0),
  base: databaseFile,
  membership: null,
  settings: null,
};

/** The file with the checkpoint record. Only the thread that runs a checkpoint writes it. */
export class RecordFile {
  readonly #slots: SlotFile;
  #record: CheckpointRecord;

  private constructor(slots: SlotFile, record: CheckpointRecord) {
    this.#slots = slots;
    this.#record = record;
  }

  /** The error says why the record is unusable. Throws FileError. */
  static open(files: Files, dir: string, hasher: Hasher): Verified<RecordFile> {
    const slots = SlotFile.open(files, dir, checkpointFile, SlotKind.checkpoint, hasher);
    if (!slots.ok) return slots;
    const { payload } = slots.value;
    const record = payload === null ? done(initialRecord) : decodeCheckpointRecord(payload);
    if (record.ok) return done(new RecordFile(slots.value, record.value));
    slots.value.close();
    return failed(`the file ${checkpointFile} ${record.error}`);
  }

  get record(): CheckpointRecord {
    return this.#record;
  }

  /** Saves the record durably. */
  save(record: CheckpointRecord): void {
    this.#slots.save(encodeCheckpointRecord(record));
    this.#record = record;
  }

  close(): void {
    this.#slots.close();
  }
}

/**
 * Durably records that an image has replaced the database and that the log starts after it. This record has its own
 * file, because the background thread may be writing the old database's checkpoint record. Throws FileError.
 */
export function saveSnapshot(files: Files, dir: string, hasher: Hasher, record: CheckpointRecord): void {
  const slots = SlotFile.open(files, dir, snapshotFile, SlotKind.snapshot, hasher);
  verifyStored(slots.ok, "the snapshot record is still whole");
  slots.value.save(encodeCheckpointRecord(record));
  slots.value.close();
}

/** At startup, adopts a snapshot that was installed after the last checkpoint. The error says why its record is unusable. */
export function adoptSnapshot(files: Files, dir: string, hasher: Hasher, file: RecordFile): Verified<null> {
  if (!files.exists(`${dir}/${snapshotFile}`)) return done(null);
  const slots = SlotFile.open(files, dir, snapshotFile, SlotKind.snapshot, hasher);
  if (!slots.ok) return slots;
  const { payload } = slots.value;
  slots.value.close();
  const snapshot = payload === null ? done(null) : decodeCheckpointRecord(payload);
  if (!snapshot.ok) return failed(`the file ${snapshotFile} ${snapshot.error}`);
  const { value } = snapshot;
  if (value === null || value.index <= file.record.index) return done(null);
  const isPatch = dataPaths.isPatchName(value.base);
  const applied = isPatch ? applyPatch({ files, dir, hasher }, file, value.base) : done(null);
  if (!applied.ok) return applied;
  // A later checkpoint may already have changed the image.
  const target = logIndex(Math.max(value.target, file.record.target));
  file.save({ ...value, target, base: isPatch ? databaseFile : value.base });
  return done(null);
}

/** Applies a patch to the last checkpoint's base file, which is `db.sqlite` afterwards. The error says why that is impossible. */
function applyPatch(disk: Disk, file: RecordFile, name: string): Verified<null> {
  renameBase(disk.files, disk.dir, file);
  if (!disk.files.exists(`${disk.dir}/${databaseFile}`)) return damaged(`${databaseFile} is missing`);
  return unlessPatchDamaged(disk, name, (patch) => {
    patch.applyTo(databaseFile);
    return null;
  });
}

function unlessPatchDamaged<T>(disk: Disk, name: string, use: (patch: Patch) => T): Verified<T> {
  try {
    return done(withPatch(disk, name, use));
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    return damaged(`the file ${name}, which has the newest pages, is corrupt or missing`);
  }
}

/** Returns the record of the last completed checkpoint, without writing anything. Only the thread that runs checkpoints may ask. */
export function lastCheckpoint({ files, dir, hasher }: Disk): CheckpointRecord {
  const payload = SlotFile.read(files, `${dir}/${checkpointFile}`, SlotKind.checkpoint, hasher);
  const record = payload === null ? null : decodeCheckpointRecord(payload);
  return record?.ok === true ? record.value : initialRecord;
}

/**
 * Renames the last checkpoint's image to `db.sqlite` and updates the record, resuming an interrupted attempt if
 * necessary. No thread may be reading, because threads open base files by name. Throws FileError.
 */
export function renameBase(files: Files, dir: string, file: RecordFile): void {
  const { record } = file;
  if (record.base === databaseFile) return;
  const path = `${dir}/${record.base}`;
  const sumsPath = `${dir}/${sumsNameOf(record.base)}`;
  // The hashes of the old database don't apply to the new one.
  if (files.exists(path) && !files.exists(sumsPath)) files.remove(`${dir}/${sumsNameOf(databaseFile)}`);
  if (files.exists(path)) files.rename(path, `${dir}/${databaseFile}`);
  if (files.exists(sumsPath)) files.rename(sumsPath, `${dir}/${sumsNameOf(databaseFile)}`);
  files.syncDir(dir);
  file.save({ ...record, base: databaseFile });
}

const { replacementFile } = dataPaths;

/**
 * Makes the next start replace all data with the image `file`, whose `snapshot` may have a lower index and term than the log. The record
 * that this writes is the commit point: while it exists, every start discards the log and makes the image the checkpoint, which can be
 * repeated after any interruption. Throws FileError.
 */
export function stageReplacement(disk: Disk, snapshot: SnapshotShape, file: string): void {
  const logStart = { entryChecksum: 0n, segment: segmentId(0), position: 0 };
  const record = { ...snapshot, ...logStart, target: snapshot.index, base: file };
  replaceSlots(disk, replacementFile, SlotKind.checkpoint, encodeCheckpointRecord(record));
}

/** Adopts a staged replacement, if there is one. No other thread may use the directory. Throws FileError. */
export function adoptReplacement(disk: Disk): void {
  const { files, dir, hasher } = disk;
  const path = `${dir}/${replacementFile}`;
  const payload = SlotFile.read(files, path, SlotKind.checkpoint, hasher);
  if (payload === null) return;
  const record = decodeCheckpointRecord(payload);
  if (!record.ok) return;
  const { pageCount, checksum, term } = record.value;
  const base = dataPaths.imageNameOf(record.value.base);
  if (base !== record.value.base) patchIntoImage(disk, record.value, base);
  // A release that doesn't know the record deletes the image, and goes on with the old data.
  if (files.exists(`${dir}/${base}`) && sumsChecksum(files, dir, base, pageCount) === checksum) {
    // The process that staged the record may have been killed before it synced the directory.
    files.syncDir(dir);
    clearFiles(files, dir, ["log", "spare", "checkpoint"], "delete");
    replaceSlots(disk, hardStateFile, SlotKind.hardState, encodeHardState({ term, votedFor: null }));
    replaceSlots(disk, checkpointFile, SlotKind.checkpoint, encodeCheckpointRecord({ ...record.value, base }));
  }
  files.remove(path);
  files.syncDir(dir);
}

/** Turns the database and a replacement's patch into the replacement's image, resuming an interrupted attempt if necessary. */
function patchIntoImage(disk: Disk, { base: name, checksum }: CheckpointRecord, image: string): void {
  const { files, dir, hasher } = disk;
  if (!files.exists(`${dir}/${name}`)) return;
  if (!files.exists(`${dir}/${image}`)) {
    const file = RecordFile.open(files, dir, hasher);
    if (!file.ok) return;
    renameBase(files, dir, file.value);
    file.value.close();
    // The old data may be destroyed only once the replacement's record is durable.
    files.syncDir(dir);
    const applied = unlessPatchDamaged(disk, name, (patch) => {
      // A release that doesn't know the record may have changed the database since.
      const fits = patch.checksumOver(databaseFile) === checksum;
      if (fits) patch.applyTo(databaseFile);
      return fits;
    });
    if (!applied.ok || !applied.value) return;
    files.rename(`${dir}/${databaseFile}`, `${dir}/${image}`);
    files.syncDir(dir);
  }
  const sums = `${dir}/${sumsNameOf(databaseFile)}`;
  if (files.exists(sums)) files.rename(sums, `${dir}/${sumsNameOf(image)}`);
}

/** Atomically and durably replaces a slot file, whatever it contains. */
function replaceSlots(
  { files, dir, hasher }: Disk,
  name: string,
  kind: SlotKind,
  payload: Uint8Array<ArrayBuffer>,
): void {
  const scratch = `${name}.new`;
  files.remove(`${dir}/${scratch}`);
  const slots = SlotFile.open(files, dir, scratch, kind, hasher);
  assert(slots.ok, "a new file is not damaged");
  try {
    slots.value.save(payload);
  } finally {
    slots.value.close();
  }
  files.rename(`${dir}/${scratch}`, `${dir}/${name}`);
  files.syncDir(dir);
}
