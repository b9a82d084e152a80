import fs from "node:fs";
import { codeOf } from "../../core/base/mod.ts";
import { FileError } from "../../core/ports/mod.ts";

const pollMs = 10;

/** Reads a pipe, socket or device to its end. The wait for a named pipe's writer is limited, because no signal is handled meanwhile. */
export function drainPipe(path: string, stats: fs.Stats, sleep: (ms: number) => void): Uint8Array | FileError {
  const [inherited, digits = 0] = /^\/(?:dev\/stdin|(?:dev|proc\/self)\/fd\/(\d+))$/.exec(path) ?? [];
  // Node gives its child processes sockets instead of pipes, and Linux can't open those by name.
  const socket = inherited && stats.isSocket() ? Number(digits) : null;
  const descriptor = socket ?? fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  const bytes = new Uint8Array(16 * 1024 * 1024);
  let awaitsWriter = !inherited && stats.isFIFO();
  try {
    for (let length = 0, waitedMs = 0; !awaitsWriter || waitedMs < 60_000; waitedMs += pollMs) {
      const count = readAvailable(descriptor, bytes.subarray(length, length + 64 * 1024));
      awaitsWriter &&= count === 0;
      if (count === 0 && !awaitsWriter) return bytes.slice(0, length);
      if (count) length += count;
      else sleep(pollMs);
      if (length === bytes.length) return new FileError("EFBIG", "expected less than 16 MiB from a pipe, found more");
    }
    return new FileError("ETIMEDOUT", "no program wrote to the pipe within a minute");
  } finally {
    if (socket === null) fs.closeSync(descriptor);
  }
}

/** Returns 0 if the pipe is empty and has no writer, or null if its writer has yet to send more. */
function readAvailable(descriptor: number, into: Uint8Array): number | null {
  try {
    return fs.readSync(descriptor, into, 0, into.length, null);
  } catch (error) {
    if (codeOf(error) === "EAGAIN") return null;
    throw error;
  }
}
