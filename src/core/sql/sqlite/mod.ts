/** sql/sqlite: SQLite's instances, connections and statements, and the SQL that clients may not run. */
export {
  type GrowthCheck,
  type Heap,
  isTransientCode,
  NoMemoryError,
  namingRandomRowId,
  nestedCacheBytes,
  outOfMemory,
  type PageStore,
  ResultCode,
  type ScratchDisk,
  type SharedMemory,
  type SnapshotStore,
  SqliteCrash,
  type SqlResult,
  StatementAborted,
  type Tenant,
  type TransactionStore,
  tempIndex,
  transientDestructor,
  UnusableConnection,
  type WritablePageStore,
  wasmFunction,
} from "../bindings/mod.ts";
export * from "./api.ts";
export { ownerFinder, type VirtualTable, virtualTablesOf } from "./inner-tables.ts";
export type { BuiltIns, ExtensionLoader, LoaderServices, SqlitePorts } from "./instance-state.ts";
export { loadSqlite } from "./load.ts";
export { migrationsTable, ownTableContents, ownTables } from "./own-tables.ts";
export { pragmaRules } from "./pragma-rules.ts";
export { textRows, untrustedColumn } from "./text-rows.ts";
