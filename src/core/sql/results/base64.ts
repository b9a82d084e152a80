import type { ByteOutput } from "./byte-output.ts";

const alphabet = new TextEncoder().encode("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
const padding = 0x3d;

/**
 * Writes bytes as standard base64, without checking the output's size limit. `toBase64` would need a string as long as the BLOB, and takes
 * 0.2 to 0.8 µs instead of 0.08 for 16 bytes.
 */
export function putBase64(output: ByteOutput, source: Uint8Array, isPadded = true): void {
  output.reserve(Math.ceil(source.length / 3) * 4);
  const { bytes } = output;
  let at = output.length;
  for (let i = 0; i < source.length; i += 3) {
    const three = ((source[i] ?? 0) << 16) | ((source[i + 1] ?? 0) << 8) | (source[i + 2] ?? 0);
    bytes[at] = alphabet[three >> 18] ?? 0;
    bytes[at + 1] = alphabet[(three >> 12) & 0x3f] ?? 0;
    bytes[at + 2] = alphabet[(three >> 6) & 0x3f] ?? 0;
    bytes[at + 3] = alphabet[three & 0x3f] ?? 0;
    at += 4;
  }
  output.length += Math.ceil((source.length * 4) / 3);
  while (isPadded && output.length < at) bytes[output.length++] = padding;
}
