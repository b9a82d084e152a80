import { expect, test, vi } from "vitest";
import { Revocations } from "../../../src/core/auth/mod.ts";
import { Loopback } from "../peers/transport/loopback.ts";

test("the API token of an open stream is checked for revocation five times a second, but a password is not", async () => {
  const [harness, isRevoked, open, closed] = [new Loopback(), vi.fn(() => false), vi.fn(), vi.fn()];
  const revocations = new Revocations(isRevoked, harness.timers);
  const token = `Bearer qlt_${"0".repeat(64)}`;
  revocations.watch("Bearer ada:pw", closed);
  const [stopOpen, stopClosed] = [revocations.watch(token, open), revocations.watch(token, closed)];
  await harness.run(1_000);
  stopClosed();
  isRevoked.mockReturnValue(true);
  await harness.run(200);
  stopOpen();
  await harness.run(1_000);
  expect([isRevoked, open, closed].map(({ mock }) => mock.calls.length)).toEqual([6, 1, 0]);
  revocations.watch(token, open);
  await harness.run(200);
  expect(open).toHaveBeenCalledTimes(2);
});
