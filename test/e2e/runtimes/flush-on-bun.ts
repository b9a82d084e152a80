/** Flushes a file through Bun's foreign functions, with Linux's call instead of macOS's: `flush-on-bun.ts RUNTIME PATH` */
import { closeSync, openSync, writeSync } from "node:fs";

const [runtime = "", path = ""] = process.argv.slice(2);
const { flushBy } = await import(`../../../src/runtime/${runtime}/files.ts`);
const flush: (descriptor: number) => void = flushBy("libc.so.6", "fdatasync", 0);
const descriptor = openSync(path, "w");
flush(descriptor);
closeSync(descriptor);
try {
  flush(descriptor);
} catch (error) {
  writeSync(1, `${error instanceof Error && "code" in error ? error.code : error}\n`);
}
