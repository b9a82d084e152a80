import { expect, test } from "vitest";
import { LeaderShare } from "../../../../src/core/edge/hub/leader-share.ts";

/** Returns the functions that end the calls which have started. The list grows as others start. */
async function ask(share: LeaderShare, token: string, count: number, bodyBytes = 0): Promise<(() => void)[]> {
  const started: (() => void)[] = [];
  for (let left = count; left > 0; left--)
    void share.take(token, bodyBytes, new AbortController().signal).then((free) => free && started.push(free));
  await Promise.resolve();
  return started;
}

test("a token that floods the leader leaves room for others, and all its calls run in the end", async () => {
  const share = new LeaderShare();
  const flood = await ask(share, "thief", 1000);
  expect(flood).toHaveLength(256);
  expect(await ask(share, "till", 100)).toHaveLength(100);
  for (const free of flood) await free();
  expect(flood).toHaveLength(1000);
});

test("large bodies take more of the share, but never all of it", async () => {
  const share = new LeaderShare();
  expect(await ask(share, "thief", 10, 64 << 20)).toHaveLength(2);
  expect(await ask(share, "till", 100, 256 << 10)).toHaveLength(15);
});

test("a fleet waits once all slots are taken, and a cancelled call gives up its place", async () => {
  const share = new LeaderShare();
  const [first] = await Promise.all(Array.from({ length: 512 }, (_, nth) => ask(share, `till-${nth}`, 1)));
  const controller = new AbortController();
  const cancelled = share.take("impatient", 0, controller.signal);
  const late = await ask(share, "late", 1);
  controller.abort();
  expect([await cancelled, late]).toEqual([null, []]);
  await first?.[0]?.();
  expect(late).toHaveLength(1);
});
