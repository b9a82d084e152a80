/** Every memory size at which a node changes its behaviour. docs/reference/limits.md describes the effects. */

const mebibyte = 1024 * 1024;
/** The memory that an idle node uses. */
const programBytes = 112 * mebibyte;
/** Above this much memory, a node's limits stop growing. */
const amplyBytes = 2048 * mebibyte;

/**
 * Scales a limit to the node's memory. The result is `most` from 2 GiB up. Below that it shrinks in proportion to the memory left after
 * `programBytes`, but never below `least`.
 */
export function memoryShare(nodeBytes: number, most: number, least: number): number {
  const left = Math.min(1, (nodeBytes - programBytes) / (amplyBytes - programBytes));
  return Math.max(least, Math.floor(most * left));
}

/** Sizes of caches and buffers in each thread that runs SQL. */
export interface MemorySizes {
  /** Whether the node has less than 256 MiB, which is too little for a second instance of SQLite in a thread. */
  readonly isSmall: boolean;
  /** Page cache of a connection that writes. */
  readonly writerCacheBytes: number;
  /** Page cache of a connection that reads. Null: SQLite's own size, 16 MiB. */
  readonly readerCacheBytes: number | null;
  /** The larger cache of one connection per reader, within `readerSoftHeapBytes`. 0 for none. */
  readonly readerScanBytes: number;
  /** Page cache for short reads, in the main thread and in each serving thread. A miss makes a point read 20 % slower. */
  readonly shortCacheBytes: number;
  /** Parsed schemas of named databases, per pool of connections. A tenant with 30 tables takes about 200 KiB. 0 for none. */
  readonly schemaCacheBytes: number;
  /** Soft heap limit of an instance, above which its page caches stop growing. Null for no limit. */
  readonly softHeapBytes: number | null;
  /** Soft heap limit of a reader. It always has one, because each of its sessions has its own page caches. */
  readonly readerSoftHeapBytes: number;
  /** Memory that the sessions of a reader may keep, besides their changes. */
  readonly sessionBytes: number;
  /** Connections that a thread keeps for its next sessions. */
  readonly idleSessionsMax: number;
  /** The fraction of the shared SQL memory limit that sessions may hold on top of `sessionBytes`. */
  readonly sessionShare: number;
  /** Maximum size of the captured row changes that a session may pass to the engine. */
  readonly sessionRowBytesMax: number;
  /** Memory for dirty pages: of the writer's transaction, or of all of a reader's sessions together. The excess spills to files. */
  readonly transactionBytes: number;
  /** Pages that one transaction may change, or that may accumulate after a pinned snapshot. Every thread has to index them. */
  readonly transactionPagesMax: number;
  /** Memory for SQLite's temporary files. The excess spills to disk. */
  readonly temporaryBytes: number;
  /** Memory of the writer's instance that is not charged to the shared limit. Ordinary statements need less. */
  readonly writerFreeBytes: number;
  /** The same for other instances. */
  readonly readerFreeBytes: number;
  /** An instance that grows beyond this is replaced. On a small node, a 2 MB statement is enough for that. */
  readonly keptBytes: number;
  /** Maximum concurrent streamed responses per reader. Each needs its own connection. */
  readonly longAnswersMax: number;
  /** Once the results of a group of writes reach this size, requests that could return large results are postponed. */
  readonly groupResultBytes: number;
  /** Size of a streamed result's chunks after the first. A client that stops reading holds about ten of them. */
  readonly streamChunkBytes: number;
  /** While memory is short, the main thread collects garbage whenever a reader has sent it this much. */
  readonly receivedBytesPerCollection: number;
}

