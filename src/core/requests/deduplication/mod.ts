/** requests/deduplication: applies a write exactly once, however often a follower or one of our clients sends it. */
export { AutomaticKeys } from "./automatic-keys.ts";
export { type IdempotentResult, IdempotentWrites } from "./idempotent-writes.ts";
export { RecentWrites } from "./recent-writes.ts";
