import { expect, test } from "vitest";
import { count, durationMs, flag, integer, object, parseObject, string } from "../../../../src/core/base/schema/mod.ts";

const shape = { interval: durationMs, ns: durationMs, flag, name: string, count, integer, tls: object };

test("in a JSON configuration, keys are case-insensitive, null means missing, and unknown keys are reported", () => {
  const unknown: string[] = [];
  const given = { Interval: "1.5s", NS: 2e9, flag: true, name: null, Other: 1, constructor: 1, empty: null };
  expect(parseObject(shape, given, (key) => unknown.push(key))).toEqual({
    ok: true,
    value: { interval: 1500, ns: 2000, flag: true, name: "", count: 0, integer: 0 },
  });
  expect(unknown).toEqual(["other", "constructor"]);
});

test.each([
  [{ Name: 5, count: -1 }, '"name": expected a string, found a number'],
  [{ flag: "true" }, '"flag": expected true or false, found a string'],
  [{ count: -1 }, '"count": expected a non-negative integer, found -1'],
  [{ count: 1.5 }, '"count": expected an integer, found 1.5'],
  [{ integer: 2 ** 53 }, '"integer": expected an integer, found 9007199254740992'],
  [{ tls: [] }, '"tls": expected an object, found an array'],
  [{ interval: "5" }, 'time: missing unit in duration "5"'],
  [{ interval: true }, "invalid duration"],
])("the JSON configuration %j is rejected with its first error", (given, error) =>
  expect(parseObject(shape, given)).toEqual({ ok: false, error }),
);
