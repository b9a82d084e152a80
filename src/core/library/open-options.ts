import type { CommonOptions } from "../client/mod.ts";
import type { NodeOptions } from "./node-options.ts";

// This file is copied into the published `.d.ts`, so it may import only types that are copied too.

/**
 * Options of an embedded database. With `raftAddr`, `join`, `bootstrapExpect` or `discoMode` it is a member of a
 * cluster; otherwise it opens no port for other nodes. With `httpAddr` it serves the HTTP API.
 */
export interface OpenOptions extends NodeOptions, CommonOptions {
  /** The data directory, which is created if it doesn't exist. */
  readonly dir?: string | undefined;
  /** Keeps the data only until `close`. */
  readonly memory?: boolean | undefined;
  /** Receives the log line by line. By default nothing is logged. */
  readonly log?: ((line: string) => void) | undefined;
}
