/**
 * Replaces all data of a directory with a database of another history, whose index and term may be lower than the log's.
 *
 * The running node only stages the replacement: it writes a record that names a synced image. That record is the commit point. While it
 * exists, every start discards the log and makes the image the checkpoint, which can be repeated after any interruption.
 */
import { assert, dataPaths, type Hasher, segmentId } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { decodeCheckpointRecord, encodeCheckpointRecord, encodeHardState, SlotKind } from "../log/mod.ts";
import { sumsChecksum } from "./base-sums.ts";
import { changesDir, checkpointFile, hardStateFile, logDir } from "./paths.ts";
import type { SnapshotShape } from "./shapes.ts";
import { SlotFile } from "./slot-file.ts";

type Disk = { readonly files: Files; readonly dir: string; readonly hasher: Hasher };

const { replacementFile, dataFiles } = dataPaths;

/** Makes the next start adopt the image `file`, which has the pages of `snapshot`. Throws FileError. */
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
  const { base, pageCount, checksum, term } = record.value;
  // A release that doesn't know the record deletes the image, and goes on with the old data.
  if (files.exists(`${dir}/${base}`) && sumsChecksum(files, dir, base, pageCount) === checksum) {
    // The process that staged the record may have been killed before it synced the directory.
    files.syncDir(dir);
    for (const inner of [logDir(dir), changesDir(dir)].filter((one) => files.exists(one))) {
      for (const name of files.list(inner)) files.remove(`${inner}/${name}`);
      files.syncDir(inner);
    }
    for (const name of dataFiles) files.remove(`${dir}/${name}`);
    replaceSlots(disk, hardStateFile, SlotKind.hardState, encodeHardState({ term, votedFor: null }));
    replaceSlots(disk, checkpointFile, SlotKind.checkpoint, payload);
  }
  files.remove(path);
  files.syncDir(dir);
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
