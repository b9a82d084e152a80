/** requests/forwarding: sends requests to the leader, and retries them across leader changes. */

export { type BatchSender, decodeQueued, withRules, withSenders } from "./batch-senders.ts";
export { Forwarder } from "./forwarder.ts";
export { type ForwardingHost, LeaderClient } from "./leader-client.ts";
export { type CaptureReply, leaseRefusal, notAuthorized } from "./leader-replies.ts";
export { callLeader, type LeaderResult } from "./leader-retry.ts";
export { LeaderWatch } from "./leader-watch.ts";
export { StatementForwarder } from "./statement-forwarder.ts";
