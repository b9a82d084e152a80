import { build, isBytes, type LogIndex, type NodeId } from "../../base/mod.ts";
import { beginsAsGzip, Conditions } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { FormationOutcome } from "../../cluster/membership/mod.ts";
import type { HubConfig } from "../../config/mod.ts";
import { isVoter, type Snapshot } from "../../consensus/raft/mod.ts";
import { type CallBody, expandedBytesMax, type GuestPorts, HubConnection } from "../../peers/transport/mod.ts";
import { abilities, followMsMax, type GuestPosition, type HubUpdate } from "../../peers/wire/mod.ts";
import { type Logger, type RuntimePorts, randomInteger } from "../../ports/mod.ts";
import type { HubAccess, HubCredentials } from "./hub-access.ts";
import type { HubNetwork } from "./hub-network.ts";
import { messageOf, positionOf } from "./hub-updates.ts";
import { type LinkFailure, moreTelling, type Outage, redialDelayMs } from "./redial.ts";

const dialMsMax = 15_000;
/** A dead connection is noticed much sooner, and the time starts anew while data is moving slowly. */
const answerMsMax = 300_000;
/** A connection that has worked for this long ends an outage. */
const lastingMs = 5_000;
/** How long a write waits for the copy to contain it. */
const ownWriteMsMax = 5_000;
/** How long a new guest in an application waits for a hub that it can't reach. */
const firstContactMsMax = 30_000;
/** Pauses after answers that left the copy behind, as when the disk is full or other guests are being copied first. */
const stalledMs = { first: 250, withoutNews: 2_000, max: 60_000 } as const;

/** `HubCredentials.fault` has the reason. */
const noToken: LinkFailure = { type: "no-token", reason: "" };

export interface HubFollowerOptions {
  readonly hub: HubConfig;
  readonly credentials: HubCredentials;
  /** See `Identity.ownerId`. */
  readonly ownerId: NodeId;
  readonly network: HubNetwork;
  readonly ports: GuestPorts & Pick<RuntimePorts, "dialHub" | "entropy">;
  readonly log: Logger;
  /** Whether `run` waits for the hub, as an application's `open` does. */
  readonly waitsForHub: boolean;
  /** Aborted when the node begins to stop. Requests in flight still need the connection then. */
  readonly stopping: AbortSignal;
  /** Gets an unexpected exception. */
  failed(error: unknown): void;
}

/** Keeps a guest connected to its hub, and its copy up to date. */
export class HubFollower {
  readonly #host: NodeHost;
  readonly #options: HubFollowerOptions;
  readonly #conditions: Conditions;
  /** The secret of the current connection. */
  #dialledSecret: string | null = null;
  /** The position in `hub.urls` of the one to dial next. */
  #nextUrl: number;
  /** Why the last connection has ended. Null before that, and once the next one works. */
  #failure: LinkFailure | null = null;
  #outageSinceMs: number;
  #spreadMs = 0;
  /** The download of a database with another history, until it fails. */
  #replacing: Promise<string | null> | null = null;

