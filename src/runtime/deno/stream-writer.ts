import { libcWriter, type StreamWriter } from "../shared/ports.ts";

/** Deno's `fs.writeSync` doesn't tell how much it has written before a stream became full. */
export const streamWriter: StreamWriter = (stream) => {
  if (Deno.build.os !== "linux" || Deno.permissions.querySync({ name: "ffi" }).state !== "granted") return null;
  const { symbols } = Deno.dlopen("libc.so.6", {
    open: { parameters: ["buffer", "i32"], result: "i32" },
    poll: { parameters: ["buffer", "u32", "i32"], result: "i32" },
    send: { parameters: ["i32", "buffer", "usize", "i32"], result: "isize" },
    write: { parameters: ["i32", "buffer", "usize"], result: "isize" },
  });
  return libcWriter(symbols, stream);
};
