/**
 * Answers `follow` for a guest whose token is bound to a named database.
 *
 * The guest sees a cluster of one member whose default database is that one, so it stores and reads it like any other copy. That
 * cluster's log is made up for each connection: the copy's checksum says which state the guest has, and the indexes simply continue the
 * guest's own. So any node can take over. Each connection also has a term of its own, because the guest's log may go on beyond its
 * position with entries from an earlier connection, which Raft replaces only if their terms differ.
 */
import { hashOfSecret } from "../../auth/mod.ts";
import { joinBytes, type LogIndex, logIndex, nodeId, type Term, term } from "../../base/mod.ts";
import { type StopSignal, StopSwitch } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { encodeConfiguration } from "../../cluster/replication/mod.ts";
import type { Configuration, Member } from "../../consensus/raft/mod.ts";
import type { GuestPorts, OutgoingReply } from "../../peers/transport/mod.ts";
import { type CallArguments, followMsMax, type GuestPosition } from "../../peers/wire/mod.ts";
import type { SnapshotShape } from "../../storage/files/mod.ts";
import { placeWireEntry } from "../../storage/log/mod.ts";
import { DatabaseCopies } from "./database-copies.ts";
import { DatabaseWatch } from "./database-watch.ts";
import type { Guest } from "./guest.ts";
import { messageBytesMax } from "./guest-entries.ts";
import {
  type Delivery,
  entryBytesPerMs,
  type FeedContext,
  type GuestFeed,
  noNews,
  notNow,
  smallLogBytesMax,
  updatePace,
} from "./guest-feed.ts";
import type { GuestMemory } from "./guest-memory.ts";
import { Turns } from "./turns.ts";
import type { WatchedDatabase } from "./watched-database.ts";

/** The only member that such a guest knows. */
export const hubMember: Member = { id: nodeId("hub"), address: "hub", voter: true };
const configuration: Configuration = { members: [hubMember] };
/** A guest chooses its own indexes and terms, which must leave room for more. */
const positionMax = 2 ** 48;
/** A device doesn't wait longer for its own write either. */
const currentMsMax = 5_000;

export interface DatabaseFeedContext extends FeedContext {
  readonly memory: Pick<GuestMemory, "hasRoom" | "bytesMax" | "charge">;
  readonly feed: GuestFeed;
  log(text: string): void;
}

interface Session {
  readonly database: WatchedDatabase;
  readonly clusterId: string;
  readonly term: Term;
  /** The node's commit index after it has caught up for this guest. An earlier state might be older than the guest's copy. */
  readonly firstIndex: LogIndex;
  /** The guest's index minus the database's version. Null until the database has reached `firstIndex`. */
  offset: number | null;
  /** The snapshot that the guest may be copying. */
  offered: SnapshotShape | null;
}

/** One call of `follow`. */
interface Request {
  readonly guest: Guest;
  readonly session: Session;
  readonly position: GuestPosition;
  readonly isOtherHistory: boolean;
  /** Aborts when the answer is due, or the guest has gone. */
  readonly signal: StopSignal;
}

export class DatabaseFeed {
  readonly #context: DatabaseFeedContext;
  readonly #host: NodeHost;
  readonly #ports: GuestPorts;
  readonly #updates: Turns;
  readonly #watch: DatabaseWatch;
  readonly #copies: DatabaseCopies;
  readonly #sessions = new Map<Guest, Session>();
  /** Counts the changes of the cluster's state. */
  #leadership = 0;

  constructor(context: DatabaseFeedContext, ports: GuestPorts) {
    const { host, memory, log } = context;
    const { timers } = ports;
    this.#context = context;
    this.#host = host;
    this.#ports = ports;
    this.#updates = new Turns(ports, updatePace);
    this.#watch = new DatabaseWatch({ host, memory, timers, log, viewed: (...args) => this.#copies.viewed(...args) });
    const askForView = (database: WatchedDatabase): void => this.#watch.askForView(database);
    this.#copies = new DatabaseCopies({ host, memory, timers, askForView, freed: this.#updates.wake });
    host.cluster.watch(() => {
      this.#leadership++;
      this.#watch.checkAll();
    });
  }

  /** Call when the memory budget has room again. */
  wake(): void {
    this.#updates.wake();
  }

  /** Call while a guest's link is congested, because its next request for pages may be minutes away. */
  keepCopy(guest: Guest): void {
    this.#copies.keep(guest);
  }

