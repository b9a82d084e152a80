import { type LogIndex, messageOf } from "../../base/mod.ts";
import type { Conditions } from "../../base/streams/mod.ts";
import { SerialQueue } from "../../base/streams/mod.ts";
import { type OutboxDelivery, type OutboxTarget, unknownIndex } from "../../peers/wire/mod.ts";
import type { Clock, Compression } from "../../ports/mod.ts";
import { formatOfPart, type OutboxAnswer, outboxLimits } from "../../sql/request/mod.ts";
import type { HubRoute } from "../device/mod.ts";
import type { Source } from "./file-names.ts";
import { HubCalls } from "./hub-calls.ts";
import { type BatchEnd, flowingLane, isLastTry, type LaneState, nextLaneState } from "./lane-state.ts";
import type { OutboxStore } from "./outbox-store.ts";
import type { PendingFile, PendingWrite } from "./pending-file.ts";
import type { RejectedWrite } from "./rejected-writes.ts";
import type { StoreKeeper } from "./store-keeper.ts";

const reopenMs = 10_000;
/** Other lanes wait this long for a batch, so that they don't compete for a thin link, nor depend on a database that is busy. */
const turnMs = 1_000;
/** What a hub allows a guest. One of 0.8.0 refuses more than two, and those lanes retry. */
const batchesMax = 8;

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

/** Remembers what the hub has confirmed, and finds out if it loses any of that. */
export interface LossDetector {
  /** Describes a loss, until `forget` is called. */
  readonly problem: string | null;
  /** Gets each answer that settles writes of this file, before the store does. */
  confirmed(file: Pick<PendingFile, "source" | "birthMs" | "count">, answer: OutboxAnswer): Promise<void>;
  /** Resolves to the number of writes that `problem` was about. */
  forget(): Promise<number>;
}

export interface SenderOptions {
  readonly keeper: StoreKeeper;
  readonly link: OutboxLink;
  readonly losses: LossDetector;
  /** Checked after each operation of the store. */
  readonly conditions: Conditions;
  readonly ports: { readonly clock: Clock; readonly compression: Compression };
  readonly stopping: AbortSignal;
  log(text: string): void;
  /** Gets an unexpected exception. */
  failed(error: unknown): void;
}

interface Lane {
  state: LaneState;
  /** Monotonic time. */
  dueMs: number;
  /** The monotonic time at which its batch in flight was begun, or null. */
  sentMs: number | null;
  /** Batches take turns with giving up held writes, so that none of those is on its way. */
  readonly turns: SerialQueue;
}

interface Batch {
  readonly file: Pick<PendingFile, "source" | "birthMs" | "count" | "tries">;
  readonly after: number;
  readonly format: OutboxDelivery["format"];
  readonly writes: readonly PendingWrite[];
  /** True if it has all pending writes of its lane. */
  readonly isLast: boolean;
}

/** Sends a batch from each lane in turn, and retries for as long as it takes. `outbox-mark.ts` explains why that is safe. */
export class OutboxSender {
  readonly #options: SenderOptions;
  readonly #lanes = new Map<string, Lane>();
  readonly #calls: HubCalls;
  #storeProblem: string | null = null;
  /** The last index that the hub has named, which is valid only on its route. */
  #written: { readonly route: HubRoute; readonly index: LogIndex } | null = null;

