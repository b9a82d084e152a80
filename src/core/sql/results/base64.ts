import type { ByteOutput } from "./byte-output.ts";

const alphabet = new TextEncoder().encode("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
const padding = 0x3d;
const decoder = new TextDecoder();

/** Decodes standard base64. Throws on invalid input. */
export function bytesOfBase64(text: string): Uint8Array<ArrayBuffer> {
  const characters = atob(text);
  const bytes = new Uint8Array(characters.length);
  // `Uint8Array.from` would take a hundred times as long.
  for (let at = 0; at < bytes.length; at++) bytes[at] = characters.charCodeAt(at);
  return bytes;
}

/** Returns the bytes in padded standard base64. */
export function base64Of(bytes: Uint8Array): string {
  // Using a real `ByteOutput` would pull it into the client's bundle.
  const output = { bytes: new Uint8Array(Math.ceil(bytes.length / 3) * 4), length: 0, reserve: () => undefined };
  putBase64(output, bytes);
  return decoder.decode(output.bytes);
}

/** Writes bytes as standard base64, without checking the output's size limit. */
export function putBase64(
  output: Pick<ByteOutput, "bytes" | "length" | "reserve">,
  source: Uint8Array,
  isPadded = true,
): void {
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
