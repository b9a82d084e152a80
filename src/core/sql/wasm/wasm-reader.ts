/** Reads the numbers and strings of WASM's binary format. */
export class WasmReader {
  readonly #bytes: Uint8Array;
  at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.at >= this.#bytes.length;
  }

  /** Throws beyond the end. */
  byte(): number {
    const byte = this.#bytes[this.at];
    if (byte === undefined) throw new TypeError("the module ends too early");
    this.at += 1;
    return byte;
  }

  /** Reads a LEB128 number. Only its lowest 32 bits count. */
  number(): number {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.byte();
      if (shift < 32) value |= (byte & 127) << shift;
      if (byte < 128) return value >>> 0;
    }
  }

  /** Reads a number elsewhere, and keeps the position. */
  numberAt(position: number): number {
    const { at } = this;
    this.at = position;
    const value = this.number();
    this.at = at;
    return value;
  }

  /** Reads a count, and then that many items. */
  list<Item>(readItem: () => Item): Item[] {
    return Array.from({ length: this.number() }, readItem);
  }

  skip(numbers: number): void {
    for (let left = numbers; left > 0; left -= 1) this.number();
  }

  /** Reads a length, and returns a view of that many bytes. */
  bytes(): Uint8Array {
    const length = this.number();
    this.at += length;
    return this.#bytes.subarray(this.at - length, this.at);
  }

  text(): string {
    return new TextDecoder().decode(this.bytes());
  }
}
