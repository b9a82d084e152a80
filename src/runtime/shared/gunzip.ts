/** Uses `node:zlib`, because the web's `DecompressionStream` must reject a file of several members, as `cat` and bgzip write them. */
import process from "node:process";
import { garbage, hugeBodyBytes } from "../../core/base/mod.ts";
import { type Gunzip, yieldToEvents } from "../../core/ports/mod.ts";
import { timers } from "./clock.ts";

/** Compressed bytes to decompress at a time. They can expand a thousandfold, and Deno does that on the calling thread. */
const packedBytesMax = 16 * 1024;
const outputChunkBytes = 128 * 1024;
/** Input and output after which other work gets a turn, because Deno would decompress all that has arrived without a break. */
const sliceBytes = 1024 * 1024;
/** Output after which zlib's used buffers are collected, which saves 30 MB in a large load on Node. */
const uncollectedBytesMax = 4 * 1024 * 1024;

export const gunzip: Gunzip = (body, damaged) => {
  const source = body.getReader();
  const codec = process.getBuiltinModule("node:zlib").createGunzip({ chunkSize: outputChunkBytes });
  const output: AsyncIterator<Uint8Array> = codec[Symbol.asyncIterator]();
  /** The source's error or the reader's reason to cancel, neither of which is damage. */
  let interruption: { readonly error: unknown } | null = null;
  let fedBytes = 0;
  let uncollectedBytes = 0;
  let slicedBytes = 0;

  async function yieldAfter(bytes: number): Promise<void> {
    slicedBytes += bytes;
    if (slicedBytes < sliceBytes) return;
    slicedBytes = 0;
    await yieldToEvents(timers);
  }

  async function feed(): Promise<void> {
    let collectedBytes = 0;
    for (let read = await source.read(); !read.done; read = await source.read()) {
      for (let from = 0; from < read.value.length && !codec.destroyed; from += packedBytesMax) {
        const piece = read.value.subarray(from, from + packedBytesMax);
        fedBytes += piece.length;
        await new Promise((written) => codec.write(piece, written));
        await yieldAfter(piece.length);
      }
      if (codec.destroyed) return;
      if (fedBytes - collectedBytes < hugeBodyBytes) continue;
      collectedBytes = fedBytes;
      garbage.collect("all");
    }
    codec.end();
  }

  function interrupt(error: unknown): void {
    interruption ??= { error };
    codec.destroy(new Error("the stream was interrupted"));
  }

  /** Readers may free a chunk's buffer, which zlib shares between its chunks. */
  function copyOf(chunk: Uint8Array): Uint8Array {
    uncollectedBytes += chunk.length;
    if (uncollectedBytes >= uncollectedBytesMax) garbage.collect("young");
    uncollectedBytes %= uncollectedBytesMax;
    return new Uint8Array(chunk);
  }

  async function pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    try {
      const { done, value } = await output.next();
      if (!done) {
        const { length } = value;
        controller.enqueue(copyOf(value));
        return await yieldAfter(length);
      }
      // zlib silently stops at a zero byte after a member, which could hide further members.
      if (codec.bytesWritten < fedBytes) throw new TypeError("other bytes follow the gzip data");
      controller.close();
    } catch (error) {
      if (interruption !== null) throw interruption.error;
      damaged();
      source.cancel(error).catch(() => undefined);
      throw error;
    }
  }

  function cancel(reason: unknown): Promise<void> {
    interrupt(reason);
    return source.cancel(reason);
  }

  // An error reaches the reader through `output`, but that may not be listening yet.
  codec.on("error", () => undefined);
  feed().catch(interrupt);
  return new ReadableStream<Uint8Array>({ pull, cancel }, { highWaterMark: 0 });
};
