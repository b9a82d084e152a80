import { expect, test } from "vitest";
import { FullDisk } from "../../../../src/core/cluster/replication/full-disk.ts";

test("a full disk is the copy's problem only while entries or a snapshot wait for room", () => {
  const ignore = (): void => undefined;
  const disk = new FullDisk({ timers: { after: () => ignore, soon: ignore }, log: { log: ignore } }, ignore);
  disk.becameFull("the database can't grow", false);
  expect(disk.problem).toBeNull();
  disk.becameFull("no room for the log", true);
  expect(disk.problem).toBe("no room for the log");
  disk.becameFree();
  expect(disk.problem).toBeNull();
  disk.downloadError = "catching up needs 22 MB";
  expect(disk.problem).toBe("catching up needs 22 MB");
});
