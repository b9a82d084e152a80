import * as fc from "fast-check";
import { expect, test } from "vitest";
import { printed } from "../../../src/core/loader/printf.ts";
import { rows } from "../sql/sqlite/sqlite-fixture.ts";
import { openInside } from "./loader-fixture.ts";

const { heap, writer, place, text } = await openInside();

/** Variadic arguments, each aligned to its size. */
function given(values: readonly (number | bigint | string)[]): number {
  const bytes = new DataView(new ArrayBuffer(values.length * 16));
  let at = 0;
  for (const value of values) {
    if (typeof value === "string") {
      bytes.setInt32(at, text(value), true);
      at += 4;
      continue;
    }
    at = (at + 7) & -8;
    if (typeof value === "bigint") bytes.setBigInt64(at, value, true);
    else bytes.setFloat64(at, value, true);
    at += 8;
  }
  return place(new Uint8Array(bytes.buffer));
}

const size = fc.constantFrom("", "1", "7", "12");
const precision = fc.constantFrom("", ".0", ".2", ".9");
const part = fc.oneof(
  fc.record({
    format: fc
      .tuple(fc.constantFrom("", "-", "0", "+", " ", ",", "#"), size, precision, fc.constantFrom(..."dixXou"))
      .map(([flag, width, digits, kind]) => `%${flag}${width}${digits}ll${kind}`),
    value: fc.bigInt({ min: -(2n ** 62n), max: 2n ** 62n }),
  }),
  fc.record({
    format: fc
      .tuple(fc.constantFrom("", "-", "!"), size, precision, fc.constantFrom(..."sqQw"))
      .map(([flag, width, digits, kind]) => `%${flag}${width}${digits}${kind}`),
    value: fc.string({ unit: fc.constantFrom("a", "'", '"', "é", "😀"), maxLength: 12 }),
  }),
  fc.record({
    // Eighths have few digits, so there is nothing to round.
    format: fc
      .tuple(
        fc.constantFrom("", "-", "0", "+", "!", "#"),
        size,
        fc.constantFrom(".3", ".6"),
        fc.constantFrom(..."fegG"),
      )
      .map(([flag, width, digits, kind]) => `%${flag}${width}${digits}${kind}`),
    value: fc.integer({ min: -800, max: 800 }).map((eighths) => eighths / 8),
  }),
);

test("printf for extensions formats values exactly as SQL's printf() does", async () => {
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 4 }), (parts) => {
      const format = parts.map((one) => one.format).join("%% |");
      const values = parts.map(({ value }) => value);
      const [[wanted] = []] = rows(
        writer,
        `SELECT printf(?${",?".repeat(values.length)})`,
        format.replaceAll("ll", ""),
        ...values,
      );
      expect([format, new TextDecoder().decode(printed(heap, text(format), given(values)))]).toEqual([
        format,
        wanted ?? "",
      ]);
    }),
    { numRuns: 2000 },
  );
});
