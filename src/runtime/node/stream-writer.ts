import fs from "node:fs";
import process from "node:process";
import { descriptorWriter, isTerminal, reopen, type StreamWriter } from "../shared/ports.ts";

let isOwnProcess = false;

/** Declares that the process is quolite's own, and not an application's, whose choice of blocking streams must stay. */
export function claimStandardStreams(): void {
  isOwnProcess = true;
}

/**
 * Node itself makes a pipe or socket non-blocking when it creates the stream. Another process with the same stream clears that whenever it
 * starts a child or exits, so the flag is set again for each write.
 */
export const streamWriter: StreamWriter = (stream) => {
  const own = reopen(stream, fs.openSync);
  if (own !== null) return descriptorWriter(own);
  if (process.platform === "win32" || isTerminal(stream)) return null;
  const { _handle: handle }: { _handle?: { setBlocking(isBlocking: boolean): void } } = Object(
    stream === 1 ? process.stdout : process.stderr,
  );
  const write = descriptorWriter(stream);
  return (bytes) => {
    if (isOwnProcess) handle?.setBlocking(false);
    return write(bytes);
  };
};
