/** Castagnoli's polynomial, with its bits reversed. */
const polynomial = 0x82f63b78;

const table = Int32Array.from({ length: 256 }, (_, byte) => {
  let remainder = byte;
  for (let bit = 0; bit < 8; bit++) remainder = (remainder >>> 1) ^ (remainder & 1 ? polynomial : 0);
  return remainder;
});

/** The checksum with which Google Cloud Storage verifies an object. */
export class Crc32c {
  #state = -1;

  add(bytes: Uint8Array): this {
    let state = this.#state;
    for (let at = 0; at < bytes.length; at++) state = (table[(state ^ (bytes[at] ?? 0)) & 0xff] ?? 0) ^ (state >>> 8);
    this.#state = state;
    return this;
  }

  /** The checksum of all bytes so far: big-endian, in base64. */
  get text(): string {
    return Uint8Array.from([24, 16, 8, 0], (shift) => ~this.#state >>> shift).toBase64();
  }
}
