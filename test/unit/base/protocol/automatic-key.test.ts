import { expect, test } from "vitest";
import {
  type AutomaticKey,
  formatOffer,
  formatProvisionalTicket,
  formatSlot,
  formatTicket,
  formatTicketAnswer,
  parseAutomaticKey,
  parseOffer,
  parseTicketAnswer,
  resumedKey,
  slotOf,
  ticketRequestKey,
} from "../../../../src/core/base/protocol/mod.ts";

const ticket = { history: "0000000a", index: 16, isResumed: false, isProvisional: false };
const resumed = { ...ticket, isResumed: true };
const ticketText = "0000000a00000000000010";
const random = "0000000000000004";
const slot = `0:quolite-at-${random}${"b".repeat(16)}`;

test.each<[string, string, Partial<AutomaticKey>]>([
  ["a key without a ticket", slot, { text: slot, random, tries: 0n, seq: 3, ticket: null }],
  ["a ticket", `${slot}${ticketText}0`, { random, tries: 0n, ticket, isTicketRequest: false }],
  ["a resumed call", `${slot}${ticketText}1`, { random, tries: 0n, ticket: resumed, text: `${slot}${ticketText}0` }],
  ["a later try of a grant", `${slot}${ticketText}0\n2`, { random, tries: 2n, ticket }],
  ["a request for a ticket", `0:${ticketRequestKey}`, { isTicketRequest: true }],
])("parses %s", (_, key, expected) => {
  expect(parseAutomaticKey(key, 3)).toMatchObject(expected);
});

test.each([
  [0, 0],
  [16, 16],
  [2 ** 40, 2 ** 32 - 1],
])("a ticket from the index %i is provisional only for the write to which it was offered", (commitIndex, index) => {
  const seq = 1_798_813_056_848_000;
  const text = formatProvisionalTicket(ticket.history, commitIndex, { random, seq });
  const keys = [
    { key: slot + text, seq },
    { key: slot + text, seq: seq + 1 },
    { key: slot.replace("at-0", "at-1") + text, seq },
  ];
  expect(keys.map((sent) => parseAutomaticKey(sent.key, sent.seq)?.ticket)).toEqual(
    [true, false, false].map((isProvisional) => ({ ...ticket, index, isProvisional })),
  );
});

test("a key without the prefix or a number is not automatic", () => {
  expect(parseAutomaticKey("0:order-17", 3)).toBeNull();
  expect(parseAutomaticKey(slot, null)).toBeNull();
});

test("a key keeps the text that released nodes and clients read", () => {
  const ownSlot = formatSlot("0123456789abcdef0123456789abcdef");
  const key = ownSlot + formatTicket(ticket.history, ticket.index);
  expect(key).toBe(`quolite-at-0123456789abcdef012345677e4e3ab1${ticketText}0`);
  expect(slotOf(key)).toBe(ownSlot);
  expect(parseAutomaticKey(`0:${key}`, 3)).toMatchObject({ random: "0123456789abcdef", ticket });
  expect(resumedKey(`${key}#3`)).toEqual([`${ownSlot}${ticketText}1`, 3]);
});

test("an offer keeps the text that released nodes and clients read", () => {
  const offer = { ticket: "abc", ageMsMax: 70 };
  expect(formatOffer(offer)).toBe("ticket abc is for writes younger than 70 ms");
  expect(parseOffer(`too old (${formatOffer(offer)})`)).toEqual(offer);
  expect(parseOffer("too old")).toBeNull();
});

test.each([
  ['{"seq":7,"ticket":"abc","lasts":true}', true],
  ['{"seq":7,"ticket":"abc"}', false],
])("writes and reads the answer %s", (text, lasts) => {
  const answer = { seq: 7, ticket: "abc", lasts };
  expect(formatTicketAnswer(answer)).toBe(text);
  expect(parseTicketAnswer(text)).toEqual(answer);
});

test("an error is no answer to a request for a ticket", () => {
  expect(parseTicketAnswer("no such database: acme")).toBeNull();
  expect(parseTicketAnswer("")).toBeNull();
});
