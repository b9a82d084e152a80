import { hashOfSecret, type Recognition } from "../../auth/mod.ts";
import { type LogFields, logFields, memoryShare, nodeId, type Outcome, present } from "../../base/mod.ts";
import { StopSwitch } from "../../base/streams/mod.ts";
import type { Config } from "../../config/mod.ts";
import { GuestConnection, type GuestPorts, type IncomingCall, type OutgoingReply } from "../../peers/transport/mod.ts";
import type { CallName, GuestHello, GuestRefusal, OutboxCounts } from "../../peers/wire/mod.ts";
import {
  type Entropy,
  LimitedLog,
  type Logger,
  type PeerSocket,
  type PeerSocketEvents,
  randomHex,
} from "../../ports/mod.ts";
import type { GuestCounts, GuestRow, LocalGuests } from "../../service/mod.ts";
import type { Sighting } from "../../sql/request/mod.ts";
import { decideAdmission, isTokenSecret, judgeAgain, notCurrent } from "./admission.ts";
import { Feed, notNow } from "./feed.ts";
import { type Guest, type GuestDatabase, GuestProgress } from "./guest.ts";
import { type CallContext, GuestCalls, leaderShares } from "./guest-calls.ts";
import { GuestMemory } from "./guest-memory.ts";
import { BatchRoom, batchBytesMax } from "./outbox-batches.ts";
import { Sightings } from "./sightings.ts";

const guestsMax = 2_000;
const memoryBytes = { most: 128 * 1024 * 1024, least: 16 * 1024 * 1024 } as const;
/** A batch of this size is accepted even while memory is short, because it takes little more than its call. */
const smallBatchBytes = 4096;
const checkIntervalMs = 1_000;
const silentChecksMax = 60;
/** A node without a leader sends its guests away after this many checks, so that a load balancer can give them a better one. */
const outdatedChecksMax = 10;
/** A node that is further behind its leader serves no guests. */
const ageMsMax = 30_000;
/** A guest whose outbox is empty reports nothing, so silence for this long means that it is. */
const firstReportMsMax = 5_000;
const unreported: OutboxCounts = { pending: 0, rejected: 0 };

/** Looks up the cluster's tokens by the hashes of their secrets. */
interface HubTokens {
  find(hash: string, mayBeNew: boolean): Recognition | Promise<Recognition>;
  findWithoutLag(hash: string): Recognition | Promise<Recognition>;
  findDatabase(hash: string): Promise<GuestDatabase | null>;
  catchUp(): Promise<boolean>;
  readonly seen: { save(sightings: readonly Sighting[]): Promise<boolean> };
}

/** The parts of an open node that guests use. */
export interface HubServices extends Pick<CallContext, "host" | "peers"> {
  /** Null without a cluster key. */
  readonly tokens: HubTokens | null;
}

interface GuestsOptions {
  readonly config: Config;
  readonly ports: GuestPorts & { readonly entropy: Entropy };
  readonly log: Logger;
  /** The limit on the node's HTTP connections, of which guests may take half. */
  readonly connectionsMax: number;
}

/** Admits the guests of one node, and ends the connections that must not go on. */
export class Guests implements LocalGuests {
  readonly #services: HubServices;
  readonly #options: GuestsOptions;
  readonly #memory: GuestMemory;
  readonly #admitted = new Map<GuestConnection, Guest>();
  readonly #connectionLog: LimitedLog;
  readonly #refusalLog: LimitedLog;
  readonly #sightings: Sightings;
  #refusals = 0;
  /** Null until the first guest is admitted. */
  #context: CallContext | null = null;

