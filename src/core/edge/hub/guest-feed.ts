/**
 * Answers `follow`, with which a guest asks for what comes after its copy.
 *
 * Guests pull, and get only committed entries. So any node can serve them, and Raft never learns that they exist: no word of a guest
 * reaches a term, a quorum or the log's retention. A guest has one such call at a time, which bounds what is buffered for it. The answers
 * are rate-limited, so the larger the fleet, the more commits each of them carries.
 */
import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { type GuestPorts, type OutgoingReply, SharedCompressor } from "../../peers/transport/mod.ts";
import { type CallArguments, followMsMax, type GuestNews, type GuestPosition } from "../../peers/wire/mod.ts";
import type { Guest } from "./guest.ts";
import { GuestCopies } from "./guest-copies.ts";
import { GuestEntries } from "./guest-entries.ts";
import type { GuestMemory } from "./guest-memory.ts";
import { type Standing, standingOf } from "./standing.ts";
import { Turns } from "./turns.ts";

export const updatePace = { runningMax: 16, intervalMs: 1, waitMsMax: followMsMax };
/** For reads of about 240 KiB. */
const bulkPace = { runningMax: 4, intervalMs: 4, waitMsMax: followMsMax };
/** The rate of entries for all guests together, before compression. */
export const entryBytesPerMs = 128_000;
/** A smaller payload fits into one packet anyway. */
const compressedBytesMin = 1024;
/** A guest that lacks no more than this doesn't wait for room in the memory budget. */
export const smallLogBytesMax = 128 * 1024;
/** The time that another node needs to admit a guest, TLS handshake included, without neglecting its other work. */
const admissionMs = 10;

export interface Delivery {
  readonly news: GuestNews;
  readonly body: Uint8Array<ArrayBuffer> | null;
}

export const noNews: Delivery = { news: { type: "none" }, body: null };
/** The guest tries again after this reply. */
export const notNow = { type: "failed", error: { type: "not-open" } } as const;

export interface FeedContext {
  readonly host: NodeHost;
  readonly memory: Pick<GuestMemory, "hasRoom" | "bytesMax">;
  guests(): number;
  /** Resolves to whether this node now has every earlier commit. */
  catchUp(): Promise<boolean>;
}

export class GuestFeed {
  readonly #context: FeedContext;
  readonly #host: NodeHost;
  readonly #updates: Turns;
  readonly #bulkReads: Turns;
  readonly #entries: GuestEntries;
  readonly #copies: GuestCopies;
  readonly #compressor: SharedCompressor;
  /** Counts the changes of the cluster's state. */
  #leadership = 0;

