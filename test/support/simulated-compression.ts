/** A codec in virtual time. It is LZ4 behind gzip's magic number, because zlib's output depends on the runtime and the CPU. */
import { joinBytes } from "../../src/core/base/mod.ts";
import { type Compression, delay, type Timers } from "../../src/core/ports/mod.ts";
import { packBlock, packedBytesMax, unpackBlock } from "../../src/core/storage/ltx/mod.ts";

const blockBytes = 32 * 1024;
const bytesPerMs = 20_000;

const uint16 = (value: number): Uint8Array => Uint8Array.of(value >> 8, value);

export class SimulatedCompression implements Compression {
  compressions = 0;
  readonly #timers: Timers;
  readonly #decompressed: () => void;

  constructor(timers: Timers, decompressed = (): void => undefined) {
    this.#timers = timers;
    this.#decompressed = decompressed;
  }

  async compress(bytes: Uint8Array): Promise<Uint8Array<ArrayBuffer>> {
    this.compressions++;
    await delay(this.#timers, bytes.length / bytesPerMs);
    const parts = [uint16(0x1f8b)];
    for (let at = 0; at < bytes.length; at += blockBytes) {
      const block = bytes.subarray(at, at + blockBytes);
      const packed = new Uint8Array(packedBytesMax(block.length));
      const packedBytes = packBlock(block, packed);
      parts.push(uint16(block.length), uint16(packedBytes), packed.subarray(0, packedBytes));
    }
    return joinBytes(parts);
  }

  async decompress(bytes: Uint8Array, bytesMax: number): Promise<Uint8Array<ArrayBuffer> | null> {
    await delay(this.#timers, bytes.length / bytesPerMs);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const blocks: Uint8Array[] = [];
    for (let at = 2; at + 4 <= bytes.length;) {
      const block = new Uint8Array(view.getUint16(at));
      const end = at + 4 + view.getUint16(at + 2);
      if (!unpackBlock(bytes.subarray(at + 4, end), block)) return null;
      blocks.push(block);
      at = end;
    }
    this.#decompressed();
    const whole = joinBytes(blocks);
    return whole.length > bytesMax ? null : whole;
  }
}
