import { expect, test } from "vitest";
import { responseTooLarge } from "../../../../src/core/api/hrana/response-text.ts";

test("a pipeline whose body the engine thread has taken counts as carried out", () => {
  const body = new TextEncoder().encode('{"requests":[{"type":"execute","stmt":{"sql":"SELECT 1"}}]}');
  expect(responseTooLarge(body).code).toBe("RESPONSE_TOO_LARGE");
  body.buffer.transfer();
  expect(responseTooLarge(body).code).toBe("ANSWER_TOO_LONG");
});
