import { dlopen } from "bun:ffi";
import process from "node:process";
import { libcWriter, type StreamWriter } from "../shared/ports.ts";

/** Bun's own streams block on a terminal, and leave a pipe non-blocking for every process that shares it. */
export const streamWriter: StreamWriter = (stream) => {
  if (process.platform !== "linux") return null;
  const { symbols } = dlopen("libc.so.6", {
    open: { args: ["ptr", "int"], returns: "int" },
    poll: { args: ["ptr", "u64", "int"], returns: "int" },
    send: { args: ["int", "ptr", "u64", "int"], returns: "i64" },
    write: { args: ["int", "ptr", "u64"], returns: "i64" },
  });
  return libcWriter(symbols, stream);
};
