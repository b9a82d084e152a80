/**
 * Supplies the guests whose tokens are bound to a named database.
 *
 * The guest sees a cluster of one member whose default database is that one, so it stores and reads it like any other copy. That
 * cluster's log is made up for each connection: the copy's checksum says which state the guest has, and the indexes simply continue the
 * guest's own. So any node can take over. Each connection also has a term of its own, because the guest's log may go on beyond its
 * position with entries from an earlier connection, which Raft replaces only if their terms differ.
 */
import { hashOfSecret } from "../../auth/mod.ts";
import { type LogIndex, logIndex, nodeId, type Term, term } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { encodeConfiguration } from "../../cluster/replication/mod.ts";
import type { Configuration, Member, Snapshot } from "../../consensus/raft/mod.ts";
import type { GuestPorts } from "../../peers/transport/mod.ts";
import type { CallArguments, GuestPosition } from "../../peers/wire/mod.ts";
import type { SnapshotShape } from "../../storage/files/mod.ts";
import { placeWireEntry } from "../../storage/log/mod.ts";
import { DatabaseCopies } from "./database-copies.ts";
import { DatabaseWatch } from "./database-watch.ts";
import { EntryMessage } from "./entry-message.ts";
import type { Guest } from "./guest.ts";
import type { Cursor, Entries, Lack, Outlook, Payload, Source, SourceContext } from "./source.ts";
import type { WatchedDatabase } from "./watched-database.ts";

/** The only member that such a guest knows. */
export const hubMember: Member = { id: nodeId("hub"), address: "hub", voter: true };
const configuration: Configuration = { members: [hubMember] };
/** A guest chooses its own indexes and terms, which must leave room for more. */
const positionMax = 2 ** 48;

/** The log that is made up for one connection. */
interface GuestLog {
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

/** Where a guest stands during one call of `follow`. */
interface Place {
  readonly guest: Guest;
  readonly log: GuestLog;
  readonly position: GuestPosition;
  readonly isOtherHistory: boolean;
  /** Aborts when the answer is due, or the guest has gone. */
  readonly signal: StopSignal;
}

export class DatabaseSource implements Source {
  readonly #context: SourceContext;
  readonly #host: NodeHost;
  readonly #ports: GuestPorts;
  readonly #watch: DatabaseWatch;
  readonly #copies: DatabaseCopies;
  readonly #logs = new Map<Guest, GuestLog>();

  /** Calls `wake` when there may be room for another copy. */
  constructor(context: SourceContext, ports: GuestPorts, wake: () => void) {
    const { host, memory, log } = context;
    const { timers } = ports;
    this.#context = context;
    this.#host = host;
    this.#ports = ports;
    this.#watch = new DatabaseWatch({ host, memory, timers, log, viewed: (...args) => this.#copies.viewed(...args) });
    const askForView = (database: WatchedDatabase): void => this.#watch.askForView(database);
    this.#copies = new DatabaseCopies({ host, memory, askForView, freed: wake });
  }

  /** Makes each waiting guest check again whether it is worth a turn. */
  checkAll(): void {
    this.#watch.checkAll();
  }

