import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { StopSwitch } from "../../../../src/core/base/streams/mod.ts";
import type { NodeHost } from "../../../../src/core/cluster/host/mod.ts";
import { type Guest, GuestProgress } from "../../../../src/core/edge/hub/guest.ts";
import { LogCopies } from "../../../../src/core/edge/hub/log-copies.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const newGuest = () => ({ gone: new StopSwitch(), progress: new GuestProgress() }) as Guest;

test("guests that begin together share one snapshot, a later one gets a newer one, and the last to leave releases it", async () => {
  const pins = new Set<number>();
  const lend = (index: number) => {
    pins.add(index);
    return { shape: {}, isReleased: () => !pins.has(index), release: () => pins.delete(index) };
  };
  const node = { commitIndex: 10, logMetadata: { termAt: () => 1, configurationAt: () => null } };
  const host = { node, snapshots: { lend }, nowMs: () => Date.now() } as unknown as NodeHost;
  const copies = new LogCopies(host);
  const first = Array.from({ length: 8 }, newGuest);
  for (const guest of first) {
    expect(await copies.offer(guest)).toMatchObject({ index: 10 });
    node.commitIndex++;
  }
  const later = newGuest();
  await vi.advanceTimersByTimeAsync(30_000);
  expect(await copies.offer(later)).toMatchObject({ index: 18 });
  expect(copies.of(later, logIndex(10))).toBeNull();
  for (const guest of first) {
    expect([...pins]).toEqual([10, 18]);
    copies.end(guest);
  }
  expect([...pins]).toEqual([18]);
});