  constructor(services: HubServices, options: GuestsOptions) {
    this.#services = services;
    this.#options = options;
    this.#connectionLog = new LimitedLog("connections", options.log, options.ports.timers);
    this.#refusalLog = new LimitedLog("refusals", options.log, options.ports.timers);
    this.#sightings = new Sightings({
      ...options.ports,
      connected: () => Array.from(this.#admitted, ([connection, guest]) => this.#sightingOf(connection, guest)),
      save: async (sightings) => (await services.tokens?.seen.save(sightings)) === true,
    });
    const bytesMax = memoryShare(options.config.memoryBytesMax, memoryBytes.most, memoryBytes.least);
    this.#memory = new GuestMemory(bytesMax, () => this.#context?.feed.wake());
  }

  expireCache(): void {
    this.#context?.feed.expireCache();
  }

  accept(socket: PeerSocket): PeerSocketEvents {
    const connection: GuestConnection = new GuestConnection(this.#options.ports, socket, {
      greeted: (hello) => void this.#greeted(connection, hello),
      buffered: () => this.#memory.update(connection),
      ended: ({ reason }) => this.#ended(connection, reason),
    });
    return connection;
  }

  get counts(): GuestCounts | null {
    if (this.#context === null && this.#refusals === 0) return null;
    return { connected: this.#admitted.size, max: this.#guestsMax, refusals: this.#refusals };
  }

  list(): readonly GuestRow[] {
    const { host } = this.#services;
    const nowMs = host.nowMs();
    const rows = Array.from(this.#admitted, ([connection, guest]) => {
      const { name, token, database, version, connectedMs, progress } = guest;
      const commitIndex = this.#feed.goalOf(guest);
      return {
        name,
        token,
        ...(database !== null && { db: database.name }),
        addr: connection.remoteAddress,
        version,
        node: host.cluster.id,
        connected_at: new Date(connectedMs).toISOString(),
        index: progress.index,
        lag_entries: Math.max(0, commitIndex - progress.index),
        lag_ms: Math.round(progress.measureLagMs(commitIndex, nowMs)),
        copying: progress.needsCopy,
        outbox_pending: guest.outbox.pending,
        outbox_rejected: guest.outbox.rejected,
      };
    });
    return rows.sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  /** Call when the node stops. */
  saveSightings(): Promise<void> {
    return this.#sightings.flush();
  }

  #sightingOf({ receivedAtMs }: GuestConnection, { token, secretHash, outbox, connectedMs }: Guest): Sighting {
    const { clock } = this.#options.ports;
    const nowMs = clock.nowMs();
    const atMs = Math.round(nowMs - (clock.monotonicMs() - receivedAtMs));
    const isKnown = outbox !== unreported || nowMs - connectedMs >= firstReportMsMax;
    const { pending, rejected } = isKnown ? outbox : { pending: null, rejected: null };
    return { name: token, hash: secretHash, atMs, pending, rejected };
  }

  get #isCurrent(): boolean {
    const { isOpen, cluster, copy } = this.#services.host;
    return isOpen && cluster.leader !== null && (copy.age.ms ?? ageMsMax) < ageMsMax;
  }

  get #guestsMax(): number {
    return Math.min(guestsMax, Math.floor(this.#options.connectionsMax / 2));
  }

  async #greeted(connection: GuestConnection, hello: GuestHello): Promise<void> {
    const secretHash = hashOfSecret(hello.secret);
    const isToken = isTokenSecret(hello.secret);
    const { tokens } = this.#services;
    const found = isToken && this.#isCurrent ? await tokens?.find(secretHash, true) : undefined;
    const isBound = typeof found === "object" && found.database !== undefined;
    const database = (isBound ? await tokens?.findDatabase(secretHash) : null) ?? null;
    if (connection.isOver) return;
    const facts = {
      hello,
      hasClusterKey: tokens !== null,
      verifiesPeers: this.#options.config.nodeTls?.verifyClient !== false,
      token: found ?? "nobody",
      database,
      isCurrent: this.#isCurrent,
      guestsOfToken: [...this.#admitted.values()].filter((guest) => guest.secretHash === secretHash).length,
      guests: this.#admitted.size,
      guestsMax: this.#guestsMax,
    };
    const token = decideAdmission(facts);
    if (!token.ok) return this.#refuse(connection, token.error, typeof found === "object" ? found.name : null);
    const { clock, entropy } = this.#options.ports;
    this.#admit(connection, {
      name: nodeId(`${token.value}#${randomHex(entropy, 4)}`),
      token: token.value,
      database,
      secret: hello.secret,
      secretHash,
      version: hello.version,
      connectedMs: clock.nowMs(),
      gone: new StopSwitch(),
      progress: new GuestProgress(),
      outbox: unreported,
    });
  }

  #refuse(connection: GuestConnection, refusal: GuestRefusal, token: string | null): void {
    const line = `refused a guest${logFields({ ...originOf(connection), token })}: ${refusal.reason}`;
    this.#refusals++;
    this.#refusalLog.add(line, line);
    connection.refuse(refusal);
  }

  #admit(connection: GuestConnection, guest: Guest): void {
    this.#context ??= this.#createContext();
    const calls = new GuestCalls(this.#context, guest);
    this.#admitted.set(connection, guest);
    this.#sightings.arrived();
    const welcome = { name: guest.name, database: guest.database?.identity ?? null };
    connection.admit(welcome, {
      refusalOf: (name, bodyBytes) => this.#refusalOfBody(name, bodyBytes),
      nowMs: () => this.#services.host.nowMs(),
      called: (_, call) => this.#serve(calls, guest, call),
      log: (text) => this.#connectionLog.add(guest.token, text),
    });
    this.#connectionLog.add(
      guest.token,
      `${guest.name} connected${logFields({ ...originOf(connection), version: guest.version })}`,
    );
    this.#watch(connection, guest);
  }

  /** An outbox has confirmed its writes already, so `-http-body-max` must not hold them up. */
  #refusalOfBody(name: CallName, bodyBytes: number): string | null {
    const isBatch = name === "outbox-send" || name === "outbox-deliver";
    const { httpBodyBytesMax } = this.#options.config;
    const bytesMax = isBatch ? batchBytesMax : Math.min(httpBodyBytesMax, this.#memory.bytesMax / 2);
    if (bodyBytes > bytesMax) return `the request has ${bodyBytes} bytes, but the limit is ${bytesMax}`;
    const mustWait = isBatch && bodyBytes > smallBatchBytes && !this.#memory.hasRoom;
    return mustWait ? "the hub is busy with other guests" : null;
  }

  #createContext(): CallContext {
    const { host, peers, tokens } = this.#services;
    const catchUp = async (): Promise<boolean> => (await tokens?.catchUp()) === true;
    const guests = (): number => this.#admitted.size;
    const log = (text: string): void => this.#refusalLog.add(text, text);
    const feed = new Feed({ host, memory: this.#memory, guests, catchUp, log }, this.#options.ports);
    const nowMs = (): number => Math.floor(this.#options.ports.clock.nowMs());
    const batches = new BatchRoom(this.#memory, this.#options.ports.compression);
    return { host, peers, feed, catchUp, shares: leaderShares(), batches, nowMs };
  }

  get #feed(): Feed {
    return present(this.#context, "a guest was admitted").feed;
  }

  /** The token may have been withdrawn while `follow` waited, and then the guest must not get the news. */
  async #serve<N extends CallName>(calls: GuestCalls, guest: Guest, call: IncomingCall<N>): Promise<OutgoingReply<N>> {
    const reply = await calls.serve(call.name, call);
    if (guest.database !== null && reply.type === "failed" && reply.error.type === "unauthorized")
      return (await this.#isRenamed(guest.database, guest)) ? notNow : reply;
    return call.name !== "follow" || (await this.#checkToken(guest)).ok ? reply : notNow;
  }

  /** The leader refuses a call with the old name, which the guest can repeat once it has connected again. */
  async #isRenamed({ name }: GuestDatabase, { secretHash }: Guest): Promise<boolean> {
    const { tokens } = this.#services;
    await tokens?.catchUp();
    return ((await tokens?.findDatabase(secretHash))?.name ?? name) !== name;
  }

  async #checkToken({ secretHash, database }: Guest): Promise<Outcome<string, GuestRefusal>> {
    const { tokens } = this.#services;
    return tokens === null ? notCurrent : judgeAgain(await tokens.findWithoutLag(secretHash), database);
  }

  /** Each guest has its own timer, so that the checks of a fleet are spread over time. */
  #watch(connection: GuestConnection, guest: Guest): void {
    const { host } = this.#services;
    const { timers } = this.#options.ports;
    let { receivedAtMs } = connection;
    let silentChecks = 0;
    let outdatedChecks = 0;
    const check = async (): Promise<void> => {
      const token = await this.#checkToken(guest);
      silentChecks = connection.receivedAtMs === receivedAtMs ? silentChecks + 1 : 0;
      receivedAtMs = connection.receivedAtMs;
      if (connection.isCongested) {
        connection.readAhead(checkIntervalMs);
        this.#feed.keepCopy(guest);
      }
      outdatedChecks = this.#isCurrent ? 0 : outdatedChecks + 1;
      guest.progress.measureLagMs(this.#feed.goalOf(guest), host.nowMs());
      if (!token.ok && token.error.type === "refused") connection.end(token.error.reason);
      else if (silentChecks >= silentChecksMax) connection.end("no sign of life");
      else if (outdatedChecks >= outdatedChecksMax) connection.end("this node has no leader, or lags behind it");
      else if (!connection.isOver) timers.after(checkIntervalMs, check);
    };
    timers.after(checkIntervalMs, check);
  }

  #ended(connection: GuestConnection, reason: string): void {
    this.#memory.update(connection);
    const guest = this.#admitted.get(connection);
    if (guest === undefined) return;
    this.#admitted.delete(connection);
    this.#sightings.left(this.#sightingOf(connection, guest));
    guest.gone.stop();
    this.#context?.feed.left(guest);
    this.#connectionLog.add(guest.token, `${guest.name} disconnected: ${reason}`);
  }
}

function originOf({ remoteAddress }: GuestConnection): LogFields {
  const [from, via] = remoteAddress.split(" via ");
  return { from, via };
}
