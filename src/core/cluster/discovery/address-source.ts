import type { ClusterState } from "../../consensus/node/mod.ts";
import type { Clock, Dns, Files, HttpClient, Logger, Process, Timers } from "../../ports/mod.ts";
import type { PlainObject } from "../../service/mod.ts";

/** Addresses of nodes through which this one joins or founds a cluster. */
export interface JoinAddresses {
  /** The addresses as last found, without this node's own if they come from DNS. */
  readonly known: readonly string[];
  /**
   * True for `-join`: the founders of a cluster are listed with their own addresses, and the same on all of them. DNS may
   * give others, and in another order.
   */
  readonly areFounders: boolean;
  /** Looks the addresses up again, if they can change. Never rejects: without an answer the last ones remain. */
  update(): Promise<void>;
  /**
   * Registers this node as the leader of a new cluster. Returns false if another one is registered, or if the registry does
   * not answer. `folder` identifies the node's data folder. Only a registry has this.
   */
  claim?(folder: string): Promise<boolean>;
  /** Keeps the registry up to date while this node leads. Only a registry has this. */
  report?(cluster: Pick<ClusterState, "role" | "watch">, signal: AbortSignal): Promise<void>;
  /** The section `disco` of `/status`, or null. */
  status(): PlainObject | null;
}

/** Ports of all ways to find other nodes. */
export interface DiscoveryPorts {
  readonly files: Pick<Files, "exists" | "open" | "modifiedMs" | "list">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly dns: Dns;
  readonly httpClient: HttpClient;
  readonly process: Pick<Process, "env" | "networkInterfaces" | "hostname">;
  readonly log: Logger;
}
