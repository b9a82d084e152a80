import process from "node:process";
import type { Transform } from "node:stream";
import { joinBytes } from "../../core/base/mod.ts";
import { type Compression, yieldToEvents } from "../../core/ports/mod.ts";
import { timers } from "./clock.ts";

/** Higher levels cost several times the CPU, and save little more on pages. */
const level = 4;
/** Deno runs zlib on the calling thread, so the input goes in slices, with other work in between. */
const sliceBytes = 64 * 1024;

const zlib = () => process.getBuiltinModule("node:zlib");

export const compression: Compression = {
  compress: (bytes) => transform(zlib().createGzip({ level, chunkSize: sliceBytes }), bytes, Number.POSITIVE_INFINITY),
  decompress: (bytes, bytesMax) => transform(zlib().createGunzip({ chunkSize: sliceBytes }), bytes, bytesMax),
};

function transform(codec: Transform, input: Uint8Array, bytesMax: number): Promise<Uint8Array<ArrayBuffer> | null> {
  return new Promise((resolve) => {
    const parts: Uint8Array[] = [];
    let outputBytes = 0;
    codec.on("data", (part: Uint8Array) => {
      outputBytes += part.length;
      if (outputBytes > bytesMax) codec.destroy(new RangeError(`more than ${bytesMax} bytes`));
      else parts.push(part);
    });
    codec.on("error", () => resolve(null));
    codec.on("end", () => resolve(joinBytes(parts)));
    void feed(codec, input);
  });
}

async function feed(codec: Transform, input: Uint8Array): Promise<void> {
  let at = 0;
  for (; at + sliceBytes < input.length; at += sliceBytes) {
    await new Promise((written) => codec.write(input.subarray(at, at + sliceBytes), written));
    await yieldToEvents(timers);
    if (codec.destroyed) return;
  }
  codec.end(input.subarray(at));
}
