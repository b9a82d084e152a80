import { dataPaths, type LogIndex, logIndex, type SegmentId, segmentId } from "../../base/mod.ts";

export const { databaseFile, checkpointFile, hardStateFile, truncationFile, snapshotFile, receiptsFile } = dataPaths;
export const { commitMarkFile, logDir, changesDir } = dataPaths;
/** In the log's directory: where the log began at the last clean stop, if that is before the checkpoint. */
export const logStartFile = "start";
/** Placeholder that reserves disk space. It is deleted to free that space when the disk is full. */
export const reserveFile = "reserve";
/** Marker file: the log has used up the reserve. */
export const spentReserveFile = "reserve-spent";
/** Spill file for the pages of a transaction that is too big for memory. Not needed after a restart. */
export const pendingFile = "pending.tmp";
/** The inline writer's spill file. */
export const inlinePendingFile = "pending-quick.tmp";

export const segmentPath = (dir: string, id: SegmentId): string => `${logDir(dir)}/${String(id).padStart(16, "0")}.log`;

/** Extracts the segment IDs from a directory listing, ascending. */
export const segmentIdsOf = (names: readonly string[]): SegmentId[] =>
  names.filter((name) => /^\d{16}\.log$/.test(name)).map((name) => segmentId(Number(name.slice(0, 16))));

export const sparePath = (dir: string, number: number): string => `${logDir(dir)}/spare-${number}`;

/** Extracts the numbers of the spare segments from a directory listing. */
export const spareNumbersOf = (names: readonly string[]): number[] =>
  names.filter((name) => /^spare-\d+$/.test(name)).map((name) => Number(name.slice("spare-".length)));

/** `first`: all changes from this entry on are in this file or in later ones. */
export const rowFilePath = (dir: string, first: LogIndex): string =>
  `${changesDir(dir)}/${first.toString(16).padStart(16, "0")}.rows`;

/** Extracts the first log index of each archive file from a sorted directory listing. */
export const rowFilesOf = (names: readonly string[]): LogIndex[] =>
  names
    .filter((name) => /^[\da-f]{16}\.rows$/.test(name))
    .map((name) => logIndex(Number.parseInt(name.slice(0, 16), 16)));
