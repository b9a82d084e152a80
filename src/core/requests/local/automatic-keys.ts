import { protocolTexts } from "../../base/mod.ts";
import type { Clock, ConnectionInfo } from "../../ports/mod.ts";
import { refusal } from "../../sql/results/mod.ts";
import { scopeOf } from "../../storage/log/mod.ts";
import { aheadUsMax } from "./receipt-cache.ts";
import { canceled, type LocalReply } from "./refusal-reply.ts";
import { leadsIn, type RequestContext } from "./request-context.ts";
import type { NodeWork } from "./request-routing.ts";

/** Whether the members look for automatic keys in the log. */
export interface MemberSupport {
  readonly states: { readonly receipts: "all" | "not-all" | "unknown" };
  /** Resolves when all members have been asked once. Null if they have. */
  readonly asking: Promise<unknown> | null;
}

type Ended = (reply: LocalReply) => void;
type Start = (work: NodeWork, ended: Ended) => void;

/** The number after the line break is the try of a lease's grant. */
const automaticKey = /^0:quolite-at-([\da-f]{16})[\da-f]*(?:\n(\d+))?$/;

/**
 * Deduplicates the writes of quolite's own clients by receipts in the log, so that their keys leave nothing in the database.
 *
 * A client reuses a few random keys, and numbers its writes by its clock, in microseconds. A write with a known key is new if its number
 * is higher than the receipt's. A write with an unknown key is new if its number is higher than that of every receipt which this node has
 * forgotten. Otherwise it is refused, and a client that has not sent it before corrects its clock.
 */
export class AutomaticKeys {
  /** Set once the node is fully constructed. Until all members have the ability, the keys are stored like explicit ones. */
  members: MemberSupport = { states: { receipts: "all" }, asking: null };
  readonly #host: RequestContext;
  readonly #clock: Clock;
  /** The keys with a write in progress, whose receipt may be missing yet. */
  readonly #running = new Map<bigint, Promise<void>>();

  constructor(host: RequestContext, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
  }

  /** Calls `start` with the request as the writer needs it, or `ended` with a refusal. */
  run(work: NodeWork, caller: ConnectionInfo, start: Start, ended: Ended): void {
    const { options } = work.requestOptions;
    const { once, database = "" } = options;
    const [, hex, tries = 0] = (once !== undefined && automaticKey.exec(once.key)) || [];
    if (once === undefined || once.seq === null || hex === undefined) return void start(work, ended);
    const scope = scopeOf(database);
    const key = BigInt.asUintN(64, (BigInt(`0x${hex}`) | 1n) + 2n * BigInt(tries)) ^ scope;
    const host = this.#host;
    const { receipts } = host.recent;
    const state = this.members.states.receipts;
    const wait = this.#running.get(key) ?? (state === "unknown" && receipts.isEmpty ? this.members.asking : null);
    if (wait !== null)
      return void wait.then(() => (caller.isClosed() ? ended(canceled) : this.run(work, caller, start, ended)));
    // A member that does not answer had the ability if any leader has written a receipt.
    const isLogged = state === "all" || (state === "unknown" && !receipts.isEmpty);
    const [receipt, seq] = [receipts.find(key, scope), once.seq];
    const isRepeated = receipt !== undefined && receipt.seq >= seq;
    const refusal = isRepeated ? null : this.#refusalOf(seq, receipt === undefined);
    if (refusal !== null) return void ended(refusal);
    const { term } = host.cluster;
    const keyed: NodeWork = {
      ...work,
      requestOptions: isRepeated
        ? { ...work.requestOptions, options: { ...options, once: { ...once, receipt } } }
        : work.requestOptions,
      write: { token: isLogged ? key : null, isAllowed: () => leadsIn(host, term) },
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
    const message = `${protocolTexts.wrongClock}${advised} for this idempotency key, found ${seq}`;
    return refusal("IDEMPOTENCY_SEQ_STALE", message);
  }
}
