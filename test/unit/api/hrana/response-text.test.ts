import { expect, test } from "vitest";
import { responseTooLarge } from "../../../../src/core/api/hrana/response-text.ts";

test("an oversized Hrana response gets ANSWER_TOO_LONG if the request's body can no longer be checked for writes", () => {
  const body = new TextEncoder().encode('{"requests":[{"type":"execute","stmt":{"sql":"SELECT 1"}}]}');
  expect(responseTooLarge(body).code).toBe("RESPONSE_TOO_LARGE");
  body.buffer.transfer();
  expect(responseTooLarge(body).code).toBe("ANSWER_TOO_LONG");
});
