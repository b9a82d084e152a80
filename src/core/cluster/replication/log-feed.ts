import { isError, type LogIndex, logIndex } from "../../base/mod.ts";
import type { CommittedEntry, CommittedLog, DatabaseVersion, LogFollower, LogSubscription } from "../../service/mod.ts";
import type { EntryFrames } from "../../storage/pages/mod.ts";
import type { FrameHistory } from "../../storage/threads/mod.ts";

/** Estimated memory per entry, and per page for its number and position in the log. */
const entryBytes = 256;
const pageBytes = 16;

interface LogFeedHost {
  history(): FrameHistory;
  log(text: string): void;
}

/** Delivers committed entries to local subscribers (`LogFollower`s, not Raft followers). Reaches back to the last checkpoint. */
export class LogFeed implements CommittedLog {
  readonly #host: LogFeedHost;
  readonly #waitingBytesMax: number;
  readonly #subscriptions = new Set<Subscription>();
  #installedIndex = logIndex(0);

  /** `waitingBytesMax` limits one subscriber's backlog once a checkpoint has dropped those entries from the log. */
  constructor(host: LogFeedHost, waitingBytesMax: number) {
    this.#host = host;
    this.#waitingBytesMax = waitingBytesMax;
  }

  get start(): DatabaseVersion {
    const history = this.#host.history();
    return history.versionAt(logIndex(Math.max(this.#installedIndex, history.base.index)));
  }

  follow(index: LogIndex, follower: LogFollower): LogSubscription | "compacted" {
    if (index < this.start.index) return "compacted";
    const subscription = new Subscription(index, follower, {
      log: this.#host.log,
      ended: () => this.#subscriptions.delete(subscription),
    });
    this.#subscriptions.add(subscription);
    this.#collect(subscription);
    return subscription;
  }

  /** Sends what was committed since the last call. */
  committed(): void {
    if (this.#subscriptions.size === 0) return;
    for (const subscription of this.#subscriptions) this.#collect(subscription);
  }

  /** A snapshot from a peer was installed at `index`, so the entries between the last commit and `index` are unknown here. */
  installed(index: LogIndex): void {
    this.#installedIndex = index;
  }

  #collect(subscription: Subscription): void {
    const history = this.#host.history();
    const { waitingIndex, waitingBytes, collectedIndex } = subscription;
    // A backlog survives a checkpoint in memory, but only up to a limit.
    const isSlow = waitingBytes > this.#waitingBytesMax && waitingIndex !== null && waitingIndex <= history.base.index;
    if (isSlow || collectedIndex < this.#installedIndex) subscription.compact();
    else subscription.add(history.since(collectedIndex), history.newest);
  }
}

interface SubscriptionEvents {
  log(text: string): void;
  ended(): void;
}

/** One subscriber and its backlog. */
class Subscription implements LogSubscription {
  readonly #follower: LogFollower;
  readonly #events: SubscriptionEvents;
  /** The entry that the subscriber is processing. */
  #current: EntryFrames | null = null;
  #waiting: EntryFrames[] = [];
  #waitingBytes = 0;
  #collectedIndex: LogIndex;
  #isSending = false;
  #state: "open" | "compacted" | "ended" = "open";

  constructor(index: LogIndex, follower: LogFollower, events: SubscriptionEvents) {
    this.#collectedIndex = index;
    this.#follower = follower;
    this.#events = events;
  }

  get index(): LogIndex {
    const next = this.#current?.index ?? this.waitingIndex;
    return next === null ? this.#collectedIndex : logIndex(next - 1);
  }

  /** All committed entries up to this one were added. */
  get collectedIndex(): LogIndex {
    return this.#collectedIndex;
  }

  /** Index of the next entry to deliver, or null if the backlog is empty. */
  get waitingIndex(): LogIndex | null {
    return this.#waiting[0]?.index ?? null;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Adds the committed entries from the last call up to `index`. */
  add(entries: readonly EntryFrames[], index: LogIndex): void {
    for (const entry of entries) {
      this.#waiting.push(entry);
      this.#waitingBytes += bytesOf(entry);
    }
    if (index > this.#collectedIndex) this.#collectedIndex = index;
    if (this.#waiting.length > 0) this.#send();
  }

  /** Drops the backlog, and notifies the subscriber once it has finished its current entry. */
  compact(): void {
    this.#end("compacted");
    this.#send();
  }

  unsubscribe(): void {
    this.#end("ended");
  }

  #end(state: "compacted" | "ended"): void {
    this.#state = state;
    this.#waiting = [];
    this.#events.ended();
  }

  async #send(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    // Yield, so that the subscriber runs after the commit rather than in the middle of it.
    await null;
    try {
      for (let entry = this.#waiting.shift(); entry !== undefined; entry = this.#waiting.shift()) {
        this.#current = entry;
        this.#waitingBytes -= bytesOf(entry);
        await this.#follower.committed(committedEntry(entry));
        this.#current = null;
      }
      if (this.#state === "compacted") this.#follower.compacted();
    } catch (error) {
      this.#end("ended");
      this.#events.log(`a follower of the log failed: ${isError(error) ? error.stack : error}`);
    }
    this.#isSending = false;
  }
}

const bytesOf = ({ pgnos }: EntryFrames): number => entryBytes + pageBytes * pgnos.length;

function committedEntry(entry: EntryFrames): CommittedEntry {
  const { index, term, leaderTimeMs: timeMs, pageSize, pageCount, checksum, pgnos, image } = entry;
  return { index, term, timeMs, pageSize, pageCount, checksum, pages: image === null ? pgnos : "all" };
}
