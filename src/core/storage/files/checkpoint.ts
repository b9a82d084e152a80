import { assert, type Hasher, segmentId } from "../../base/mod.ts";
import { type FileHandle, type Files, verifyStored } from "../../ports/mod.ts";
import { isDifference } from "../pages/mod.ts";
import { SumsWriter, sumsChecksum } from "./base-sums.ts";
import { RecordFile } from "./checkpoint-file.ts";
import { LogPages, type VersionPlace } from "./log-pages.ts";
import { withPatch } from "./patch-file.ts";
import { withReserve } from "./reserve.ts";
import type { CheckpointCommand } from "./shapes.ts";
import { SyncingWriter } from "./syncing-writer.ts";

/** Consecutive pages are coalesced into writes of up to this size. */
const batchBytes = 1024 * 1024;

/**
 * Runs a checkpoint on the background thread, one at a time: copies pages from the log into the base file, sets its length, syncs
 * it, and saves the checkpoint record. Returns the file's size in bytes. After a crash, the next start completes or redoes it.
 * Throws FileError; the checkpoint may then be retried, unless a write or sync failed, which is fatal.
 *
 * The target index is saved first, because once copying starts, earlier snapshots are no longer intact. Whole pages are copied
 * unverified, because this process verified each when it wrote or recovered it. At the end, the page hashes must match the rolling
 * checksum.
 */
export function runCheckpoint(files: Files, dir: string, hasher: Hasher, command: CheckpointCommand): number {
  return withReserve(files, dir, () => copyToBase(files, dir, hasher, command));
}

function copyToBase(files: Files, dir: string, hasher: Hasher, command: CheckpointCommand): number {
  const opened = RecordFile.open(files, dir, hasher);
  verifyStored(opened.ok, "the checkpoint record is still whole");
  const recordFile = opened.value;
  try {
    const { index, term, entryChecksum, segment, position, pageSize, pageCount, checksum, base, membership, settings } =
      command;
    assert(recordFile.record.target <= index, "a checkpoint that was cut short is never followed by one to less");
    recordFile.save({ ...recordFile.record, target: index });
    if (command.patch !== undefined) withPatch({ files, dir, hasher }, command.patch, (patch) => patch.applyTo(base));
    copyPages(files, dir, hasher, command);
    verifyStored(sumsChecksum(files, dir, base, pageCount) === checksum, `the pages at ${index} are those of the log`);
    const at = { index, term, entryChecksum, segment, position };
    recordFile.save({ ...at, pageSize, pageCount, checksum, target: index, base, membership, settings });
    return pageCount * pageSize;
  } finally {
    recordFile.close();
  }
}

/** Copies the command's pages and their hashes to the base file, adjusts the length of both, and syncs them. */
function copyPages(files: Files, dir: string, hasher: Hasher, command: CheckpointCommand): void {
  const { pageSize, pageCount, pgnos } = command;
  const segments = new LogPages(files, dir, hasher);
  const base = files.open(`${dir}/${command.base}`, "create");
  const writer = new SyncingWriter(base);
  const sums = new SumsWriter(files, dir, hasher, command.base, pageSize);
  try {
    const batch = new Uint8Array(Math.max(batchBytes, pageSize));
    for (let row = 0; row < pgnos.length;) {
      const first = pgnos[row] ?? 1;
      let filled = 0;
      while (filled < batch.length && pgnos[row] === first + filled / pageSize) {
        const { rows, bytes } = readRun(command, row, segments, base, batch.subarray(filled));
        row += rows;
        filled += bytes;
      }
      const pages = batch.subarray(0, filled);
      sums.put(first, pages);
      writer.writeAt(pages, (first - 1) * pageSize);
    }
    if (base.sizeBytes() > pageCount * pageSize) base.truncate(pageCount * pageSize);
    verifyStored(base.sizeBytes() === pageCount * pageSize, "the log and the base hold every page of the database");
    sums.finish(pageCount);
    base.dataSync();
  } finally {
    base.close();
    sums.close();
    segments.close();
  }
}

/**
 * Reads the page whose rows in the plan start at `from`, plus any following whole pages that are consecutive in both
 * the base file and the log and fit into `into`. Returns the number of rows consumed and bytes read.
 */
function readRun(
  { pgnos, segments, positions, pageSize }: CheckpointCommand,
  from: number,
  log: LogPages,
  base: FileHandle,
  into: Uint8Array,
): { readonly rows: number; readonly bytes: number } {
  const pgno = pgnos[from] ?? 1;
  const placeOf = (row: number): VersionPlace => ({
    segment: segmentId(segments[row] ?? 0),
    position: positions[row] ?? 0,
  });
  const { segment, position } = placeOf(from);
  if (isDifference(position) || pgnos[from + 1] === pgno) {
    const chain: VersionPlace[] = [];
    while (pgnos[from + chain.length] === pgno) chain.push(placeOf(from + chain.length));
    log.restore(pgno, chain, base, into.subarray(0, pageSize));
    return { rows: chain.length, bytes: pageSize };
  }
  const follows = (nth: number): boolean =>
    pgnos[from + nth] === pgno + nth &&
    pgnos[from + nth + 1] !== pgno + nth &&
    segments[from + nth] === segment &&
    positions[from + nth] === position + nth * pageSize;
  let rows = 1;
  while (rows * pageSize < into.length && follows(rows)) rows++;
  log.read(segment, position, into.subarray(0, rows * pageSize));
  return { rows, bytes: rows * pageSize };
}
