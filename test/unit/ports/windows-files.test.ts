import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Fs, forWindows } from "../../../src/runtime/shared/windows-files.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";

function refuse(code: string): never {
  throw Object.assign(new Error(code), { code });
}

/** Returns a directory with the file `a`, and the adapter over a `node:fs` with some functions replaced. */
function setUp(replaced: Partial<Fs>) {
  const dir = fs.mkdtempSync(join(tmpdir(), "quolite-windows-"));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  const path = join(dir, "a");
  fs.writeFileSync(path, "old");
  const waitsMs: number[] = [];
  const windows = forWindows({ ...fs, ...replaced }, (ms) => waitsMs.push(ms));
  const list = () => windows.readdirSync(dir, { withFileTypes: true }).map(({ name }) => name);
  return { dir, path, waitsMs, windows, list };
}

test("on Windows, a rename that a virus scanner blocks is retried for at most 3 s", () => {
  let refusals = 3;
  const { path, waitsMs, windows, list } = setUp({
    renameSync: (from, to) => (refusals-- > 0 ? refuse("EPERM") : fs.renameSync(from, to)),
  });
  windows.renameSync(path, `${path}b`);
  expect(list()).toEqual(["ab"]);
  [refusals, waitsMs.length] = [Number.POSITIVE_INFINITY, 0];
  expect(() => windows.renameSync(`${path}b`, path)).toThrow(/^EPERM; .*virus scanner/);
  expect(waitsMs.reduce((sum, ms) => sum + ms)).toBe(3000);
});

test("on Windows, a missing file or permission is reported without retries", () => {
  const { path, waitsMs, windows } = setUp({ openSync: () => refuse("EPERM") });
  expect(() => windows.openSync(path, "r")).toThrow("EPERM");
  expect(() => windows.unlinkSync(`${path}b`)).toThrow("ENOENT");
  expect(waitsMs).toEqual([]);
});

test("on Windows, removing an open file frees its name, hides it from listings, and deletes it later", () => {
  let isHeld = true;
  const { dir, path, windows, list } = setUp({ unlinkSync: (at) => (isHeld ? refuse("EPERM") : fs.unlinkSync(at)) });
  windows.unlinkSync(path);
  expect([fs.existsSync(path), list(), fs.readdirSync(dir).length]).toEqual([false, [], 1]);
  isHeld = false;
  list();
  expect(fs.readdirSync(dir)).toEqual([]);
});

test("on Windows, a removal fails with EBUSY if another program has locked the file", () => {
  const { path, windows } = setUp({ unlinkSync: () => refuse("EBUSY") });
  expect(() => windows.unlinkSync(path)).toThrow("EBUSY");
});

test("on Windows, unlink removes a file even if the disk is too full for a rename, but never a directory", () => {
  const full = setUp({ renameSync: () => refuse("ENOSPC") });
  full.windows.unlinkSync(full.path);
  expect(full.list()).toEqual([]);
  const { dir, windows, list } = setUp({});
  expect(() => windows.unlinkSync(dir)).toThrow();
  expect(list()).toEqual(["a"]);
});

test("like Windows, the simulated disk rejects syncing a read-only handle and renaming over an open file", () => {
  const disk = new FaultyFiles();
  disk.put("/target", new Uint8Array(1));
  disk.open("/source", "create");
  const thread = { isDead: false };
  disk.open("/target", "read", thread);
  const reading = disk.open("/target", "read");
  expect(() => reading.dataSync()).toThrow("read-only handle");
  reading.close();
  expect(() => disk.rename("/source", "/target")).toThrow("over the open file");
  thread.isDead = true;
  disk.rename("/source", "/target");
  expect(disk.list("/")).toEqual(["target"]);
});
