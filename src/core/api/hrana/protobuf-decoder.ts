import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { done, failed, type Outcome, unreachable } from "../../base/mod.ts";
import { isUtf8, JsonOutput } from "../../sql/results/mod.ts";
import type { Bytes } from "../http/mod.ts";
import { type Field, type Message, tagOf } from "./protobuf-schema.ts";

/** Allows conditions that are nested 100 deep, at two levels each. */
const levelsMax = 256;
/** Length in JSON of what is decoded at a time. */
const pieceBytes = 128 * 1024;
/** How many fields are read at a time. Unknown and repeated ones take time without adding to the JSON. */
const pieceFields = 128 * 1024;

const notProtobuf = "the body is not a protobuf message";

/** Yields where the caller may pause. */
type Pausing<T> = Generator<void, T, void>;

/** Converts a protobuf message into JSON in UTF-8, `bytesMax` at most. Ignores unknown fields. */
export function protobufToJson(message: Message, bytes: Uint8Array, bytesMax: number): Outcome<Bytes> {
  const work = new ProtobufDecoder(bytes, bytesMax).decode(message);
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

/** Converts a long message, with a `pause` between pieces of a few ms. Other clients would wait 30 ms for each megabyte. */
export async function protobufToJsonInPieces(
  message: Message,
  bytes: Uint8Array,
  bytesMax: number,
  pause: () => Promise<void>,
): Promise<Outcome<Bytes>> {
  const work = new ProtobufDecoder(bytes, bytesMax).decode(message);
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    await pause();
  }
}

/** The reason why a message can't be converted. */
class Refusal extends Error {}

/** Decoder of one message. It writes the JSON as it reads, and so needs no memory besides its output. */
class ProtobufDecoder {
  readonly #bytes: Uint8Array;
  readonly #reader: BinaryReader;
  readonly #output: JsonOutput;
  /** Position of the value of the field that was skipped last. */
  #valueAt = 0;
  #fieldsSincePause = 0;
  #lengthAtPause = 0;

  constructor(bytes: Uint8Array, bytesMax: number) {
    this.#bytes = bytes;
    this.#reader = new BinaryReader(bytes);
    this.#output = new JsonOutput(2 * bytes.length + 64);
    this.#output.bytesMax = bytesMax;
  }

  *decode(message: Message): Pausing<Outcome<Bytes>> {
    try {
      this.#output.open("{");
      yield* this.#writeMembers(message, this.#bytes.length, 1);
      this.#output.close("}");
      return done(this.#output.take());
    } catch (thrown) {
      if (thrown instanceof Refusal) return failed(thrown.message);
      throw thrown;
    }
  }

  /** Writes the fields between the reader's position and `end`, in the order of `message`. */
  *#writeMembers(message: Message, end: number, level: number): Pausing<void> {
    const reader = this.#reader;
    const output = this.#output;
    if (level > levelsMax) throw new Refusal("the message is nested too deeply");
    this.#check(output.length <= output.bytesMax);
    const start = reader.pos;
    // By field number, the position of the last value, which overrides the earlier ones.
    const lasts: number[] = [];
    while (reader.pos < end) {
      const tag = this.#skipField(end);
      if (message.some((field) => tagOf(field) === tag)) lasts[tag >> 3] = this.#valueAt;
      if (this.#isPauseDue()) yield;
    }
    for (const field of message) {
      const { number, kind, member, type, within, count } = field;
      const last = lasts[number];
      if (last === undefined && count !== "required" && count !== "list") continue;
      if (within !== null) {
        output.member(within);
        output.open("{");
      }
      if (type !== null) {
        output.member("type");
        output.ascii(`"${type}"`);
      }
      if (member !== null) output.member(member);
      if (count === "list") yield* this.#writeList(field, start, last ?? start, end, level);
      else if (last === undefined) output.ascii(kind === "text" ? '""' : "0");
      else if (typeof kind === "string") this.#writeScalar(kind, last);
      else if (member === null) yield* this.#writeMembers(kind, this.#enter(last), level + 1);
      else yield* this.#writeObject(kind, last, level);
      if (within !== null) output.close("}");
    }
  }

  *#writeList(field: Field, start: number, last: number, end: number, level: number): Pausing<void> {
    const { kind } = field;
    this.#output.open("[");
    for (let at = start; at < last;) {
      this.#reader.pos = at;
      const isItem = this.#skipField(end) === tagOf(field);
      at = this.#reader.pos;
      if (this.#isPauseDue()) yield;
      if (!isItem) continue;
      this.#output.item();
      if (typeof kind === "string") this.#writeScalar(kind, this.#valueAt);
      else yield* this.#writeObject(kind, this.#valueAt, level);
    }
    this.#output.close("]");
  }

  *#writeObject(message: Message, at: number, level: number): Pausing<void> {
    this.#output.open("{");
    yield* this.#writeMembers(message, this.#enter(at), level + 1);
    this.#output.close("}");
  }

