import { hexDigit } from "../../core/base/mod.ts";

const lineFeed = 0x0a;
const carriageReturn = 0x0d;
const lineEndBytes = 2;
/** Each chunk is an event for the app, however short it is. */
const pieceChunksMax = 256;

/**
 * Follows the chunk sizes of a body to find where it ends, without looking at its data. It validates nothing, because the parser of
 * `node:http` gets the same bytes and closes the connection at the first invalid one.
 */
export class ChunkedFraming {
  #position: "size" | "extension" | "data" | "trailer-start" | "trailer" = "size";
  /** The chunk's size while its digits are read, and then the bytes that are left of its data and the line end after it. */
  #sizeBytes = 0;

  /** Consumes the next piece of the body, and returns its end: after `pieceChunksMax` chunks, with the body, or with `bytes`. */
  pieceEnd(bytes: Uint8Array, from: number): number {
    let at = from;
    for (let chunks = 0; at < bytes.length && chunks < pieceChunksMax;) {
      if (this.#position === "data") {
        const length = Math.min(this.#sizeBytes, bytes.length - at);
        at += length;
        this.#sizeBytes -= length;
        if (this.#sizeBytes === 0) this.#position = "size";
        chunks++;
      } else if (this.#endsBody(bytes[at++] ?? 0)) break;
    }
    return at;
  }

  /** Consumes a byte outside the data. */
  #endsBody(byte: number): boolean {
    if (this.#position === "trailer-start") {
      if (byte === lineFeed) return true;
      if (byte !== carriageReturn) this.#position = "trailer";
    } else if (byte === lineFeed) {
      this.#position = this.#sizeBytes > 0 ? "data" : "trailer-start";
      if (this.#sizeBytes > 0) this.#sizeBytes += lineEndBytes;
    } else if (this.#position === "size") {
      const digit = hexDigit(byte);
      if (digit < 0) this.#position = "extension";
      else this.#sizeBytes = this.#sizeBytes * 16 + digit;
    }
    return false;
  }
}
