import type { Hasher } from "../../base/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import type { Extensions, ScriptThreadData } from "../../sql/extensions/mod.ts";
import type { StatementLimits } from "../../sql/results/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import type { MemoryShare } from "./sql-memory.ts";

/** Start data that every instance of SQLite needs. */
export interface SqliteData {
  readonly folder: string;
  /** SQLite's WASM, compiled or as bytes, depending on the runtime. */
  readonly wasm: unknown;
  readonly extensions: Extensions;
  readonly memory: MemoryShare;
}

/** Settings for the statements of clients. */
export interface StatementSettings {
  readonly folder: string;
  readonly foreignKeys: boolean;
  /** Requests that take at least this long are reported (`SlowRequest`), by a thread only. Infinity turns that off. */
  readonly slowMs: number;
  readonly bounds: StatementLimits;
}

/** Start data of a thread that runs the statements of clients. */
export interface ThreadData extends SqliteData, StatementSettings {
  /** The cells of the cancel tokens. */
  readonly cells: Int32Array<SharedArrayBuffer>;
}

/** The data folder, and the ports through which a program uses it. */
export interface FolderPorts extends Pick<RuntimePorts, "files" | "clock" | "entropy"> {
  readonly folder: string;
  readonly hasher: Hasher;
}

/** The surroundings of a program with SQLite that sends these messages. A program gets them in one object with its start data. */
export interface ThreadPorts<Message> extends FolderPorts {
  /** Loads an instance, for example because the last one has crashed or grown too large. */
  loadSqlite(): Promise<Sqlite>;
  post(message: Message, transfer?: readonly ArrayBuffer[]): void;
}

/** Asks for a thread for functions of users' JavaScript modules. The new thread replaces the sender's earlier one. */
export interface StartScripts {
  readonly type: "start-scripts";
  readonly data: ScriptThreadData;
}
