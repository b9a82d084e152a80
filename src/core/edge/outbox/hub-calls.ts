/** Makes the calls of an outbox, and turns every failure into a reason that the device's operator can act on. */
import { isBytes, type LogIndex } from "../../base/mod.ts";
import type { CallBody, CallResult } from "../../peers/transport/mod.ts";
import type { CallError, NotedDelivery } from "../../peers/wire/mod.ts";
import type { Clock, Compression } from "../../ports/mod.ts";
import { decodeOutboxAnswer, joinBatch, joinNotedBatch, type OutboxAnswer } from "../../sql/request/mod.ts";
import { failureOfBody, type WriteNote } from "../../sql/results/mod.ts";
import type { HubRoute } from "../device/mod.ts";
import type { PendingWrite } from "./pending-file.ts";
import { clientKeyOf } from "./write-note.ts";

/** It covers a write that uses up its time twice, in a group and alone. It starts anew while data is moving slowly. */
const answerMsMax = 120_000;
const compressedFromBytes = 512;
/** A hub that has refused notes may be upgraded without the connection ending. */
const plainMs = 60_000;
const needsNotes =
  "a resent write waits until all nodes of the hub run a release after 0.8.0, which knows whether an operator has retried it";

export type Delivery =
  /** A copy that has the entry `index` shows the writes. */
  | { readonly type: "answered"; readonly answer: OutboxAnswer; readonly index: LogIndex | undefined }
  | { readonly type: "held" | "failed" | "unanswered"; readonly reason: string };

type Head = Omit<NotedDelivery, "isCompressed">;

export class HubCalls {
  readonly #ports: { readonly clock: Clock; readonly compression: Compression };
  /** For each route to a hub of 0.8.0, the monotonic time until which batches go without notes. */
  readonly #plainUntilMs = new WeakMap<HubRoute, number>();

  constructor(ports: { readonly clock: Clock; readonly compression: Compression }) {
    this.#ports = ports;
  }

  async deliver(route: HubRoute, head: Head, writes: readonly PendingWrite[]): Promise<Delivery> {
    const { clock } = this.#ports;
    if (clock.monotonicMs() >= (this.#plainUntilMs.get(route) ?? Number.NEGATIVE_INFINITY)) {
      const result = await this.#call(
        route,
        "outbox-deliver",
        head,
        joinNotedBatch(writes.map(noteOf), writes.map(bodyOf)),
      );
      if (result.type !== "failed" || result.error.type !== "unsupported") return deliveryOf(result);
      this.#plainUntilMs.set(route, clock.monotonicMs() + plainMs);
    }
    const keptAt = writes.findIndex(({ note }) => note.isKeptAtHub);
    if (keptAt === 0) return { type: "unanswered", reason: needsNotes };
    const plain = keptAt < 0 ? writes : writes.slice(0, keptAt);
    return deliveryOf(await this.#call(route, "outbox-send", head, joinBatch(plain.map(bodyOf))));
  }

  async #call(
    { connection }: HubRoute,
    name: "outbox-deliver" | "outbox-send",
    head: Head,
    batch: Uint8Array<ArrayBuffer>,
  ): Promise<CallResult<"outbox-send">> {
    const compressed = batch.length < compressedFromBytes ? null : await this.#ports.compression.compress(batch);
    const isCompressed = compressed !== null && compressed.length < batch.length;
    const options = { timeoutMs: answerMsMax, body: isCompressed ? compressed : batch };
    return connection.call(name, { ...head, isCompressed }, options);
  }
}

/** A damaged write keeps its position as an empty one, which runs nothing. */
const bodyOf = ({ state, body }: PendingWrite): Uint8Array => (state === "damaged" ? new Uint8Array(0) : body);

const noteOf = ({ id, note: { addedMs, key, origin } }: PendingWrite): WriteNote => ({
  id,
  addedMs: addedMs ?? null,
  key: key === undefined ? null : clientKeyOf(key),
  original: origin === undefined ? null : { file: origin.secret, position: origin.position, birthMs: origin.birthMs },
});

const failure = (reason: string): Delivery => ({ type: "failed", reason });

function deliveryOf(result: CallResult<"outbox-send">): Delivery {
  if (result.type === "failed") return failure(reasonOf(result.error));
  if (result.type !== "answered") return { type: "unanswered", reason: `no answer from the hub: ${result.reason}` };
  const { value } = result;
  if (value.type !== "json")
    return { type: value.code === "NO_SUCH_DATABASE" ? "held" : "failed", reason: value.message };
  const body = bytesOf(result.body);
  const answer = decodeOutboxAnswer(body);
  return answer === null ? failure(failureOfBody(body).message) : { type: "answered", answer, index: value.index };
}

const bytesOf = (body: CallBody | null): Uint8Array => (isBytes(body) ? body : new Uint8Array(0));

function reasonOf(error: CallError): string {
  switch (error.type) {
    case "unauthorized":
      return "the token of this guest lacks the permission execute, or has been withdrawn";
    case "refused":
      return error.message;
    case "not-leader":
      return "the hub has no leader";
    case "not-open":
    case "outdated":
    case "unsupported":
      return "the hub can't serve this guest now";
  }
}
