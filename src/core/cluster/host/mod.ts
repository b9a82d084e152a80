/** cluster/host: drives one node's state machine, turning its effects into I/O and I/O completions into events. */
export { apiUrlOf } from "./api-url.ts";
export { type HostFailure, NodeHost, type NodeHostOptions, type NodeThreads } from "./node-host.ts";
export { type NodeSizes, nodeSizes } from "./node-limits.ts";
export type { OtherReaders } from "./open-store.ts";
export { type RaftSettings, raftSettings } from "./raft-settings.ts";
export { readRecovery, recordRecovery } from "./recovery-record.ts";
