import { describe, expect, test } from "vitest";
import { RecordKind, RowEncoder } from "../../../../src/core/storage/rows/mod.ts";

const utf8 = new TextEncoder();

/** Returns what `write` has written, as hexadecimal digits. */
function hexOf(write: (encoder: RowEncoder) => void): string {
  const encoder = new RowEncoder();
  write(encoder);
  return Array.from(encoder.bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

describe("the row change encoder", () => {
  test("encoded row changes have a fixed byte format", () => {
    const column = { isVirtual: false, isReal: false, keyPosition: 0 };
    const written = hexOf((encoder) => {
      encoder.begin();
      encoder.table(1, {
        ...{ name: "ab", hasRowIds: true, isInternal: false },
        columns: [
          { ...column, name: "i", keyPosition: 1 },
          { ...column, name: "v", isVirtual: true },
          { ...column, name: "é", isReal: true },
        ],
      });
      encoder.table(2, { name: "w", hasRowIds: false, isInternal: true, columns: [] });
      encoder.sql("VACUUM");
      encoder.change(RecordKind.insert, 1);
      encoder.rowId(-1);
      encoder.integer(64);
      encoder.real(1.5);
      encoder.change(RecordKind.delete, 300);
      encoder.text(utf8.encode("xbolt"), 1, 4);
      encoder.blob(Uint8Array.of(7, 8), 0, 2);
      encoder.null();
    });
    expect(written).toBe(
      [
        ...["01", "0101", "00", "026162", "03", "0001", "0169", "0100", "0176", "0200", "02c3a9"],
        ...["0102", "03", "0177", "00", "0206", "56414355554d"],
        ...["1201", "01", "018001", "02000000000000f83f"],
        ...["09ac02", "0304626f6c74", "04020708", "05"],
      ].join(""),
    );
  });

  test.each([
    [0, "00"],
    [-1, "01"],
    [63, "7e"],
    [-65, "8101"],
    [2 ** 31, "8080808010"],
    [2 ** 52 - 1, "feffffffffffff0f"],
    [2 ** 53 - 1, "feffffffffffff1f"],
    [1 - 2 ** 53, "fdffffffffffff1f"],
    [2n ** 63n - 1n, "feffffffffffffffff01"],
    [-(2n ** 63n), "ffffffffffffffffff01"],
  ])("the row change encoder writes the integer %s as the varint %s", (value, hex) => {
    expect(hexOf((encoder) => encoder.rowId(value))).toBe(hex);
    expect(hexOf((encoder) => encoder.rowId(BigInt(value)))).toBe(hex);
  });

  test("the row change encoder replaces an unchanged column value with a one-byte marker", () => {
    const encoder = new RowEncoder();
    encoder.integer(500);
    const end = encoder.length;
    encoder.integer(500);
    expect(encoder.shorten(end, 0, end)).toBe(true);
    expect(Array.from(encoder.bytes.subarray(end))).toEqual([6]);
    encoder.integer(501);
    expect(encoder.shorten(end + 1, 0, end)).toBe(false);
  });

  test("the row change encoder's buffer grows as needed, and can be truncated and cleared", () => {
    const encoder = new RowEncoder();
    const long = new Uint8Array(20_000).fill(7);
    encoder.null();
    encoder.blob(long, 0, long.length);
    encoder.null();
    expect(encoder.length).toBe(1 + 4 + long.length + 1);
    expect(encoder.bytes.subarray(5, -1).every((byte) => byte === 7)).toBe(true);
    encoder.truncate(1);
    expect(Array.from(encoder.bytes)).toEqual([5]);
    encoder.clear(0);
    expect(encoder.length).toBe(0);
  });
});
