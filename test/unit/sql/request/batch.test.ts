import { describe, expect, test } from "vitest";
import {
  type BatchErrors,
  decodeErrors,
  encodeErrors,
  notBegun,
  shortenErrors,
} from "../../../../src/core/sql/request/mod.ts";

const faultsOf = (count: number, message: (place: number) => string): BatchErrors =>
  new Map(Array.from({ length: count }, (_, place) => [message(place), [place]]));
const placesOf = (faults: BatchErrors | null): readonly number[] =>
  [...(faults?.values() ?? [])].flat().sort((one, other) => one - other);

describe("the errors of a batch of queued writes", () => {
  const faults = faultsOf(128, (place) => `no such table: a_table_with_a_name_of_its_own_${place}`);
  const all = Array.from({ length: 128 }, (_, place) => place);

  test("the errors of a write batch survive encoding and decoding", () => {
    expect(decodeErrors(encodeErrors(faults))).toEqual(faults);
  });

  test("the log's copy of a batch's errors is at most 1,000 bytes, and still lists every failed write", () => {
    const bytes = shortenErrors(encodeErrors(faults));
    expect(bytes.length).toBeLessThanOrEqual(1000);
    const short = decodeErrors(bytes);
    expect(placesOf(short)).toEqual(all);
    expect(short?.get("no such table: a_table_with_a_name_of_its_own_0")).toEqual([0]);
    const few = encodeErrors(faultsOf(2, String));
    expect(shortenErrors(few)).toBe(few);
  });

  test("the log's shortened copy of a batch's errors still identifies the writes that never started", () => {
    for (let length = 1; length < 40; length++) {
      const many = new Map(faultsOf(100, (place) => `${place}`.padEnd(length))).set(notBegun, [100, 101]);
      const bytes = shortenErrors(encodeErrors(many));
      expect([decodeErrors(bytes)?.get(notBegun), bytes.length <= 1000]).toEqual([[100, 101], true]);
    }
  });

  test("the encoded errors of a batch stay within 1 MiB, however long the messages are", () => {
    const bytes = encodeErrors(faultsOf(4, (place) => `${place}`.repeat(400_000)));
    expect(bytes.length).toBeLessThanOrEqual(1024 * 1024);
    expect(placesOf(decodeErrors(bytes))).toEqual([0, 1, 2, 3]);
  });
});
