import { type MemorySizes, memoryShare } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { NodeOptions } from "../../consensus/node/mod.ts";
import type { RaftOptions } from "../../consensus/raft/mod.ts";
import type { LongWriteSizes } from "../../requests/local/mod.ts";
import { cancelTokensMax } from "../../storage/work/mod.ts";

/** Tuning parameters that have no flag. Tests use smaller values. */
export interface NodeSizes {
  /** Size of a log segment: large enough to roll over rarely, small enough to be zero-filled quickly. */
  readonly segmentBytes: number;
  /** The size of the reserve file, if it is not that of a segment. */
  readonly reserveBytes?: number;
  /** Bytes of log that are kept after a checkpoint for slow followers. */
  readonly keptBytesMax: number;
  /** Log bytes that trigger a checkpoint immediately. */
  readonly logBytesMax: number;
  /** One group runs while the previous one is synced. More would only wait in the engine's queue. */
  readonly groupsInFlightMax: number;
  /** See `WriteOptions`. Smaller groups may run inline, where nothing overlaps with them. */
  readonly earlyGroupRequestsMin: number;
  readonly groupRequestsMax: number;
  readonly groupBytesMax: number;
  /** Memory for the backlog of one slow subscriber to the committed log. */
  readonly followerBytesMax: number;
  /** Number of consecutive short writes after which the main thread requests a write lease (`InlineWrites`). */
  readonly leaseAfterWrites: number;
  /** The leader stops capturing row changes if nobody has asked for them for this long. */
  readonly captureIdleMsMax: number;
  /** The same limit while a webhook has a saved position. */
  readonly webhookIdleMsMax: number;
  /** Interval at which the node checks whether it is idle and can give memory back (`IdleMemory`). */
  readonly idleCheckMs: number;
  readonly longWrites: LongWriteSizes;
  /** Replaces the usual number of rows that a sweep in the background changes. */
  readonly sweepRowsMax?: number;
  /** Replaces some of the sizes that follow from the node's memory. */
  readonly memory?: Partial<MemorySizes>;
}

const hourMs = 3_600_000;

/** By default, a log segment takes at most this fraction of the disk's free space. */
const segmentShareMax = 1 / 256;
const segmentBytesMost = 16 * 1024 * 1024;
const segmentBytesLeast = 1024 * 1024;

/** Returns the sizes for a node whose disk has `freeBytes` left. The log's limits scale with the segment size. */
export function nodeSizes({ logSegmentBytes }: Pick<Config, "logSegmentBytes">, freeBytes: number): NodeSizes {
  const segmentBytes = logSegmentBytes ?? affordableSegment(freeBytes);
  return {
    segmentBytes,
    // It doesn't shrink with the segments of a small disk, because btrfs needs several megabytes even to rename a file.
    ...(logSegmentBytes === null && { reserveBytes: segmentBytesMost }),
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
    idleCheckMs: 10_000,
    longWrites: { yieldAfterMs: 100, pieceBytes: 1024 * 1024 },
  };
}

/** Returns a power of two, so that the size rarely changes: spare segments of another size have to be replaced. */
function affordableSegment(freeBytes: number): number {
  let segmentBytes = segmentBytesMost;
  while (segmentBytes > segmentBytesLeast && segmentBytes > freeBytes * segmentShareMax) segmentBytes /= 2;
  return segmentBytes;
}

/** Memory for bodies that wait for the writer, as a multiple of the largest body. */
const queueBodiesMax = 2;

/** A write orphaned by lost leadership waits about this many elections for its outcome. */
const outcomeWaitElections = 4;

/** Derives the options of `ClusterNode` from the flags and sizes. */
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
      outcomeWaitMsMax: outcomeWaitElections * (config.heartbeatTimeoutMs + config.electionTimeoutMs),
    },
    checkpoints: {
      entries: config.checkpointEntries,
      logBytes: config.checkpointLogBytes,
      logBytesMax,
    },
  };
}

/** Larger than Raft's window of entries in flight to one follower. */
const sentEntriesBytesMax = 32 * 1024 * 1024;
const entriesBytesLeast = 2 * 1024 * 1024;
/** Memory for the latest row changes, and for older ones that clients are reading. */
const recentRowsBytesMost = 32 * 1024 * 1024;
const readRowsBytesMost = 8 * 1024 * 1024;
const rowsBytesLeast = 1024 * 1024;

/** Returns the memory limits for entries cached for followers and for log subscribers. */
export function replicationLimits(
  { checkpointEntries, memoryBytesMax, changeBytesMax, unsentChangeBytesMax }: Config,
  { followerBytesMax, logBytesMax }: Pick<NodeSizes, "followerBytesMax" | "logBytesMax">,
) {
  return {
    checkpointEntries,
    logBytesMax,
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

/** A reader holds about 24 descriptors: its event loop, spares and the log's segments. The rest is left to other threads and clients. */
const filesPerReader = 36;

/** Returns the initial and the maximum number of reader threads. */
export function poolLimits({ readers, readOnlyConnectionsMax, memoryPlan }: Config, openFilesMax = Infinity) {
  const connectionsMax = readOnlyConnectionsMax === 0 ? Number.POSITIVE_INFINITY : readOnlyConnectionsMax;
  const readersMax = Math.min(
    readers + memoryPlan.extraReadersMax,
    connectionsMax,
    Math.floor(openFilesMax / filesPerReader),
  );
  return { readersMin: readers, readersMax: Math.max(readers, readersMax) };
}

/** Returns the settings that every thread with SQL needs. */
export function threadSettings({
  dataDir,
  foreignKeys,
  slowQueryMs,
  statementBounds,
  requestKeysKeepMs,
  dbTimeoutMs,
}: Config) {
  return {
    keysKeepMs: requestKeysKeepMs,
    defaultTimeoutMs: dbTimeoutMs,
    dir: dataDir,
    foreignKeys,
    slowMs: slowQueryMs > 0 ? slowQueryMs : Number.POSITIVE_INFINITY,
    bounds: statementBounds,
  };
}