  constructor(context: FeedContext, ports: GuestPorts) {
    const { host, memory } = context;
    this.#context = context;
    this.#host = host;
    this.#updates = new Turns(ports, updatePace);
    this.#bulkReads = new Turns(ports, bulkPace);
    this.#entries = new GuestEntries(host, ports.timers, memory.bytesMax / 8);
    this.#copies = new GuestCopies(host, ports.timers, this.#updates.wake);
    this.#compressor = new SharedCompressor(ports);
    host.committedEntries.areWanted = true;
    host.committedEntries.watch(this.#updates.wake);
    host.cluster.watch(() => {
      this.#leadership++;
      this.#updates.wake();
    });
  }

  /** Call when the memory budget has room again. */
  wake(): void {
    this.#updates.wake();
    this.#bulkReads.wake();
  }

  expireCache(): void {
    this.#entries.expire();
  }

  /** Call while a guest's link is congested, because its next request for pages may be minutes away. */
  keepCopy(guest: Guest): void {
    this.#copies.keep(guest);
  }

  left(guest: Guest): void {
    this.#copies.end(guest);
    if (this.#context.guests() === 0) this.#entries.clear();
  }

  /** The index of this node's last commit in the guest's log, which is the same log. */
  latestIndex(): LogIndex {
    return this.#host.node.commitIndex;
  }

  /** The same for a client that is going to wait for it, whose guest therefore gets priority. */
  async currentIndex({ progress }: Guest): Promise<LogIndex> {
    progress.awaitedIndex = this.latestIndex();
    this.wake();
    return progress.awaitedIndex;
  }

  async follow(guest: Guest, position: GuestPosition): Promise<OutgoingReply<"follow">> {
    let standing = this.#standingOf(position);
    if (standing === "ahead") {
      if (!(await this.#context.catchUp())) return notNow;
      standing = this.#standingOf(position);
    }
    const isOtherHistory = standing === "ahead" || standing === "other-history";
    const { progress } = guest;
    progress.index = isOtherHistory ? logIndex(0) : position.index;
    if (position.state === "busy") return this.#answer(guest, noNews, isOtherHistory);
    this.#copies.end(guest);
    progress.needsCopy = standing !== "in-log";
    const delivery = await this.#nextDelivery(guest);
    return this.#answer(guest, delivery ?? noNews, isOtherHistory);
  }

  async describe(guest: Guest, args: CallArguments["snapshot-describe"]): Promise<OutgoingReply<"snapshot-describe">> {
    const shape = (await this.#copies.of(guest, args.index)?.shape) ?? null;
    return shape === null ? notNow : { type: "answered", value: shape, body: null };
  }

  pages(guest: Guest, { index, ask }: CallArguments["snapshot-ask"]): Promise<OutgoingReply<"snapshot-ask">> {
    return this.inBulk(guest, async () => {
      const chunk = (await this.#copies.of(guest, index)?.pages(ask)) ?? null;
      if (chunk === null) return notNow;
      return { type: "answered", value: {}, body: await this.compress(`pages ${ask.first}`, chunk) };
    });
  }

  /** Runs a large read in its turn. */
  async inBulk<T>(guest: Guest, run: () => Promise<T>): Promise<T | typeof notNow> {
    const state = (): "due" | "waiting" => (this.#context.memory.hasRoom ? "due" : "waiting");
    return (await this.#bulkReads.take({ state, run }, guest.gone)) ?? notNow;
  }

  /** See `SharedCompressor.compress`. */
  async compress(place: string, bytes: Uint8Array<ArrayBuffer>): Promise<Uint8Array<ArrayBuffer>> {
    return bytes.length < compressedBytesMin ? bytes : this.#compressor.compress(place, bytes);
  }

  get redialSpreadMs(): number {
    return this.#context.guests() * admissionMs;
  }

  #standingOf(position: GuestPosition): Standing {
    const { clusterId, cluster, node, store } = this.#host;
    const { index } = position;
    return standingOf(position, {
      clusterId,
      currentTerm: cluster.term,
      commitIndex: node.commitIndex,
      term: node.logMetadata.termAt(index),
      checksum: index < store.history.base.index ? null : store.history.versionAt(index).checksum,
    });
  }

  #nextDelivery(guest: Guest): Promise<Delivery | null> {
    const { progress } = guest;
    const state = (): "waiting" | "due" | "urgent" => {
      if (progress.leadership === this.#leadership && !this.#hasNews(guest)) return "waiting";
      return progress.isAwaited ? "urgent" : "due";
    };
    return this.#updates.take({ state, run: () => this.#deliver(guest) }, guest.gone);
  }

  #hasNews({ progress: { index, needsCopy } }: Guest): boolean {
    const { cluster, node } = this.#host;
    if (cluster.leader === null || index >= node.commitIndex) return false;
    if (needsCopy || index < node.logMetadata.base.index) return this.#copies.hasSlot;
    return this.#context.memory.hasRoom || node.logMetadata.bytesAfter(index) <= smallLogBytesMax;
  }

  async #deliver(guest: Guest): Promise<Delivery> {
    if (!this.#hasNews(guest)) return noNews;
    const entries = guest.progress.needsCopy ? null : await this.#entriesFor(guest);
    if (entries !== null) return entries;
    guest.progress.needsCopy = true;
    const snapshot = await this.#copies.offer(guest);
    return snapshot === null ? noNews : { news: { type: "snapshot", snapshot }, body: null };
  }

  async #entriesFor({ progress }: Guest): Promise<Delivery | null> {
    const { node } = this.#host;
    const first = logIndex(progress.index + 1);
    const { count, bytes } = await this.#entries.between(first, node.commitIndex);
    if (count === 0 || first <= node.logMetadata.base.index) return null;
    const entries = node.logMetadata.slice(first, count, Number.POSITIVE_INFINITY);
    progress.sent(logIndex(first + count - 1));
    this.#updates.charge(bytes.length / entryBytesPerMs);
    return { news: { type: "entries", entries }, body: await this.compress(`entries ${first}`, bytes) };
  }

  #answer({ progress }: Guest, { news, body }: Delivery, isOtherHistory: boolean): OutgoingReply<"follow"> {
    const { cluster, node, copy } = this.#host;
    progress.leadership = this.#leadership;
    const value = {
      leader: cluster.leader,
      term: cluster.term,
      commitIndex: node.commitIndex,
      ageMs: Math.max(0, copy.age.ms ?? 0),
      redialSpreadMs: this.redialSpreadMs,
      isOtherHistory,
      news,
    };
    return { type: "answered", value, body };
  }
}
