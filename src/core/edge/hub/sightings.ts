/**
 * Records in the cluster when this node's guests were last seen, and with what backlog.
 *
 * Each record is a commit that every guest of all databases has to download, so they are few: one batch when guests arrive, leave or report
 * other counts, and one an hour for those that stay. A rate limit keeps a fleet with bad links from causing more than one a minute.
 */
import { Conditions } from "../../base/streams/mod.ts";
import { type Clock, delay, type Timers } from "../../ports/mod.ts";
import type { Sighting } from "../../sql/request/mod.ts";

const checkIntervalMs = 1_000;
const refreshMs = 3_600_000;
/** So many batches may follow each other closely. After that, they are `spacingMs` apart. */
const burstBatches = 20;
const spacingMs = 60_000;
const batchLengthMax = 5_000;

interface SightingsParts {
  /** One for each connection. */
  connected(): readonly Sighting[];
  /** Resolves to whether they are committed. */
  save(sightings: readonly Sighting[]): Promise<boolean>;
  readonly clock: Clock;
  readonly timers: Timers;
}

export class Sightings {
  readonly #parts: SightingsParts;
  readonly #conditions: Conditions;
  /** The unsaved last sightings of guests that have left, by token. */
  readonly #departed = new Map<string, Sighting>();
  /** What has been saved about the connected guests, by token. */
  readonly #saved = new Map<string, Sighting>();
  #isRunning = false;
  /** Monotonic times. Each batch moves `#paidUntilMs` on by `spacingMs`, and it may be ahead by a burst. */
  #paidUntilMs = Number.NEGATIVE_INFINITY;
  #refreshedMs = 0;

  constructor(parts: SightingsParts) {
    this.#parts = parts;
    this.#conditions = new Conditions(parts.timers);
  }

  arrived(): void {
    if (!this.#isRunning) void this.#run();
  }

  left(last: Sighting): void {
    this.#saved.delete(last.name);
    this.#departed.set(last.name, followed(this.#departed.get(last.name), last));
    this.#conditions.check();
  }

  /** Saves everything regardless of the rate limit, because the node is stopping. */
  async flush(): Promise<void> {
    await this.#save([...this.#current().values()]);
  }

  async #run(): Promise<void> {
    const { clock, timers } = this.#parts;
    this.#isRunning = true;
    this.#refreshedMs = clock.monotonicMs();
    while (this.#current().size > 0) {
      await this.#conditions.until(() => this.#departed.size > 0 && this.#maySave, checkIntervalMs);
      // The guests that leave meanwhile share the next batch.
      if (this.#maySave && (await this.#saveNews())) await delay(timers, checkIntervalMs);
    }
    this.#isRunning = false;
  }

  get #maySave(): boolean {
    return this.#paidUntilMs - this.#parts.clock.monotonicMs() < burstBatches * spacingMs;
  }

  /** Returns whether there was anything to save. */
  async #saveNews(): Promise<boolean> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#refreshedMs >= refreshMs) {
      this.#refreshedMs = nowMs;
      this.#saved.clear();
    }
    const news = [...this.#current().values()].filter((one) => !hasSameCounts(one, this.#saved.get(one.name)));
    if (news.length === 0) return false;
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + spacingMs;
    await this.#save(news);
    return true;
  }

  async #save(all: readonly Sighting[]): Promise<void> {
    const batch = all.slice(0, batchLengthMax);
    const departed = new Map(this.#departed);
    if (batch.length === 0 || !(await this.#parts.save(batch))) return;
    const connected = new Set(this.#parts.connected().map(({ name }) => name));
    for (const one of batch) {
      // A guest that has left during the write has a later sighting.
      if (this.#departed.get(one.name) !== departed.get(one.name)) continue;
      this.#departed.delete(one.name);
      if (connected.has(one.name)) this.#saved.set(one.name, one);
    }
  }

  /** Returns one sighting for each token that is connected, or whose departure is unsaved. */
  #current(): ReadonlyMap<string, Sighting> {
    const connected = new Map<string, Sighting>();
    for (const one of this.#parts.connected()) connected.set(one.name, joined(connected.get(one.name), one));
    const all = new Map(this.#departed);
    for (const [name, one] of connected) all.set(name, followed(all.get(name), one));
    return all;
  }
}

const hasSameCounts = (one: Sighting, other: Sighting | undefined): boolean =>
  one.pending === other?.pending && one.rejected === other.rejected;

/** A short connection may have reported no counts, and then leaves the earlier ones standing. */
const followed = (earlier: Sighting | undefined, later: Sighting): Sighting => ({
  ...later,
  atMs: Math.max(later.atMs, earlier?.atMs ?? 0),
  pending: later.pending ?? earlier?.pending ?? null,
  rejected: later.rejected ?? earlier?.rejected ?? null,
});

/** Of two connections with one token, the higher values count. */
function joined(one: Sighting | undefined, other: Sighting): Sighting {
  if (one === undefined) return other;
  const higher = (count: "pending" | "rejected"): number | null =>
    (one[count] ?? -1) > (other[count] ?? -1) ? one[count] : other[count];
  return { ...followed(one, other), pending: higher("pending"), rejected: higher("rejected") };
}
