import { friendlySize, type Outcome } from "../../base/mod.ts";
import type { OutboxTarget } from "../../peers/wire/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { OutboxReply } from "../../service/mod.ts";
import { refusal, type TextReply, unavailable } from "../../sql/results/mod.ts";
import type { OutboxStore } from "./outbox-store.ts";
import type { NewWrite } from "./pending-file.ts";
import type { StoreKeeper } from "./store-keeper.ts";
import type { KeyOwner } from "./write-keys.ts";
import type { WriteKey } from "./write-note.ts";

/** The keys of pending and rejected writes stay in memory, where each takes about 150 bytes. */
const heldKeysMax = 250_000;

const keyReused = refusal(
  "IDEMPOTENCY_KEY_REUSED",
  "this idempotency key was used for a write with other statements or values: give each write its own key",
);

export const outboxIsFull = (content: string): TextReply =>
  unavailable(`the outbox is full, with ${content}: wait until the hub has run some, or forget the rejected ones`);

export interface ArrivalsOptions {
  readonly keeper: StoreKeeper;
  readonly clock: Clock;
  readonly bytesMax: number;
  /** Returns the database that a client means by this name, or by none. */
  targetOf(database: string | undefined): Promise<Outcome<OutboxTarget, TextReply>>;
}

export interface Addition {
  readonly database?: string | undefined;
  /** Qualified by its user. */
  readonly key?: string | undefined;
  readonly body: Uint8Array;
}

/** A write that waits for its sync. */
interface Arrival extends Addition {
  resolve(reply: OutboxReply): void;
  reject(error: unknown): void;
}

interface Admitted extends NewWrite, Pick<Arrival, "resolve"> {}

/** Stores new writes with a group commit: those that arrive during one sync share the next. */
export class Arrivals {
  readonly #options: ArrivalsOptions;
  #waiting: Arrival[] = [];

  constructor(options: ArrivalsOptions) {
    this.#options = options;
  }

  add(addition: Addition): Promise<OutboxReply> {
    return new Promise((resolve, reject) => {
      const group = this.#waiting;
      if (group.push({ ...addition, resolve, reject }) > 1) return;
      const storeAll = (store: OutboxStore): Promise<void> => {
        this.#waiting = [];
        return this.#store(store, group);
      };
      this.#options.keeper.run(storeAll).catch((error) => {
        if (this.#waiting === group) this.#waiting = [];
        for (const arrival of group) arrival.reject(error);
      });
    });
  }

  async #store(store: OutboxStore, group: readonly Arrival[]): Promise<void> {
    for (const [database, arrivals] of Map.groupBy(group, (arrival) => arrival.database)) {
      const target = await this.#options.targetOf(database);
      if (!target.ok) for (const { resolve } of arrivals) resolve(target.error);
      let left: readonly Arrival[] = arrivals;
      while (target.ok && left.length > 0) left = await this.#storeFirstOfEachKey(store, target.value, left);
    }
  }

  /** Returns the arrivals that repeat a key of this round, whose replies depend on whether its first write gets stored. */
  async #storeFirstOfEachKey(
    store: OutboxStore,
    target: OutboxTarget,
    arrivals: readonly Arrival[],
  ): Promise<readonly Arrival[]> {
    const addedMs = Math.floor(this.#options.clock.nowMs());
    const admitted: Admitted[] = [];
    const repeating: Arrival[] = [];
    const newKeys = new Set<string>();
    for (const arrival of arrivals) {
      const { body, resolve } = arrival;
      const key = arrival.key === undefined ? undefined : store.keys.keyFor(arrival.key, body);
      if (key !== undefined && newKeys.has(key.text)) {
        repeating.push(arrival);
        continue;
      }
      const reply = key && replyToKey(key, await store.keys.find(target, key), store.keys.heldCount + newKeys.size);
      if (reply) resolve(reply);
      else admitted.push({ note: { addedMs, key }, body, resolve });
      if (reply === null && key !== undefined) newKeys.add(key.text);
    }
    await this.#append(store, target, admitted);
    return repeating;
  }

  async #append(store: OutboxStore, target: OutboxTarget, writes: readonly Admitted[]): Promise<void> {
    const { bytesMax } = this.#options;
    let left = writes;
    while (left.length > 0) {
      const fitting = within(left, bytesMax - store.bytes);
      if (fitting.length === 0) break;
      const ids = await store.add(target, fitting);
      for (const [nth, id] of ids.entries()) left[nth]?.resolve({ type: "done", value: { id } });
      left = left.slice(ids.length);
    }
    for (const { resolve } of left) resolve(outboxIsFull(`${friendlySize(bytesMax)} of writes`));
  }
}

/** Returns null if the write is to be stored. */
function replyToKey({ digest }: WriteKey, owner: KeyOwner | null, heldCount: number): OutboxReply | null {
  if (owner === null) return heldCount < heldKeysMax ? null : outboxIsFull(`${heldKeysMax} writes that have keys`);
  if (owner.digest !== digest) return keyReused;
  return { type: "done", value: { id: owner.id }, isReplayed: true, isApplied: owner.isApplied === true };
}

/** Returns the first writes, as far as they fit. */
function within(writes: readonly Admitted[], roomBytes: number): readonly Admitted[] {
  let leftBytes = roomBytes;
  for (const [nth, { body }] of writes.entries()) {
    leftBytes -= body.length;
    if (leftBytes < 0) return writes.slice(0, nth);
  }
  return writes;
}
