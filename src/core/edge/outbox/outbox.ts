import { friendlySize, type Hasher, logPhrase, messageOf, withoutQuotedValues } from "../../base/mod.ts";
import { Conditions } from "../../base/streams/mod.ts";
import { type AsyncFiles, delay, type Logger, type RuntimePorts } from "../../ports/mod.ts";
import type { OutboxCall, OutboxReply, OutboxStatus, WriteBody } from "../../service/mod.ts";
import { checkWrite } from "../../sql/request/mod.ts";
import {
  keyLengthMax,
  refusal,
  type TextReply,
  textReply,
  unavailable,
  unknownOutcome,
} from "../../sql/results/mod.ts";
import { Arrivals, type ArrivalsOptions, outboxIsFull } from "./arrivals.ts";
import { reportCounts } from "./count-reporter.ts";
import { type FateSource, FateWatcher } from "./fate-watcher.ts";
import { placeOf } from "./file-names.ts";
import { NothingWritten, OutboxDisk } from "./outbox-disk.ts";
import { type LossDetector, type OutboxLink, OutboxSender, type SenderOptions } from "./outbox-sender.ts";
import type { OutboxStore } from "./outbox-store.ts";
import { StoreKeeper } from "./store-keeper.ts";
import { clientKeyOf } from "./write-note.ts";
import { type PageRequest, pageOf } from "./write-pages.ts";

const outboxBytesMax = 256 * 1024 * 1024;
const pageLength = { usual: 100, max: 1_000 } as const;
const flushMsMax = 3_600_000;
/** A watcher gets a page at most every `intervalMs`, which leaves the disk to the writes, and hears from the outbox after `quietMsMax`. */
const watching = { intervalMs: 100, pollMs: 1_000, quietMsMax: 15_000, countMax: 64 } as const;
/** So many files of rejected writes are removed with one sync. */
const forgottenFilesMax = 100;
/** A stop waits no longer for a disk that hangs. The writes that it leaves were not confirmed. */
const closeMsMax = 10_000;

export interface OutboxOptions extends Pick<ArrivalsOptions, "targetOf"> {
  readonly dir: string;
  /** Its calls must not block the main thread. */
  readonly files: AsyncFiles;
  readonly ports: Pick<RuntimePorts, "clock" | "timers" | "entropy" | "compression">;
  readonly hasher: Hasher;
  readonly link: OutboxLink;
  readonly copy: FateSource;
  readonly losses: LossDetector;
  readonly log: Logger;
  /** Ends the sending. Writes can be added until `close`. */
  readonly stopping: AbortSignal;
  /** Overrides the limit of 256 MiB, for tests. */
  readonly bytesMax?: number;
  /** See `StoreOptions`. */
  readonly keepsSettled?: boolean;
  /** Called after each operation on the store. */
  changed?(): void;
  /** Gets an unexpected exception. */
  failed(error: unknown): void;
}

type CallOf<Type> = Extract<OutboxCall, { type: Type }>;

const noSuchWrite = refusal("NO_SUCH_WRITE", "the outbox has no rejected write with this ID");
const damagedWrite = refusal(
  "INVALID_REQUEST",
  "this write is damaged, so its values may be wrong: check its body, and resend it with the right statements",
);

/** Stores a guest's writes on its own disk, and has the hub run each of them once and in order. */
export class Outbox {
  readonly keeper: StoreKeeper;
  readonly #options: OutboxOptions;
  readonly #bytesMax: number;
  readonly #conditions: Conditions;
  readonly #sender: OutboxSender;
  readonly #reporting: Promise<void>;
  readonly #arrivals: Arrivals;
  readonly #fates: FateWatcher;
  #watcherCount = 0;

  /** Begins to send what earlier processes have left. */
  constructor(options: OutboxOptions) {
    const { dir, files, ports, hasher, link, copy, losses, stopping, keepsSettled, targetOf, failed } = options;
    const log = (text: string): void => options.log.log("outbox", logPhrase(withoutQuotedValues(text)));
    const conditions = new Conditions(ports.timers);
    const changed = (): void => {
      conditions.check();
      options.changed?.();
    };
    const keeper = new StoreKeeper({ disk: new OutboxDisk(files, dir, hasher), ports, keepsSettled, log, changed });
    const parts: SenderOptions = { keeper, link, losses, conditions, ports, stopping, log, failed };
    this.keeper = keeper;
    this.#options = options;
    this.#bytesMax = options.bytesMax ?? outboxBytesMax;
    this.#conditions = conditions;
    this.#sender = new OutboxSender(parts);
    this.#arrivals = new Arrivals({ keeper, clock: ports.clock, bytesMax: this.#bytesMax, targetOf });
    this.#fates = new FateWatcher({ ...parts, copy });
    stopping.addEventListener("abort", conditions.check);
    this.#sender.run().catch(failed);
    this.#fates.run(ports.timers).catch(failed);
    this.#reporting = reportCounts(parts, ports.timers).catch(failed);
  }

