/** requests/queue: queued writes, sent to the leader in batches. */
export { BatchWriter } from "./batch-writer.ts";
export { runKeyed } from "./keyed-write.ts";
export { checkQueued, isBarrier } from "./queue-check.ts";
export { QueuedWrites } from "./queued-writes.ts";
