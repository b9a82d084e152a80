import { expect, test } from "vitest";
import { term } from "../../../../src/core/base/mod.ts";
import type { SettingsChange } from "../../../../src/core/storage/log/mod.ts";
import { HostDouble } from "./host-double.ts";
import { localOperationsOf } from "./local-operations-of.ts";

const nothing = (): undefined => undefined;
const ports = {
  clock: { nowMs: () => 0, monotonicMs: () => 0 },
  timers: { after: () => nothing, soon: nothing },
  entropy: { fill: nothing },
};

/** Changes settings while a transaction has the lock. */
function changeUnderLock(change: SettingsChange) {
  const host = new HostDouble();
  const holder = host.writeLock.acquire(nothing);
  const local = localOperationsOf(host, ports);
  return { host, holder, changed: local.cluster.changeSettings(change, term(3)) };
}

test("enabling change capture waits for the write lock, and the next transaction waits behind it", async () => {
  const { host, holder, changed } = changeUnderLock({ capture: true });
  const granted: string[] = [];
  host.writeLock.acquire(() => granted.push("next"));
  await Promise.resolve();
  expect(host.events).toEqual([]);
  holder.leave();
  await Promise.resolve();
  expect(host.events).toMatchObject([{ type: "change-settings", term: 3 }]);
  expect(granted).toEqual([]);
  host.task.installed();
  expect(await changed).toBeNull();
  expect(granted).toEqual(["next"]);
});

test("disabling change capture doesn't wait for the write lock", async () => {
  const { host, changed } = changeUnderLock({ capture: false, webhook: null });
  host.task.installed();
  expect(await changed).toBeNull();
});
