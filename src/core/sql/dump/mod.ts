/** sql/dump: dumps a database as SQL, and loads such dumps. */
export { abandonedDump, DumpLoad } from "./dump-load.ts";
export { createLeasesSql, keepLeases, leasesIn, nextLeaseIdSql, noLeases } from "./kept-leases.ts";
export { MigrationHistory } from "./migration-history.ts";
export { beginsAsDump } from "./script-summary.ts";
export { SqlDump } from "./sql-dump.ts";
