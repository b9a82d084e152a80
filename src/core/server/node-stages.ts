/** What each stage of a node's assembly passes on to the later ones. `node-server.ts` explains their order. */

import type { App } from "../api/routes/mod.ts";
import type { ClusterKeys, NodeCredentials } from "../auth/mod.ts";
import type { Hasher } from "../base/mod.ts";
import type { DamagePolicy } from "../cluster/copy/mod.ts";
import type { JoinAddresses } from "../cluster/discovery/mod.ts";
import type { NodeHost, NodeSizes, NodeThreads } from "../cluster/host/mod.ts";
import type { Identity } from "../cluster/identity/mod.ts";
import type { Formation, FormationOutcome } from "../cluster/membership/mod.ts";
import type { Config } from "../config/mod.ts";
import type { AskToken } from "../edge/device/mod.ts";
import type { Guests } from "../edge/hub/mod.ts";
import type { Network } from "../peers/transport/mod.ts";
import type { ClosingTimes, Logger, RuntimePorts } from "../ports/mod.ts";
import type { QueuedWrites } from "../requests/queue/mod.ts";
import type { Service } from "../service/mod.ts";
import type { Extensions } from "../sql/extensions/mod.ts";
import type { QueryLogSettings } from "../sql/statistics/mod.ts";
import type { Backups } from "./backups.ts";
import type { ChangesWebhook } from "./changes-webhook.ts";
import type { ClientService, DirectReads } from "./handlers/mod.ts";
import type { ClientListener } from "./http-api.ts";
import type { MissingKey } from "./missing-key.ts";
import type { Monitoring, Profiles } from "./monitoring/mod.ts";
import type { NodeLife } from "./node-life.ts";
import type { NodeServices } from "./node-services.ts";
import type { DataDir } from "./open-data-dir.ts";
import type { OwnedPorts } from "./owned-ports.ts";

export interface NodeServerOptions {
  readonly ports: RuntimePorts;
  readonly config: Config;
  readonly log: Logger;
  /** Overrides the default sizes, for tests. */
  readonly sizes?: NodeSizes | null;
  /** Ports that the node does not open: "http" for clients, "raft" for peers. */
  readonly closedPorts?: readonly ("http" | "raft")[];
  readonly threads?: NodeThreads;
  /** How a node that never votes deals with damage. */
  readonly damagePolicy?: DamagePolicy;
  /** Gives a guest its token, instead of the file of `-hub-token`. */
  readonly askHubToken?: AskToken | null;
}

/**
 * The results of the stages that have finished, which only `NodeServer` assigns. A stage gets earlier results as arguments, so this holder
 * is only for real cycles, in which an earlier part calls a later one: the ports pass messages to the host, for example, but are opened
 * before it. A shutdown also looks here for what there is to close.
 */
export interface Stages {
  prepared?: Prepared;
  listening?: Listening;
  opened?: Opened;
  built?: Built;
  forming?: Forming;
}

/** The result of `create`: the options with their defaults, and the parts that exist before the node starts. */
export interface NodeBase extends Required<NodeServerOptions> {
  readonly life: NodeLife;
  readonly stages: Readonly<Stages>;
  /** Tracks what is started through `ports`. */
  readonly owned: OwnedPorts;
  readonly startedMonotonicMs: number;
  readonly missingKey: MissingKey;
  readonly monitoring: Monitoring;
  readonly profiles: Profiles;
  readonly backups: Backups;
  readonly webhook: ChangesWebhook;
  readonly queue: QueuedWrites;
  readonly service: ClientService;
  /** `service` as clients get it, which on a guest refuses what only the hub can do. */
  readonly served: Service;
  /** Logs a line under the program's name. */
  say(text: string): void;
}

/** The way in which a node finds its cluster. */
export type ClusterSearch = Pick<Formation, "hasCopy" | "run">;

/** How a member or a guest reaches other nodes. */
export interface PeerAccess {
  readonly network: Network;
  readonly keys: ClusterKeys | null;
  /** Null unless this node is a guest. */
  readonly followHub: ((built: Built, identity: Identity) => Following) | null;
}

/** What a guest runs once its store is open. */
interface Following {
  readonly search: ClusterSearch;
  readonly outbox: Outbox;
}

type Outbox = Pick<Service, "outbox"> & {
  /** Resolves once reads need not wait for the view of pending writes. */
  ready(): Promise<void>;
  close(): Promise<void>;
};

export interface Prepared extends PeerAccess {
  /** SQLite's WASM module, which loads during the next stages. */
  readonly wasm: Promise<unknown>;
  readonly hasher: Hasher;
  readonly credentials: NodeCredentials;
  readonly joinAddresses: JoinAddresses;
  readonly queryLog: QueryLogSettings | undefined;
}

export interface Listening {
  /** Null without an HTTP port. */
  readonly clients: ClientListener | null;
  /** Drains the port for clients, unless it is closed already. A second call can cut the first one short. */
  closeClients(times: ClosingTimes): Promise<void>;
  /** Returns the HTTP API, and loads it on the first call. */
  httpApp(): Promise<App>;
}

export interface Opened extends DataDir {
  readonly extensionFiles: Extensions["files"];
}

export interface Built {
  readonly host: NodeHost;
  readonly services: NodeServices;
  /** Null without an HTTP port. */
  readonly guests: Guests | null;
  /** Returns the embedded library's direct reads, and creates them on the first call. */
  directReads(): DirectReads;
}

export interface Forming {
  readonly search: Pick<ClusterSearch, "hasCopy">;
  /** Null unless this node is a guest. */
  readonly outbox: Outbox | null;
  /** Settles once a new node has downloaded the backup that it restores, or needs none. The search begins then. */
  readonly download: ReturnType<Backups["prepare"]>;
  /** Settles once the node has joined its cluster or failed to. */
  readonly outcome: Promise<FormationOutcome>;
}