  /** Returns the index in the guest's log of the newest state that this node has found. Null if that is not known yet. */
  latestIndex(guest: Guest): LogIndex | null {
    const session = this.#sessions.get(guest);
    return session === undefined || session.offset === null
      ? null
      : logIndex(session.database.version + session.offset);
  }

  /** Resolves to the index in the guest's log at which its copy has all that this node has committed. Null if that is unknown. */
  async currentIndex(guest: Guest): Promise<LogIndex | null> {
    const session = this.#sessions.get(guest);
    if (session === undefined) return null;
    const { commitIndex } = this.#host.node;
    const reach = (signal: StopSignal): Promise<boolean> => this.#watch.reach(session.database, commitIndex, signal);
    const index = (await this.#within(currentMsMax, guest, reach)) ? this.latestIndex(guest) : null;
    if (index !== null) guest.progress.awaitedIndex = index;
    this.#updates.wake();
    return index;
  }

  follow(guest: Guest, position: GuestPosition): Promise<OutgoingReply<"follow">> {
    return this.#within(followMsMax, guest, async (signal) => {
      if (position.index > positionMax || position.currentTerm > positionMax) return notNow;
      const session = this.#sessions.get(guest) ?? (await this.#open(guest, position));
      if (session === null || position.currentTerm > session.term) return notNow;
      const isOtherCluster = position.clusterId !== null && position.clusterId !== session.clusterId;
      const isOtherHistory = isOtherCluster || position.state === "contradicted";
      const request = { guest, session, position, isOtherHistory, signal };
      const delivery = await this.#nextDelivery(request);
      return session.database.hasEnded ? notNow : this.#answer(request, delivery);
    });
  }

  async describe(guest: Guest, args: CallArguments["snapshot-describe"]): Promise<OutgoingReply<"snapshot-describe">> {
    const shape = this.#sessions.get(guest)?.offered;
    return shape?.index === args.index ? { type: "answered", value: shape, body: null } : notNow;
  }

  pages(guest: Guest, { index, ask }: CallArguments["snapshot-ask"]): Promise<OutgoingReply<"snapshot-ask">> {
    const { feed } = this.#context;
    return feed.inBulk(guest, async () => {
      const session = this.#sessions.get(guest);
      if (session?.offered?.index !== index || session.database.hasEnded) return notNow;
      const chunk = await this.#copies.pages(guest, ask);
      if (chunk === null) return notNow;
      return { type: "answered", value: {}, body: await feed.compress(`${session.clusterId} ${ask.first}`, chunk) };
    });
  }

  async #within<T>(delayMs: number, { gone }: Guest, run: (signal: StopSignal) => Promise<T>): Promise<T> {
    const over = new StopSwitch();
    const cancelTimer = this.#ports.timers.after(delayMs, over.stop);
    gone.addEventListener("abort", over.stop);
    if (gone.aborted) over.stop();
    try {
      return await run(over);
    } finally {
      cancelTimer();
      gone.removeEventListener("abort", over.stop);
    }
  }

  async #open(guest: Guest, { currentTerm }: GuestPosition): Promise<Session | null> {
    if (guest.database === null || !(await this.#context.catchUp()) || guest.gone.aborted) return null;
    const session: Session = {
      database: this.#watch.join(guest.database),
      clusterId: hashOfSecret(`${this.#host.clusterId} ${guest.database.identity}`).slice(0, 16),
      term: term(currentTerm + 1),
      firstIndex: this.#host.node.commitIndex,
      offset: null,
      offered: null,
    };
    this.#sessions.set(guest, session);
    guest.gone.addEventListener("abort", () => {
      this.#sessions.delete(guest);
      this.#copies.end(guest);
      this.#watch.leave(session.database);
    });
    return session;
  }

  async #nextDelivery(request: Request): Promise<Delivery> {
    const { guest, session, position, signal } = request;
    const { database } = session;
    const { progress } = guest;
    progress.index = position.index;
    if (session.offset === null) {
      if (!(await this.#watch.reach(database, session.firstIndex, signal))) return noNews;
      // A copy in an unknown state counts as one step behind, with a checksum that doesn't match.
      const version = request.isOtherHistory ? null : database.versionWith(position.checksum);
      session.offset = position.index - (version ?? database.version - 1);
    }
    if (position.state === "busy") return noNews;
    this.#copies.end(guest);
    session.offered = null;
    progress.needsCopy = versionOf(request) === null;
    const isBehind = (): boolean => this.#hasLeader && versionOf(request) !== database.version;
    // A guest takes a turn only once it has news, so that a write costs nothing for the guests of other databases.
    if (!(await database.until(() => isBehind() || progress.leadership !== this.#leadership, signal))) return noNews;
    const state = (): "waiting" | "due" | "urgent" => {
      const version = versionOf(request);
      progress.needsCopy = version === null;
      if (isBehind() && !this.#hasRoomFor(database, version)) return "waiting";
      return progress.isAwaited ? "urgent" : "due";
    };
    const run = async (): Promise<Delivery> => {
      const version = versionOf(request);
      if (!isBehind()) return noNews;
      return version === null ? this.#offer(request) : this.#entriesAfter(version, request);
    };
    return (await this.#updates.take({ state, run }, signal)) ?? noNews;
  }

  get #hasLeader(): boolean {
    return this.#host.cluster.leader !== null;
  }

  #hasRoomFor(database: WatchedDatabase, version: number | null): boolean {
    if (version === null) return this.#copies.hasRoom;
    return this.#context.memory.hasRoom || (database.entryAfter(version)?.bytes.length ?? 0) <= smallLogBytesMax;
  }

  async #entriesAfter(version: number, { guest, session, position }: Request): Promise<Delivery> {
    const { database, term } = session;
    const { memory, feed } = this.#context;
    const first = logIndex(position.index + 1);
    const bytesMax = memory.hasRoom ? messageBytesMax.sent : smallLogBytesMax;
    const parts: Uint8Array<ArrayBuffer>[] = [];
    const sizes: number[] = [];
    let bytes = 0;
    let logBytes = 0;
    for (let entry = database.entryAfter(version); entry; entry = database.entryAfter(version + parts.length)) {
      bytes += entry.bytes.length;
      logBytes += entry.logBytes;
      if (parts.length > 0 && (bytes > bytesMax || logBytes > messageBytesMax.whole)) break;
      parts.push(placeWireEntry(entry.bytes, { index: logIndex(first + parts.length), term }, this.#ports.hasher));
      sizes.push(entry.logBytes);
    }
    const joined = joinBytes(parts);
    guest.progress.sent(logIndex(position.index + parts.length));
    this.#updates.charge(joined.length / entryBytesPerMs);
    const entries = { first, runs: [{ first, term }], bytes: sizes, configurations: [] };
    return { news: { type: "entries", entries }, body: await feed.compress(`${session.clusterId} entries`, joined) };
  }

  async #offer({ guest, session, position, signal }: Request): Promise<Delivery> {
    const copy = await this.#copies.begin(guest, session.database, signal);
    if (copy === null) return noNews;
    // A guest installs only a snapshot that is beyond its position.
    session.offset = Math.max(session.offset ?? Number.NEGATIVE_INFINITY, position.index + 1 - copy.version);
    const id = { index: logIndex(copy.version + session.offset), term: session.term };
    const membership = { ...id, body: encodeConfiguration({ clusterId: session.clusterId, configuration }) };
    session.offered = { ...id, ...copy.shape, membership, settings: null };
    const snapshot = { ...id, configuration: { index: id.index, configuration } };
    return { news: { type: "snapshot", snapshot }, body: null };
  }

  #answer({ guest, session, position, isOtherHistory }: Request, { news, body }: Delivery): OutgoingReply<"follow"> {
    const { cluster, node, copy } = this.#host;
    guest.progress.leadership = this.#leadership;
    const value = {
      leader: this.#hasLeader ? hubMember.id : null,
      term: session.term,
      // While the database is being scanned, the guest must not take its copy to be current.
      commitIndex: this.latestIndex(guest) ?? logIndex(position.index + 1),
      ageMs: Math.max(0, copy.age.ms ?? 0) + Math.round(this.#watch.lagMsOf(session.database)),
      redialSpreadMs: this.#context.feed.redialSpreadMs,
      isOtherHistory,
      news,
      hub: { term: cluster.term, commitIndex: node.commitIndex },
    };
    return { type: "answered", value, body };
  }
}

/** Returns the version of the database that the guest has. Null if it needs a snapshot. */
function versionOf({ session: { database, offset }, position, isOtherHistory }: Request): number | null {
  if (isOtherHistory || position.index === 0 || offset === null) return null;
  const version = position.index - offset;
  return database.checksumOf(version) === position.checksum ? version : null;
}
