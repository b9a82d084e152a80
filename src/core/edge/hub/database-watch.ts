/**
 * Follows the named databases that have guests. A reader thread of its own keeps their maps, and is asked for a round after each commit.
 * All of it is in memory and any node can rebuild it, so after a failure the watch simply forgets everything, and the guests dial again.
 */
import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { HeldSnapshot } from "../../cluster/replication/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import type { MapNews, MapReport, MapTarget } from "../../storage/work/mod.ts";
import type { GuestDatabase } from "./guest.ts";
import type { GuestMemory } from "./guest-memory.ts";
import { WatchedDatabase } from "./watched-database.ts";

/** The least time between the starts of two rounds, unless a map has work left. */
const roundMs = 5;
/** How long a map outlives its last guest. */
const lingerMs = 60_000;
/** The shares of the guests' memory for the maps, and for the entries that guests may yet ask for. */
const memoryShares = { maps: 1 / 2, entries: 1 / 8 } as const;

export type ViewNews = Extract<MapNews, { type: "view" }>;

export interface WatchContext {
  readonly host: NodeHost;
  readonly memory: Pick<GuestMemory, "bytesMax" | "charge">;
  readonly timers: Timers;
  log(text: string): void;
  /** Gets the answer to `askForView`. Its snapshot can be pinned during the call. */
  viewed(database: WatchedDatabase, news: ViewNews): void;
}

interface Watched {
  readonly database: WatchedDatabase;
  guests: number;
  cancelLinger: () => void;
}

/** A map that lacks commits. Its state is right for `index`, and it was last complete at `sinceMs`. */
interface Lag {
  readonly index: LogIndex;
  readonly sinceMs: number;
}

const keyOf = ({ name, identity }: GuestDatabase): string => `${identity} ${name}`;
const noRequests = (): { added: MapTarget[]; removed: number[]; viewed: number[] } => ({
  added: [],
  removed: [],
  viewed: [],
});

export class DatabaseWatch {
  readonly #context: WatchContext;
  readonly #host: NodeHost;
  readonly #byKey = new Map<string, Watched>();
  readonly #byId = new Map<number, WatchedDatabase>();
  #lastId = 0;
  #requests = noRequests();
  /** Keeps the snapshots readable that the maps still need. Null while there is no thread for them. */
  #held: HeldSnapshot | null = null;
  /** The last round's snapshot, which all maps but those in `#lags` have reached. */
  #index = logIndex(0);
  #lags = new Map<number, Lag>();
  /** When the first commit after that snapshot arrived, and the same for the running round's snapshot. */
  #dueSinceMs: number | null = null;
  #nextDueSinceMs: number | null = null;
  /** With an entry for each call of `reach` that is waiting. */
  readonly #reaching = new Set<{ readonly database: WatchedDatabase }>();
  #state: "idle" | "planned" | "running" = "idle";
  #lastRoundMs = Number.NEGATIVE_INFINITY;
  #mapBytes = 0;
  #keptBytes = 0;

  constructor(context: WatchContext) {
    const { host } = context;
    this.#context = context;
    this.#host = host;
    host.committedEntries.watch(() => {
      if (this.#byId.size === 0) return;
      this.#nextDueSinceMs ??= host.nowMs();
      this.#plan();
    });
  }

  /** Begins to follow a database for one more guest. */
  join({ name, identity }: GuestDatabase): WatchedDatabase {
    const watched = this.#byKey.get(keyOf({ name, identity })) ?? this.#add({ id: ++this.#lastId, name, identity });
    watched.guests++;
    watched.cancelLinger();
    return watched.database;
  }

  #add(target: MapTarget): Watched {
    const watched = { database: new WatchedDatabase(target), guests: 0, cancelLinger: () => {} };
    this.#byKey.set(keyOf(target), watched);
    this.#byId.set(target.id, watched.database);
    this.#requests.added.push(target);
    this.#plan();
    return watched;
  }

  leave(database: WatchedDatabase): void {
    const watched = this.#byKey.get(keyOf(database.target));
    if (watched?.database !== database || --watched.guests > 0) return;
    watched.cancelLinger = this.#context.timers.after(lingerMs, () => this.#forget(database));
  }

  askForView({ target }: WatchedDatabase): void {
    this.#requests.viewed.push(target.id);
    this.#plan();
  }

  /** Resolves to whether the database's state has come to include this entry of the node's log. */
  async reach(database: WatchedDatabase, index: LogIndex, signal: StopSignal): Promise<boolean> {
    const waiter = { database };
    const indexOf = (): LogIndex => this.#lags.get(database.target.id)?.index ?? this.#index;
    this.#reaching.add(waiter);
    const isReached = await database.until(() => database.shape !== null && indexOf() >= index, signal);
    this.#reaching.delete(waiter);
    return isReached;
  }

