/**
 * Decides whether a write with an automatic key may go to the writer.
 *
 * A client reuses a few random keys, and numbers their writes. A write is a repetition if its key has a receipt with that number or a higher
 * one, and the writer then judges it by the receipt. But receipts get evicted or lost, so a missing one proves nothing unless the leader knows
 * when the write began. The key therefore ends with a *ticket*, which the client has fetched beforehand: the name of the cluster's history,
 * and an index that was committed in it. No copy of the write can have run before that index, so the write is new if the leader has all of its
 * database's receipts after it. Otherwise the leader refuses the write, and offers a new ticket for writes up to an age at which it would have
 * their receipts. Only the client knows the write's age. If the write is older, its outcome is unknown.
 *
 * A new cluster has the receipts of all its writes, so it can renew the ticket of a write from before its own beginning. But a backup with
 * that write may be loaded before the client returns. Such a ticket is therefore *provisional*: it has the index 0, and expires as soon as the
 * leader may have writes without a receipt.
 *
 * Clients of 0.3.0 have no tickets. Their numbers are their clocks, in microseconds, and they take a new key if the leader refuses one.
 */
import { protocolTexts } from "../../base/mod.ts";
import type { IdempotencyKey } from "../../sql/results/mod.ts";
import { aheadUsMax } from "./receipt-cache.ts";

/** The random part, then a ticket's history and index and 1 for a resumed call. The number after the line break is the try of a lease's grant. */
const keyPattern = /^0:quolite-at-([\da-f]{16})(?:[\da-f]{16}([\da-f]{8})([\da-f]{14})([01])|[\da-f]*)(?:\n(\d+))?$/;
/** A client that can renew tickets puts its mark after the key's first 24 hexadecimal digits. */
const markOffset = "0:quolite-at-".length + 24;
/** The random part of the key with which a client asks for a ticket. */
const ticketRequest = "0".repeat(16);
/** Limits the number of a write with a ticket, because it becomes `forgottenSeq` one day, which clients of 0.3.0 then have to exceed. */
const ticketAheadUsMax = 7 * 86_400_000_000;
/**
 * The least time in which a write can run in one history and reach another through a backup. The leader adds it to the age up to which it
 * renews a ticket of another history, so that a write is still young enough when the offer reaches a far client.
 */
const restoreMsMin = 100;
/** Longer than any client retries a write. */
const completeMsMax = 3_600_000;
export const provisionalIndex = 0;

export interface KeyTicket {
  readonly history: string;
  readonly index: number;
  /** Whether the application is repeating a call with the key from its error. */
  readonly isResumed: boolean;
}

export interface AutomaticKey {
  /** The key as the first call sent it, even if this call is resumed. */
  readonly text: string;
  /** Combined with a database's scope, this names the key's receipt. Each try of a lease's grant gets the next odd number. */
  readonly id: bigint;
  readonly seq: number;
  /** Null for a client of 0.3.0. */
  readonly ticket: KeyTicket | null;
  /** Whether the client understands the offer of a new ticket. */
  readonly canRenew: boolean;
  readonly isTicketRequest: boolean;
}

/** Returns null for a key that the application has chosen. */
export function parseAutomaticKey({ key, seq }: IdempotencyKey): AutomaticKey | null {
  const [, random, history = "", index, resumed, tries = 0] = keyPattern.exec(key) ?? [];
  if (random === undefined || seq === null) return null;
  const isResumed = resumed === "1";
  const ticket = index === undefined ? null : { history, index: Number.parseInt(index, 16), isResumed };
  return {
    text: isResumed ? key.replace(/1$/, "0") : key,
    id: BigInt.asUintN(64, (BigInt(`0x${random}`) | 1n) + 2n * BigInt(tries)),
    seq,
    ticket,
    canRenew: key.startsWith(protocolTexts.renewalMark, markOffset),
    isTicketRequest: ticket !== null && random === ticketRequest,
  };
}

export type KeyDecision =
  /** The write is new, or a repetition whose receipt keeps it from running again. */
  | { readonly type: "accept" }
  /** The write may have run. */
  | { readonly type: "unknown" }
  /** The write has not run if it is younger than `ageMsMax`. */
  | { readonly type: "offer-ticket"; readonly isProvisional: boolean; readonly ageMsMax: number }
  | { readonly type: "wrong-clock"; readonly advisedSeq: number };

interface WriteFacts {
  readonly seq: number;
  /** The leader's Unix time. */
  readonly nowUs: number;
  /** Whether the database has a receipt of the key with this number or a higher one. */
  readonly isRepeated: boolean;
}

export interface TicketFacts extends WriteFacts {
  readonly ticket: KeyTicket;
  /** The leader's history, and the end of its log. */
  readonly history: string;
  readonly lastIndex: number;
  /** The leader has all of the key's receipts after this index, which covers the writes of the last `completeMs`. */
  readonly forgottenIndex: number;
  /** Infinite until the leader drops a receipt, starts from a checkpoint or snapshot, or sees a load. */
  readonly completeMs: number;
  /** Whether the write has run in any database that ever had this name. */
  readonly hasRun: boolean;
  /** Whether the call is resumed, a load has come after its ticket, and the write has not run since. */
  readonly isHiddenByLoad: boolean;
  /** Whether the client understands an offer, and the cluster logs receipts. */
  readonly mayOffer: boolean;
}

export function decideByTicket(facts: TicketFacts): KeyDecision {
  const { ticket } = facts;
  // The application may repeat a call in another database, to which a load has brought the write. A load may also have undone it.
  if (facts.isHiddenByLoad) return { type: "unknown" };
  if (facts.isRepeated) return { type: "accept" };
  if (facts.hasRun) return { type: "unknown" };
  if (facts.seq > facts.nowUs + ticketAheadUsMax) return { type: "unknown" };
  const isOurs = ticket.history === facts.history && ticket.index <= facts.lastIndex;
  const isCovered = ticket.index >= facts.forgottenIndex;
  const hasAllReceipts = facts.completeMs === Number.POSITIVE_INFINITY;
  const isExpired = ticket.index === provisionalIndex && !hasAllReceipts;
  if (isOurs && isCovered && !isExpired) return { type: "accept" };
  // The client doesn't know the age of a resumed write.
  if (!facts.mayOffer || ticket.isResumed) return { type: "unknown" };
  // Unless this history has lost its receipt, the write can only have come through a backup.
  const mayHaveRunHere = isOurs && !isCovered;
  const ageMs = facts.completeMs + (mayHaveRunHere ? 0 : restoreMsMin);
  return { type: "offer-ticket", isProvisional: hasAllReceipts, ageMsMax: Math.floor(Math.min(ageMs, completeMsMax)) };
}

export interface ClockFacts extends WriteFacts {
  /** No receipt that the leader has dropped had a higher number. */
  readonly forgottenSeq: number;
  /** Whether the leader has a receipt of the key, and can't have dropped a newer one. */
  readonly hasNewestReceipt: boolean;
}

/** Judges a key without a ticket. */
export function decideByClock({ seq, nowUs, isRepeated, forgottenSeq, hasNewestReceipt }: ClockFacts): KeyDecision {
  if (isRepeated) return { type: "accept" };
  const isPlausible = seq <= Math.max(nowUs, forgottenSeq) + aheadUsMax;
  const isNew = hasNewestReceipt || seq > forgottenSeq;
  if (isPlausible && isNew) return { type: "accept" };
  const advisedSeq = nowUs > forgottenSeq ? nowUs : Math.max(forgottenSeq + 1, nowUs + aheadUsMax);
  return { type: "wrong-clock", advisedSeq };
}
