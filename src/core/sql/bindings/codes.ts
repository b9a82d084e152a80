/** The SQLite result codes that this module returns or checks (sqlite.org/rescode.html). */
export const ResultCode = {
  ok: 0,
  error: 1,
  busy: 5,
  noMemory: 7,
  readOnly: 8,
  interrupt: 9,
  ioError: 10,
  corrupt: 11,
  notFound: 12,
  full: 13,
  cantOpen: 14,
  schema: 17,
  constraint: 19,
  auth: 23,
  row: 100,
  done: 101,
  ioErrorRead: 10 | (1 << 8),
  ioErrorShortRead: 10 | (2 << 8),
  ioErrorWrite: 10 | (3 << 8),
  ioErrorTruncate: 10 | (6 << 8),
  ioErrorFileSize: 10 | (7 << 8),
  ioErrorUnlock: 10 | (8 << 8),
  ioErrorLock: 10 | (15 << 8),
  ioErrorClose: 10 | (16 << 8),
} as const;

const shortageCodes: readonly number[] = [ResultCode.noMemory, ResultCode.ioError, ResultCode.full];
const transientCodes: readonly number[] = [...shortageCodes, ResultCode.busy, ResultCode.interrupt];

export const isShortageCode = (code: number): boolean => shortageCodes.includes(code & 0xff);

/** Whether an error comes from a limit or a shortage, so that the same statement may succeed later on the same data. */
export const isTransientCode = (code: number): boolean => transientCodes.includes(code & 0xff);

export const FunctionFlag = {
  /** `SQLITE_UTF8 | SQLITE_INNOCUOUS`, as SQLite's own functions have. */
  builtIn: 0x20_0001,
  /** `SQLITE_DETERMINISTIC`: the function may be used anywhere in a schema. */
  deterministic: 0x800,
} as const;

/** `SQLITE_OPEN_*`. */
export const OpenFlag = {
  readWrite: 0x2,
  create: 0x4,
  mainDatabase: 0x100,
  temporaryDatabase: 0x200,
  transientDatabase: 0x400,
  mainJournal: 0x800,
  temporaryJournal: 0x1000,
  subJournal: 0x2000,
} as const;

/** `SQLITE_DBCONFIG_*`. */
export const DatabaseConfig = {
  lookaside: 1001,
  foreignKeys: 1002,
  triggers: 1003,
  dqsInDml: 1013,
  dqsInDdl: 1014,
  views: 1015,
} as const;

/** `SQLITE_CONFIG_PAGECACHE`. */
export const configPageCache = 7;

/** `SQLITE_LIMIT_*`. */
export const LimitId = { length: 0, sqlLength: 1, expressionDepth: 3, attached: 7 } as const;

/** `SQLITE_DBSTATUS_SCHEMA_USED` and `SQLITE_DBSTATUS_STMT_USED`. */
export const statusSchemaBytes = 2;
export const statusStatementBytes = 3;
/** `SQLITE_STATUS_MEMORY_USED`. */
export const statusMemoryBytes = 0;
/** `SQLITE_STMTSTATUS_FULLSCAN_STEP`. */
export const statusScanSteps = 1;
/** `SQLITE_STMTSTATUS_AUTOINDEX`. */
export const statusAutoIndexRows = 3;
/** `SQLITE_STMTSTATUS_VM_STEP`. */
export const statusVmSteps = 4;
/** `SQLITE_STMTSTATUS_REPREPARE`. */
export const statusPreparations = 5;
/** `SQLITE_STMTSTATUS_RUN`. */
export const statusRuns = 6;

/** `SQLITE_PREPARE_PERSISTENT`: the statement will be kept. */
export const preparePersistent = 1;

/** `SQLITE_TRANSIENT`: SQLite copies the bound bytes before the call returns. */
export const transientDestructor = -1;

/** Return values of the authorizer. `ignore` turns a PRAGMA into a no-op. */
export const Verdict = { ok: 0, deny: 1, ignore: 2 } as const;
export type Verdict = (typeof Verdict)[keyof typeof Verdict];

/** The authorizer actions that this module handles (sqlite.org/c3ref/c_alter_table.html). */
export const Action = {
  createIndex: 1,
  createTable: 2,
  createTempIndex: 3,
  createTempTable: 4,
  delete: 9,
  dropTable: 11,
  insert: 18,
  pragma: 19,
  read: 20,
  select: 21,
  transaction: 22,
  update: 23,
  attach: 24,
  detach: 25,
  alterTable: 26,
  analyze: 28,
  call: 31,
  savepoint: 32,
  recursive: 33,
} as const;

/** SQLite's message, with the flag that sets the limit. */
export const outOfMemory = "out of memory (-sql-memory-max)";
/** `SQLITE_STATUS_MALLOC_COUNT`. */
export const statusAllocations = 9;
/** `SQLITE_DBSTATUS_CACHE_USED`. */
export const statusCacheBytes = 1;

/** Explains SQLite's error for a table with libSQL's option `RANDOM ROWID`. Other messages stay as they are. */
export const namingRandomRowId = (message: string): string =>
  message.replace(
    /near "ROWID": syntax error$/i,
    "$&: libSQL's RANDOM ROWID is not supported. Create the table without it, and insert abs(random()) as the ID if you need that",
  );

/** `SQLITE_FCNTL_COMMIT_PHASETWO`. */
export const commitPhaseTwo = 22;
/** `SQLITE_TXN_WRITE`. */
export const writeTransaction = 2;
/** The place of `temp` among a connection's databases. */
export const tempIndex = 1;
