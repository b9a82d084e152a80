/** backup/log: continuous backup to a backup replica in Litestream's format; loaded only if configured. */
export { BackupClock, liesInFuture } from "./backup-clock.ts";
export { Lineage } from "./lineage.ts";
export { LogShipper, type ShippedNode, type ShippingOptions } from "./log-shipper.ts";
export { type PastDatabase, type PastFailure, withPastDatabase } from "./past-reader.ts";
export { BackupReplica } from "./replica.ts";
export { noFilesError } from "./replica-plan.ts";
export { ReplicaReader } from "./replica-reader.ts";
export { ReplicaSource } from "./replica-source.ts";
export { RestoreProgress } from "./restore-progress.ts";
export { parseRestoreTarget, type RestoreTarget } from "./restore-target.ts";
export { checkReplicaStart, checkStore } from "./start-check.ts";
export type { RestoreAgain, Standby } from "./takeover.ts";
