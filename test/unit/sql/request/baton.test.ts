import { expect, test } from "vitest";
import {
  batonOf,
  parseSessionBaton,
  type SessionBaton,
  sessionBaton,
  settingsIn,
  tokenOf,
  transactionIdIn,
  withSettings,
} from "../../../../src/core/sql/request/mod.ts";

const id = "0123456789abcdef0123456789abcdef";

test.each<[string, SessionBaton]>([
  [`1.${id}.3.70`, { state: "open", id, number: 3, since: 70 }],
  [`2.${id}.0.70`, { state: "resting", id, number: 0, since: 70 }],
])("the baton %s has the text that other releases forward", (text, parts) => {
  expect(sessionBaton(parts)).toBe(text);
  expect(parseSessionBaton(text)).toEqual(parts);
  expect(transactionIdIn(text)).toBe(id);
});

test.each(["", "0.0.0.0", `3.${id}.1.1`, `1.${id}.1`, `1.${id}0.1.1`, `1.${id}.-1.1`, `1.${id}.1.1.`])(
  "%j is no baton of a session",
  (text) => {
    expect([parseSessionBaton(text), tokenOf(text)]).toEqual([null, null]);
  },
);

test("settings share the field of the request's number", () => {
  const settings = { busy_timeout: "250", foreign_keys: "0" };
  const baton = withSettings(`1.${id}.3.70`, settings);
  expect(baton).toBe(`1.${id}.000320025000003.70`);
  expect(settingsIn(baton)).toEqual(settings);
  expect(parseSessionBaton(baton)).toEqual({ state: "open", id, number: 3, since: 70 });
});

test.each([
  [3, { cache_size: "10" }],
  [3, { busy_timeout: "100000" }],
  [100_000, {}],
])("the baton of request %i leaves out the settings %j, which don't fit", (number, settings) => {
  const baton = `1.${id}.${number}.70`;
  expect(withSettings(baton, settings)).toBe(baton);
  expect(settingsIn(baton)).toBeNull();
});

test("a token stands for an open transaction's batons", () => {
  expect(tokenOf(`1.${id}.1.70`)).toBe(`${id}.70`);
  expect(tokenOf(`2.${id}.0.70`)).toBeNull();
  expect(batonOf(`${id}.70`, 2)).toBe(`1.${id}.2.70`);
  expect(batonOf(`${id}.70.1`, 2)).toBeNull();
});
