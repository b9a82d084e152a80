import fs from "node:fs";
import type { Entropy } from "../../core/ports/mod.ts";

/** Random bytes that haven't been handed out yet. */
let spare = new Uint8Array(0);

/** Prefers /dev/urandom, because Node takes longer to load Web Crypto than to load SQLite. */
function draw(): Uint8Array<ArrayBuffer> {
  const drawn = new Uint8Array(4096);
  try {
    const file = fs.openSync("/dev/urandom", "r");
    try {
      // A container without devices may have a regular file there.
      if (fs.fstatSync(file).isCharacterDevice() && fs.readSync(file, drawn) === drawn.length) return drawn;
    } finally {
      fs.closeSync(file);
    }
  } catch {
    // Falls back to Web Crypto.
  }
  return crypto.getRandomValues(drawn);
}

export const entropy: Entropy = {
  fill(into) {
    for (let at = 0; at < into.length;) {
      if (spare.length === 0) spare = draw();
      const part = spare.subarray(0, into.length - at);
      into.set(part, at);
      spare = spare.subarray(part.length);
      at += part.length;
    }
  },
};
