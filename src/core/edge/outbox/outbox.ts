import { friendlySize, type Hasher, logPhrase, messageOf, type Outcome, withoutQuotedValues } from "../../base/mod.ts";
import { Conditions } from "../../base/streams/mod.ts";
import type { OutboxTarget } from "../../peers/wire/mod.ts";
import type { AsyncFiles, Logger, RuntimePorts } from "../../ports/mod.ts";
import type { OutboxCall, OutboxReply, OutboxStatus, RejectedRow } from "../../service/mod.ts";
import { refusal, type TextReply, textReply, unavailable, unknownOutcome } from "../../sql/results/mod.ts";
import { reportCounts } from "./count-reporter.ts";
import { placeOf, type WritePlace } from "./file-names.ts";
import { NothingWritten, OutboxDisk } from "./outbox-disk.ts";
import { type OutboxLink, OutboxSender, type SenderOptions } from "./outbox-sender.ts";
import type { OutboxStore } from "./outbox-store.ts";
import type { RejectedWrite } from "./rejected-writes.ts";
import { StoreKeeper } from "./store-keeper.ts";
import { checkWrite } from "./write-check.ts";

const outboxBytesMax = 256 * 1024 * 1024;
const pageLength = { usual: 100, max: 1_000 } as const;
/** A page of rejected writes ends once its bodies have this size. */
const pageBytesMax = 4 * 1024 * 1024;
const flushMsMax = 3_600_000;
/** So many files of rejected writes are removed with one sync. */
const forgottenFilesMax = 100;
/** A stop waits no longer for a disk that hangs. The writes that it leaves were not confirmed. */
const closeMsMax = 10_000;
const firstPlace: WritePlace = { number: 0, position: 0 };

export interface OutboxOptions {
  readonly dir: string;
  /** Its calls must not block the main thread. */
  readonly files: AsyncFiles;
  readonly ports: Pick<RuntimePorts, "clock" | "timers" | "entropy" | "compression">;
  readonly hasher: Hasher;
  readonly link: OutboxLink;
  readonly log: Logger;
  /** Ends the sending. Writes can be added until `close`. */
  readonly stopping: AbortSignal;
  /** Overrides the limit of 256 MiB, for tests. */
  readonly bytesMax?: number;
  /** Returns the database that a client means by this name, or by none. */
  targetOf(database: string | undefined): Promise<Outcome<OutboxTarget, TextReply>>;
  /** Gets an unexpected exception. */
  failed(error: unknown): void;
}

/** A write that waits for its sync. */
interface Arrival {
  readonly database: string | undefined;
  readonly body: Uint8Array;
  resolve(reply: OutboxReply): void;
}

const noSuchWrite = refusal("NO_SUCH_WRITE", "the outbox has no rejected write with this ID");
const damagedWrite = refusal(
  "INVALID_REQUEST",
  "this write is damaged, so its values may be wrong: check its body, add it anew, and forget this one",
);

const decoder = new TextDecoder();

/** Stores a guest's writes on its own disk, and has the hub run each of them once and in order. */
export class Outbox {
  readonly #options: OutboxOptions;
  readonly #conditions: Conditions;
  readonly #keeper: StoreKeeper;
  readonly #sender: OutboxSender;
  /** The writes that arrive during one sync share the next. */
  #arrivals: Arrival[] = [];

  /** Begins to send what earlier processes have left. */
  constructor(options: OutboxOptions) {
    const { dir, files, ports, hasher, link, stopping, failed } = options;
    const log = (text: string): void => options.log.log("outbox", logPhrase(withoutQuotedValues(text)));
    const conditions = new Conditions(ports.timers);
    const disk = new OutboxDisk(files, dir, hasher);
    const keeper = new StoreKeeper({ disk, entropy: ports.entropy, log, changed: conditions.check });
    const parts: SenderOptions = { keeper, link, conditions, ports, stopping, log };
    this.#options = options;
    this.#conditions = conditions;
    this.#keeper = keeper;
    this.#sender = new OutboxSender(parts);
    stopping.addEventListener("abort", conditions.check);
    this.#sender.run().catch(failed);
    reportCounts(parts, ports.timers).catch(failed);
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
    await Promise.race([this.#keeper.close(), promise]);
    cancelTimer();
  }

  async #serve(call: OutboxCall): Promise<OutboxReply> {
    switch (call.type) {
      case "add":
        return checkWrite(call.format, call.body) ?? this.#add(call.database, call.body);
      case "status":
        return this.#status(call.after, call.limit);
      case "flush":
        return this.#flush(call.timeoutMs);
      case "forget":
        return this.#forget(call.id);
      case "resend":
        return this.#resend(call.id);
      case "reject-held":
        return countReply(await this.#sender.rejectHeld());
    }
  }

  /** Works on all rejected writes in many operations, so that new writes don't have to wait for its end. So does `#resend`. */
  async #forget(id: string | null): Promise<OutboxReply> {
    const keeper = this.#keeper;
    if (id !== null) return (await keeper.run((store) => store.forget(id))) === 0 ? noSuchWrite : countReply(1);
    const names = await keeper.run((store) => store.rejectedFiles);
    let count = 0;
    for (let from = 0; from < names.length; from += forgottenFilesMax)
      count += await keeper.run((store) => store.forgetFiles(names.slice(from, from + forgottenFilesMax)));
    return countReply(count);
  }

  /** Each write stays with its database, so that no tenant gets the writes of the device's former one. */
  async #resend(id: string | null): Promise<OutboxReply> {
    const keeper = this.#keeper;
    if (id !== null) return keeper.run((store) => resendOne(store, id));
    let count = 0;
    for (const name of await keeper.run((store) => store.rejectedFiles)) {
      const ids = await keeper.run(async (store) => {
        const sound = (await store.rejectedIn(name)).filter(({ isDamaged }) => !isDamaged);
        return store.resend(name.source.target, sound);
      });
      count += ids.length;
    }
    return countReply(count);
  }

