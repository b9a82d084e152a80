import { strict as assert } from "node:assert";
import { randomBytes } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import { equalBytes, joinBytes, present } from "../../../src/core/base/mod.ts";
import type { Gunzip, RuntimePorts } from "../../../src/core/ports/mod.ts";
import type { Cases } from "./verdicts.ts";

const digits = (length: number): Uint8Array => randomBytes(length).map((byte) => byte % 10);

/** Returns the text of a file that arrives in chunks of `chunkBytes`, or why it has none. */
async function unpackedText(gunzip: Gunzip, file: Uint8Array, chunkBytes: number, failure?: Error): Promise<string> {
  let at = 0;
  let isDamaged = false;
  const source = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (at < file.length) controller.enqueue(file.slice(at, at + chunkBytes));
      else if (failure === undefined) controller.close();
      else controller.error(failure);
      at += chunkBytes;
    },
  });
  const plain = gunzip(source, () => {
    isDamaged = true;
  });
  return new Response(plain).text().catch((error) => (isDamaged ? "damaged" : error.message));
}

const abc = gzipSync("abc");

export const compressionCases = ({ compression: { compress, decompress }, gunzip, timers }: RuntimePorts): Cases => ({
  "gunzip reads concatenated members, wherever the chunks end": async () => {
    const file = joinBytes([abc, gzipSync(""), gzipSync("d".repeat(200_000))]);
    for (const chunkBytes of [1, abc.length, abc.length + 1, file.length])
      assert.equal(await unpackedText(gunzip, file, chunkBytes), `abc${"d".repeat(200_000)}`);
  },
  "gunzip lets the event loop turn after each mebibyte of output": async () => {
    const file = gzipSync(new Uint8Array(16 * 1024 * 1024));
    let turns = 0;
    let isOver = false;
    const count = (): void => {
      turns++;
      if (!isOver) timers.soon(count);
    };
    count();
    const text = await unpackedText(gunzip, file, file.length);
    isOver = true;
    assert.equal(text.length, 16 * 1024 * 1024);
    assert.ok(turns >= 15, `${turns} turns`);
  },
  "gunzip reports damage after the first member": async () => {
    const wrongChecksum = abc.map((byte, at) => (at === abc.length - 6 ? byte ^ 1 : byte));
    for (const rest of [abc.subarray(0, -2), wrongChecksum, Uint8Array.of(10), Uint8Array.of(0, ...abc)])
      for (const chunkBytes of [1, 100])
        assert.equal(await unpackedText(gunzip, joinBytes([abc, rest]), chunkBytes), "damaged");
  },
  "gunzip passes on the source's error, even between two members": async () => {
    assert.equal(await unpackedText(gunzip, abc, 100, new Error("reset")), "reset");
  },
  "gunzip reads only as far as its reader, and passes on a cancellation": async () => {
    const member = gzipSync(new Uint8Array(1e6));
    const seen: unknown[] = [];
    const endless = new ReadableStream<Uint8Array>({
      pull(controller) {
        seen.push("pull");
        controller.enqueue(member);
      },
      cancel: (reason) => void seen.push(reason),
    });
    const reader = gunzip(endless, () => seen.push("damaged")).getReader();
    await reader.read();
    await new Promise((resolve) => setTimeout(resolve, 50));
    await reader.cancel("gone");
    assert.ok(seen.length < 6, `${seen}`);
    assert.equal(seen.at(-1), "gone");
  },
  "a payload shrinks to gzip, and expands to exactly its limit": async () => {
    for (const length of [1, 1_000, 65_536, 1_100_000]) {
      const bytes = digits(length);
      const small = present(await compress(bytes), "it is compressed");
      assert.ok(small.length < 50 + 0.6 * length);
      assert.ok(equalBytes(gunzipSync(small), bytes));
      assert.ok(equalBytes(present(await decompress(small, length), "it fits"), bytes));
    }
  },
  "decompress returns null for corrupt or truncated input": async () => {
    const small = gzipSync(digits(300_000));
    const flipped = small.map((byte, at) => (at === 40 ? byte ^ 255 : byte));
    assert.ok((await decompress(flipped, 1e6)) === null);
    assert.ok((await decompress(small.subarray(0, -20), 1e6)) === null);
  },
  "decompress returns null for output beyond the limit": async () => {
    assert.ok((await decompress(gzipSync(new Uint8Array(1001)), 1000)) === null);
    assert.ok((await decompress(gzipSync(new Uint8Array(8e6)), 1000)) === null);
  },
  "the event loop keeps turning while a large payload is compressed": async () => {
    let isDone = false;
    let turns = 0;
    void compress(digits(1_100_000)).then(() => {
      isDone = true;
    });
    for (; !isDone; turns++) await new Promise((resolve) => setImmediate(resolve));
    assert.ok(turns >= 10, `${turns} turns`);
  },
});
