import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ChunkedFraming } from "../../../src/runtime/http/chunked-framing.ts";

const data = fc
  .array(fc.constantFrom("\r\n", "0", "0\r\n\r\n", "x".repeat(90)), { minLength: 1 })
  .map((all) => all.join(""));
const extension = fc.constantFrom("", ";a", ';abc="1;2"');
const chunk = fc.tuple(fc.constantFrom("", "00"), data, extension, fc.boolean()).map(([zeros, text, more, isUpper]) => {
  const size = text.length.toString(16);
  return `${zeros}${isUpper ? size.toUpperCase() : size}${more}\r\n${text}\r\n`;
});
const body = fc
  .tuple(fc.array(chunk), extension, fc.constantFrom("", "A: 1\r\n", "a: 1\r\nb:\r\n"))
  .map(([chunks, more, trailers]) => `${chunks.join("")}0${more}\r\n${trailers}\r\n`);

test("a chunked body is cut only at its end and where the received bytes end, whatever its data is", async () => {
  await fc.assert(
    fc.property(body, fc.integer({ min: 1, max: 3_000 }), (text, receivedBytes) => {
      const bytes = Buffer.from(`${text}DELETE / HTTP/1.1\r\n\r\n`);
      const framing = new ChunkedFraming();
      for (let at = 0; at < text.length; at += receivedBytes) {
        const end = framing.pieceEnd(bytes.subarray(at, at + receivedBytes), 0);
        expect(end).toBe(Math.min(receivedBytes, text.length - at));
      }
    }),
  );
});
