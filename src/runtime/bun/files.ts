import { dlopen } from "bun:ffi";
import fs from "node:fs";
import process from "node:process";
import { PosixFiles } from "../shared/mod.ts";

/** Returns an fsync that calls a function of libc with a descriptor and `command`. */
export function flushBy(libc: string, name: string, command: number): (descriptor: number) => void {
  const call = dlopen(libc, { [name]: { args: ["int", "int"], returns: "int" } }).symbols[name];
  return (descriptor) => {
    // Some file systems don't support the command. SQLite falls back in the same way.
    if (call?.(descriptor, command) !== 0) fs.fsyncSync(descriptor);
  };
}

/** On macOS, Bun's fsync leaves data in the drive's cache: 51 is `F_FULLFSYNC`. Contract: "Bun's FFI call for a full drive flush on macOS makes the system call, and reports its errors". */
const flush = process.platform === "darwin" ? flushBy("libSystem.B.dylib", "fcntl", 51) : null;

/** Bun leaves a thread's descriptors open when the thread ends, so they are tracked. See test/e2e/runtimes/open-files.ts. */
export const openDescriptors: Set<number> = new Set();

export const files: PosixFiles = new PosixFiles({
  ...fs,
  ...(flush !== null && { fdatasyncSync: flush, fsyncSync: flush }),
  openSync(path, flags, mode) {
    const descriptor = fs.openSync(path, flags, mode);
    openDescriptors.add(descriptor);
    return descriptor;
  },
  closeSync(descriptor) {
    openDescriptors.delete(descriptor);
    fs.closeSync(descriptor);
  },
});
