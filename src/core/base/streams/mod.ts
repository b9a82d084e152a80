/** base/streams: body streams with backpressure and cancellation. */

export { Conditions } from "./conditions.ts";
export { Deferred } from "./deferred.ts";
export { gather } from "./gather.ts";
export { beginsAsGzip, gzip } from "./gzip.ts";
export { interleave } from "./interleave.ts";
export { peek, pulled } from "./peek.ts";
export { reported } from "./reported.ts";
export { RetryableBody } from "./retryable-body.ts";
export { SerialQueue } from "./serial-queue.ts";
export { type StopSignal, StopSwitch } from "./stop-switch.ts";
export { type HeldMemory, StreamBody } from "./stream-body.ts";
export { streamOf } from "./stream-of.ts";
