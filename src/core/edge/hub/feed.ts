/**
 * Answers `follow`, with which a guest asks for what comes after its copy.
 *
 * Guests pull, and get only committed entries. So any node can serve them, and Raft never learns that they exist: no word of a guest
 * reaches a term, a quorum or the log's retention. A guest has one such call at a time, which bounds what is buffered for it. The answers
 * are rate-limited, so the larger the fleet, the more commits each of them carries. The limits count for the guests of both sources together.
 */
import { type LogIndex, logIndex } from "../../base/mod.ts";
import { type StopSignal, StopSwitch } from "../../base/streams/mod.ts";
import { type GuestPorts, type OutgoingReply, SharedCompressor } from "../../peers/transport/mod.ts";
import { type CallArguments, followMsMax, type GuestNews, type GuestPosition } from "../../peers/wire/mod.ts";
import { CopySlots } from "./copy-slots.ts";
import { DatabaseSource } from "./database-source.ts";
import { messageBytesMax } from "./entry-message.ts";
import type { Guest } from "./guest.ts";
import { LogSource } from "./log-source.ts";
import type { Cursor, Lack, Payload, Source, SourceContext } from "./source.ts";
import { Turns } from "./turns.ts";

const updatePace = { runningMax: 16, intervalMs: 1, waitMsMax: followMsMax };
/** For reads of about 240 KiB. */
const bulkPace = { runningMax: 4, intervalMs: 4, waitMsMax: followMsMax };
/** The rate of entries for all guests together, before compression. */
const entryBytesPerMs = 128_000;
/** A smaller payload fits into one packet anyway. */
const compressedBytesMin = 1024;
/** A guest that lacks no more than this doesn't wait for room in the memory budget. */
const smallLogBytesMax = 128 * 1024;
/** The time that another node needs to admit a guest, TLS handshake included, without neglecting its other work. */
const admissionMs = 10;
/** A device doesn't wait longer for its own write either. */
const currentMsMax = 5_000;

interface Delivery {
  readonly news: GuestNews;
  readonly body: Uint8Array<ArrayBuffer> | null;
}

const noNews: Delivery = { news: { type: "none" }, body: null };
/** The guest tries again after this reply. */
export const notNow = { type: "failed", error: { type: "not-open" } } as const;

export interface FeedContext extends SourceContext {
  guests(): number;
}

export class Feed {
  readonly #context: FeedContext;
  readonly #ports: GuestPorts;
  readonly #updates: Turns;
  readonly #bulkReads: Turns;
  readonly #slots: CopySlots;
  readonly #compressor: SharedCompressor;
  readonly #log: LogSource;
  readonly #databases: DatabaseSource;
  /** Counts the changes of the cluster's state. */
  #leadership = 0;

  constructor(context: FeedContext, ports: GuestPorts) {
    this.#context = context;
    this.#ports = ports;
    this.#updates = new Turns(ports, updatePace);
    this.#bulkReads = new Turns(ports, bulkPace);
    const { wake } = this.#updates;
    this.#slots = new CopySlots(ports.timers, wake);
    this.#compressor = new SharedCompressor(ports);
    this.#log = new LogSource(context, ports, wake);
    this.#databases = new DatabaseSource(context, ports, wake);
    context.host.cluster.watch(() => {
      this.#leadership++;
      this.#databases.checkAll();
      wake();
    });
  }

  /** Call when the memory budget has room again. */
  wake(): void {
    this.#updates.wake();
    this.#bulkReads.wake();
  }

  expireCache(): void {
    this.#log.cache.expire();
  }

  /** Call while a guest's link is congested, because its next request for pages may be minutes away. */
  keepCopy(guest: Guest): void {
    this.#sourceOf(guest).keepCopy(guest);
  }

