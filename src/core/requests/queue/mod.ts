/** requests/queue: queued writes, sent to the leader in batches. */
export { BatchWriter } from "./batch-writer.ts";
export { checkQueued, isBarrier } from "./queue-check.ts";
export { QueuedWrites } from "./queued-writes.ts";
export { fitsBatch, runUnbatched } from "./unbatched-write.ts";
