import { type LogIndex, messageOf } from "../../base/mod.ts";
import type { Conditions } from "../../base/streams/mod.ts";
import { SerialQueue } from "../../base/streams/mod.ts";
import { type OutboxDelivery, type OutboxTarget, unknownIndex } from "../../peers/wire/mod.ts";
import type { Clock, Compression } from "../../ports/mod.ts";
import { formatOfPart, joinBatch, type OutboxAnswer, outboxLimits, type Rejection } from "../../sql/request/mod.ts";
import type { HubRoute } from "../device/mod.ts";
import type { Source } from "./file-names.ts";
import { deliver } from "./hub-calls.ts";
import { type BatchEnd, flowingLane, isLastTry, type LaneState, nextLaneState } from "./lane-state.ts";
import { damagedError, type OutboxStore } from "./outbox-store.ts";
import type { Entry } from "./records.ts";
import type { StoreKeeper } from "./store-keeper.ts";

const reopenMs = 10_000;
const heldError =
  "the hub no longer has this write's database, or the token is for another; if the write was sent before that, it may have been applied";

/** The guest's connection, as an outbox needs it. */
export interface OutboxLink {
  /** Null between connections. */
  route(): HubRoute | null;
  /** Why the guest gets no updates, or null. */
  problem(): string | null;
  /** Whether the guest stays away from its hub because its token is for another database. All writes are held then. */
  isMisfit(): boolean;
  /** Returns the target with the name that its database has now. */
  locate(target: OutboxTarget): Promise<OutboxTarget>;
}

export interface SenderOptions {
  readonly keeper: StoreKeeper;
  readonly link: OutboxLink;
  /** Checked after each operation of the store. */
  readonly conditions: Conditions;
  readonly ports: { readonly clock: Clock; readonly compression: Compression };
  readonly stopping: AbortSignal;
  log(text: string): void;
}

interface Lane {
  state: LaneState;
  /** Monotonic time. */
  dueMs: number;
}

interface Batch {
  readonly source: Source;
  readonly after: number;
  readonly format: OutboxDelivery["format"];
  readonly entries: readonly Entry[];
  /** True if it has all pending writes of its lane. */
  readonly isLast: boolean;
}