  constructor(host: NodeHost, options: HubFollowerOptions) {
    this.#host = host;
    this.#options = options;
    const { length } = options.hub.urls;
    // A random start spreads a fleet over the nodes.
    this.#nextUrl = length === 1 ? 0 : randomInteger(options.ports.entropy, 2) % length;
    this.#outageSinceMs = host.nowMs();
    this.#conditions = new Conditions(options.ports.timers);
    host.committedEntries.watch(this.#conditions.check);
    host.cluster.watch(this.#conditions.check);
    options.stopping.addEventListener("abort", this.#conditions.check);
  }

  get hasCopy(): boolean {
    return this.#host.copy.isReadable && !this.#isVoterDirectory;
  }

  /** Such a directory may hold the only copy of another database, which the hub's would replace. */
  get #isVoterDirectory(): boolean {
    return isVoter(this.#host.cluster.configuration, this.#options.ownerId);
  }

  /** Starts to follow the hub. */
  async run(): Promise<FormationOutcome> {
    const { credentials, waitsForHub, stopping, failed } = this.#options;
    if (this.#isVoterDirectory)
      return {
        type: "failed",
        reason: "this data directory belongs to a voter or a single node, so -hub needs another one",
      };
    this.#host.store.overlays?.watch(this.#conditions.check);
    credentials.watch(() => this.#filesChanged());
    const firstRead = credentials.read();
    firstRead.then(() => this.#stayConnected()).catch(failed);
    if (!waitsForHub) {
      await firstRead;
      // Only a new device stops for this. Any other may have data to serve, or writes to accept.
      const isNew = this.#host.node.commitIndex === 0 && !this.#host.copy.isLost;
      return isNew && credentials.fault !== null ? { type: "failed", reason: credentials.fault } : { type: "formed" };
    }
    const isSettled = (): boolean => stopping.aborted || this.#isStartSettled;
    while (!isSettled()) await this.#conditions.until(isSettled, followMsMax);
    const reason = this.#host.copy.status.problem ?? "stopped before the first copy had arrived";
    return this.hasCopy ? { type: "formed" } : { type: "failed", reason };
  }

  get #isStartSettled(): boolean {
    const { cluster, copy } = this.#host;
    if (this.hasCopy) return copy.problem !== null || (cluster.leader !== null && copy.age.ms !== null);
    if (this.#failure === null) return false;
    const { type } = this.#failure;
    return type === "refused" || type === "no-token" || this.#host.nowMs() - this.#outageSinceMs >= firstContactMsMax;
  }

  #filesChanged(): void {
    const { credentials, network } = this.#options;
    if (credentials.fault !== null) return;
    if (credentials.access?.secret !== this.#dialledSecret) network.route?.connection.close("the token has changed");
    this.#outageSinceMs = this.#host.nowMs();
    this.#conditions.check();
  }

  async #stayConnected(): Promise<void> {
    const host = this.#host;
    const { credentials, ports } = this.#options;
    while (host.isOpen) {
      const { access } = credentials;
      const failure = access === null ? noToken : await this.#useAnyUrl(access);
      if (!host.isOpen) return;
      this.#failure = failure;
      const reasons = [failure.reason, credentials.fault].filter(Boolean);
      this.#loseLeader(`no connection to the hub: ${reasons.join("; ")}`);
      const { type } = failure;
      const outage: Outage = { type, durationMs: host.nowMs() - this.#outageSinceMs, spreadMs: this.#spreadMs };
      const delayMs = redialDelayMs(outage, randomInteger(ports.entropy, 2) / 2 ** 16);
      await this.#conditions.until(() => credentials.access !== access, delayMs);
      // A file can be mended without a change of its time, as by `chmod`.
      if (host.isOpen && (type === "refused" || credentials.fault !== null)) await credentials.read();
    }
  }

  /** Dials each URL once, until one admits this guest. Resolves when that connection has ended, or when all have failed. */
  async #useAnyUrl(access: HubAccess): Promise<LinkFailure> {
    const { hub, credentials } = this.#options;
    const urls = [...hub.urls.slice(this.#nextUrl), ...hub.urls.slice(0, this.#nextUrl)];
    const failures = new Map<string, LinkFailure>();
    for (const url of urls) {
      const connection = this.#connect(url, access);
      const failure = await this.#use(connection);
      this.#nextUrl = (this.#nextUrl + 1) % urls.length;
      if (connection.welcome !== null || !this.#host.isOpen || credentials.access !== access) return failure;
      failures.set(url, failure);
    }
    // A fixed order keeps the reported reason from alternating.
    return hub.urls.flatMap((url) => failures.get(url) ?? []).reduce(moreTelling);
  }

  /** Follows the hub and lets requests reach it, until the connection is of no more use. */
  async #use(connection: HubConnection): Promise<LinkFailure> {
    const { network } = this.#options;
    network.route = {
      connection,
      isConfirmed: false,
      awaitCopy: (index) => this.#awaitCopy(index),
      receives: (index, waitMsMax) => this.#receives(connection, index, waitMsMax),
    };
    const reason = await this.#follow(connection);
    if (!this.#host.isOpen) return { type: "broken", reason };
    connection.close(reason);
    const { ending, welcome } = connection;
    const isMisfit = welcome !== null && !network.route.isConfirmed;
    network.route = null;
    if (ending?.type === "refused" || isMisfit) return { type: "refused", reason };
    return { type: ending?.fault === "unreached" || ending?.fault === "no-listener" ? "unreached" : "broken", reason };
  }

  #connect(url: string, { secret, authorities }: HubAccess): HubConnection {
    const { ports } = this.#options;
    this.#dialledSecret = secret;
    const { cluster } = this.#host;
    return new HubConnection(ports, {
      hello: { secret, version: build.version, abilities },
      dial: (events) => ports.dialHub({ url, authorities, timeoutMs: dialMsMax }, events),
      arriving: () => cluster.leader !== null && this.#host.peerSending(cluster.leader),
      ended: this.#conditions.check,
    });
  }

  /** Asks for news until that fails. Returns the reason. */
  async #follow(connection: HubConnection): Promise<string> {
    const host = this.#host;
    // Requests need to know the leader, whose name would otherwise arrive only with the missed entries.
    const greeting = await this.#ask(connection, true);
    if (typeof greeting === "string") return greeting;
    this.#options.log.log("hub", `connected to the hub as ${connection.welcome?.name}`);
    const connectedMs = host.nowMs();
    let stalls = 0;
    for (;;) {
      const before = host.node.commitIndex;
      const update = await this.#ask(connection, false);
      if (host.nowMs() - connectedMs >= lastingMs) this.#outageSinceMs = host.nowMs();
      if (typeof update === "string") return update;
      await this.#keepAliveWhile(
        connection,
        () => this.#replacing !== null || (host.node.isApplying && !host.copy.needsReplacement),
      );
      // A snapshot doesn't tell whether it is still current, and an idle hub would say so only with its next keepalive.
      if (update.news.type === "snapshot") await this.#ask(connection, true);
      const isBehind = update.isOtherHistory || update.commitIndex > before;
      stalls = isBehind && update.leader !== null && host.node.commitIndex === before ? stalls + 1 : 0;
      if (stalls === 0) continue;
      const pauseMsMax = update.news.type === "none" ? stalledMs.withoutNews : stalledMs.max;
      const resumeMs = host.nowMs() + Math.min(stalledMs.first * 2 ** (stalls - 1), pauseMsMax);
      await this.#keepAliveWhile(connection, () => host.nowMs() < resumeMs);
    }
  }

  /** Asks for no news meanwhile, but keeps the connection open and learns of new leaders. */
  async #keepAliveWhile(connection: HubConnection, isBusy: () => boolean): Promise<void> {
    const host = this.#host;
    const isOver = (): boolean => !host.isOpen || connection.ending !== null || !isBusy();
    let askedMs = host.nowMs();
    while (!isOver()) {
      await this.#conditions.until(isOver, stalledMs.first);
      if (host.nowMs() - askedMs < followMsMax / 2) continue;
      await this.#ask(connection, true);
      askedMs = host.nowMs();
    }
  }

  /** Makes one call, and applies its answer. Returns the reason if the connection is of no more use. */
  async #ask(connection: HubConnection, isBusy: boolean): Promise<HubUpdate | string> {
    const position = positionOf(this.#host, isBusy);
    const result = await connection.call("follow", position, { timeoutMs: answerMsMax });
    const misfit = this.#confirmRoute();
    if (misfit !== null) return misfit;
    if (result.type === "failed") return "it can't serve this guest now";
    if (result.type !== "answered") return result.reason;
    const bytes = await this.#expand(result.body);
    if (result.value.news.type === "entries" && bytes === null) return "it has sent damaged entries";
    if (!this.#host.isOpen) return "the node is stopping";
    this.#failure = null;
    this.#host.cluster.hub = result.value.hub ?? null;
    this.#spreadMs = result.value.redialSpreadMs;
    this.#apply(result.value, position, bytes);
    return result.value;
  }

  /** Opens the route for requests once the hub has admitted this guest. Returns the reason if the token doesn't fit the copy. */
  #confirmRoute(): string | null {
    const { route } = this.#options.network;
    if (route === null || route.isConfirmed || route.connection.welcome === null || !this.#host.isOpen) return null;
    const misfit = this.#host.copy.admittedFor(route.connection.welcome.database);
    route.isConfirmed = misfit === null;
    return misfit;
  }

  async #expand(body: CallBody | null): Promise<Uint8Array<ArrayBuffer> | null> {
    if (!isBytes(body)) return null;
    return beginsAsGzip(body) ? this.#options.ports.compression.decompress(body, expandedBytesMax) : body;
  }

  #apply(update: HubUpdate, position: GuestPosition, bytes: Uint8Array<ArrayBuffer> | null): void {
    const host = this.#host;
    const { leader, news } = update;
    if (leader === null) this.#loseLeader("the hub has no leader");
    else if (update.isOtherHistory || host.copy.needsReplacement) {
      this.#loseLeader(replacementProblem(host.copy));
      if (news.type === "snapshot") void this.#replaceCopy(leader, news.snapshot);
    } else {
      host.copy.problem = null;
      host.receive(messageOf(update, position, leader, host.cluster.id), bytes && { bytes, images: [] }, update.ageMs);
      this.#conditions.check();
    }
  }

  async #replaceCopy(from: NodeId, snapshot: Snapshot): Promise<void> {
    const replacing = this.#host.copy.replace(from, snapshot);
    this.#replacing = replacing;
    const reason = await replacing;
    if (reason === null || this.#replacing !== replacing) return;
    this.#replacing = null;
    this.#options.log.log("hub", `failed to copy the hub's database: ${reason}`);
  }

  #loseLeader(problem: string): void {
    const { cluster, copy } = this.#host;
    if (problem !== copy.problem) this.#options.log.log("hub", problem);
    copy.problem = problem;
    if (cluster.leader !== null) this.#host.peerGone(cluster.leader);
    this.#conditions.check();
  }

  #awaitCopy(index: LogIndex): Promise<void> {
    return this.#conditions.until(() => this.#shows(index), ownWriteMsMax);
  }

  /** Whether reads see this entry. */
  #shows(index: LogIndex): boolean {
    const { node, store } = this.#host;
    return node.commitIndex >= index && (store.overlays?.reaches(index) ?? true);
  }

  async #receives(connection: HubConnection, index: LogIndex, waitMsMax: number): Promise<boolean> {
    await this.#conditions.until(() => connection.ending !== null || this.#shows(index), waitMsMax);
    return connection.ending === null && this.#shows(index);
  }
}

function replacementProblem({ isLost }: NodeHost["copy"]): string {
  if (isLost) return "the copy from the hub was damaged, so its database is being copied again";
  return "the hub was restored or has lost writes, so its database is being copied again";
}
