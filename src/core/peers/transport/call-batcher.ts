import { joinBytes } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { type GroupedCall, type GroupFrame, type HeadValue, packCalls } from "../wire/mod.ts";
import type { StatementsCall } from "./outgoing-call.ts";

/** Limit for the bodies of one frame. The last body may exceed it. */
export const batchBytesMax = 256 * 1024;

/** Maximum number of open batches. */
const batchesMax = 8;

/** Calls that share a frame. */
interface CallBatch {
  readonly first: StatementsCall;
  readonly calls: GroupedCall[];
  readonly bodies: Uint8Array[];
  bytes: number;
  deadlineMs: number;
}

/** Batches small statement calls that are made in the same event loop iteration. */
export class CallBatcher {
  readonly #clock: Clock;
  readonly #write: (frame: GroupFrame<HeadValue>, bodies: Uint8Array) => void;
  #batches: CallBatch[] = [];
  #count = 0;
  /** Calls added in this iteration. */
  #newCalls = 0;
  /** Clients that got their replies together and have not sent their next request yet. */
  #expectedCalls = 0;

  /** `write` sends one frame. */
  constructor(clock: Clock, write: (frame: GroupFrame<HeadValue>, bodies: Uint8Array) => void) {
    this.#clock = clock;
    this.#write = write;
  }

  add(call: StatementsCall, body: Uint8Array): void {
    const batch = this.#batchFor(call);
    batch.calls.push({ id: call.id, forwardId: call.args.write?.id ?? 0n, bodyBytes: body.length });
    batch.bodies.push(body);
    batch.bytes += body.length;
    batch.deadlineMs = Math.max(batch.deadlineMs, call.deadlineMs);
    this.#count++;
    this.#newCalls++;
  }

  /** Records replies that arrived together. */
  answered(count: number): void {
    this.#expectedCalls += count;
  }

  /**
   * Sends the batch at the end of an iteration. Returns true without sending if more calls are expected in the next one, since clients that
   * got their replies together send their next requests within microseconds.
   */
  endTurn(): boolean {
    this.#expectedCalls = this.#newCalls === 0 ? 0 : Math.max(0, this.#expectedCalls - this.#newCalls);
    const awaitsTurn = this.#expectedCalls > this.#count;
    this.#newCalls = 0;
    if (!awaitsTurn) this.write();
    return awaitsTurn;
  }

  write(): void {
    if (this.#count === 0) return;
    const kinds = this.#batches;
    this.clear();
    const nowMs = this.#clock.monotonicMs();
    for (const { first, calls, bodies, deadlineMs } of kinds) {
      const { authorization, payload: args } = first;
      const timeoutMs = deadlineMs - nowMs;
      this.#write({ type: "calls", timeoutMs, authorization, args, calls: packCalls(calls) }, joinBytes(bodies));
    }
  }

  clear(): void {
    this.#batches = [];
    this.#count = 0;
  }

  #batchFor(call: StatementsCall): CallBatch {
    for (const kind of this.#batches) if (kind.bytes < batchBytesMax && canShareFrame(call, kind.first)) return kind;
    if (this.#batches.length === batchesMax) this.write();
    const made: CallBatch = { first: call, calls: [], bodies: [], bytes: 0, deadlineMs: 0 };
    this.#batches.push(made);
    return made;
  }
}

/** Returns whether the calls differ only in forward IDs and bodies. Requests with the same query string share one `requestOptions` object. */
function canShareFrame(one: StatementsCall, other: StatementsCall): boolean {
  const { kind, requestOptions, write } = one.args;
  const { args } = other;
  return (
    requestOptions === args.requestOptions &&
    kind === args.kind &&
    one.authorization === other.authorization &&
    write?.sinceIndex === args.write?.sinceIndex &&
    write?.term === args.write?.term &&
    write?.isRetry === args.write?.isRetry
  );
}
