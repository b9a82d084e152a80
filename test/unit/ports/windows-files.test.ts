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
  const folder = fs.mkdtempSync(join(tmpdir(), "quolite-windows-"));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const path = join(folder, "a");
  fs.writeFileSync(path, "old");
  const waitsMs: number[] = [];
  const windows = forWindows({ ...fs, ...replaced }, (ms) => waitsMs.push(ms));
  const list = () => windows.readdirSync(folder, { withFileTypes: true }).map(({ name }) => name);
  return { folder, path, waitsMs, windows, list };
}

test("a rename waits for a virus scanner, but for no more than 3 s", () => {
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

test("a missing file or permission is reported at once", () => {
  const { path, waitsMs, windows } = setUp({ openSync: () => refuse("EPERM") });
  expect(() => windows.openSync(path, "r")).toThrow("EPERM");
  expect(() => windows.unlinkSync(`${path}b`)).toThrow("ENOENT");
  expect(waitsMs).toEqual([]);
});

test("a file that outlives its removal frees its name, is not listed, and is deleted later", () => {
  let isHeld = true;
  const { folder, path, windows, list } = setUp({ unlinkSync: (at) => (isHeld ? refuse("EPERM") : fs.unlinkSync(at)) });
  windows.unlinkSync(path);
  expect([fs.existsSync(path), list(), fs.readdirSync(folder).length]).toEqual([false, [], 1]);
  isHeld = false;
  list();
  expect(fs.readdirSync(folder)).toEqual([]);
});

test("a removal fails if another program keeps the renamed file from being deleted", () => {
  const { path, windows } = setUp({ unlinkSync: () => refuse("EBUSY") });
  expect(() => windows.unlinkSync(path)).toThrow("EBUSY");
});

test("a file is removed from a disk that is too full for a rename, and a directory is never removed", () => {
  const full = setUp({ renameSync: () => refuse("ENOSPC") });
  full.windows.unlinkSync(full.path);
  expect(full.list()).toEqual([]);
  const { folder, windows, list } = setUp({});
  expect(() => windows.unlinkSync(folder)).toThrow();
  expect(list()).toEqual(["a"]);
});

test("the simulated disk refuses what Windows refuses", () => {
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
