/** sql/sqlite: SQLite's WASM build: bindings, VFS, connections, forbidden SQL. */
export * from "./api.ts";
export { namingRandomRowId, outOfMemory, ResultCode, tempIndex, transientDestructor } from "./codes.ts";
export { type Heap, wasmFunction } from "./heap.ts";
export { isInnerTable, ownerFinder, virtualTablesOf } from "./inner-tables.ts";
export type { BuiltIns, ExtensionLoader, LoaderServices, SqlitePorts } from "./instance-state.ts";
export { loadSqlite } from "./load.ts";
export { migrationsTable, ownTableContents, ownTables } from "./own-tables.ts";
export { pragmaRules } from "./pragma-rules.ts";
export { textRows, untrustedColumn } from "./text-rows.ts";
