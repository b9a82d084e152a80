import { hexOf } from "../base/mod.ts";
import type { Entropy } from "./clock.ts";

function randomBytes(entropy: Entropy, count: number): Uint8Array {
  const bytes = new Uint8Array(count);
  entropy.fill(bytes);
  return bytes;
}

export const randomHex = (entropy: Entropy, bytes: number): string => hexOf(randomBytes(entropy, bytes));

/** Returns an unsigned integer of so many random bytes, 6 at most. */
export const randomInteger = (entropy: Entropy, bytes: number): number =>
  randomBytes(entropy, bytes).reduce((sum, byte) => sum * 256 + byte, 0);
