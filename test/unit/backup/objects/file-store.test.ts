import { expect, test } from "vitest";
import { BackupReplica } from "../../../../src/core/backup/log/mod.ts";
import { FileStore } from "../../../../src/core/backup/objects/mod.ts";
import { AsyncFiles, blockingFiles } from "../../../../src/core/ports/async-files.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { clock, entropy } from "../../../../src/runtime/shared/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

test.each(["EPERM", "ENOTSUP", "EISDIR"])(
  "a conditional put doesn't overwrite a file on a file system that rejects hard links with %s",
  async (code) => {
    const disk = new FaultyFiles();
    disk.link = () => {
      throw new FileError(code, "no hard links");
    };
    const store = new FileStore(blockingFiles(disk), { clock, entropy }, "/backups");
    const put = (byte: number) =>
      store.put("key", Uint8Array.of(byte), { ifAbsent: true }, new AbortController().signal);
    expect([await put(1), await put(2)]).toEqual(["stored", "exists"]);
    expect(disk.list("/backups")).toEqual(["key"]);
    expect(disk.bytes("/backups/key")).toEqual(Uint8Array.of(1));
  },
);

test("reading a directory's clock syncs nothing, unlike storing a file", async () => {
  const disk = blockingFiles(new FaultyFiles());
  const syncs: string[] = [];
  const files = new AsyncFiles((call) => {
    if (/sync/i.test(call.name)) syncs.push(call.name);
    return disk.run(call);
  });
  const store = new FileStore(files, { clock, entropy }, "/backups");
  const replica = new BackupReplica({ store, name: "", layout: { ownKey: String, fileKey: String } });
  const { signal } = new AbortController();
  await replica.readClock(clock, signal);
  expect(syncs).toEqual([]);
  await replica.setPresence("one", "running", signal);
  expect(syncs).toEqual(["dataSync", "syncDir"]);
});

test.each(["open", "modifiedMs"])(
  "an object that is removed just before the call %s counts as missing",
  async (name) => {
    const disk = new FaultyFiles();
    const blocking = blockingFiles(disk);
    const { signal } = new AbortController();
    const overtaken = async (): Promise<FileStore> => {
      await new FileStore(blocking, { clock, entropy }, "/backups").put("key", Uint8Array.of(1), {}, signal);
      const files = new AsyncFiles((call) => {
        if (call.name === name) disk.remove("/backups/key");
        return blocking.run(call);
      });
      return new FileStore(files, { clock, entropy }, "/backups");
    };
    expect(await (await overtaken()).head("key", signal)).toBeNull();
    expect(await (await overtaken()).list("", null, signal)[Symbol.asyncIterator]().next()).toMatchObject({
      done: true,
    });
    if (name === "open") expect(await (await overtaken()).get("key", null, signal)).toBeNull();
  },
);

test("a file that a share has stored only in part doesn't replace the old one", async () => {
  const disk = new FaultyFiles();
  const blocking = blockingFiles(disk);
  const { signal } = new AbortController();
  await new FileStore(blocking, { clock, entropy }, "/backups").put("key", Uint8Array.of(1), {}, signal);
  const lossy = new AsyncFiles((call) => (call.name === "writeAt" ? Promise.resolve(undefined) : blocking.run(call)));
  const put = new FileStore(lossy, { clock, entropy }, "/backups").put("key", Uint8Array.of(2, 3), {}, signal);
  await expect(put).rejects.toThrow("the store has 0 bytes instead of the 2 bytes sent");
  expect(disk.list("/backups")).toEqual(["key"]);
  expect(disk.bytes("/backups/key")).toEqual(Uint8Array.of(1));
});
