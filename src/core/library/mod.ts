/** library: a database embedded in the application's process. */

export type {
  AuthFunction,
  BatchResult,
  BatchStatement,
  CallOptions,
  CallParameters,
  Change,
  ChangeEvent,
  ChangesOptions,
  CopyStatus,
  Database,
  DatabaseError,
  DatabaseInfo,
  Databases,
  Execution,
  ImportData,
  ImportOptions,
  ImportResult,
  Lease,
  LeaseOptions,
  Limits,
  LockOptions,
  Outbox,
  OutboxStatus,
  ReadLevel,
  RejectedWrite,
  RemoteOptions,
  Row,
  Sql,
  SqlParameters,
  SqlTemplate,
  TokenChanges,
  TokenInfo,
  TokenOptions,
  Tokens,
  Transaction,
  TransactionMode,
} from "../client/mod.ts";
export type {
  AggregateOptions,
  FunctionCall,
  FunctionOptions,
  FunctionRegistry,
  SqlInput,
  SqlValue,
} from "../sql/extensions/mod.ts";
export type { NodeOptions } from "./node-options.ts";
export { createOpen, type DirCalls, type Open } from "./open-database.ts";
export type { OpenOptions } from "./open-options.ts";
export { optionName } from "./option-flags.ts";
