import type { ClusterState } from "../../consensus/node/mod.ts";
import type { Clock, Dns, Files, HttpClient, Logger, Process, Timers } from "../../ports/mod.ts";
import type { PlainObject } from "../../service/mod.ts";

/** Addresses of the nodes through which this one joins or bootstraps a cluster. */
export interface JoinAddresses {
  /** The addresses as last found, without this node's own if they come from DNS. */
  readonly known: readonly string[];
  /**
   * True for `-join`, which lists the initial members by their own addresses, identically on all of them. DNS may return other addresses,
   * in any order.
   */
  readonly areFounders: boolean;
  /** Refreshes the addresses if they can change. Never rejects: if the lookup fails, the previous ones remain. */
  update(): Promise<void>;
  /**
   * Registers this node as the leader of a new cluster. Returns false if another is registered or the registry is unreachable. `dataDirId` is
   * the ID of the node's data directory. Only registries implement this.
   */
  claim?(dataDirId: string): Promise<boolean>;
  /** Whether the last lookup has found that no leader is registered. Only registries have this. */
  readonly isVacant?: boolean;
  /** Keeps the registry up to date while this node leads. Only registries implement this. */
  report?(cluster: Pick<ClusterState, "role" | "watch">, signal: AbortSignal): Promise<void>;
  /** The section `disco` of `/status`, or null. */
  status(): PlainObject | null;
}

export interface DiscoveryPorts {
  readonly files: Pick<Files, "exists" | "open" | "modifiedMs" | "list">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly dns: Dns;
  readonly httpClient: HttpClient;
  readonly process: Pick<Process, "env" | "networkInterfaces" | "hostname" | "os">;
  readonly log: Logger;
}
