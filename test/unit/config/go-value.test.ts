import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  parseGoBool,
  parseGoDurationValue,
  parseGoInt,
  parseGoUint,
  parseSize,
} from "../../../src/core/config/option.ts";

const value = <T>(parsed: { ok: true; value: T } | { ok: false; error: string }): T | string =>
  parsed.ok ? parsed.value : parsed.error;

describe("bool", () => {
  test.each(["1", "t", "T", "true", "TRUE", "True"])("the boolean flag value %s parses as true", (text) => {
    expect(value(parseGoBool(text))).toBe(true);
  });
  test.each(["0", "f", "F", "false", "FALSE", "False"])("the boolean flag value %s parses as false", (text) => {
    expect(value(parseGoBool(text))).toBe(false);
  });
  test.each(["", "yes", "on", "tRUE", "2", " true", "true "])("%j is rejected as a boolean flag value", (text) => {
    expect(value(parseGoBool(text))).toBe("parse error");
  });
});

test.each<readonly [string, bigint | string]>([
  ...["2MiB", "2Mi", "2M", "2mib", "2 MiB", "2048KiB", "2097152B", "0x200000"].map(
    (text) => [text, 2_097_152n] as const,
  ),
  ["2MB", 2_000_000n],
  ["1.5GiB", 1_610_612_736n],
  ["1.5kB", 1_500n],
  ["1TiB", 2n ** 40n],
  ["0x1B", 27n],
  ["0b1", 1n],
  ["16777216TiB", "value out of range"],
  ...["", "MiB", "-1MiB", "1.5", "1MiBs", "1iB", "1e3M"].map((text) => [text, "parse error"] as const),
])("parsing the size flag value %j gives %s", (text, expected) => {
  expect(value(parseSize(text))).toBe(expected);
});

describe("uint", () => {
  test.each([
    ["0", 0n],
    ["7", 7n],
    ["010", 8n],
    ["0o10", 8n],
    ["0O10", 8n],
    ["0x10", 16n],
    ["0XfF", 255n],
    ["0b101", 5n],
    ["1_000", 1000n],
    ["0x_ff", 255n],
    ["0_7", 7n],
    ["0o_7", 7n],
    ["00", 0n],
    ["18446744073709551615", 18_446_744_073_709_551_615n],
  ])("the unsigned integer flag value %s is parsed as in Go", (text, expected) => {
    expect(value(parseGoUint(text))).toBe(expected);
  });
  test.each([
    "",
    "abc",
    "08",
    "0x",
    "0b2",
    "0o8",
    "0_",
    "_1",
    "1_",
    "1__0",
    "0x1_",
    "0x__1",
    "1.5",
    "1e9",
    " 1",
    "+1",
    "-1",
    "0xg",
  ])("%j is rejected as an unsigned integer flag value", (text) => {
    expect(value(parseGoUint(text))).toBe("parse error");
  });
  test.each(["18446744073709551616", "0xfffffffffffffffff", "99999999999999999999z"])(
    "%s is out of range for an unsigned integer flag",
    (text) => {
      expect(value(parseGoUint(text))).toBe("value out of range");
    },
  );
});

describe("int", () => {
  test.each([
    ["-5", -5n],
    ["+5", 5n],
    ["-0x10", -16n],
    ["9223372036854775807", 9_223_372_036_854_775_807n],
    ["-9223372036854775808", -9_223_372_036_854_775_808n],
  ])("the signed integer flag value %s is parsed as in Go", (text, expected) => {
    expect(value(parseGoInt(text))).toBe(expected);
  });
  test.each(["9223372036854775808", "-9223372036854775809", "18446744073709551616"])(
    "%s is out of range for a signed integer flag",
    (text) => {
      expect(value(parseGoInt(text))).toBe("value out of range");
    },
  );
  test.each(["", "-", "+", "--1", "+-1", "0x-1", "1-"])("%j is rejected as a signed integer flag value", (text) => {
    expect(value(parseGoInt(text))).toBe("parse error");
  });
});

test("every signed 64-bit integer flag value parses correctly in bases 2, 8, 10 and 16", async () => {
  await fc.assert(
    fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), (number) => {
      const sign = number < 0n ? "-" : "";
      const magnitude = number < 0n ? -number : number;
      for (const [prefix, base] of [
        ["", 10],
        ["0x", 16],
        ["0o", 8],
        ["0", 8],
        ["0b", 2],
      ] as const) {
        expect(value(parseGoInt(sign + prefix + magnitude.toString(base)))).toBe(number);
      }
    }),
  );
});

test('a duration flag parses Go durations, and reports any invalid one as "parse error"', () => {
  expect(value(parseGoDurationValue("1h30m"))).toBe(5_400_000_000_000n);
  expect(value(parseGoDurationValue("0"))).toBe(0n);
  for (const text of ["5", "", "1d", "1 s", "9999999h"]) expect(value(parseGoDurationValue(text))).toBe("parse error");
});