/** Sends one batch at a time, from each lane in turn, and retries for as long as it takes. `outbox-mark.ts` explains why that is safe. */
export class OutboxSender {
  readonly #options: SenderOptions;
  readonly #lanes = new Map<string, Lane>();
  /** Batches take turns. Giving up held writes takes a turn too, so that none of them is on its way. */
  readonly #turns = new SerialQueue();
  #storeProblem: string | null = null;
  /** The last index that the hub has named, which is valid only on its route. */
  #written: { readonly route: HubRoute; readonly index: LogIndex } | null = null;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Why some pending writes wait, or null. */
  get problem(): string | null {
    const { keeper, link } = this.#options;
    const names = [...(keeper.current?.lanes.keys() ?? [])];
    if (names.length === 0) return null;
    const problems = names.map((name) => this.#lanes.get(name)?.state.problem ?? null);
    return problems.find((problem) => problem !== null) ?? link.problem();
  }

  async run(): Promise<void> {
    const { keeper, conditions, ports, stopping } = this.#options;
    while (!stopping.aborted) {
      if (keeper.current === null) await this.#open();
      const [name, lane] = this.#nextLane() ?? [];
      const waitMs = lane === undefined ? reopenMs : lane.dueMs - ports.clock.monotonicMs();
      if (name !== undefined && lane !== undefined && waitMs <= 0)
        await this.#turns.run(() => this.#advance(name, lane));
      else await conditions.until(() => stopping.aborted || this.#isDue(), waitMs);
    }
  }

  /** Ends the pauses after failures, but not those that give an overloaded hub time. */
  retryNow(): void {
    for (const lane of this.#lanes.values()) if (lane.state.suspectCount === 0) lane.dueMs = 0;
    this.#options.conditions.check();
  }

  /** Resolves to whether the copy gets the writes that have been applied over the present connection within this time. */
  async isCopied(waitMsMax: number): Promise<boolean> {
    const written = this.#written;
    if (written === null || written.route !== this.#options.link.route()) return true;
    return written.route.receives(written.index, waitMsMax);
  }

  /** Turns the writes of all held lanes into rejected ones. Returns their number. */
  rejectHeld(): Promise<number> {
    const { keeper, link } = this.#options;
    const isHeld = (lane: string): boolean => link.isMisfit() || this.#lanes.get(lane)?.state.isHeld === true;
    return this.#turns.run(async () => {
      const held = await keeper.run((store) =>
        [...store.lanes].flatMap(([name, files]) => (isHeld(name) ? files : [])),
      );
      let count = 0;
      for (const { source } of held) count += await keeper.run((store) => rejectAll(store, source));
      return count;
    });
  }

  async #open(): Promise<void> {
    const problem = await this.#options.keeper.run(() => null).catch(messageOf);
    if (problem !== null && problem !== this.#storeProblem) this.#options.log(problem);
    this.#storeProblem = problem;
  }

  #isDue(): boolean {
    const [, lane] = this.#nextLane() ?? [];
    return lane !== undefined && lane.dueMs <= this.#options.ports.clock.monotonicMs();
  }

  /** Returns the lane with pending writes that is due first. */
  #nextLane(): readonly [string, Lane] | null {
    const pending = this.#options.keeper.current?.lanes;
    if (pending === undefined) return null;
    for (const name of this.#lanes.keys()) if (!pending.has(name)) this.#lanes.delete(name);
    let first: readonly [string, Lane] | null = null;
    for (const name of pending.keys()) {
      const lane = this.#lanes.getOrInsertComputed(name, () => ({ state: flowingLane, dueMs: 0 }));
      if (first === null || lane.dueMs < first[1].dueMs) first = [name, lane];
    }
    return first;
  }

  async #advance(name: string, lane: Lane): Promise<void> {
    const { ports, link, stopping, log } = this.#options;
    lane.dueMs = Number.POSITIVE_INFINITY;
    const end = await this.#send(name, lane.state).catch((error) =>
      unsent(`the outbox can't use its disk: ${messageOf(error)}`),
    );
    const state = nextLaneState(lane.state, end);
    // The guest logs the problems of its link itself.
    const isNews = state.problem !== null && state.problem !== lane.state.problem && link.problem() === null;
    if (isNews && !stopping.aborted) log(`writes have to wait: ${state.problem}`);
    lane.state = state;
    // The link may have returned while this attempt was failing.
    const mayRetryNow = lane.dueMs === 0 && state.suspectCount === 0;
    lane.dueMs = ports.clock.monotonicMs() + (mayRetryNow ? 0 : state.pauseMs);
  }

  async #send(name: string, state: LaneState): Promise<BatchEnd> {
    const { keeper, link, ports } = this.#options;
    const route = link.route();
    if (route === null) return unsent(link.problem() ?? "this guest is not connected to its hub");
    const batch = await keeper.run((store) => readBatch(store, name, state.batchBytesMax));
    if (batch === null)
      return { type: "answered", hasAdvanced: true, settledBytes: 0, refusedBytes: 0, obstacle: null };
    const { source, after, format, entries } = batch;
    const target = await link.locate(source.target);
    // A damaged write keeps its position as an empty one, which runs nothing.
    const body = joinBatch(entries.map((entry) => (entry.state === "damaged" ? new Uint8Array(0) : entry.body)));
    const place = { fileSecret: source.secret, after, target, format, isLastTry: isLastTry(state) };
    const delivery = await deliver(route, ports.compression, place, body);
    const sentBytes = entries.at(-1)?.end ?? 0;
    if (delivery.type === "unanswered") return unsent(delivery.reason);
    if (delivery.type !== "answered") return { type: delivery.type, reason: delivery.reason, refusedBytes: sentBytes };

    const { answer, index } = delivery;
    const hasAdvanced = answer.through > after;
    if (index !== undefined && index !== unknownIndex) this.#written = { route, index };
    // Once nothing is pending, an application expects to see its writes. A backlog drains faster without that wait.
    if (index !== undefined && batch.isLast && answer.through >= after + entries.length) await route.awaitCopy(index);
    if (hasAdvanced) this.#report(batch, answer, await keeper.run((store) => settle(store, batch, answer)));
    const settledBytes = entries.findLast(({ position }) => position < answer.through)?.end ?? 0;
    const refusedBytes = sentBytes - settledBytes;
    return { type: "answered", hasAdvanced, settledBytes, refusedBytes, obstacle: answer.obstacle };
  }

  #report({ after }: Batch, { lostCount, knownFrom }: OutboxAnswer, rejections: readonly Rejection[]): void {
    const { log } = this.#options;
    const [first] = rejections;
    if (lostCount > 0) log(`the hub was restored, and may lack ${lostCount} writes that it had confirmed`);
    if (knownFrom > after)
      log(
        `a clone or an earlier state of this device has sent ${knownFrom - after} writes, and has any that were rejected`,
      );
    if (first !== undefined) log(`${rejections.length} writes were rejected, the first with: ${first.error}`);
  }
}

const unsent = (reason: string): BatchEnd => ({ type: "failed", reason, refusedBytes: 0 });

/** Returns the number of writes that the file had pending. */
async function rejectAll(store: OutboxStore, source: Source): Promise<number> {
  const file = store.fileOf(source);
  if (file === null) return 0;
  const rejections = Array.from({ length: file.pendingCount }, (_, nth) => ({
    position: file.settledCount + nth,
    error: heldError,
  }));
  return (await store.settle(file, file.count, rejections)).length;
}

/** Returns null if the lane has no pending writes. */
async function readBatch(store: OutboxStore, lane: string, bytesMax: number): Promise<Batch | null> {
  const files = store.lanes.get(lane) ?? [];
  const [file] = files;
  if (file === undefined) return null;
  const after = file.settledCount;
  const fitting = await file.read(
    ({ position, end }) => position === after || (position < after + outboxLimits.batchWritesMax && end <= bytesMax),
  );
  const format = formatOf(fitting[0]);
  const otherAt = fitting.findIndex((entry) => formatOf(entry) !== format);
  const entries = otherAt < 0 ? fitting : fitting.slice(0, otherAt);
  const isLast = files.length === 1 && entries.length === file.pendingCount;
  return { source: file.source, after, format, entries, isLast };
}

const formatOf = (entry: Entry | undefined): Batch["format"] => formatOfPart(entry?.body[0]);

/** The mark decides. It may be beyond the batch, after a lost answer or if a clone is ahead. Returns the rejections that were kept. */
async function settle(store: OutboxStore, batch: Batch, answer: OutboxAnswer): Promise<readonly Rejection[]> {
  const file = store.fileOf(batch.source);
  const damaged = batch.entries.flatMap(({ state, position }) =>
    state === "damaged" ? { position, error: damagedError } : [],
  );
  return file === null ? [] : store.settle(file, answer.through, [...answer.rejections, ...damaged]);
}
