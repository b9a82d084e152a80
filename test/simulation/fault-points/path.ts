import type { Database } from "../../../src/core/client/mod.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import type { Claim, Verdict } from "./claims.ts";
import type { Device } from "./device.ts";
import type { workloads } from "./workloads.ts";

/** What the scenario's client has for one try. */
export interface Client {
  readonly statements: readonly string[];
  /** A backup of the database with all statements applied. */
  readonly backup: Uint8Array;
  /** The prefix of libSQL's routes in the scenario's database. */
  readonly libsqlPrefix: string;
  /** Is aborted when the client disconnects. */
  readonly signal: AbortSignal;
  readonly idempotencyKey: string | undefined;
  /** Null unless the path is that of a guest. */
  readonly device: Device | null;
  /** Sends a request in the scenario's database. After a disconnect, nothing is sent and nothing is answered. */
  send(target: string, body?: unknown): Promise<HttpReply>;
  /** Runs an application inside the node. It gets its own version of `joinNeighbors`, which stays on the node's thread. */
  embedded<T>(application: (db: Database, joinNeighbors: () => Promise<void>) => Promise<T>): Promise<T>;
  /** Makes the next write share its group with those of innocent clients, if the scenario has them. */
  joinNeighbors(): Promise<void>;
}

export interface Report {
  /** A function asks the node, once the fault is gone. */
  readonly claim: Claim | (() => Promise<Claim>);
  /** True if the manual promises that the statements which ended before a time limit are stored. */
  readonly keepsEarlier?: boolean;
  /** The set of statements that were rejected for good as too large for the quota, so that no retry applies them. */
  readonly tooLarge?: number;
  /** Runs a write on the same stream, once the fault is gone. */
  goOn?(sql: string): Promise<Verdict>;
}

/** A way to write. */
export interface Path {
  run(client: Client): Promise<Report>;
  /** Default: `rows`. */
  readonly workloads?: readonly (keyof typeof workloads)[];
  /** What makes it safe to run twice. */
  readonly retry?: "key" | "always";
  /** True if a token with table rules can use it. */
  readonly takesRules?: boolean;
  readonly needs?: "long writes" | "write lease" | "followers";
  /** True if its client is a guest. */
  readonly isGuest?: boolean;
  /** True if it replaces the whole database, including the neighbors' rows. */
  readonly replacesAll?: boolean;
}