  left(guest: Guest): void {
    this.#endCopy(guest);
    if (this.#context.guests() === 0) this.#log.cache.clear();
  }

  /** Returns the index that a guest's copy should have. A guest whose database is still being scanned counts as behind. */
  goalOf(guest: Guest): LogIndex {
    return this.#sourceOf(guest).latestIndex(guest) ?? logIndex(guest.progress.index + 1);
  }

  /**
   * Resolves to the index in the guest's log at which its copy has all that this node has committed, or to null if that is unknown. A
   * client is going to wait for it, so the guest gets priority.
   */
  async currentIndex(guest: Guest): Promise<LogIndex | null> {
    const source = this.#sourceOf(guest);
    const isFound = await this.#within(currentMsMax, guest, (signal) => source.findCommits(guest, signal));
    const index = isFound ? source.latestIndex(guest) : null;
    if (index !== null) guest.progress.awaitedIndex = index;
    this.wake();
    return index;
  }

  follow(guest: Guest, position: GuestPosition): Promise<OutgoingReply<"follow">> {
    return this.#within(followMsMax, guest, async (signal) => {
      const cursor = await this.#sourceOf(guest).locate(guest, position, signal);
      if (cursor === null) return notNow;
      const isReady = cursor.isPlaced && position.state !== "busy";
      return this.#answer(guest, cursor, isReady ? await this.#nextDelivery(guest, cursor, signal) : noNews);
    });
  }

  async describe(guest: Guest, args: CallArguments["snapshot-describe"]): Promise<OutgoingReply<"snapshot-describe">> {
    const shape = await this.#sourceOf(guest).describe(guest, args.index);
    return shape === null ? notNow : { type: "answered", value: shape, body: null };
  }

  pages(guest: Guest, args: CallArguments["snapshot-ask"]): Promise<OutgoingReply<"snapshot-ask">> {
    return this.inBulk(guest, async () => {
      const chunk = await this.#sourceOf(guest).pages(guest, args);
      return chunk === null ? notNow : { type: "answered", value: {}, body: await this.#compress(chunk) };
    });
  }

  /** Runs a large read in its turn. */
  async inBulk<T>(guest: Guest, run: () => Promise<T>): Promise<T | typeof notNow> {
    const state = (): "due" | "waiting" => (this.#context.memory.hasRoom ? "due" : "waiting");
    return (await this.#bulkReads.take({ state, run }, guest.gone)) ?? notNow;
  }

  #sourceOf({ database }: Guest): Source {
    return database === null ? this.#log : this.#databases;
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

  async #nextDelivery(guest: Guest, cursor: Cursor, signal: StopSignal): Promise<Delivery> {
    const { progress } = guest;
    this.#endCopy(guest);
    const lack = (): Lack => {
      const found = cursor.lack();
      progress.needsCopy = found.type === "copy";
      return this.#context.host.cluster.leader === null ? { type: "nothing" } : found;
    };
    const isLeaderNew = (): boolean => progress.leadership !== this.#leadership;
    if (!(await cursor.untilWorthTurn(() => lack().type !== "nothing" || isLeaderNew()))) return noNews;
    const state = (): "waiting" | "due" | "urgent" => {
      if (!this.#canSupply(lack()) && !isLeaderNew()) return "waiting";
      return progress.isAwaited ? "urgent" : "due";
    };
    const run = async (): Promise<Delivery> => {
      const now = lack();
      if (!this.#canSupply(now)) return noNews;
      return (now.type === "entries" ? await this.#entries(guest, cursor) : null) ?? this.#offer(guest, cursor);
    };
    return (await this.#updates.take({ state, run }, signal)) ?? noNews;
  }

  #canSupply(lack: Lack): boolean {
    switch (lack.type) {
      case "nothing":
        return false;
      case "entries":
        return this.#context.memory.hasRoom || lack.bytes <= smallLogBytesMax;
      case "copy":
        return lack.hasRoom && this.#slots.hasSlot;
    }
  }

  async #entries({ progress }: Guest, cursor: Cursor): Promise<Delivery | null> {
    const entries = await cursor.entries(this.#context.memory.hasRoom ? messageBytesMax.sent : smallLogBytesMax);
    if (entries === null) return null;
    const { range, bytes } = entries;
    progress.sent(logIndex(range.first + range.bytes.length - 1));
    this.#updates.charge(bytes.length / entryBytesPerMs);
    return { news: { type: "entries", entries: range }, body: await this.#compress(entries) };
  }

  async #offer(guest: Guest, cursor: Cursor): Promise<Delivery> {
    guest.progress.needsCopy = true;
    if (!this.#slots.hasSlot || guest.gone.aborted) return noNews;
    this.#slots.take(guest);
    const snapshot = await cursor.offer();
    if (snapshot !== null) return { news: { type: "snapshot", snapshot }, body: null };
    this.#endCopy(guest);
    return noNews;
  }

  #endCopy(guest: Guest): void {
    this.#sourceOf(guest).endCopy(guest);
    this.#slots.free(guest);
  }

  async #compress({ place, bytes }: Payload): Promise<Uint8Array<ArrayBuffer>> {
    return bytes.length < compressedBytesMin ? bytes : this.#compressor.compress(place, bytes);
  }

  #answer({ progress }: Guest, cursor: Cursor, { news, body }: Delivery): OutgoingReply<"follow"> {
    const outlook = cursor.outlook();
    if (outlook === null) return notNow;
    progress.leadership = this.#leadership;
    const { lagMs, ...seen } = outlook;
    const ageMs = Math.max(0, this.#context.host.copy.age.ms ?? 0) + Math.round(lagMs);
    const redialSpreadMs = this.#context.guests() * admissionMs;
    return { type: "answered", value: { ...seen, ageMs, redialSpreadMs, news }, body };
  }
}
