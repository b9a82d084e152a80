/** sql/bindings: the boundary to SQLite's WASM build: its exports, codes and memory, the C library's imports, and the VFS. */

export { CSystem } from "./c-system.ts";
export { CacheGrowth } from "./cache-growth.ts";
export { CacheMethods } from "./cache-methods.ts";
export {
  Action,
  configPageCache,
  DatabaseConfig,
  FunctionFlag,
  isShortageCode,
  isTransientCode,
  LimitId,
  namingRandomRowId,
  OpenFlag,
  outOfMemory,
  preparePersistent,
  ResultCode,
  statusAllocations,
  statusAutoIndexRows,
  statusCacheBytes,
  statusMemoryBytes,
  statusPreparations,
  statusRuns,
  statusScanSteps,
  statusSchemaBytes,
  statusStatementBytes,
  statusVmSteps,
  tempIndex,
  transientDestructor,
  Verdict,
  writeTransaction,
} from "./codes.ts";
export { NoMemoryError, SqliteCrash, StatementAborted, UnusableConnection } from "./crashes.ts";
export {
  type Caller,
  type DrawnValues,
  Heap,
  ScratchBuffer,
  type SqlResult,
  stackBytes,
  wasmFunction,
} from "./heap.ts";
export { PageFile, ReaderFile, ScanFile, WriterFile } from "./page-file.ts";
export {
  blobFlag,
  ConnectionField,
  counterAt,
  flagsOf,
  integerFlag,
  integerOf,
  isAutocommit,
  lengthOf,
  nullFlag,
  realFlag,
  startOf,
  textFlag,
  valueAt,
} from "./private-fields.ts";
export { nestedCacheBytes, ScanCaches } from "./scan-cache.ts";
export type { GrowthCheck, SharedMemory } from "./shared-memory.ts";
export type { PageStore, ScratchDisk, SnapshotStore, Tenant, TransactionStore, WritablePageStore } from "./stores.ts";
export { Vfs, type VfsPorts } from "./vfs.ts";
export type { WasmExports } from "./wasm-exports.ts";
export { WasmMemory } from "./wasm-memory.ts";