  /** Call when the guest has connected, or the hub has another leader. */
  linkChanged(): void {
    this.#sender.retryNow();
  }

  serve(call: OutboxCall): Promise<OutboxReply> {
    return this.#serve(call).catch(replyToError);
  }

  /** Resolves when all writes that have arrived are stored, or the disk seems to hang. */
  async close(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancelTimer = this.#options.ports.timers.after(closeMsMax, resolve);
    await Promise.race([Promise.all([this.keeper.close(), this.#reporting]), promise]);
    cancelTimer();
  }

  async #serve(call: OutboxCall): Promise<OutboxReply> {
    switch (call.type) {
      case "add":
        return checkKey(call.key) ?? checkWrite(call.format, call.body) ?? this.#arrivals.add(call);
      case "status":
        return this.#status(call);
      case "list":
        return this.#list(call);
      case "flush":
        return this.#flush(call.timeoutMs);
      case "forget":
        return call.id === null ? this.#forgetAll() : this.#forget(call.id);
      case "resend":
        return call.id === null ? this.#resendAll() : this.#resend(call.id, null);
      case "replace":
        return checkWrite(call.format, call.body) ?? this.#resend(call.id, call);
      case "reject-held":
        return countReply(await this.#sender.rejectHeld());
      case "forget-lost":
        return countReply(await this.#options.losses.forget());
    }
  }

  #forget(id: string): Promise<OutboxReply> {
    return this.keeper.run(async (store) => {
      const write = await store.rejected.find(id);
      if (write === null) return noSuchWrite;
      await store.forget([write]);
      return countReply(1);
    });
  }

  /** Takes many operations, so that new writes don't have to wait for its end. So does `#resendAll`. */
  async #forgetAll(): Promise<OutboxReply> {
    const names = await this.keeper.run(rejectedNames);
    let count = 0;
    for (let from = 0; from < names.length; from += forgottenFilesMax)
      count += await this.keeper.run((store) => store.forgetFiles(names.slice(from, from + forgottenFilesMax)));
    return countReply(count);
  }

  /** Each write stays with its database, so that no tenant gets the writes of the device's former one. */
  #resend(id: string, replacement: WriteBody | null): Promise<OutboxReply> {
    return this.keeper.run(async (store) => {
      const write = await store.rejected.find(id);
      if (write === null) return noSuchWrite;
      if (replacement === null && write.verdict.isDamaged) return damagedWrite;
      const { body } = replacement ?? write;
      const addedBytes = body.length - write.body.length;
      if (addedBytes > 0 && store.bytes + addedBytes > this.#bytesMax)
        return outboxIsFull(`${friendlySize(this.#bytesMax)} of writes`);
      await store.resend(write.source.target, [{ ...write, body }]);
      return countReply(1);
    });
  }

  async #resendAll(): Promise<OutboxReply> {
    let count = 0;
    for (const name of await this.keeper.run(rejectedNames))
      count += await this.keeper.run(async (store) => {
        const sound = (await store.rejected.writesIn(name)).filter(({ verdict }) => !verdict.isDamaged);
        await store.resend(name.source.target, sound);
        return sound.length;
      });
    return countReply(count);
  }

  get #problem(): string | null {
    const obstacle = this.#sender.problem ?? this.keeper.current?.problem ?? null;
    return [obstacle, this.#options.losses.problem].filter((one) => one !== null).join("; ") || null;
  }

  #summary({ counts, bytes }: OutboxStore): Omit<OutboxStatus, "rejected" | "next"> {
    return { pending: counts.pending, bytes, problem: this.#problem, rejected_count: counts.rejected };
  }

  async #status(call: Omit<CallOf<"status">, "type">): Promise<OutboxReply> {
    const request = pageRequestOf({ ...call, state: "rejected" });
    if ("type" in request) return request;
    return this.keeper.run(async (store) => {
      const { writes, next } = await pageOf(store, request);
      return { type: "done", value: { ...this.#summary(store), rejected: writes, next } };
    });
  }

  async #list(call: CallOf<"list">): Promise<OutboxReply> {
    const request = pageRequestOf(call);
    if ("type" in request) return request;
    if (call.unlike !== undefined) {
      if (this.#watcherCount >= watching.countMax)
        return refusal("CONFLICT", `the outbox already has ${watching.countMax} watchers: end one of them first`);
      await this.#untilUnlike(call.unlike);
      if (this.#options.stopping.aborted) return { type: "not-open" };
    }
    return this.keeper.run(async (store) => {
      const version = this.#version;
      return { type: "done", value: { ...this.#summary(store), ...(await pageOf(store, request)), version } };
    });
  }

  /** Differs whenever a page may. */
  get #version(): string {
    const store = this.keeper.current;
    return JSON.stringify([store?.revision, store?.counts, this.#problem]);
  }

  async #untilUnlike(version: string): Promise<void> {
    const { stopping, ports } = this.#options;
    const isOver = (): boolean => stopping.aborted || this.#version !== version;
    this.#watcherCount++;
    await delay(ports.timers, watching.intervalMs, stopping);
    // The link doesn't announce each of its problems.
    for (let waitedMs = 0; waitedMs < watching.quietMsMax && !isOver(); waitedMs += watching.pollMs)
      await this.#conditions.until(isOver, watching.pollMs);
    this.#watcherCount--;
  }

  /** Waits for the writes that were added before this call. */
  async #flush(timeoutMs: number): Promise<OutboxReply> {
    if (!(timeoutMs >= 0 && timeoutMs <= flushMsMax))
      return refusal("INVALID_REQUEST", "the timeout must be from 0 to 1 hour");
    const { stopping, ports } = this.#options;
    const { keeper } = this;
    const endMs = ports.clock.monotonicMs() + timeoutMs;
    const ends = await keeper.run((store) =>
      [...store.lanes.values()].flatMap((files) => files.slice(-1).map(({ source, count }) => ({ source, count }))),
    );
    const isSettled = (): boolean =>
      keeper.current !== null &&
      ends.every(({ source, count }) => (keeper.current?.fileOf(source)?.settledCount ?? count) >= count);
    this.#sender.retryNow();
    await this.#conditions.until(() => stopping.aborted || isSettled(), timeoutMs);
    if (!isSettled()) {
      const problem = stopping.aborted
        ? "the node is stopping"
        : (this.#sender.problem ?? "the hub has not confirmed them yet");
      return unavailable(`some writes are still pending, and stay in the outbox: ${problem}`);
    }
    if (!(await this.#sender.isCopied(Math.max(0, endMs - ports.clock.monotonicMs()))))
      return unavailable("the hub has run the writes, but this guest's copy doesn't show them yet");
    await this.#fates.look();
    return this.#status({ after: null });
  }
}

const rejectedNames = (store: OutboxStore) => store.rejected.files.map(({ name }) => name);

function checkKey(text: string | undefined): TextReply | null {
  const length = text === undefined ? 0 : clientKeyOf({ text }).length;
  if (length <= keyLengthMax) return null;
  return refusal("INVALID_REQUEST", `expected an idempotency key of 1 to ${keyLengthMax} characters, found ${length}`);
}

function pageRequestOf({
  state,
  after,
  limit = pageLength.usual,
}: Omit<CallOf<"list">, "type">): PageRequest | TextReply {
  if (!Number.isInteger(limit) || limit < 1 || limit > pageLength.max)
    return refusal("INVALID_REQUEST", `limit must be a number from 1 to ${pageLength.max}`);
  if (state !== null && state !== "pending" && state !== "rejected")
    return refusal("INVALID_REQUEST", "state must be pending or rejected, or left out for both");
  const place = after === null ? { number: 0, position: -1 } : placeOf(after);
  if (place === null) return refusal("INVALID_REQUEST", "expected the next of an earlier page in after");
  return { state, limit, from: { ...place, position: place.position + 1 } };
}

const countReply = (count: number): OutboxReply => ({ type: "done", value: { count } });

function replyToError(error: unknown): OutboxReply {
  if (error instanceof NothingWritten) return unavailable(`the outbox can't store this: ${error.message}`);
  return textReply(unknownOutcome(`the outbox's disk has failed: ${messageOf(error)}`));
}