  /** Returns an upper bound on how long the database's state has lacked one of this node's commits. */
  lagMsOf({ target }: WatchedDatabase): number {
    const sinceMs = this.#lags.get(target.id)?.sinceMs ?? this.#dueSinceMs ?? this.#nextDueSinceMs;
    return sinceMs === null ? 0 : this.#host.nowMs() - sinceMs;
  }

  /** Makes everybody who waits for a database check their condition. */
  checkAll(): void {
    for (const database of this.#byId.values()) database.check();
  }

  #forget(database: WatchedDatabase): void {
    if (database.hasEnded) return;
    const { target } = database;
    this.#byKey.get(keyOf(target))?.cancelLinger();
    this.#byKey.delete(keyOf(target));
    this.#byId.delete(target.id);
    this.#requests.removed.push(target.id);
    this.#changeKept(database, () => database.end());
    this.#plan();
  }

  #plan(): void {
    if (this.#state !== "idle") return;
    this.#state = "planned";
    const waitMs = this.#lags.size > 0 ? 0 : this.#lastRoundMs + roundMs - this.#host.nowMs();
    const run = (): void => void this.#round();
    if (waitMs > 0) this.#context.timers.after(Math.ceil(waitMs), run);
    else this.#context.timers.soon(run);
  }

  async #round(): Promise<void> {
    const { host, memory } = this.#context;
    if (this.#byId.size === 0 || !host.isOpen) {
      this.#stop();
      return;
    }
    const at = host.store.history.newest;
    const round = { ...this.#requests, bytesMax: memory.bytesMax * memoryShares.maps };
    this.#state = "running";
    this.#lastRoundMs = host.nowMs();
    this.#requests = noRequests();
    this.#dueSinceMs = this.#nextDueSinceMs;
    this.#nextDueSinceMs = null;
    this.#held ??= host.snapshots.hold(at);
    const report = (await this.#held?.mapRound(at, round)) ?? null;
    if (report === null) {
      this.#stop();
      return;
    }
    this.#take(report, at);
    this.#state = "idle";
    const hasRequests = Object.values(this.#requests).some(({ length }) => length > 0);
    if (hasRequests || this.#lags.size > 0 || host.store.history.newest > at) this.#plan();
  }

  #stop(): void {
    for (const database of this.#byId.values()) this.#forget(database);
    this.#held?.release();
    this.#held = null;
    this.#host.pool.endMapThread();
    this.#chargeMaps(0);
    this.#requests = noRequests();
    this.#lags.clear();
    this.#dueSinceMs = null;
    this.#nextDueSinceMs = null;
    this.#state = "idle";
  }

  #take({ news, behind, oldest, memoryBytes }: MapReport, at: LogIndex): void {
    const lags = new Map<number, Lag>();
    for (const [id, index] of behind)
      lags.set(id, { index, sinceMs: this.#lags.get(id)?.sinceMs ?? this.#dueSinceMs ?? this.#lastRoundMs });
    const changed = news.flatMap((one) => this.#hear(one) ?? []);
    this.#lags = lags;
    this.#index = at;
    this.#dueSinceMs = null;
    this.#held?.moveTo(oldest);
    this.#chargeMaps(memoryBytes);
    this.#trim();
    for (const database of changed) database.check();
    for (const { database } of this.#reaching) database.check();
  }

  /** Returns the database if its guests have news. */
  #hear(news: MapNews): WatchedDatabase | null {
    const database = this.#byId.get(news.id);
    if (database === undefined) return null;
    switch (news.type) {
      case "state":
        return this.#changeKept(database, () => database.moveTo(news.shape, news.entry)) ? database : null;
      case "view":
        this.#context.viewed(database, news);
        return database;
      case "ended":
        this.#ended(database, news.cause);
        return null;
    }
  }

  #ended(database: WatchedDatabase, cause: Extract<MapNews, { type: "ended" }>["cause"]): void {
    this.#forget(database);
    if (cause === "gone") return;
    const advice = "there is no memory left for its map, so spread the guests over more nodes";
    const reason = cause === "no-memory" ? advice : cause.damage;
    this.#context.log(`can't serve the guests of the database ${database.target.name}: ${reason}`);
    if (cause !== "no-memory") return;
    // This may make room for the guest's next attempt.
    for (const watched of this.#byKey.values()) if (watched.guests === 0) this.#forget(watched.database);
  }

  /** Takes entries from whichever database has the most, so that a busy one can't cost the others theirs. */
  #trim(): void {
    while (this.#keptBytes > this.#context.memory.bytesMax * memoryShares.entries) {
      const largest = this.#byId.values().reduce((one, other) => (other.keptBytes > one.keptBytes ? other : one));
      this.#changeKept(largest, () => largest.trim());
    }
  }

  #changeKept<T>(database: WatchedDatabase, change: () => T): T {
    const before = database.keptBytes;
    const result = change();
    this.#keptBytes += database.keptBytes - before;
    this.#context.memory.charge(database.keptBytes - before);
    return result;
  }

  #chargeMaps(bytes: number): void {
    this.#context.memory.charge(bytes - this.#mapBytes);
    this.#mapBytes = bytes;
  }
}
