import type { Hasher } from "../../base/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import type { Extensions, ScriptThreadData } from "../../sql/extensions/mod.ts";
import type { StatementLimits } from "../../sql/results/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import type { QueryLogSettings, StatementCollector } from "../../sql/statistics/mod.ts";
import type { MemoryShare } from "./sql-memory.ts";

/** Start data that every instance of SQLite needs. */
export interface SqliteData {
  readonly dir: string;
  /** SQLite's WASM, compiled or as bytes, depending on the runtime. */
  readonly wasm: unknown;
  readonly extensions: Extensions;
  readonly memory: MemoryShare;
}

/** Identifies the data directory for the threads that write to it. */
export interface DataDirectory {
  readonly dir: string;
  /** Its `Files.inode` when the node started. */
  readonly dirInode: string | null;
}

/** Settings that apply to clients' statements. */
export interface StatementSettings {
  readonly dir: string;
  readonly foreignKeys: boolean;
  /** Threshold of the slow query log (`SlowLog`), which only worker threads write to. Infinity turns it off. */
  readonly slowMs: number;
  readonly queryLog?: QueryLogSettings | undefined;
  readonly bounds: StatementLimits;
  /** How long idempotency keys are kept. They never expire without it. */
  readonly keysKeepMs?: number;
  /** `-db-timeout`. 0 or absent means no limit. */
  readonly defaultTimeoutMs?: number;
}

/** Start data of a thread that runs the statements of clients. */
export interface ThreadData extends SqliteData, StatementSettings {
  /** The cells of the cancel tokens. */
  readonly cells: Int32Array<SharedArrayBuffer>;
}

/** The data directory, and the ports through which a worker accesses it. */
export interface DirPorts extends Pick<RuntimePorts, "files" | "clock" | "entropy"> {
  readonly dir: string;
  readonly hasher: Hasher;
  /** Measures the thread's statements. Absent where no client's statements run. */
  readonly collector?: StatementCollector;
  /** Reports that a named database's quota has refused a write. */
  readonly quotaReached?: (database: string, bytesMax: number) => void;
}

/** The ports of a worker that runs SQLite and posts `Message`s. The worker gets them in one object with its start data. */
export interface ThreadPorts<Message> extends DirPorts {
  /** Loads an instance, for example because the last one has crashed or grown too large. */
  loadSqlite(): Promise<Sqlite>;
  post(message: Message, transfer?: readonly ArrayBuffer[]): void;
}

/** Requests a thread for user-defined JavaScript functions. It replaces the sender's previous one. */
export interface StartScripts {
  readonly type: "start-scripts";
  readonly data: ScriptThreadData;
}