  /** Moves the reader to the first field of the message at `at`, and returns the message's end. */
  #enter(at: number): number {
    this.#reader.pos = at;
    const length = this.#reader.uint32();
    return this.#reader.pos + length;
  }

  #writeScalar(kind: Exclude<Field["kind"], Message>, at: number): void {
    const reader = this.#reader;
    const output = this.#output;
    reader.pos = at;
    switch (kind) {
      case "int":
        output.ascii(String(reader.int64()));
        break;
      case "decimal":
        output.ascii(`"${reader.sint64()}"`);
        break;
      case "bool":
        output.ascii(String(reader.bool()));
        break;
      case "bytes":
        this.#check(output.base64(reader.bytes()));
        break;
      case "double": {
        const value = reader.double();
        // JSON has no other numbers.
        if (Number.isFinite(value)) output.real(value);
        else output.ascii("null");
        break;
      }
      case "text": {
        const text = reader.bytes();
        this.#check(text.length <= output.bytesMax);
        if (!isUtf8(text)) throw new Refusal("a string is not valid UTF-8");
        this.#check(output.string(text));
        break;
      }
      default:
        unreachable(kind);
    }
  }

  /**
   * Checks a field, moves past it, and returns its tag. The reader's own `skip` would accept groups and endless varints, and would cut
   * lengths to 32 bits.
   */
  #skipField(end: number): number {
    const reader = this.#reader;
    const tag = this.#varint();
    this.#valueAt = reader.pos;
    const wireType = tag % 8;
    const varint = wireType === WireType.Varint || wireType === WireType.LengthDelimited ? this.#varint() : 0;
    if (wireType === WireType.LengthDelimited) reader.pos += varint;
    else if (wireType === WireType.Bit64) reader.pos += 8;
    else if (wireType === WireType.Bit32) reader.pos += 4;
    else if (wireType !== WireType.Varint) throw new Refusal(notProtobuf);
    if (reader.pos > end) throw new Refusal(notProtobuf);
    return tag;
  }

  /** Reads a varint. Only one of five bytes or more can exceed 32 bits, and needs a bigint. */
  #varint(): number {
    const reader = this.#reader;
    const start = reader.pos;
    try {
      const low = reader.uint32();
      if (reader.pos - start < 5) return low;
      reader.pos = start;
      const value = Number(reader.uint64());
      // The reader drops the bits beyond the 64th, which would turn an impossible length into a short one.
      return reader.pos - start === 10 && (this.#bytes[start + 9] ?? 0) > 1 ? 2 ** 64 : value;
    } catch {
      throw new Refusal(notProtobuf);
    }
  }

  #isPauseDue(): boolean {
    const { length } = this.#output;
    if (++this.#fieldsSincePause < pieceFields && length < this.#lengthAtPause + pieceBytes) return false;
    this.#fieldsSincePause = 0;
    this.#lengthAtPause = length;
    return true;
  }

  #check(isSmallEnough: boolean): void {
    if (!isSmallEnough) throw new Refusal(`the message is larger than ${this.#output.bytesMax} bytes in JSON`);
  }
}
