import { expect, test } from "vitest";
import { protocolTexts } from "../../../../src/core/base/mod.ts";
import {
  type AutomaticKey,
  type ClockFacts,
  decideByClock,
  decideByTicket,
  formatProvisionalTicket,
  type KeyDecision,
  parseAutomaticKey,
  type TicketFacts,
} from "../../../../src/core/requests/local/automatic-key-rules.ts";

const ticket = { history: "0000000a", index: 16, isResumed: false, isProvisional: false };
const resumed = { ...ticket, isResumed: true };
const provisional = { ...ticket, isProvisional: true };
const ticketText = "0000000a00000000000010";
const slot = `0:quolite-at-0000000000000004${"b".repeat(16)}`;

test.each<[string, string, Partial<AutomaticKey>]>([
  ["a key of 0.3.0", slot, { text: slot, id: 5n, seq: 3, ticket: null, canRenew: false }],
  ["a ticket", `${slot}${ticketText}0`, { id: 5n, ticket, isTicketRequest: false }],
  ["a resumed call", `${slot}${ticketText}1`, { id: 5n, ticket: resumed, text: `${slot}${ticketText}0` }],
  ["a later try of a grant", `${slot}${ticketText}0\n2`, { id: 9n, ticket }],
  ["a request for a ticket", `0:${protocolTexts.ticketSlot}${ticketText}0`, { isTicketRequest: true, canRenew: true }],
])("parses %s", (_, key, expected) => {
  expect(parseAutomaticKey({ key, seq: 3 })).toMatchObject(expected);
});

test.each([
  [0, 0],
  [16, 16],
  [2 ** 40, 2 ** 32 - 1],
])("a ticket from the index %i is provisional only for the write to which it was offered", (commitIndex, index) => {
  const seq = 1_798_813_056_848_000;
  const text = formatProvisionalTicket(ticket.history, commitIndex, { random: "0000000000000004", seq });
  const keys = [
    { key: slot + text, seq },
    { key: slot + text, seq: seq + 1 },
    { key: slot.replace("at-0", "at-1") + text, seq },
  ];
  expect(keys.map((key) => parseAutomaticKey(key)?.ticket)).toEqual(
    [true, false, false].map((isProvisional) => ({ ...ticket, index, isProvisional })),
  );
});

test("a key without the prefix or a number is not automatic", () => {
  expect(parseAutomaticKey({ key: "0:order-17", seq: 3 })).toBeNull();
  expect(parseAutomaticKey({ key: slot, seq: null })).toBeNull();
});

const accept: KeyDecision = { type: "accept" };
const unknown: KeyDecision = { type: "unknown" };
const offer = (ageMsMax: number, isProvisional = false): KeyDecision => ({
  type: "offer-ticket",
  isProvisional,
  ageMsMax,
});
const advise = (advisedSeq: number): KeyDecision => ({ type: "wrong-clock", advisedSeq });

const write = { seq: 1_000, nowUs: 1_000, isRepeated: false };
const ticketed: TicketFacts = {
  ...write,
  ticket,
  history: ticket.history,
  lastIndex: 16,
  forgottenIndex: 16,
  completeMs: 500.5,
  loadingMs: null,
  isExpired: false,
  hasRun: false,
  isHiddenByLoad: false,
  mayOffer: true,
  mayOfferProvisional: true,
};

test.each<[string, Partial<TicketFacts>, KeyDecision]>([
  ["all receipts since its ticket", {}, accept],
  ["a receipt, whatever its ticket", { isRepeated: true, hasRun: true, history: "other" }, accept],
  ["a receipt from before a load", { ticket: resumed, isRepeated: true, isHiddenByLoad: true }, unknown],
  ["a receipt in an earlier database of that name", { hasRun: true }, unknown],
  ["a number that is eight days ahead", { seq: 8 * 86_400_000_000 }, unknown],
  ["forgotten receipts", { forgottenIndex: 17 }, offer(500)],
  ["forgotten receipts and an old client", { forgottenIndex: 17, mayOffer: false }, unknown],
  ["forgotten receipts in a resumed call", { forgottenIndex: 17, ticket: resumed }, unknown],
  ["a ticket of another history", { history: "other" }, offer(600)],
  ["a ticket beyond the log", { lastIndex: 15 }, offer(600)],
  ["a new leader that has forgotten nothing", { history: "other", completeMs: Infinity }, offer(3_600_000, true)],
  ["a new leader that is loading a backup", { history: "other", completeMs: Infinity, loadingMs: 20 }, offer(120)],
  ["an ordinary ticket during a load", { loadingMs: 20 }, accept],
  ["a provisional ticket", { ticket: provisional }, accept],
  ["a provisional ticket after a load", { ticket: provisional, isExpired: true }, unknown],
  [
    "a provisional ticket and a receipt after a load",
    { ticket: provisional, isExpired: true, isRepeated: true },
    accept,
  ],
])("judges a write with %s", (_, facts, expected) => {
  expect(decideByTicket({ ...ticketed, ...facts })).toEqual(expected);
});

test.each<[string, Partial<ClockFacts>, KeyDecision]>([
  ["is above all forgotten ones", { seq: 501 }, accept],
  ["may be forgotten", { seq: 500 }, advise(1_000)],
  ["is low, but above its key's receipt", { seq: 500, hasNewestReceipt: true }, accept],
  ["has a receipt", { seq: 500, isRepeated: true }, accept],
  ["is five seconds ahead", { seq: 5_001_000 }, accept],
  ["is further ahead", { seq: 5_001_001 }, advise(1_000)],
  ["is below a forgotten one from the future", { forgottenSeq: 9_000_000 }, advise(9_000_001)],
])("judges a write without a ticket whose number %s", (_, facts, expected) => {
  expect(decideByClock({ ...write, forgottenSeq: 500, hasNewestReceipt: false, ...facts })).toEqual(expected);
});