  async locate(guest: Guest, position: GuestPosition, signal: StopSignal): Promise<Cursor | null> {
    if (position.index > positionMax || position.currentTerm > positionMax) return null;
    const log = this.#logs.get(guest) ?? (await this.#open(guest, position));
    if (log === null || position.currentTerm > log.term) return null;
    const { database } = log;
    const isOtherCluster = position.clusterId !== null && position.clusterId !== log.clusterId;
    const isOtherHistory = isOtherCluster || position.state === "contradicted";
    guest.progress.index = position.index;
    if (log.offset === null && (await this.#watch.reach(database, log.firstIndex, signal))) {
      // A copy in an unknown state counts as one step behind, with a checksum that doesn't match.
      const version = isOtherHistory ? null : database.versionWith(position.checksum);
      log.offset = position.index - (version ?? database.version - 1);
    }
    const place = { guest, log, position, isOtherHistory, signal };
    return {
      isPlaced: log.offset !== null,
      lack: () => this.#lackAt(place),
      // A guest takes a turn only once it has news, so that a write costs nothing for the guests of other databases.
      untilWorthTurn: (isDue) => database.until(isDue, signal),
      entries: async (bytesMax) => this.#entriesAfter(place, bytesMax),
      offer: () => this.#offer(place),
      outlook: () => this.#outlook(place),
    };
  }

  async describe(guest: Guest, index: LogIndex): Promise<SnapshotShape | null> {
    const shape = this.#logs.get(guest)?.offered;
    return shape?.index === index ? shape : null;
  }

  async pages(guest: Guest, { index, ask }: CallArguments["snapshot-ask"]): Promise<Payload | null> {
    const log = this.#logs.get(guest);
    if (log?.offered?.index !== index || log.database.hasEnded) return null;
    const bytes = await this.#copies.pages(guest, ask);
    return bytes && { place: `${log.clusterId} ${ask.first}`, bytes };
  }

  keepCopy(guest: Guest): void {
    this.#copies.keep(guest);
  }

  endCopy(guest: Guest): void {
    this.#copies.end(guest);
    const log = this.#logs.get(guest);
    if (log !== undefined) log.offered = null;
  }

  latestIndex(guest: Guest): LogIndex | null {
    const log = this.#logs.get(guest);
    return log === undefined || log.offset === null ? null : logIndex(log.database.version + log.offset);
  }

  async findCommits(guest: Guest, signal: StopSignal): Promise<boolean> {
    const log = this.#logs.get(guest);
    return log !== undefined && this.#watch.reach(log.database, this.#host.node.commitIndex, signal);
  }

  async #open(guest: Guest, { currentTerm }: GuestPosition): Promise<GuestLog | null> {
    if (guest.database === null || !(await this.#context.catchUp()) || guest.gone.aborted) return null;
    const log: GuestLog = {
      database: this.#watch.join(guest.database),
      clusterId: hashOfSecret(`${this.#host.clusterId} ${guest.database.identity}`).slice(0, 16),
      term: term(currentTerm + 1),
      firstIndex: this.#host.node.commitIndex,
      offset: null,
      offered: null,
    };
    this.#logs.set(guest, log);
    guest.gone.addEventListener("abort", () => {
      this.#logs.delete(guest);
      this.#watch.leave(log.database);
    });
    return log;
  }

  #lackAt(place: Place): Lack {
    const version = versionOf(place);
    if (version === null) return { type: "copy", hasRoom: this.#copies.hasRoom };
    const { database } = place.log;
    if (version === database.version) return { type: "nothing" };
    return { type: "entries", bytes: database.entryAfter(version)?.bytes.length ?? 0 };
  }

  #entriesAfter(place: Place, bytesMax: number): Entries | null {
    const version = versionOf(place);
    if (version === null) return null;
    const { database, term, clusterId } = place.log;
    const first = logIndex(place.position.index + 1);
    const message = new EntryMessage(bytesMax);
    for (let count = 0; ; count++) {
      const entry = database.entryAfter(version + count);
      if (!entry) break;
      const bytes = placeWireEntry(entry.bytes, { index: logIndex(first + count), term }, this.#ports.hasher);
      if (!message.add(bytes, entry.logBytes)) break;
    }
    const range = { first, runs: [{ first, term }], bytes: message.sizes, configurations: [] };
    return { range, place: `${clusterId} entries`, bytes: message.joined() };
  }

  async #offer({ guest, log, position, signal }: Place): Promise<Snapshot | null> {
    const copy = await this.#copies.begin(guest, log.database, signal);
    if (copy === null) return null;
    // A guest installs only a snapshot that is beyond its position.
    log.offset = Math.max(log.offset ?? Number.NEGATIVE_INFINITY, position.index + 1 - copy.version);
    const id = { index: logIndex(copy.version + log.offset), term: log.term };
    const membership = { ...id, body: encodeConfiguration({ clusterId: log.clusterId, configuration }) };
    log.offered = { ...id, ...copy.shape, membership, settings: null };
    return { ...id, configuration: { index: id.index, configuration } };
  }

  #outlook({ guest, log, position, isOtherHistory }: Place): Outlook | null {
    if (log.database.hasEnded) return null;
    const { cluster, node } = this.#host;
    return {
      leader: cluster.leader === null ? null : hubMember.id,
      term: log.term,
      // While the database is being scanned, the guest must not take its copy to be current.
      commitIndex: this.latestIndex(guest) ?? logIndex(position.index + 1),
      isOtherHistory,
      lagMs: this.#watch.lagMsOf(log.database),
      hub: { term: cluster.term, commitIndex: node.commitIndex },
    };
  }
}

/** Returns the version of the database that the guest has. Null if it needs a snapshot. */
function versionOf({ log: { database, offset }, position, isOtherHistory }: Place): number | null {
  if (isOtherHistory || position.index === 0 || offset === null) return null;
  const version = position.index - offset;
  return database.checksumOf(version) === position.checksum ? version : null;
}
