import { expect, test } from "vitest";
import { failure, fromCall } from "../../../../src/core/client/calls/failure.ts";

test("an error's stack begins with the application's call, even if it arises between two immediates", async () => {
  async function method(): Promise<void> {
    await new Promise((resolve) => {
      setImmediate(resolve);
      setImmediate(() => undefined);
    });
    throw fromCall(method, failure("FAILED", "refused"));
  }
  async function application(): Promise<void> {
    await method();
  }
  await expect(application()).rejects.toHaveProperty("stack", expect.stringMatching(/^.*\n +at async application/));
});
