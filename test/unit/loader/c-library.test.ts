import { expect, test } from "vitest";
import { present } from "../../../src/core/base/mod.ts";
import { buildOf } from "../../../src/core/loader/build.ts";
import { cLibrary } from "../../../src/core/loader/c-library.ts";
import type { WasmFunction } from "../../../src/core/loader/typed-functions.ts";
import { openInside } from "./loader-fixture.ts";

const { heap, place, text } = await openInside();
const { malloc, free, realloc } = buildOf(heap);
const order: WasmFunction = (left, right) => heap.word(Number(left)) - heap.word(Number(right));
const library = cLibrary({ heap, malloc, free, realloc, nowMs: () => 1500, functionAt: () => order });
const call = (name: string, ...values: readonly (number | bigint)[]): unknown =>
  (present(library.get(name), name).call as WasmFunction)(...values);

test.each([
  ["strtol", "  -42x", 10, -42, "x"],
  ["strtol", "0x1fz", 0, 31, "z"],
  ["strtol", "0x1f", 16, 31, ""],
  ["strtol", "017", 0, 15, ""],
  ["strtol", "99999999999", 10, 2147483647, ""],
  ["strtol", "none", 10, 0, "none"],
  ["strtoll", "-9223372036854775809", 10, -(2n ** 63n), ""],
  ["strtoull", "18446744073709551615", 10, 2n ** 64n - 1n, ""],
] as const)("the C function %s for extensions parses %j with base %d", (name, source, base, value, rest) => {
  const end = place(new Uint8Array(4));
  expect(call(name, text(source), end, base)).toBe(value);
  expect(heap.string(heap.word(end))).toBe(rest);
});

test.each([
  ["1.5e3x", 1500, "x"],
  [" -.25", -0.25, ""],
  ["inf", Number.POSITIVE_INFINITY, ""],
  ["e5", 0, "e5"],
])("the C function strtod for extensions parses %j", (source, value, rest) => {
  const end = place(new Uint8Array(4));
  expect(call("strtod", text(source), end)).toBe(value);
  expect(heap.string(heap.word(end))).toBe(rest);
});

test("the C string functions for extensions compare and search strings", () => {
  const hello = text("hello");
  expect(Number(call("strcmp", hello, text("help")))).toBeLessThan(0);
  expect(call("strncmp", hello, text("help"), 3)).toBe(0);
  expect(call("strcasecmp", hello, text("HELLO"))).toBe(0);
  expect(call("strstr", hello, text("lo"))).toBe(hello + 3);
  expect(call("strstr", hello, text("lx"))).toBe(0);
  expect(call("strrchr", hello, "l".charCodeAt(0))).toBe(hello + 3);
});

test("qsort and bsearch use the extension's comparison function", () => {
  const numbers = Int32Array.from({ length: 1000 }, (_, at) => (at * 7919) % 1009);
  const base = place(new Uint8Array(numbers.buffer));
  call("qsort", base, numbers.length, 4, 0);
  const sorted = numbers.toSorted();
  expect(Array.from(sorted, (_, at) => heap.word(base + at * 4))).toEqual([...sorted]);
  expect(
    call("bsearch", place(new Uint8Array(Int32Array.of(sorted[500] ?? 0).buffer)), base, numbers.length, 4, 0),
  ).toBe(base + 2000);
});

test("calloc returns NULL if the product of its arguments overflows 32 bits", () => {
  const block = Number(call("calloc", 3, 5));
  expect(heap.bytes.slice(block, block + 15)).toEqual(new Uint8Array(15));
  free(block);
  expect([call("calloc", 65_536, 65_537), call("calloc", -1, 2)]).toEqual([0, 0]);
});
