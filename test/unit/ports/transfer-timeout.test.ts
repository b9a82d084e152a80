import { expect, test } from "vitest";
import { delay, LinkHistory, type TransferWatch, withTransferTimeout } from "../../../src/core/ports/mod.ts";
import { VirtualTime } from "../cdc/virtual-time.ts";

test.for([
  ["silence", 0, [], 5000],
  ["silence", 0, [4000, 8000, 12_000], 17_000],
  ["silence", 1_600_000, [], 105_000],
  ["silence", 1_600_000, [1000], 6000],
  ["duration", 1_600_000, [4000], 5000],
] as const)(
  "a timeout of 5 s of %s, with %i bytes sent and parts received at %j ms, expires at %i ms",
  async ([of, sentBytes, receivedAtMs, expectedMs]) => {
    const time = new VirtualTime();
    const expired = withTransferTimeout({ clock: time, timers: time }, { of, limitMs: 5000 }, (watch) => {
      watch.sent(sentBytes);
      for (const atMs of receivedAtMs) time.after(atMs, watch.received);
      return new Promise((resolve) => watch.signal.addEventListener("abort", () => resolve(time.nowMs())));
    });
    await time.pass(200_000);
    expect(await expired).toBe(expectedMs);
  },
);

test("uploads get more time only while they move, or from a timeout until the link proves fast", async () => {
  const time = new VirtualTime();
  const link = new LinkHistory();
  const never = 1e9;
  /** Returns how long the upload took to end, by its response or its timeout. */
  const upload = async (bytes: number, responseMs: number, acceptedMs = 0): Promise<number> => {
    const beganMs = time.nowMs();
    const run = async ({ sent, signal }: TransferWatch): Promise<void> => {
      sent(bytes);
      time.after(acceptedMs, () => sent(0));
      await delay(time, responseMs, signal);
      signal.throwIfAborted();
    };
    const elapsedMs = (): number => time.nowMs() - beganMs;
    const timeout = { of: "silence", limitMs: 5000 } as const;
    const ended = withTransferTimeout({ clock: time, timers: time }, timeout, run, link).then(elapsedMs, elapsedMs);
    await time.pass(200_000);
    return ended;
  };
  expect(await upload(1e6, 12_000, 4000), "a moving upload").toBe(12_000);
  expect(await upload(1e6, 60_000), "the first timeout").toBe(5000);
  expect(await upload(1e6, 60_000), "its retry").toBe(60_000);
  await upload(1e5, 3000);
  expect(await upload(1e6, 30_000), "a small upload proves nothing").toBe(30_000);
  await upload(1e5, 100);
  expect(await upload(1e6, never), "the link has become fast").toBe(5000);
});
