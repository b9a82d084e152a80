import type { GetConnInfo } from "hono/conninfo";
import type { Authorizer, FindUser, Revocations } from "../../auth/mod.ts";
import type { LogFields, ProcessMemory } from "../../base/mod.ts";
import type { Metrics, Registry } from "../../metrics/mod.ts";
import type { Clock, Entropy, FileHandle, Gunzip, Timers } from "../../ports/mod.ts";
import type { MetricSamples } from "./metric-samples.ts";

/** An entry of the request log. */
export interface AnsweredRequest {
  readonly remoteAddress: string;
  readonly method: string;
  /** Without the query, which may hold SQL and values. */
  readonly path: string;
  readonly status: number;
  readonly elapsedMs: number;
  /** Null without valid credentials, and empty for a signed token that names no user. */
  readonly user: string | null;
  /** The named database. The audit log has it among its details instead. */
  readonly database?: string | null;
}

export interface HttpConfig {
  /** The value of `X-Rqlite-Version`. An empty string is sent as "unknown". */
  readonly versionHeader: string;
  readonly nodeId: string;
  /** Advertised address of this API, for `X-Rqlite-Served-By`. */
  readonly servedBy: string;
  /** The value of `Access-Control-Allow-Origin`. The header is omitted if this is null or empty. */
  readonly allowOrigin: string | null;
  /** The domain whose subdomains name databases, if there is one. */
  readonly databaseDomain?: string | null;
  /** The node's own port, the host names from its flags, and whether only this machine can reach it. */
  readonly listener: {
    readonly names: readonly string[];
    readonly port: number;
    readonly hasTls: boolean;
    readonly isLoopback: boolean;
  };
  /** Null if authentication is disabled. */
  readonly authorizer: Authorizer | null;
  readonly userOf: FindUser;
  readonly revocations: Revocations;
  /** Whether the node has a cluster key, or a key for JSON Web Tokens. */
  readonly takesTokens: boolean;
  /** Whether the node has a file of users (`-auth`). */
  readonly takesPasswords: boolean;
  /** Whether `/debug/pprof` is served, whose heap snapshots contain every secret. Serving threads have no such route. */
  readonly servesProfiles?: boolean;
  /** Finds a client's address if another Hono app has mounted this one: the runtime's own `getConnInfo`. */
  readonly getConnInfo?: GetConnInfo;
  /** Size limit for a request body with statements. Database files are streamed and have no limit. */
  readonly bodyBytesMax: number;
  /** Memory budget for all such bodies together, from their first byte until the response. */
  readonly bodiesBytesMax: number;
  /** The budgets for bodies and WebSockets draw from it. */
  readonly processMemory?: ProcessMemory;
  /** Anonymous files for uploads, on the same disk as the data directory. `open` throws `FileError`. */
  readonly temporaryFiles: { open(): FileHandle; freeBytes(): number };
  readonly gunzip: Gunzip;
  /** How long a client may pause while it sends a request. 0 disables the timeout. */
  readonly readTimeoutMs: number;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly timers: Timers;
  readonly metrics: Metrics;
  /** The content of `/metrics`. The API adds the duration of requests. */
  readonly registry: Registry;
  /** The content of `/metrics/samples`. Serving threads have no such route. */
  readonly samples?: MetricSamples;
  /** Called for every request when its response begins. Null if request logging is off. */
  readonly answered: ((about: AnsweredRequest) => void) | null;
  /** Called for every request to an audited route. Serving threads have no such routes. */
  audited?(about: AnsweredRequest, details: LogFields): void;
  /** Called with a line for the operator's log. */
  notice(text: string): void;
  /** Called for every error that a route throws. The client gets a 500. */
  failed(error: unknown): void;
}
