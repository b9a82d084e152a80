import { expect, test } from "vitest";
import { BackupTask } from "../../../../src/core/requests/local/backup-task.ts";
import type { ReadWait } from "../../../../src/core/requests/local/read-task.ts";
import { ownCaller } from "../../../../src/core/service/mod.ts";
import { HostDouble } from "./host-double.ts";

/** Each character is a check, 100 ms after the one before it, which finds the read waiting or running. */
test.each<[string, ReadWait, number]>([
  ["wwww", {}, -1],
  ["wwww", { waitMsMax: 300 }, 3],
  ["wrwrwrw", { waitMsMax: 1 }, -1],
  ["rrrrwww", { waitMsMax: 200 }, 6],
  ["wwrrrrww", { waitMsMax: 200 }, 7],
  ["wwrrw", { readByMs: 200 }, 4],
])("with the checks %s and the limits %j, a read ends at check %i", (checks, limits, expected) => {
  const host = new HostDouble();
  host.pool.withdraw = () => true;
  const task = new BackupTask(host, { format: "binary", vacuum: false, tables: [], ...limits }, ownCaller, () => {});
  void task.run("none");
  task.read();
  const endedAt = [...checks].findIndex((state, at) => {
    host.pool.isWaiting = () => state === "w";
    task.checkTime(at * 100);
    return !host.isInProgress(task);
  });
  expect(endedAt).toBe(expected);
});
