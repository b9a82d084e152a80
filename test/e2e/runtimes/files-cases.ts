import { strict as assert } from "node:assert";
import fs, { statSync } from "node:fs";
import { join } from "node:path";
import { FileError, type FileHandle, type Files } from "../../../src/core/ports/mod.ts";
import { PosixFiles } from "../../../src/runtime/shared/mod.ts";
import type { Cases } from "./verdicts.ts";

const pattern = (length: number, seed: number): Uint8Array =>
  Uint8Array.from({ length }, (_, i) => (i * 7 + seed) % 251);

function readBack(handle: FileHandle, length: number, position: number): Uint8Array {
  const bytes = new Uint8Array(length);
  return bytes.subarray(0, handle.readAt(bytes, position));
}

function failsWith(code: string, run: () => unknown): void {
  assert.throws(run, (error: unknown) => {
    assert.ok(error instanceof FileError, `a FileError, not ${error}`);
    assert.equal(error.code, code, error.message);
    return true;
  });
}

export const filesCases = (files: Files, dir: string): Cases => ({
  "readAt returns the bytes that writeAt stored at that position, and zeros for a gap": () => {
    const handle = files.open(join(dir, "positions"), "create");
    handle.writeAt(pattern(5000, 1), 0);
    handle.writeAt(pattern(100, 2), 4097);
    handle.writeAt(pattern(10, 3), 20_000);
    assert.equal(handle.sizeBytes(), 20_010);
    assert.deepEqual(readBack(handle, 100, 4097), pattern(100, 2));
    assert.deepEqual(readBack(handle, 4097, 0), pattern(4097, 1));
    assert.deepEqual(readBack(handle, 10, 20_000), pattern(10, 3));
    assert.ok(
      readBack(handle, 1000, 10_000).every((byte) => byte === 0),
      "a gap is zeros",
    );
    handle.close();
  },
  "readAt returns fewer bytes than requested only at the end of the file": () => {
    const handle = files.open(join(dir, "short"), "create");
    handle.writeAt(pattern(100, 1), 0);
    assert.equal(handle.readAt(new Uint8Array(64), 80), 20);
    assert.equal(handle.readAt(new Uint8Array(64), 100), 0);
    assert.equal(handle.readAt(new Uint8Array(64), 1e9), 0);
    assert.equal(handle.readAt(new Uint8Array(0), 0), 0);
    handle.writeAt(new Uint8Array(0), 500);
    assert.equal(handle.sizeBytes(), 100);
    handle.close();
  },
  "readAt and writeAt stay within a view of a larger or shared buffer": () => {
    const handle = files.open(join(dir, "views"), "create");
    const whole = pattern(300, 5);
    handle.writeAt(whole.subarray(100, 200), 0);
    assert.equal(handle.sizeBytes(), 100);
    for (const buffer of [new ArrayBuffer(300), new SharedArrayBuffer(300)]) {
      const into = new Uint8Array(buffer);
      assert.equal(handle.readAt(into.subarray(100, 200), 0), 100);
      assert.deepEqual(into.slice(100, 200), whole.slice(100, 200));
      assert.ok(into.subarray(0, 100).every((byte) => byte === 0) && into.subarray(200).every((byte) => byte === 0));
    }
    handle.close();
  },
  "readAt and writeAt handle 8 MiB in one call, and positions beyond 4 GiB": () => {
    const handle = files.open(join(dir, "big"), "create");
    const bytes = pattern(8 * 1024 * 1024, 9);
    handle.writeAt(bytes, 3);
    assert.ok(Buffer.compare(readBack(handle, bytes.length, 3), bytes) === 0);
    const far = 5_000_000_123;
    handle.writeAt(pattern(20, 4), far);
    assert.equal(handle.sizeBytes(), far + 20);
    assert.deepEqual(readBack(handle, 30, far), pattern(20, 4));
    handle.truncate(0);
    handle.close();
  },
  "truncate shrinks a file, or extends it with zeros": () => {
    const handle = files.open(join(dir, "truncate"), "create");
    handle.writeAt(pattern(100, 1), 0);
    handle.truncate(40);
    assert.equal(handle.sizeBytes(), 40);
    handle.truncate(80);
    assert.deepEqual(readBack(handle, 200, 0), Uint8Array.from([...pattern(40, 1), ...new Uint8Array(40)]));
    handle.close();
  },
  "opening a file to read or write requires it to exist, and create keeps its existing content": () => {
    const path = join(dir, "modes");
    failsWith("ENOENT", () => files.open(path, "read"));
    failsWith("ENOENT", () => files.open(path, "write"));
    const made = files.open(path, "create");
    made.writeAt(pattern(10, 1), 0);
    made.close();
    const again = files.open(path, "create");
    assert.equal(again.sizeBytes(), 10);
    again.close();
    const reading = files.open(path, "read");
    failsWith("EBADF", () => reading.writeAt(pattern(1, 1), 0));
    assert.equal(reading.readAt(new Uint8Array(10), 0), 10);
    reading.close();
    const writing = files.open(path, "write");
    writing.writeAt(pattern(5, 2), 5);
    assert.equal(writing.sizeBytes(), 10);
    writing.close();
    failsWith("ENOENT", () => files.open(join(dir, "no", "such"), "create"));
  },
  "a write through one file handle is visible through another": () => {
    const path = join(dir, "two");
    const writing = files.open(path, "create");
    const reading = files.open(path, "read");
    writing.writeAt(pattern(50, 6), 0);
    assert.deepEqual(readBack(reading, 50, 0), pattern(50, 6));
    writing.dataSync();
    writing.close();
    reading.close();
  },
  "files.space reports the total and free bytes of a directory's file system": () => {
    const { freeBytes, totalBytes } = files.space(dir);
    assert.ok(
      freeBytes > 0 && freeBytes <= totalBytes && Number.isInteger(totalBytes),
      `${freeBytes} of ${totalBytes}`,
    );
    failsWith("ENOENT", () => files.space(join(dir, "none")));
  },
  "a write to a full disk fails with ENOSPC": () => {
    if (!files.exists("/dev/full")) return;
    const handle = files.open("/dev/full", "write");
    failsWith("ENOSPC", () => handle.writeAt(pattern(4096, 1), 0));
    handle.close();
  },
  "calls on a closed file handle fail with EBADF": () => {
    const handle = files.open(join(dir, "closed"), "create");
    handle.close();
    failsWith("EBADF", () => handle.dataSync());
    failsWith("EBADF", () => handle.writeAt(pattern(1, 1), 0));
    failsWith("EBADF", () => handle.readAt(new Uint8Array(1), 0));
  },
  "rename replaces its target, remove is idempotent, and list returns only file names, sorted": () => {
    const tempDir = join(dir, "home", "deep");
    files.makeDir(tempDir);
    files.makeDir(tempDir);
    for (const name of ["b", "a", "c"]) files.open(join(tempDir, name), "create").close();
    files.makeDir(join(tempDir, "folder"));
    assert.deepEqual(files.list(tempDir), ["a", "b", "c"]);
    files.rename(join(tempDir, "a"), join(tempDir, "c"));
    files.remove(join(tempDir, "b"));
    files.remove(join(tempDir, "b"));
    assert.deepEqual(files.list(tempDir), ["c"]);
    assert.deepEqual(files.list(join(tempDir, "none")), []);
    failsWith("ENOENT", () => files.rename(join(tempDir, "none"), join(tempDir, "d")));
    files.syncDir(tempDir);
    failsWith("ENOENT", () => files.syncDir(join(tempDir, "none")));
    failsWith("EEXIST", () => files.makeDir(join(tempDir, "c")));
    if (files.exists("/proc/self")) failsWith("ENOENT", () => files.makeDir("/proc/none/deep"));
  },
  "makeDir accepts directories that another process creates at the same moment, but not files": () => {
    const overtakenBy = (create: (path: fs.PathLike) => void): Files =>
      new PosixFiles({
        ...fs,
        mkdirSync(path) {
          create(path);
          return void fs.mkdirSync(path);
        },
      });
    overtakenBy(fs.mkdirSync).makeDir(join(dir, "common", "parent"));
    assert.ok(statSync(join(dir, "common", "parent")).isDirectory());
    failsWith("EEXIST", () => overtakenBy((path) => fs.writeFileSync(path, "")).makeDir(join(dir, "taken")));
  },
  "new files and directories are owner-only": () => {
    const tempDir = join(dir, "private");
    files.makeDir(join(tempDir, "inner"));
    files.open(join(tempDir, "own"), "create").close();
    const modeOf = (name: string): number => statSync(join(tempDir, name)).mode & 0o777;
    assert.deepEqual([".", "inner", "own"].map(modeOf), [0o700, 0o700, 0o600]);
  },
  "files.link creates a hard link, and returns false if the name exists": () => {
    const [first, second] = [join(dir, "first"), join(dir, "second")];
    files.open(first, "create").close();
    assert.equal(files.link(first, second), true);
    assert.equal(files.link(first, second), false);
    files.remove(first);
    assert.ok(files.exists(second));
    failsWith("ENOENT", () => files.link(first, join(dir, "third")));
  },
  "a removed file stays usable through its open handles": () => {
    const path = join(dir, "nameless");
    const handle = files.open(path, "create");
    files.remove(path);
    assert.equal(files.exists(path), false);
    handle.writeAt(pattern(100, 3), 0);
    assert.deepEqual(readBack(handle, 100, 0), pattern(100, 3));
    handle.close();
    assert.equal(files.exists(path), false);
  },
  "files.exists and files.modifiedMs report a file's presence and modification time": () => {
    const path = join(dir, "time");
    assert.equal(files.exists(path), false);
    assert.equal(files.modifiedMs(path), 0);
    files.open(path, "create").close();
    assert.equal(files.exists(path), true);
    assert.ok(files.exists(dir));
    assert.ok(Math.abs(files.modifiedMs(path) - Date.now()) < 10_000);
    for (let step = 0; step < 50; step++) {
      const timeMs = Date.UTC(2026, 0, 1) + 37 * step;
      files.setModified(path, timeMs);
      assert.equal(Math.floor(files.modifiedMs(path)), timeMs);
    }
    assert.throws(() => files.setModified(join(dir, "missing"), 0), { code: "ENOENT" });
  },
});
