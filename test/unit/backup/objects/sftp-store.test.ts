import { expect, test, vi } from "vitest";
import { SftpConnection } from "../../../../src/core/backup/objects/sftp-connection.ts";
import { SftpStore } from "../../../../src/core/backup/objects/sftp-store.ts";
import type { SftpFile, SftpLogin, SftpSession } from "../../../../src/core/ports/mod.ts";
import { StoreHarness } from "./store-harness.ts";

/** A store whose server acknowledges every write, but keeps only the first `bytesMax` of a file. */
function storeKeeping(bytesMax: number) {
  const nothing = (): Promise<void> => Promise.resolve();
  let sizeBytes = 0;
  const file: SftpFile = {
    readAt: async () => 0,
    writeAt: async (bytes, position) => {
      sizeBytes = Math.min(bytesMax, position + bytes.length);
    },
    setModified: nothing,
    sync: nothing,
    close: nothing,
  };
  const replace = vi.fn(nothing);
  const session: SftpSession = {
    isOpen: true,
    open: async () => file,
    describe: async (name) => ({ name, isDir: false, sizeBytes, modifiedMs: 0 }),
    list: async () => [],
    makeDir: nothing,
    remove: nothing,
    link: nothing,
    rename: nothing,
    replace,
    close: nothing,
  };
  const { ports } = new StoreHarness([]);
  const connection = new SftpConnection(ports, { connect: async () => session }, async () => ({}) as SftpLogin);
  const put = () => new SftpStore(ports, connection, "d").put("k", new Uint8Array(5), {}, new AbortController().signal);
  return { put, replace };
}

test("a file on an SSH server gets its name only if it has its whole size", async () => {
  const [whole, short] = [storeKeeping(5), storeKeeping(4)];
  expect(await whole.put()).toBe("stored");
  await expect(short.put()).rejects.toThrow("the store has 4 bytes instead of the 5 bytes sent");
  expect([whole.replace.mock.calls.length, short.replace.mock.calls.length]).toEqual([1, 0]);
});