  constructor(options: SenderOptions) {
    this.#options = options;
    this.#calls = new HubCalls(options.ports);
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
    const { keeper, conditions, ports, stopping, failed } = this.#options;
    while (!stopping.aborted) {
      if (keeper.current === null) await this.#open();
      const next = this.#next();
      const nowMs = ports.clock.monotonicMs();
      const wakeMs = Math.min(next?.atMs ?? Number.POSITIVE_INFINITY, nowMs + reopenMs);
      const isSooner = (): boolean => (this.#next()?.atMs ?? wakeMs) < wakeMs;
      if (next !== null && next.atMs <= nowMs) this.#begin(next.name, next.lane).catch(failed);
      else await conditions.until(() => stopping.aborted || isSooner(), wakeMs - nowMs);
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
  async rejectHeld(): Promise<number> {
    const { keeper, link } = this.#options;
    let count = 0;
    for (const name of await keeper.run((store) => [...store.lanes.keys()])) {
      const lane = this.#laneCalled(name);
      const isHeld = (): boolean => link.isMisfit() || lane.state.isHeld;
      await lane.turns.run(async () => {
        const files = isHeld() ? await keeper.run((store) => [...(store.lanes.get(name) ?? [])]) : [];
        for (const { source } of files) count += await keeper.run((store) => rejectAll(store, source));
      });
    }
    return count;
  }

  async #open(): Promise<void> {
    const problem = await this.#options.keeper.run(() => null).catch(messageOf);
    if (problem !== null && problem !== this.#storeProblem) this.#options.log(problem);
    this.#storeProblem = problem;
  }

  #laneCalled(name: string): Lane {
    return this.#lanes.getOrInsertComputed(name, () => ({
      state: flowingLane,
      dueMs: 0,
      sentMs: null,
      turns: new SerialQueue(),
    }));
  }

  /** Returns the idle lane with pending writes that is due first, and when it may send. */
  #next(): { readonly name: string; readonly lane: Lane; readonly atMs: number } | null {
    const pending = this.#options.keeper.current?.lanes;
    if (pending === undefined) return null;
    const turnEndsMs: number[] = [];
    for (const [name, { sentMs }] of this.#lanes)
      if (sentMs !== null) turnEndsMs.push(sentMs + turnMs);
      else if (!pending.has(name)) this.#lanes.delete(name);
    let first: { readonly name: string; readonly lane: Lane } | null = null;
    for (const name of pending.keys()) {
      const lane = this.#laneCalled(name);
      if (lane.sentMs === null && (first === null || lane.dueMs < first.lane.dueMs)) first = { name, lane };
    }
    if (first === null || turnEndsMs.length >= batchesMax) return null;
    return { ...first, atMs: Math.max(first.lane.dueMs, ...turnEndsMs) };
  }

  async #begin(name: string, lane: Lane): Promise<void> {
    lane.sentMs = this.#options.ports.clock.monotonicMs();
    await lane.turns.run(() => this.#advance(name, lane));
    lane.sentMs = null;
    this.#options.conditions.check();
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
    const { keeper, link } = this.#options;
    const route = link.route();
    if (route === null) return unsent(link.problem() ?? "this guest is not connected to its hub");
    const batch = await keeper.run((store) => readBatch(store, name, state.batchBytesMax));
    if (batch === null)
      return { type: "answered", hasAdvanced: true, settledBytes: 0, refusedBytes: 0, obstacle: null };
    const { file, after, format, writes } = batch;
    const { source, birthMs, tries } = file;
    const target = await link.locate(source.target);
    const head = { fileSecret: source.secret, birthMs, after, target, format, isLastTry: isLastTry(tries) };
    const delivery = await this.#calls.deliver(route, head, writes);
    const sentBytes = writes.at(-1)?.end ?? 0;
    if (delivery.type === "unanswered") return unsent(delivery.reason);
    if (delivery.type !== "answered") return { type: delivery.type, reason: delivery.reason, refusedBytes: sentBytes };

    const { answer, index } = delivery;
    const hasAdvanced = answer.through > after;
    if (index !== undefined && index !== unknownIndex) this.#noteWritten(route, index);
    // Once nothing is pending, an application expects to see its writes. A backlog drains faster without that wait.
    if (index !== undefined && batch.isLast && answer.through >= after + writes.length) await route.awaitCopy(index);
    if (hasAdvanced) await this.#options.losses.confirmed(file, answer);
    const rejected = await keeper.run((store) => settle(store, batch, answer));
    if (hasAdvanced) this.#report(batch, answer, rejected);
    const settledBytes = writes.findLast(({ position }) => position < answer.through)?.end ?? 0;
    const refusedBytes = sentBytes - settledBytes;
    return { type: "answered", hasAdvanced, settledBytes, refusedBytes, obstacle: answer.obstacle };
  }

  /** The answers for different lanes arrive in any order. */
  #noteWritten(route: HubRoute, index: LogIndex): void {
    if (route !== this.#options.link.route()) return;
    if (this.#written?.route !== route || this.#written.index < index) this.#written = { route, index };
  }

  #report({ after }: Batch, { knownFrom }: OutboxAnswer, rejected: readonly RejectedWrite[]): void {
    const { log } = this.#options;
    const [first] = rejected;
    if (knownFrom > after)
      log(
        `a clone or an earlier state of this device has sent ${knownFrom - after} writes, and has any that were rejected`,
      );
    if (first !== undefined) log(`${rejected.length} writes were rejected, the first with: ${first.verdict.error}`);
  }
}

const unsent = (reason: string): BatchEnd => ({ type: "failed", reason, refusedBytes: 0 });

/** Returns the number of writes that the file had pending. */
async function rejectAll(store: OutboxStore, source: Source): Promise<number> {
  const file = store.fileOf(source);
  return file === null ? 0 : store.rejectHeld(file);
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
  const otherAt = fitting.findIndex((write) => formatOf(write) !== format);
  const writes = otherAt < 0 ? fitting : fitting.slice(0, otherAt);
  const isLast = files.length === 1 && writes.length === file.pendingCount;
  return { file, after, format, writes, isLast };
}

const formatOf = (write: PendingWrite | undefined): Batch["format"] => formatOfPart(write?.body[0]);

/** The mark decides. It may be beyond the batch, after a lost answer or if a clone is ahead. Returns the writes that were rejected. */
async function settle(store: OutboxStore, batch: Batch, answer: OutboxAnswer): Promise<readonly RejectedWrite[]> {
  const { through, rejections, obstacle, hubTimeMs } = answer;
  if (hubTimeMs !== undefined) await store.hearHubTime(hubTimeMs);
  const file = store.fileOf(batch.file.source);
  if (file === null) return [];
  const damaged = batch.writes.flatMap(({ state, position }) => (state === "damaged" ? position : []));
  const rejected = through > batch.after ? await store.settle(file, through, rejections, damaged) : [];
  if (obstacle?.isSuspect && file.pendingCount > 0) await file.countTry();
  return rejected;
}
