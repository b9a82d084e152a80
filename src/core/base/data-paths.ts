/** The lasting parts of a data directory. They are here because the main thread needs their names without loading `storage/files`. */

/** The database at the last checkpoint. */
export const databaseFile = "db.sqlite";
export const checkpointFile = "checkpoint";
export const hardStateFile = "hard-state";
/** Records a truncation of the log in progress. */
export const truncationFile = "truncation";
/** Records an installed snapshot, until a checkpoint record supersedes it. */
export const snapshotFile = "snapshot";
/** Records a database of another history, which replaces all data at the next start. */
export const replacementFile = "replacement";
/** The database that the last replacement has displaced, without `.sqlite`. */
export const replacedName = "replaced";
export const receiptsFile = "receipts";
/** Records how much of the log is known to be committed. */
export const commitMarkFile = "committed";
/** The files that hold data, beside those in `logDir` and `changesDir`. */
export const dataFiles = [
  databaseFile,
  "db.sums",
  checkpointFile,
  snapshotFile,
  truncationFile,
  receiptsFile,
  commitMarkFile,
];
export const logDir = (dir: string): string => `${dir}/log`;

/** Directory of the archived row changes (`RowArchive`). Missing or empty while change capture is off. */
export const changesDir = (dir: string): string => `${dir}/changes`;

/** Directory with the damaged data of a node that never votes, until the node has a new copy. */
export const damagedDir = (dir: string): string => `${dir}/damaged`;

/** Exists while `damagedDir` holds what the node itself has moved there. Otherwise that directory may be an operator's. */
export const setAsideMark = (dir: string): string => `${dir}/raft/set-aside`;
