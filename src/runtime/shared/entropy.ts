import type { Entropy } from "../../core/ports/mod.ts";

/** Web Crypto returns at most this many bytes per call. */
const callBytesMax = 65_536;

export const entropy: Entropy = {
  fill(into) {
    for (let at = 0; at < into.length; at += callBytesMax) {
      into.set(crypto.getRandomValues(new Uint8Array(Math.min(callBytesMax, into.length - at))), at);
    }
  },
};
