/**
 * The texts of automatic keys, tickets and offers, for clients and nodes alike. Released versions of both read them, so they never change.
 *
 * A key is a slot followed by a ticket. The numbers count hexadecimal digits:
 *
 *     slot    "quolite-at-", random (24), `renewalMark` (8)
 *     ticket  history (8), index (14), 1 if the call is resumed and otherwise 0
 *
 * A client that has got no ticket sends the slot alone. On a node, a key begins with "0:", which stands for no user. For a lease's grant,
 * the node appends a line break and the number of the try.
 */

/** A leader of 0.8.0 renews only the tickets of slots that end with these digits. */
export const renewalMark = "7e4e3ab1";
/** Begins the key with which a client asks for a ticket. */
export const ticketSlot: string = `quolite-at-${renewalMark.padStart(32, "0")}`;
const slotLength = 43;
const ticketLength = 23;
const keyPattern = /^0:quolite-at-([\da-f]{16})(?:[\da-f]{16}([\da-f]{8})([\da-f]{14})([01])|[\da-f]*)(?:\n(\d+))?$/;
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
  /** The number of earlier tries of a lease's grant, and 0 for any other write. */
  readonly tries: bigint;
  readonly seq: number;
  /** The first 16 of the slot's random digits, by which nodes tell keys apart. */
  readonly random: string;
  readonly ticket: KeyTicket | null;
  readonly isTicketRequest: boolean;
}

type WriteIdentity = Pick<AutomaticKey, "random" | "seq">;

export const formatSlot = (randomHex: string): string => `quolite-at-${randomHex.slice(0, 24)}${renewalMark}`;

export const slotOf = (key: string): string => key.slice(0, slotLength);

/** The key with which a client asks for a ticket. */
export const ticketRequestKey: string = ticketSlot + "0".repeat(ticketLength);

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
export function parseAutomaticKey(key: string, seq: number | null): AutomaticKey | null {
  const [, random, history = "", index, resumed, tries = 0] = keyPattern.exec(key) ?? [];
  if (random === undefined || seq === null) return null;
  const isResumed = resumed === "1";
  const ticket = index === undefined ? null : { history, isResumed, ...parseTicketIndex(index, { random, seq }) };
  return {
    text: isResumed ? key.replace(/1$/, "0") : key,
    tries: BigInt(tries),
    seq,
    random,
    ticket,
    isTicketRequest: ticket !== null && random === "0000000000000000",
  };
}

/**
 * Parses the `key` of an `OUTCOME_UNKNOWN`, which is an automatic key with its number. Returns null for other keys. Marks the ticket as
 * resumed without changing its length, which counts for the request's digest.
 */
export function resumedKey(key: string): readonly [key: string, seq: number] | null {
  const [, slot, ticket, seq] = /^(quolite-at-[\da-f]{32})(?:([\da-f]{22})0)?#(\d{1,16})$/.exec(key) ?? [];
  return slot === undefined ? null : [ticket === undefined ? slot : `${slot}${ticket}1`, Number(seq)];
}

/** The leader's answer to a request for a ticket. */
interface TicketAnswer {
  /** The leader's Unix time in microseconds, from which the client numbers its writes. */
  readonly seq: number;
  readonly ticket: string;
  /** Whether any later leader would renew the ticket. */
  readonly lasts: boolean;
}

export const formatTicketAnswer = ({ seq, ticket, lasts }: TicketAnswer): string =>
  JSON.stringify({ seq, ticket, lasts: lasts || undefined });

/** Returns null for any other text, such as an error. */
export function parseTicketAnswer(text: string): TicketAnswer | null {
  const match = /"seq":(\d+),"ticket":"(\w+)(","lasts)?/.exec(text);
  return match && { seq: Number(match[1]), ticket: match[2] ?? "", lasts: match[3] !== undefined };
}

/** A new ticket in a refusal. The client may send the write again with it if the write is younger than `ageMsMax`. */
interface TicketOffer {
  readonly ticket: string;
  readonly ageMsMax: number;
}

export const formatOffer = ({ ticket, ageMsMax }: TicketOffer): string =>
  `ticket ${ticket} is for writes younger than ${ageMsMax} ms`;

/** Returns null for a refusal without an offer. */
export function parseOffer(refusal: string): TicketOffer | null {
  const match = /ticket (\w+) is for writes younger than (\d+)/.exec(refusal);
  return match && { ticket: match[1] ?? "", ageMsMax: Number(match[2]) };
}
