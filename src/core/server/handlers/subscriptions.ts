import { createHasher, memoryShare, type ProcessMemory } from "../../base/mod.ts";
import type { ChangeStreams, ClusterStreams, EventStreams, LiveQueries, UnreportedTables } from "../../cdc/mod.ts";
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
import { choiceOf, type DatabaseChoice, plainOptions } from "../../sql/results/mod.ts";
import type { DatabaseIdentities } from "./database-identities.ts";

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
/** Lists virtual tables and views. */
const unreportedSql = "SELECT name, type FROM sqlite_schema WHERE type IN ('table', 'view') AND rootpage = 0";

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
  readonly unreported: UnreportedTables;
}

/** Live queries, change streams and cluster streams. Their code is loaded lazily, for the first client. */
export class Subscriptions {
  readonly #load: () => Promise<Loaded>;
  readonly #service: Pick<Service, "submit">;
  readonly #identities: StreamedNode["identities"];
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
        get history() {
          return host.historyAt(host.node.commitTerm);
        },
        get commitIndex() {
          return host.node.commitIndex;
        },
        catchUp: (caller: Caller) => catchUp(service, caller),
      };
      return {
        streams,
        queries: new cdc.LiveQueries(watched, { clock, timers, hasher }, streams, resultBytes),
        changes: new cdc.ChangeStreams(followed, { timers, log }, streams, share(eventBytesMax, eventBytesLeast)),
        cluster: new cdc.ClusterStreams(clusterWatch, timers, streams),
        unreported: new cdc.UnreportedTables({ clock, log }),
      };
    };
  }

  async watch(call: WatchCall, caller: Caller): Promise<EventsReply> {
    const refusal = await this.#refusalOf(call.options, caller);
    if (refusal !== null) return refusal;
    this.#loaded ??= this.#load();
    const { database, isConfined } = call.options;
    // Only a confined user is pinned to the database's identity. Others may access any database, so their queries follow the name.
    const identity = database !== undefined && isConfined ? await this.#identities.find(database) : undefined;
    const options = identity === undefined ? call.options : { ...call.options, identity };
    return (await this.#loaded).queries.watch({ ...call, options }, caller);
  }

  async changes(call: ChangesCall, caller: Caller): Promise<EventsReply> {
    const refusal = await this.#refusalOf(call, caller);
    if (refusal !== null) return refusal;
    this.#loaded ??= this.#load();
    const { changes, unreported } = await this.#loaded;
    const reply = await changes.open(call, caller);
    if (reply.type === "stream") void this.#warnOfUnreported(call, unreported);
    return reply;
  }

  /** Reads this node's copy of the schema. The stream doesn't wait for that, and a failure only costs the warning. */
  async #warnOfUnreported(call: ChangesCall, unreported: UnreportedTables): Promise<void> {
    const { database, tables } = call;
    if (tables === null) return;
    const selected = new Set(tables.map((name) => name.toLowerCase()));
    const options = internalOptions("none", { ...plainOptions, ...choiceOf(call) }, catchUpMsMax);
    const rows = await new OwnSql(this.#service, housekeeper).query<readonly [string, string]>(
      [unreportedSql],
      options,
    );
    const selector = database === undefined ? "a change stream" : `a change stream of database ${database}`;
    for (const [name, type] of rows.ok ? rows.value : [])
      if (selected.has(name.toLowerCase())) unreported.warn(selector, type === "view" ? type : "virtual table", name);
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
): Promise<OwnFailure | null> {
  const options = internalOptions(level, { ...plainOptions, ...choiceOf(choice) }, catchUpMsMax);
  const rows = await new OwnSql(service, caller).query(["SELECT 1"], options);
  return rows.ok ? null : rows.error;
}
