/** Name prefix of the staging tables that hold a large import until it commits. Change streams omit these tables. */
export const waitingPrefix = "_quolite_import_";
