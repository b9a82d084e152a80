import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeBase64, isBase64, textOf, utf8Of } from "../../../../src/core/sql/request/json-text.ts";

test.each([0, 1, 127, 128, 129, 300])(
  "JSON string escapes between runs of %i plain bytes are decoded correctly",
  (length) => {
    const text = ["", '"', "\\", "\n", "\x01", "é"].map((character) => character + "x".repeat(length)).join("");
    const bytes = new TextEncoder().encode(JSON.stringify(text).slice(1, -1));
    expect(textOf(utf8Of({ bytes, isEscaped: true }))).toBe(text);
  },
);

const pieceBytes = 16 * 1024;

function decodedWhole(text: string): string | null {
  try {
    return Uint8Array.fromBase64(text).toHex();
  } catch {
    return null;
  }
}

test("base64 that spans pieces is accepted and decoded as if it were one string", async () => {
  const unit = fc.constantFrom("Q", "w9", "QUJD", "=", "==", " ", "\v", "-", "é", "\n".repeat(pieceBytes));
  await fc.assert(
    fc.property(fc.nat(8), fc.string({ unit, maxLength: 6 }), (missing, end) => {
      const text = "z".repeat(pieceBytes - missing) + end;
      const bytes = new TextEncoder().encode(text);
      expect(isBase64(bytes) ? bytes.subarray(0, decodeBase64(bytes)).toHex() : null).toBe(decodedWhole(text));
    }),
    { numRuns: 500 },
  );
});