/** Returns the sizes for a node with this much memory. Caches reach their maximum at 2 GiB. */
export function memorySizes(nodeBytes: number): MemorySizes {
  const part = (divisor: number, least: number, most: number): number =>
    Math.min(most * mebibyte, Math.max(least * mebibyte, Math.floor(nodeBytes / divisor)));
  const isSmall = nodeBytes < 256 * mebibyte;
  return {
    isSmall,
    writerCacheBytes: part(32, 4, 16),
    readerCacheBytes: nodeBytes >= 1024 * mebibyte ? null : part(64, 2, 16),
    readerScanBytes: nodeBytes > 1536 * mebibyte ? 52 * mebibyte : 0,
    shortCacheBytes: part(64, 4, 16),
    schemaCacheBytes: isSmall ? 0 : part(64, 4, 24),
    softHeapBytes: nodeBytes >= 1024 * mebibyte ? null : part(12, 10, 128),
    readerSoftHeapBytes: part(12, 10, 64),
    sessionBytes: part(10, 13, 96),
    idleSessionsMax: isSmall ? 0 : Math.min(64, Math.floor(nodeBytes / (32 * mebibyte))),
    sessionShare: nodeBytes > 3072 * mebibyte ? 0.9 : 0.25,
    sessionRowBytesMax: Math.min(64, Math.max(12, Math.floor(nodeBytes / mebibyte / 5) - 13)) * mebibyte,
    transactionBytes: part(32, 4, 64),
    transactionPagesMax: Math.floor(Math.max(nodeBytes - 68 * mebibyte, 60 * mebibyte) / 520),
    temporaryBytes: part(128, 1, 8),
    writerFreeBytes: part(4, 48, 192),
    readerFreeBytes: part(8, 32, 96),
    keptBytes: isSmall ? 28.5 * mebibyte : Number.POSITIVE_INFINITY,
    groupResultBytes: part(512, 1 / 4, 2),
    streamChunkBytes: part(4096, 1 / 32, 1 / 4),
    receivedBytesPerCollection: nodeBytes > 128 * mebibyte ? Number.POSITIVE_INFINITY : 2 * mebibyte,
    longAnswersMax: Math.min(32, Math.max(4, Math.floor(nodeBytes / (64 * mebibyte)))),
  };
}

/** What a node does with the memory that it has. */
export interface MemoryPlan {
  readonly sizes: MemorySizes;
  /** Whether short statements run on the main thread, which is faster but needs another SQLite instance of 15 MB. */
  readonly runsInline: boolean;
  /** Limit for the default number of reader threads. */
  readonly readersMax: number;
  /** Readers that start when all others are stuck. One with an 8 MB string takes 120 MB, of which `-sql-memory-max` counts a fifth. */
  readonly extraReadersMax: number;
  readonly allowsServingThreads: boolean;
  /** Limit for `-http-threads=-1`. */
  readonly servingThreads: number;
  /** Whether `-http-header-max` has a lower default, because the long headers of many clients would fill the memory. */
  readonly hasShortHeaders: boolean;
  /** The program itself takes 64 MiB, and a quarter of the rest is for parsing. */
  readonly parseBytesMax: number;
  /** Memory for responses that clients are not reading. */
  readonly unsentBytesMax: number;
  /** Memory for received bytes that wait to be parsed. */
  readonly unparsedBytesMax: number;
  /** The size that `MemoryGuard` keeps the process under, or null. Several budgets together can fill a container of under 1 GiB. */
  readonly guardedBytes: number | null;
  /** Whether scheduled and continuous backups share one file thread, which saves 10 MB but lets a hung disk stop both. */
  readonly sharesBackupThread: boolean;
  /** Whether Node and Deno run with small heaps, and with an allocator that returns freed memory. */
  readonly isV8Lean: boolean;
  /** The executable's settings for JavaScriptCore. */
  readonly jscSettings: "tiny" | "lean" | "small" | "ample";
}

/**
 * `systemBytes` is the size beyond which the system kills or throttles the process, `processBytes` what the process may use (`-memory-max`), and
 * `runtimeBytes` the part of that which the runtime itself takes.
 */
export function planMemory(systemBytes: number, processBytes = systemBytes, runtimeBytes = 0): MemoryPlan {
  const nodeBytes = processBytes - runtimeBytes;
  const [system, whole, node] = [systemBytes / mebibyte, processBytes / mebibyte, nodeBytes / mebibyte];
  return {
    runsInline: node >= 256,
    readersMax: node < 2048 ? Math.max(1, Math.floor(node / 128)) : Number.POSITIVE_INFINITY,
    extraReadersMax: node < 192 ? 0 : Math.max(1, Math.min(16, Math.floor((node - 256) / 192))),
    allowsServingThreads: whole >= 512,
    servingThreads: whole < 1024 ? 0 : Math.min(8, Math.floor(whole / 512)),
    hasShortHeaders: node < 256,
    parseBytesMax: (nodeBytes - 64 * mebibyte) / 4,
    unsentBytesMax: Math.max(12 * mebibyte, (nodeBytes - 80 * mebibyte) / 4),
    unparsedBytesMax: memoryShare(nodeBytes, 256 * mebibyte, 6 * mebibyte),
    guardedBytes: whole < 512 ? processBytes : system < 1024 ? systemBytes : null,
    sharesBackupThread: node <= 128,
    isV8Lean: system < 512,
    jscSettings: system < 128 ? "tiny" : system < 192 ? "lean" : system < 256 ? "small" : "ample",
    sizes: memorySizes(nodeBytes),
  };
}
