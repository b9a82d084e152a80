import type { GetConnInfo } from "hono/conninfo";
import type { Authorizer, FindUser } from "../../auth/mod.ts";
import type { ProcessMemory } from "../../base/mod.ts";
import type { Metrics, Registry } from "../../metrics/mod.ts";
import type { Clock, Entropy, FileHandle, Timers } from "../../ports/mod.ts";

/** A request in the log of requests. */
export interface AnsweredRequest {
  readonly remoteAddress: string;
  readonly method: string;
  /** Without the query, which may hold SQL and values. */
  readonly path: string;
  readonly status: number;
  readonly elapsedMs: number;
}

/** Settings of the HTTP API, and the objects that it uses. */
export interface HttpConfig {
  /** Value of `X-Rqlite-Version`. Empty: "unknown". */
  readonly versionHeader: string;
  readonly nodeId: string;
  /** Advertised address of this API, for `X-Rqlite-Served-By`. */
  readonly servedBy: string;
  /** Value of `Access-Control-Allow-Origin`. Null or empty: no such header. */
  readonly allowOrigin: string | null;
  /** The node's own port, with the host names of its flags. Null: other machines can reach the port. */
  readonly loopback: { readonly names: readonly string[]; readonly port: number; readonly hasTls: boolean } | null;
  /** Null: every caller may do everything. */
  readonly authorizer: Authorizer | null;
  readonly userOf: FindUser;
  /** Whether the node has a key for JSON Web Tokens. */
  readonly takesTokens: boolean;
  /** Finds a client's address if another Hono app has mounted this one: the runtime's own `getConnInfo`. */
  readonly getConnInfo?: GetConnInfo;
  /** Largest request body with statements. Database files are streamed and have no limit. */
  readonly bodyBytesMax: number;
  /** Memory for all such bodies together, from their first bytes to their answers. */
  readonly bodiesBytesMax: number;
  /** The budgets for bodies and WebSockets draw from it. */
  readonly processMemory?: ProcessMemory;
  /** Files without names on the disk of the data folder, for uploads. `open` throws `FileError`. */
  readonly temporaryFiles: { open(): FileHandle; freeBytes(): number };
  /** Longest pause of a client within a request. 0: no limit. */
  readonly readTimeoutMs: number;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly timers: Timers;
  readonly metrics: Metrics;
  /** The content of `/metrics`. The API adds the duration of requests. */
  readonly registry: Registry;
  /** Called for every request when its answer begins. Null: no log of requests. */
  readonly answered: ((about: AnsweredRequest) => void) | null;
  /** Called with a line for the operator's log. */
  notice(text: string): void;
  /** Called for every error that a route throws. The client gets a 500. */
  failed(error: unknown): void;
}
