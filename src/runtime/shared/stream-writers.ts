/**
 * Writes to stdout or stderr without blocking.
 *
 * `O_NONBLOCK` on the inherited descriptor is shared with other processes: it would make their writes fail, and any of them can clear it.
 * Linux can open a pipe or terminal a second time, with flags of its own. That fails for a socket, and for another user's pipe. A thread
 * would do everywhere, but it can't be ended while its write blocks, and its lines would not survive a kill.
 */
import { Buffer } from "node:buffer";
import fs from "node:fs";
import process from "node:process";
import { codeOf } from "../../core/base/mod.ts";
import { atomicBytes, type TryWrite } from "./output-queue.ts";

/** Standard output or standard error. */
export type StandardStream = 1 | 2;

export const isTerminal = (stream: StandardStream): boolean => process.getBuiltinModule("node:tty").isatty(stream);

/** A Windows console would read plain bytes in its own code page instead of UTF-8. The runtime's stream converts them, and writes at once. */
export const windowsConsole = (stream: StandardStream): NodeJS.WriteStream | null =>
  process.platform === "win32" && isTerminal(stream) ? (stream === 1 ? process.stdout : process.stderr) : null;

const passingErrors: readonly unknown[] = ["EAGAIN", "EINTR", "ENOSPC", "EDQUOT"];

/** Returns a writer that blocks only if its descriptor does. */
export function descriptorWriter(descriptor: number): TryWrite {
  return (bytes) => {
    try {
      return fs.writeSync(descriptor, bytes);
    } catch (error) {
      return passingErrors.includes(codeOf(error)) ? 0 : "gone";
    }
  };
}

/** Returns a non-blocking descriptor of its own for a pipe or terminal, or null. `open` fails by throwing, or with a negative number. */
export function reopen(stream: StandardStream, open: (path: string, flags: number) => number): number | null {
  if (process.platform !== "linux") return null;
  const path = `/proc/self/fd/${stream}`;
  // Linux's values, because not every runtime has all these constants.
  const writeOnly = 0o1;
  const noControllingTerminal = 0o400;
  const nonBlocking = 0o4000;
  const closeOnExec = 0o2000000;
  try {
    // Opening the master side of a pseudoterminal would create another one.
    const isReopenable =
      fs.fstatSync(stream).isFIFO() || (isTerminal(stream) && !fs.readlinkSync(path).endsWith("ptmx"));
    const descriptor = isReopenable ? open(path, writeOnly | noControllingTerminal | nonBlocking | closeOnExec) : -1;
    return descriptor < 0 ? null : descriptor;
  } catch {
    return null;
  }
}

/** The functions of Linux's C library that Bun and Deno offer in no other way. */
export interface Libc {
  open(path: Uint8Array<ArrayBuffer>, flags: number): number;
  poll(entries: Uint8Array<ArrayBuffer>, count: number, timeoutMs: number): number;
  send(descriptor: number, bytes: Uint8Array<ArrayBuffer>, length: bigint, flags: number): bigint;
  write(descriptor: number, bytes: Uint8Array<ArrayBuffer>, length: bigint): bigint;
}

const messageDontWait = 0x40;
const pollOut = 0x4;
/** `POLLERR`, `POLLHUP` and `POLLNVAL`. */
const pollGone = 0x8 | 0x10 | 0x20;

/** Returns a writer that changes no flag. It asks `poll` why a write has failed, because `errno` doesn't survive the return to JavaScript. */
export function libcWriter(libc: Libc, stream: StandardStream): TryWrite {
  const own = reopen(stream, (path, flags) => libc.open(Buffer.from(`${path}\0`), flags));
  const descriptor = own ?? stream;
  const stats = fs.fstatSync(stream);
  // A `struct pollfd`: the descriptor, the events to ask for, and those that have occurred.
  const entry = Buffer.alloc(8);
  entry.writeInt32LE(descriptor, 0);
  entry.writeInt16LE(pollOut, 4);
  const events = (): number => (libc.poll(entry, 1, 0) > 0 ? entry.readInt16LE(6) : 0);
  const write = (bytes: Uint8Array<ArrayBuffer>): bigint => {
    if (stats.isSocket()) return libc.send(descriptor, bytes, BigInt(bytes.length), messageDontWait);
    if (own !== null || stats.isFile()) return libc.write(descriptor, bytes, BigInt(bytes.length));
    return events() & pollOut ? libc.write(descriptor, bytes, BigInt(Math.min(bytes.length, atomicBytes))) : -1n;
  };
  return (bytes) => {
    const count = Number(write(bytes));
    if (count >= 0) return count;
    return events() & pollGone ? "gone" : 0;
  };
}
