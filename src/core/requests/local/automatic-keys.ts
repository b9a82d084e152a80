import type { Clock } from "../../ports/mod.ts";
import { keyRefusal, type Once } from "../../sql/results/mod.ts";
import { aheadUsMax } from "./receipt-cache.ts";
import type { LocalReply } from "./refusal-reply.ts";
import { leadsIn, type RequestContext } from "./request-context.ts";
import type { StatementWork } from "./request-routing.ts";

/** Whether the members look for automatic keys in the log. */
export interface MemberSupport {
  readonly state: "all" | "not-all" | "unknown";
  /** Resolves when all members have been asked once. Null if they have. */
  readonly asking: Promise<unknown> | null;
}

type Ended = (reply: LocalReply) => void;
type Start = (work: StatementWork, ended: Ended) => void;

/** The number after the line break is the try of a lease's grant. */
const automaticKey = /^0:quolite-at-([\da-f]{16})[\da-f]*(?:\n(\d+))?$/;

/**
 * Deduplicates the writes of quolite's own clients by receipts in the log, so that their keys leave nothing in the database.
 *
 * A client reuses a few random keys, and numbers its writes by its clock, in microseconds. A write with a known key is new if its number
 * is higher than the receipt's. A write with an unknown key is new if its number is higher than that of every receipt which this node has
 * forgotten. Otherwise it is refused, and a client that has not sent it before corrects its clock. This is the protocol of Liskov, Shrira
 * and Wroclawski, "Efficient at-most-once messages based on synchronized clocks" (1991).
 */
export class AutomaticKeys {
  /** Set once the node is fully constructed. Until all members have the ability, the keys are stored like explicit ones. */
  members: MemberSupport = { state: "all", asking: null };
  readonly #host: RequestContext;
  readonly #clock: Clock;
  /** The keys with a write in progress, whose receipt may be missing yet. */
  readonly #running = new Map<bigint, Promise<void>>();

  constructor(host: RequestContext, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
  }

  /** Calls `start` with the request as the writer needs it, or `ended` with a refusal. */
  run(work: StatementWork, start: Start, ended: Ended): void {
    const { once } = work.requestOptions.options;
    const [, hex, tries = 0] = (once !== undefined && automaticKey.exec(once.key)) || [];
    if (once === undefined || once.seq === null || hex === undefined) start(work, ended);
    else this.#run(BigInt.asUintN(64, (BigInt(`0x${hex}`) | 1n) + 2n * BigInt(tries)), once, work, start, ended);
  }

  #run(key: bigint, once: Once, work: StatementWork, start: Start, ended: Ended): void {
    const host = this.#host;
    const { receipts } = host.recent;
    const { state, asking } = this.members;
    const wait = this.#running.get(key) ?? (receipts.isEmpty ? asking : null);
    if (wait !== null) return void wait.then(() => this.#run(key, once, work, start, ended));
    // A member that does not answer had the ability if any leader has written a receipt.
    const isLogged = state === "all" || (state === "unknown" && !receipts.isEmpty);
    const [receipt, seq] = [receipts.find(key), once.seq ?? 0];
    const isRepeated = receipt !== undefined && receipt.seq >= seq;
    const refusal = isRepeated ? null : this.#refusalOf(seq, receipt === undefined);
    if (refusal !== null) return void ended(refusal);
    const { term } = host.cluster;
    const options = { ...work.requestOptions.options, once: { ...once, receipt } };
    const keyed: StatementWork = {
      ...work,
      requestOptions: isRepeated ? { ...work.requestOptions, options } : work.requestOptions,
      write: { key: isLogged ? key : null, isAllowed: () => leadsIn(host, term) },
    };
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#running.set(key, promise);
    start(keyed, (reply) => {
      this.#running.delete(key);
      resolve();
      work.body = keyed.body;
      ended(reply);
    });
  }

  /** Clients read the number in the message. */
  #refusalOf(seq: number, isUnknown: boolean): LocalReply | null {
    const { forgottenSeq } = this.#host.recent.receipts;
    const nowUs = Math.floor(this.#clock.nowMs() * 1000);
    const seqMax = Math.max(nowUs, forgottenSeq) + aheadUsMax;
    if (seq <= seqMax && (seq > forgottenSeq || !isUnknown)) return null;
    const advised = nowUs > forgottenSeq ? nowUs : Math.max(forgottenSeq + 1, nowUs + aheadUsMax);
    const message = `expected a sequence number close to ${advised} for this idempotency key, found ${seq}`;
    return keyRefusal("IDEMPOTENCY_SEQ_STALE", message);
  }
}
