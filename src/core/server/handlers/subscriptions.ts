import { createHasher, memoryShare, type ProcessMemory } from "../../base/mod.ts";
import type { ChangeStreams, ClusterStreams, EventStreams, LiveQueries } from "../../cdc/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { Logger, RuntimePorts } from "../../ports/mod.ts";
import { type LocalOperations, localLiveReads } from "../../requests/local/mod.ts";
import {
  type Caller,
  type ChangesCall,
  type ClusterReports,
  type EventsCall,
  type EventsReply,
  housekeeper,
  internalOptions,
  type OwnFailure,
  OwnSql,
  type ReadLevel,
  type Refusal,
  type Service,
  type SettingsService,
  type WatchCall,
} from "../../service/mod.ts";
import { type DatabaseChoice, optionsOf, refusal, targetOf, withTarget } from "../../sql/results/mod.ts";
import type { DatabaseIdentities } from "./database-identities.ts";
import { type SchemaObject, silentTableError, silentTablesSql } from "./silent-tables.ts";

/** Limit on event streams of all kinds together. */
const streamsMax = 1_024;
const streamsLeast = 32;
const resultBytesMax = 256 * 1024 * 1024;
const resultBytesLeast = 2 * 1024 * 1024;
/** Memory for events shared between clients. */
const eventBytesMax = 32 * 1024 * 1024;
const eventBytesLeast = 1024 * 1024;
/** Timeout for catching up with the leader. */
const catchUpMsMax = 10_000;
/** The same for checking a stream's tables, which must not hold up a node that is cut off. */
const schemaWaitMsMax = 1_000;

interface StreamedNode {
  readonly host: NodeHost;
  readonly local: LocalOperations;
  readonly identities: Pick<DatabaseIdentities, "find">;
  readonly settings: SettingsService;
  readonly renewMs: number;
  readonly clusterWatch: ClusterReports;
}

interface Loaded {
  readonly streams: EventStreams;
  readonly queries: LiveQueries;
  readonly changes: ChangeStreams;
  readonly cluster: ClusterStreams;
}

/** Live queries, change streams and cluster streams. Their code is loaded lazily, for the first client. */
export class Subscriptions {
  readonly #load: () => Promise<Loaded>;
  readonly #service: Pick<Service, "submit">;
  readonly #identities: StreamedNode["identities"];
  readonly #cluster: NodeHost["cluster"];
  #loaded: Promise<Loaded> | null = null;
  #isStopping = false;

  constructor(
    { host, local, identities, settings, renewMs, clusterWatch }: StreamedNode,
    service: Pick<Service, "submit">,
    { clock, timers, log }: Pick<RuntimePorts, "clock" | "timers"> & { readonly log: Logger },
    { memoryBytesMax }: Config,
    /** Works only once the store is open. */
    processMemory: () => ProcessMemory,
  ) {
    this.#service = service;
    this.#identities = identities;
    this.#cluster = host.cluster;
    const share = (bytesMax: number, least: number): number => memoryShare(memoryBytesMax, bytesMax, least);
    this.#load = async () => {
      const [cdc, hasher] = await Promise.all([import("../../cdc/mod.ts"), createHasher()]);
      const streams = new cdc.EventStreams(share(streamsMax, streamsLeast), timers);
      if (this.#isStopping) streams.stop();
      const { committedLog, snapshots, rowChanges } = host;
      const watched = { committedLog, snapshots, processMemory: processMemory(), reads: localLiveReads(local) };
      const resultBytes = share(resultBytesMax, resultBytesLeast);
      const followed = {
        rowChanges,
        settings,
        renewMs,
        lostEntries: host.copy.lostEntries,
        get history() {
          return host.historyAt(host.node.commitTerm);
        },
        get commitIndex() {
          return host.node.commitIndex;
        },
        catchUp: (caller: Caller) => catchUp(service, caller),
      };
      const queries = new cdc.LiveQueries(watched, { clock, timers, hasher }, streams, resultBytes);
      host.store.overlays?.watch(() => queries.refreshDefault());
      return {
        streams,
        queries,
        changes: new cdc.ChangeStreams(followed, { timers, log }, streams, share(eventBytesMax, eventBytesLeast)),
        cluster: new cdc.ClusterStreams(clusterWatch, timers, streams),
      };
    };
  }

  async watch(call: WatchCall, caller: Caller): Promise<EventsReply> {
    const refused = await this.#refusalOf(call.options.target, caller);
    if (refused !== null) return refused;
    this.#loaded ??= this.#load();
    const { database, isConfined } = call.options.target;
    // Only a confined user is pinned to the database's identity. Others may access any database, so their queries follow the name.
    const identity = database !== undefined && isConfined ? await this.#identities.find(database) : undefined;
    const options = identity === undefined ? call.options : withTarget(call.options, { identity });
    return (await this.#loaded).queries.watch({ ...call, options }, caller);
  }

  async changes(call: ChangesCall, caller: Caller): Promise<EventsReply> {
    const refused = (await this.#refusalOf(call, caller)) ?? (await this.#refusalOfTables(call, caller));
    if (refused !== null) return refused;
    this.#loaded ??= this.#load();
    return (await this.#loaded).changes.open(call, caller);
  }

  /** Returns a 400 if the stream names a table whose changes are never reported. A node that can't catch up goes by the schema that it has. */
  async #refusalOfTables(call: ChangesCall, caller: Caller): Promise<Refusal | null> {
    if (call.tables === null) return null;
    if (this.#cluster.leader !== null) await read(this.#service, "linearizable", call, caller, schemaWaitMsMax);
    const options = internalOptions("none", optionsOf(targetOf(call)), catchUpMsMax);
    const schema = await new OwnSql(this.#service, housekeeper).query<SchemaObject>([silentTablesSql], options);
    const error = silentTableError(call.tables, schema.ok ? schema.value : []);
    return error === null ? null : refusal("INVALID_REQUEST", error);
  }

  /**
   * Returns a 404 for an unknown database, or null. Transient errors are ignored, because browsers don't reconnect after an error status.
   */
  async #refusalOf(choice: DatabaseChoice, caller: Caller): Promise<Refusal | null> {
    if (choice.database === undefined) return null;
    let failure = await read(this.#service, "none", choice, caller);
    // This node may be behind the leader.
    if (failure?.type === "text") failure = await read(this.#service, "linearizable", choice, caller);
    return failure?.type === "text" && failure.code === "NO_SUCH_DATABASE" ? failure : null;
  }

  async cluster(call: EventsCall, caller: Caller): Promise<EventsReply> {
    this.#loaded ??= this.#load();
    return (await this.#loaded).cluster.open(call, caller);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    (await this.#loaded)?.streams.stop();
  }
}

/** Runs a linearizable read, after which this node has every earlier commit. */
async function catchUp(service: Pick<Service, "submit">, caller: Caller): Promise<boolean> {
  return (await read(service, "linearizable", {}, caller)) === null;
}

async function read(
  service: Pick<Service, "submit">,
  level: ReadLevel,
  choice: DatabaseChoice,
  caller: Caller,
  timeoutMs = catchUpMsMax,
): Promise<OwnFailure | null> {
  const options = internalOptions(level, optionsOf(targetOf(choice)), timeoutMs);
  const rows = await new OwnSql(service, caller).query(["SELECT 1"], options);
  return rows.ok ? null : rows.error;
}
