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
 * that write may be loaded before the client returns. For that write the ticket is therefore *provisional*: it expires with a load into the
 * write's database. The client reuses the ticket for later writes, for which it must stay valid, so it carries a fingerprint of the write.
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
/** In a provisional ticket, a fingerprint replaces the first 6 of the index's 14 digits. It begins with `f`, unlike any real index. */
const fingerprintLength = 6;
const provisionalIndexMax = 0xffff_ffff;

export interface KeyTicket {
  readonly history: string;
  readonly index: number;
  /** Whether the application is repeating a call with the key from its error. */
  readonly isResumed: boolean;
  /** Whether a new cluster offered the ticket to this very write. */
  readonly isProvisional: boolean;
}

export interface AutomaticKey {
  /** The key as the first call sent it, even if this call is resumed. */
  readonly text: string;
  /** Combined with a database's scope, this names the key's receipt. Each try of a lease's grant gets the next odd number. */
  readonly id: bigint;
  readonly seq: number;
  /** The key's random part, in hexadecimal. */
  readonly random: string;
  /** Null for a client of 0.3.0. */
  readonly ticket: KeyTicket | null;
  /** Whether the client understands the offer of a new ticket. */
  readonly canRenew: boolean;
  readonly isTicketRequest: boolean;
}

type WriteIdentity = Pick<AutomaticKey, "random" | "seq">;

const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, "0");

/** One in a million other writes has the same fingerprint, and is then judged as strictly. */
function fingerprintOf({ random, seq }: WriteIdentity): string {
  const prime = 999_983;
  return `f${hex((Number.parseInt(random.slice(0, 8), 16) + (seq % prime)) % prime, fingerprintLength - 1)}`;
}

export const formatTicket = (history: string, index: number): string => `${history}${hex(index, 14)}0`;

/** An index that doesn't fit is lowered, which is always safe. */
export const formatProvisionalTicket = (history: string, index: number, write: WriteIdentity): string =>
  `${history}${fingerprintOf(write)}${hex(Math.min(index, provisionalIndexMax), 8)}0`;

function parseTicketIndex(digits: string, write: WriteIdentity): Pick<KeyTicket, "index" | "isProvisional"> {
  if (!digits.startsWith("f")) return { index: Number.parseInt(digits, 16), isProvisional: false };
  const index = Number.parseInt(digits.slice(fingerprintLength), 16);
  return { index, isProvisional: digits.startsWith(fingerprintOf(write)) };
}

/** Returns null for a key that the application has chosen. */
export function parseAutomaticKey({ key, seq }: IdempotencyKey): AutomaticKey | null {
  const [, random, history = "", index, resumed, tries = 0] = keyPattern.exec(key) ?? [];
  if (random === undefined || seq === null) return null;
  const isResumed = resumed === "1";
  const ticket = index === undefined ? null : { history, isResumed, ...parseTicketIndex(index, { random, seq }) };
  return {
    text: isResumed ? key.replace(/1$/, "0") : key,
    id: BigInt.asUintN(64, (BigInt(`0x${random}`) | 1n) + 2n * BigInt(tries)),
    seq,
    random,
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
  /** Infinite in a new cluster: until the leader drops a receipt, starts from a checkpoint or snapshot, or logs a load. */
  readonly completeMs: number;
  /** How long a load into the write's database has been running, or null if there is none. */
  readonly loadingMs: number | null;
  /** Whether the ticket is provisional, and a load has reached the write's database or is on its way there. */
  readonly isExpired: boolean;
  /** Whether the write has run in any database that ever had this name. */
  readonly hasRun: boolean;
  /** Whether the call is resumed, a load has come after its ticket, and the write has not run since. */
  readonly isHiddenByLoad: boolean;
  /** Whether the client understands an offer, and the cluster logs receipts. */
  readonly mayOffer: boolean;
  /** Whether all members can read a provisional ticket. Until then a new cluster offers an ordinary one, which no load ends. */
  readonly mayOfferProvisional: boolean;
}

export function decideByTicket(facts: TicketFacts): KeyDecision {
  const { ticket } = facts;
  // The application may repeat a call in another database, to which a load has brought the write. A load may also have undone it.
  if (facts.isHiddenByLoad) return { type: "unknown" };
  if (facts.isRepeated) return { type: "accept" };
  if (facts.hasRun) return { type: "unknown" };
  if (facts.seq > facts.nowUs + ticketAheadUsMax) return { type: "unknown" };
  if (facts.isExpired) return { type: "unknown" };
  const isOurs = ticket.history === facts.history && ticket.index <= facts.lastIndex;
  if (isOurs && ticket.index >= facts.forgottenIndex) return { type: "accept" };
  // The client doesn't know the age of a resumed write.
  if (!facts.mayOffer || ticket.isResumed) return { type: "unknown" };
  // A write from another history can only have come through a backup.
  return offerTicket(facts, isOurs ? 0 : restoreMsMin);
}

function offerTicket({ completeMs, loadingMs, mayOfferProvisional }: TicketFacts, marginMs: number): KeyDecision {
  // A new cluster can vouch for a write of any age, unless a running load may bring it.
  const knownMs = completeMs === Number.POSITIVE_INFINITY ? loadingMs : completeMs;
  if (knownMs === null) return { type: "offer-ticket", isProvisional: mayOfferProvisional, ageMsMax: completeMsMax };
  return {
    type: "offer-ticket",
    isProvisional: false,
    ageMsMax: Math.floor(Math.min(knownMs + marginMs, completeMsMax)),
  };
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