  #add(database: string | undefined, body: Uint8Array): Promise<OutboxReply> {
    return new Promise((resolve) => {
      const arrivals = this.#arrivals;
      if (arrivals.push({ database, body, resolve }) > 1) return;
      const storeAll = (store: OutboxStore): Promise<void> => {
        this.#arrivals = [];
        return this.#store(store, arrivals);
      };
      this.#keeper.run(storeAll).catch((error) => {
        if (this.#arrivals === arrivals) this.#arrivals = [];
        for (const arrival of arrivals) arrival.resolve(replyToError(error));
      });
    });
  }

  async #store(store: OutboxStore, arrivals: readonly Arrival[]): Promise<void> {
    const { bytesMax = outboxBytesMax } = this.#options;
    const full = unavailable(
      `the outbox is full, with ${friendlySize(bytesMax)} of writes: wait until the hub has run some, or forget the rejected ones`,
    );
    for (const [database, writes] of Map.groupBy(arrivals, (arrival) => arrival.database)) {
      const target = await this.#options.targetOf(database);
      let left = writes;
      while (target.ok && left.length > 0) {
        const fitting = within(left, bytesMax - store.bytes);
        if (fitting.length === 0) break;
        const ids = await store.add(
          target.value,
          fitting.map(({ body }) => ({ note: "", body })),
        );
        for (const [nth, id] of ids.entries()) left[nth]?.resolve({ type: "done", value: { id } });
        left = left.slice(ids.length);
      }
      for (const { resolve } of left) resolve(target.ok ? full : target.error);
    }
  }

  async #status(after: string | null, limit: number = pageLength.usual): Promise<OutboxReply> {
    if (!Number.isInteger(limit) || limit < 1 || limit > pageLength.max)
      return refusal("INVALID_REQUEST", `limit must be a number from 1 to ${pageLength.max}`);
    const place = after === null ? null : placeOf(after);
    if (after !== null && place === null) return refusal("INVALID_REQUEST", "expected the ID of a write in after");
    const from = place === null ? firstPlace : { ...place, position: place.position + 1 };
    return this.#keeper.run(async (store): Promise<OutboxReply> => {
      const { writes, hasMore } = await pageOf(store.rejectedFrom(from), limit);
      const status: OutboxStatus = {
        pending: store.counts.pending,
        bytes: store.bytes,
        problem: this.#sender.problem,
        rejected_count: store.counts.rejected,
        rejected: writes.map(rowOf),
        next: hasMore ? (writes.at(-1)?.id ?? null) : null,
      };
      return { type: "done", value: status };
    });
  }

  /** Waits for the writes that were added before this call. */
  async #flush(timeoutMs: number): Promise<OutboxReply> {
    if (!(timeoutMs >= 0 && timeoutMs <= flushMsMax))
      return refusal("INVALID_REQUEST", "the timeout must be from 0 to 1 hour");
    const { stopping, ports } = this.#options;
    const keeper = this.#keeper;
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
    return this.#status(null);
  }
}

async function resendOne(store: OutboxStore, id: string): Promise<OutboxReply> {
  const place = placeOf(id);
  const [write] = place === null ? [] : (await pageOf(store.rejectedFrom(place), 1)).writes;
  if (write?.id !== id) return noSuchWrite;
  if (write.isDamaged) return damagedWrite;
  await store.resend(write.source.target, [write]);
  return countReply(1);
}

/** Returns the first arrivals, as far as they fit. */
function within(arrivals: readonly Arrival[], roomBytes: number): readonly Arrival[] {
  let leftBytes = roomBytes;
  for (const [nth, { body }] of arrivals.entries()) {
    leftBytes -= body.length;
    if (leftBytes < 0) return arrivals.slice(0, nth);
  }
  return arrivals;
}

async function pageOf(
  groups: AsyncIterable<readonly RejectedWrite[]>,
  limit: number,
): Promise<{ readonly writes: readonly RejectedWrite[]; readonly hasMore: boolean }> {
  const writes: RejectedWrite[] = [];
  let bytes = 0;
  for await (const group of groups)
    for (const write of group) {
      if (writes.length === limit || bytes >= pageBytesMax) return { writes, hasMore: true };
      writes.push(write);
      bytes += write.body.length;
    }
  return { writes, hasMore: false };
}

const rowOf = ({ id, source: { target }, error, body }: RejectedWrite): RejectedRow => ({
  id,
  ...(target.type === "named" && { db: target.name }),
  error,
  body: decoder.decode(body),
});

const countReply = (count: number): OutboxReply => ({ type: "done", value: { count } });

function replyToError(error: unknown): OutboxReply {
  if (error instanceof NothingWritten) return unavailable(`the outbox can't store this: ${error.message}`);
  return textReply(unknownOutcome(`the outbox's disk has failed: ${messageOf(error)}`));
}
