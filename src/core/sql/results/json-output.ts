import { putBase64 } from "./base64.ts";
import { ByteOutput } from "./byte-output.ts";
import { jsonString, writeJsonString } from "./json-string.ts";

const encoder = new TextEncoder();
const indent = 4;
const shortTextMax = 200;
/** Upper bound for one element of a byte array, with its indent. */
const itemBytesMax = 64;

/** A JSON writer, compact or indented by four spaces. Its output matches rqlite's byte for byte. */
export class JsonOutput extends ByteOutput {
  #pretty = false;
  #depth = 0;
  /** True if the innermost bracket is still empty. */
  #isFirstItem = true;

  /** Clears the output for the next JSON document. */
  restart(pretty: boolean): void {
    this.clear();
    this.#pretty = pretty;
    this.#depth = 0;
    this.#isFirstItem = true;
  }

  /** Number of open brackets, for `rewind`. */
  get depth(): number {
    return this.#depth;
  }

  /** Returns to an earlier `length` and `depth`, which the caller read after `item`. */
  rewind(length: number, depth: number): void {
    this.length = length;
    this.#depth = depth;
    this.#isFirstItem = false;
  }

  open(bracket: "[" | "{"): void {
    this.byte(bracket === "[" ? 0x5b : 0x7b);
    this.#depth++;
    this.#isFirstItem = true;
  }

  close(bracket: "]" | "}"): void {
    this.#depth--;
    if (this.#pretty && !this.#isFirstItem) this.#newline();
    this.byte(bracket === "]" ? 0x5d : 0x7d);
    this.#isFirstItem = false;
  }

  /** Writes the separator before an element of an array. */
  item(): void {
    if (this.#isFirstItem) this.#isFirstItem = false;
    else this.byte(0x2c);
    if (this.#pretty) this.#newline();
  }

  /** Writes an array. `write` writes one element. */
  list<T>(items: Iterable<T>, write: (item: T) => void): void {
    this.open("[");
    for (const item of items) {
      this.item();
      write(item);
    }
    this.close("]");
  }

  /** Writes a member's name. The name must not need escapes. Returns its offset, for `cut`. */
  member(name: string): number {
    this.item();
    this.reserve(name.length + '"": '.length);
    const { bytes, length: offset } = this;
    let at = offset;
    bytes[at++] = 0x22;
    for (let i = 0; i < name.length; i++) bytes[at++] = name.charCodeAt(i);
    bytes[at++] = 0x22;
    bytes[at++] = 0x3a;
    if (this.#pretty) bytes[at++] = 0x20;
    this.length = at;
    return offset;
  }

  /** Removes the members from the one at the offset `from` up to, but not including, its sibling at `to`. */
  cut(from: number, to: number): void {
    this.bytes.copyWithin(from, to, this.length);
    this.length -= to - from;
  }

  /** Writes a member's name that is already a JSON string. */
  memberQuoted(name: Uint8Array): void {
    this.item();
    this.raw(name);
    this.byte(0x3a);
    if (this.#pretty) this.byte(0x20);
  }

  /** Writes UTF-8 as a JSON string. Returns false if it is too big. */
  string(utf8: Uint8Array): boolean {
    return writeJsonString(this, utf8);
  }

  /** Writes a message or a name, even beyond `bytesMax`. Truncates it if there is not enough memory. */
  text(text: string | null): void {
    const { length, bytesMax } = this;
    this.bytesMax = Number.POSITIVE_INFINITY;
    if (text === null) this.ascii("null");
    else if (!writeJsonString(this, encoder.encode(text))) {
      this.length = length;
      this.raw(jsonString(encoder.encode(text.slice(0, shortTextMax))));
    }
    this.bytesMax = bytesMax;
  }

  /** Writes bytes as a base64 string. Returns false if it is too big. */
  base64(bytes: Uint8Array, isPadded = true): boolean {
    const length = Math.ceil(bytes.length / 3) * 4;
    this.byte(0x22);
    if (this.length + length > this.bytesMax || !this.tryReserve(length)) return false;
    putBase64(this, bytes, isPadded);
    this.byte(0x22);
    return true;
  }

  /** Writes bytes as an array of numbers. Returns false if it is too big. */
  byteArray(bytes: Uint8Array): boolean {
    this.open("[");
    for (let i = 0; i < bytes.length; i++) {
      if (!this.tryReserve(itemBytesMax)) return false;
      this.item();
      this.integer(bytes[i] ?? 0);
    }
    this.close("]");
    return true;
  }

  /** Writes an INTEGER beyond 2^53 so that JavaScript does not round it. */
  exactInteger(value: bigint): void {
    this.ascii(`{"integer":"${value}"}`);
  }

  /** Writes a REAL so that it does not read as an INTEGER. */
  exactReal(value: number): void {
    if (!Number.isFinite(value)) this.ascii(`{"real":"${value}"}`);
    else if (!Number.isInteger(value)) this.real(value);
    else {
      const digits = Object.is(value, -0) ? "-0" : String(value);
      this.ascii(digits.includes("e") ? digits : `${digits}.0`);
    }
  }

  /** Writes a BLOB so that it does not read as a TEXT. Returns false if it is too big. */
  exactBlob(bytes: Uint8Array): boolean {
    this.ascii('{"blob":');
    if (!this.base64(bytes)) return false;
    this.byte(0x7d);
    return true;
  }

  #newline(): void {
    const width = 1 + this.#depth * indent;
    this.reserve(width);
    this.bytes.fill(0x20, this.length, this.length + width);
    this.bytes[this.length] = 0x0a;
    this.length += width;
  }
}
