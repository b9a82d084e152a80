import { formatSlot, parseOffer, parseTicketAnswer, slotOf, ticketRequestKey } from "../../base/protocol/mod.ts";

/** An idempotency key, with a sequence number if the client reuses it. */
export type IdempotencyKey = readonly [key: string, seq?: number];

/** Wraps a JSON body. A server that doesn't know keys, such as rqlite, refuses the result, whereas it would ignore a header. */
export const withKey = (idempotencyKey: IdempotencyKey, body: string): string =>
  `{"once":${JSON.stringify(idempotencyKey)},"request":${body}}`;

/** The query parameter with the key of an import, whose body is the file. */
export const keyParameter = (idempotencyKey: IdempotencyKey): string =>
  `once=${encodeURIComponent(JSON.stringify(idempotencyKey))}`;

/** Asks for a ticket. The statement is incomplete, so that the request can never change anything. */
const ticketKey: IdempotencyKey = [ticketRequestKey, Number.MAX_SAFE_INTEGER];
export const ticketSql = "INSERT";
const ticketBody = '["INSERT"]';
/** Returns the body that asks for a ticket. `request` has `ticketSql` in the route's format, by default that of `/db/execute`. */
export const ticketRequest = (request = ticketBody): string => withKey(ticketKey, request);
/** How long a ticket is reused if it can't be renewed. A restore or recovery, which would make the write's outcome unknown, takes longer. */
export const ticketMs = 250;
/** How long a renewable ticket is reused. After that a write first asks for a new one, so that an outage hits that harmless request instead. */
export const lastingTicketMs = 60_000;
type Clock = Readonly<Record<"nowMs" | "monotonicMs", () => number>>;

/**
 * A client's automatic keys. Nodes remember the last write of each, so there are only as many as there were writes in flight at once.
 * A key ends with a ticket (see `AutomaticKeys`). A write keeps the rest of its key and its number, because a proxy may hold a copy.
 */
export class KeySlots {
  /** Whether the leader has promised to renew the ticket. Callers clear it when a node fails. */
  isLasting = false;
  readonly #randomHex: () => string;
  readonly #clock: Clock;
  #free: IdempotencyKey[] = [];
  /** How far the leader's clock is ahead of ours. Writes are numbered by the leader's time. */
  #offsetUs = 0;
  #ticket = "";
  #ticketSinceMs = Number.NEGATIVE_INFINITY;
  #asking: Promise<void> | null = null;

  constructor(randomHex: () => string, clock: Clock) {
    this.#randomHex = randomHex;
    this.#clock = clock;
  }

  /** Fetches a ticket unless the last one is recent. `ask` sends a `ticketRequest`, and returns the text of the response. */
  async refresh(ask: () => Promise<string>, ageMsMax = ticketMs): Promise<void> {
    if (Math.abs(this.#clock.nowMs() - this.#ticketSinceMs) < ageMsMax) return;
    this.#asking ??= ask()
      .then((text) => {
        const answer = parseTicketAnswer(text);
        // A user who can't write gets no text. That user may still have the permission for another route or database.
        if (text !== "") this.#ticketSinceMs = this.#clock.nowMs();
        this.isLasting = answer?.lasts === true;
        if (answer === null) return;
        this.#ticket = answer.ticket;
        this.#offsetUs = answer.seq - this.#clock.nowMs() * 1000;
        // The leader may refuse the numbers of a clock that was ahead.
        this.#free = this.#free.filter(([, next = 0]) => next < answer.seq + 1e6);
      })
      .finally(() => (this.#asking = null));
    await this.#asking;
  }

  take(): IdempotencyKey {
    const [key = formatSlot(this.#randomHex()), seq = 0] = this.#free.pop() ?? [];
    return [key + this.#ticket, Math.max(seq, Math.ceil(this.#clock.nowMs() * 1000 + this.#offsetUs))];
  }

  /** Gives a write the current ticket. No copy of the write may have run before that ticket was issued. */
  withTicket([key, seq = 0]: IdempotencyKey): IdempotencyKey {
    return [slotOf(key) + this.#ticket, seq];
  }

  /** Call before a write is first sent. The result takes the ticket that a refusal offers, and returns true, if the write is young enough. */
  beginWrite(): (refusal: string) => boolean {
    const clock = this.#clock;
    const beganMs = clock.monotonicMs();
    const beganAtMs = clock.nowMs();
    let mayRenew = true;
    return (refusal) => {
      const offer = parseOffer(refusal);
      // Monotonic time may stand still while the machine sleeps, and the leader's may run a little faster.
      const ageMs = 1.01 * Math.max(clock.monotonicMs() - beganMs, clock.nowMs() - beganAtMs);
      if (!mayRenew || offer === null || ageMs >= offer.ageMsMax) return false;
      this.#ticket = offer.ticket;
      mayRenew = false;
      return true;
    };
  }

  /** The write may still be under way, because nodes refuse it once they have seen a higher number. */
  release([key, seq = 0]: IdempotencyKey): void {
    this.#free.push([slotOf(key), seq + 1]);
  }
}
