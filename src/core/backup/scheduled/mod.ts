/** backup/scheduled: periodic backups, and restoring one into a new cluster; loaded only if configured. */
export { BackupSource } from "./backup-source.ts";
export { unpacked } from "./body-streams.ts";
export type { Origin } from "./descent.ts";
export { type BackupPlan, parseBackupPlan, parseRestorePlan } from "./plans.ts";
export { type CheckedFile, type Receiver, Restore, type RestoredNode, type RestoreSource } from "./restore.ts";
export { ScheduledBackup } from "./scheduled-backup.ts";
export { checkBackupStart } from "./start-check.ts";
export { type BackedUpState, openBackup, StoredBackups } from "./stored-backups.ts";
