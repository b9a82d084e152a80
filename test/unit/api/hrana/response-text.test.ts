import { expect, test } from "vitest";
import { responseTooLarge } from "../../../../src/core/api/hrana/response-text.ts";

test("an oversized response gets ANSWER_TOO_LONG once the pipeline's body was transferred to the engine thread", () => {
  const body = new TextEncoder().encode('{"requests":[{"type":"execute","stmt":{"sql":"SELECT 1"}}]}');
  expect(responseTooLarge(body).code).toBe("RESPONSE_TOO_LARGE");
  body.buffer.transfer();
  expect(responseTooLarge(body).code).toBe("ANSWER_TOO_LONG");
});
