import { memoryShare } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { NodeOptions } from "../../consensus/node/mod.ts";
import type { RaftOptions } from "../../consensus/raft/mod.ts";
import { cancelTokensMax } from "../../storage/work/mod.ts";

/** Sizes without a flag. Tests use smaller ones. */
export interface NodeSizes {
  /** Size of a log segment: large enough to last, small enough to be filled with zeros quickly. */
  readonly segmentBytes: number;
  /** Bytes of log that are kept after a checkpoint for slow followers. */
  readonly keptBytesMax: number;
  /** Bytes of log after which a checkpoint begins at once. */
  readonly logBytesMax: number;
  /** One group runs while the previous one is synced. More would only wait in the engine's queue. */
  readonly groupsInFlightMax: number;
  /** See `WriteOptions`. Smaller groups may run on the main thread, where nothing runs beside them. */
  readonly earlyGroupRequestsMin: number;
  readonly groupRequestsMax: number;
  readonly groupBytesMax: number;
  /** Memory for committed entries that one slow follower of the log has not taken. */
  readonly followerBytesMax: number;
  /** Number of short writes in a row after which the main thread asks for a write lease (`InlineWrites`). */
  readonly leaseAfterWrites: number;
  /** Time after which the leader stops recording row changes if nobody has asked for them. */
  readonly captureIdleMsMax: number;
  /** The same if a webhook has a position in them. */
  readonly webhookIdleMsMax: number;
}

const hourMs = 3_600_000;

/** Without a flag, a log segment has at most this share of the disk's free space. */
const segmentShareMax = 1 / 256;
const segmentBytesMost = 16 * 1024 * 1024;
const segmentBytesLeast = 1024 * 1024;

/** Returns the sizes of a node whose disk has `freeBytes` left. Those of the log follow from its segments. */
export function nodeSizes({ logSegmentBytes }: Pick<Config, "logSegmentBytes">, freeBytes: number): NodeSizes {
  const segmentBytes = logSegmentBytes ?? affordableSegment(freeBytes);
  return {
    segmentBytes,
    keptBytesMax: 4 * segmentBytes,
    logBytesMax: 8 * segmentBytes,
    groupsInFlightMax: 2,
    earlyGroupRequestsMin: 20,
    groupRequestsMax: 512,
    groupBytesMax: 4 * 1024 * 1024,
    followerBytesMax: 16 * 1024 * 1024,
    leaseAfterWrites: 32,
    captureIdleMsMax: hourMs,
    webhookIdleMsMax: 24 * hourMs,
  };
}

/** Returns a power of two, so that it seldom changes: spare segments of another size are replaced. */
function affordableSegment(freeBytes: number): number {
  let segmentBytes = segmentBytesMost;
  while (segmentBytes > segmentBytesLeast && segmentBytes > freeBytes * segmentShareMax) segmentBytes /= 2;
  return segmentBytes;
}

/** Memory for bodies that wait for the writer, as a multiple of the largest body. */
const queueBodiesMax = 2;

/** Number of elections for which a write waits until its outcome is known. */
const fateElections = 4;

/** Returns a node's limits, from its settings if they have them. */
export function nodeOptions(
  config: Config,
  raft: RaftOptions,
  { groupsInFlightMax, earlyGroupRequestsMin, groupRequestsMax, groupBytesMax, logBytesMax }: NodeSizes,
): NodeOptions {
  return {
    raft,
    writes: {
      groupsInFlightMax,
      earlyGroupRequestsMin,
      groupRequestsMax,
      groupBytesMax,
      queueRequestsMax: cancelTokensMax,
      queueBytesMax: queueBodiesMax * config.httpBodyBytesMax,
      // As in rqlite, 0 and negative values mean no limit.
      enqueueTimeoutMs: config.applyTimeoutMs > 0 ? config.applyTimeoutMs : Number.POSITIVE_INFINITY,
      outcomeWaitMsMax: fateElections * (config.heartbeatTimeoutMs + config.electionTimeoutMs),
    },
    checkpoints: {
      entries: config.checkpointEntries,
      logBytes: config.checkpointLogBytes,
      logBytesMax,
    },
  };
}

/** More than the window of entries that are on their way to one follower. */
const sentEntriesBytesMax = 32 * 1024 * 1024;
const entriesBytesLeast = 2 * 1024 * 1024;
/** Memory for the newest changes of rows, and for older ones that clients read. */
const recentRowsBytesMost = 32 * 1024 * 1024;
const readRowsBytesMost = 8 * 1024 * 1024;
const rowsBytesLeast = 1024 * 1024;

/** Returns the limits for entries that other nodes and followers of the log take from memory. */
export function replicationLimits(
  { checkpointEntries, memoryBytesMax, changeBytesMax, unsentChangeBytesMax }: Config,
  { followerBytesMax }: Pick<NodeSizes, "followerBytesMax">,
) {
  return {
    checkpointEntries,
    followerBytesMax: memoryShare(memoryBytesMax, followerBytesMax, Math.min(entriesBytesLeast, followerBytesMax)),
    cacheBytesMax: memoryShare(memoryBytesMax, sentEntriesBytesMax, entriesBytesLeast),
    rows: {
      archiveBytesMax: changeBytesMax,
      neededBytesMax: unsentChangeBytesMax,
      recentBytesMax: memoryShare(memoryBytesMax, recentRowsBytesMost, rowsBytesLeast),
      blockBytesMax: memoryShare(memoryBytesMax, readRowsBytesMost, rowsBytesLeast),
    },
  };
}

/** Readers that may be started because all others are stuck. */
const extraReadersMax = 16;
/** Memory of a node for each of them. A reader with a text of 8 MB takes 120 MB, of which `-sql-memory-max` counts a fifth. */
const extraReaderBytes = 192 * 1024 * 1024;
/**
 * Memory below which a node runs no SQL on its main thread. Each instance of SQLite
 * takes 15 MB.
 */
const smallNodeBytes = 256 * 1024 * 1024;
/** Memory below which a node starts no extra readers, so that long reads hold up others. */
const tinyNodeBytes = 192 * 1024 * 1024;

/** Returns whether the main thread runs short statements itself. They are quicker there than in another thread. */
export const runsInline = ({ memoryBytesMax }: Config): boolean => memoryBytesMax >= smallNodeBytes;

/** Returns the number of readers at the start and the largest number. */
export function poolLimits({ readers, readOnlyConnectionsMax, memoryBytesMax }: Config) {
  const fitting = Math.floor((memoryBytesMax - smallNodeBytes) / extraReaderBytes);
  const extraMax = memoryBytesMax < tinyNodeBytes ? 0 : Math.max(1, Math.min(extraReadersMax, fitting));
  const connectionsMax = readOnlyConnectionsMax === 0 ? Number.POSITIVE_INFINITY : readOnlyConnectionsMax;
  return { readersMin: readers, readersMax: Math.max(readers, Math.min(readers + extraMax, connectionsMax)) };
}

/** Returns the settings that every thread with SQL needs. */
export function threadSettings({ dataFolder, foreignKeys, slowQueryMs, statementBounds }: Config) {
  return {
    folder: dataFolder,
    foreignKeys,
    slowMs: slowQueryMs > 0 ? slowQueryMs : Number.POSITIVE_INFINITY,
    bounds: statementBounds,
  };
}
