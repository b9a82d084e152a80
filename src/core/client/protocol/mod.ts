/** client/protocol: the parts of an HTTP client that the library, the shell and the console share. */
export { noLeader } from "../../base/protocol/mod.ts";
export { KeySlots, keyParameter, type Once, renewalsMax, sendIdempotent, withKey } from "./idempotency.ts";
export { linesOf } from "./lines.ts";
export { backoffMs, nextNode, retryMs, withDatabase } from "./routing.ts";
