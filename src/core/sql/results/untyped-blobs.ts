import type { JsonOutput } from "./json-output.ts";

/** Flags for the kinds of strings that a column has had. */
const Seen = { text: 1, binary: 2 } as const;
/** Maximum output held back while a column's type or a BLOB's encoding is undecided. A larger entry gets its types after its rows. */
export const heldBytesMax = 1024 * 1024;
/** Maximum number of BLOBs whose encoding is undecided. */
const undecidedMax = 16_384;
const decoder = new TextDecoder();
const encoder = new TextEncoder();

/**
 * Decides the form of BLOBs that are valid UTF-8 in the untyped columns of one result. rqlite writes them as strings. But in a column
 * of binary data, such as hashes, a few values are UTF-8 by chance, and clients decode a whole column in one way. So they are encoded
 * like the others if the column has binary data and no TEXT, which is only known after the last row.
 */
export class UntypedBlobs {
  readonly #output: JsonOutput;
  readonly #writeBinary: (bytes: Uint8Array) => boolean;
  #seen: number[] = [];
  /** BLOBs that are in the output as strings, and may have to be encoded again. */
  #undecided: { readonly column: number; readonly from: number; readonly to: number }[] = [];
  /** Nesting depth of the values in the output. */
  #depth = 0;
  #isSettled = false;

  /** `writeBinary` returns false if the value is too big. */
  constructor(output: JsonOutput, writeBinary: (bytes: Uint8Array) => boolean) {
    this.#output = output;
    this.#writeBinary = writeBinary;
  }

  /** Offset of the first value that may still change, or null. */
  get undecidedFrom(): number | null {
    return this.#undecided[0]?.from ?? null;
  }

  get isFull(): boolean {
    return this.#undecided.length >= undecidedMax;
  }

  reset(): void {
    if (this.#seen.length > 0) this.#seen = [];
    if (this.#undecided.length > 0) this.#undecided = [];
    this.#isSettled = false;
  }

  #isBinary(column: number): boolean {
    return this.#seen[column] === Seen.binary;
  }

  hasText(column: number): boolean {
    return ((this.#seen[column] ?? 0) & Seen.text) !== 0;
  }

  note(column: number, kind: keyof typeof Seen): void {
    this.#seen[column] = (this.#seen[column] ?? 0) | Seen[kind];
  }

  /** Call it before writing a string or BLOB. Re-encoding a BLOB copies all output after it, so settle before a large value. */
  beforeValue(length: number): void {
    const from = this.undecidedFrom;
    if (from !== null && this.#output.length + length - from > heldBytesMax) this.settle();
  }

  /** Writes a BLOB that is valid UTF-8. Returns false if it is too big. */
  writeUtf8(column: number, bytes: Uint8Array): boolean {
    const output = this.#output;
    if (bytes.length > heldBytesMax) this.settle();
    else this.beforeValue(bytes.length);
    if (this.#isSettled && this.#isBinary(column)) return this.#writeBinary(bytes);
    const from = output.length;
    if (!output.string(bytes)) return false;
    this.#depth = output.depth;
    if (this.#isSettled) this.note(column, "text");
    else if (!this.hasText(column)) this.#undecided.push({ column, from, to: output.length });
    return true;
  }

  /** Fixes the encoding of the BLOBs so far. Call it between rows or before a value. Later BLOBs follow the rows before them. */
  settle(): void {
    this.#isSettled = true;
    if (this.#undecided.length === 0) return;
    const isEncoded = this.#encodeAgain();
    for (const { column } of this.#undecided) if (!isEncoded || !this.#isBinary(column)) this.note(column, "text");
    this.#undecided = [];
  }

  /** Replaces the strings in binary columns. Returns false, and changes nothing, if the output would get too big. */
  #encodeAgain(): boolean {
    const values = this.#undecided.filter(({ column }) => this.#isBinary(column));
    const start = values[0]?.from;
    if (start === undefined) return true;
    const output = this.#output;
    const { depth } = output;
    const tail = output.bytes.slice(start, output.length);
    output.rewind(start, this.#depth);
    const fits = values.every(({ from, to }, at) => {
      const text: string = JSON.parse(decoder.decode(tail.subarray(from - start, to - start)));
      const rest = tail.subarray(to - start, (values[at + 1]?.from ?? start + tail.length) - start);
      if (!this.#writeBinary(encoder.encode(text)) || !output.tryReserve(rest.length)) return false;
      output.raw(rest);
      return true;
    });
    output.rewind(fits ? output.length : start, depth);
    if (!fits) output.raw(tail);
    return fits;
  }
}
