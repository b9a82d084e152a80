import { done, failed, type Outcome, present } from "../../base/mod.ts";
import { isUtf8, JsonOutput } from "../../sql/results/mod.ts";
import type { Bytes } from "../http/mod.ts";
import { type Field, type Message, tagOf } from "./protobuf-schema.ts";

/** Allows conditions that are nested 100 deep, at two levels each. */
const levelsMax = 256;
const varintBytesMax = 10;
/** Length of varints that a double can hold. Reading all as bigints would make a batch's conversion 30 % slower in Bun. */
const exactBytesMax = 7;
/** Length in JSON of what is decoded at a time. */
const pieceBytes = 128 * 1024;
/** How many fields are read at a time. Unknown and repeated ones take time without adding to the JSON. */
const pieceFields = 128 * 1024;

const unlimited = Number.POSITIVE_INFINITY;

/** Converts a protobuf message into JSON in UTF-8, `bytesMax` at most. Ignores unknown fields. */
export function protobufToJson(message: Message, bytes: Uint8Array, bytesMax: number): Outcome<Bytes> {
  const json = new ProtobufDecoder(message, bytes, bytesMax).decode(unlimited, unlimited);
  return present(json, "a piece without a limit is the last one");
}

/** Converts a long message, with a `pause` between pieces of a few ms. Other clients would wait 30 ms for each megabyte. */
export async function protobufToJsonInPieces(
  message: Message,
  bytes: Uint8Array,
  bytesMax: number,
  pause: () => Promise<void>,
): Promise<Outcome<Bytes>> {
  const decoder = new ProtobufDecoder(message, bytes, bytesMax);
  for (;;) {
    const json = decoder.decode(pieceBytes, pieceFields);
    if (json !== null) return json;
    await pause();
  }
}

/** The bytes of a field's value. */
interface Span {
  readonly start: number;
  readonly end: number;
}

/** A message whose JSON is being written. */
interface Level extends Span {
  readonly message: Message;
  /** Number of objects that end with the message. */
  readonly objects: number;
  /** Numbers of the fields that it has, as bits. */
  numbers: number;
  /** Position of the current field in `message`, or -1 while `numbers` are collected. */
  place: number;
  /** Where the search for the current field continues. */
  at: number;
  /** The last value of the current field so far, unless that is a list. */
  last: Span | null;
  isInList: boolean;
}

function toNextField(level: Level): void {
  level.place++;
  level.at = level.start;
  level.last = null;
  level.isInList = false;
}

/** Lengths of values by wire type, not counting a varint. Wire types without an entry, such as groups, are refused. */
const fixedBytes: Readonly<Record<number, number>> = { 0: 0, 1: 8, 5: 4 };
const notProtobuf = "the body is not a protobuf message";
const nowhere: Span = { start: 0, end: 0 };

/** The reason why a message can't be converted. */
class Refusal extends Error {}

/**
 * Decoder of one message. It searches each level again for each of its fields, and so needs no memory besides its output. It keeps
 * a stack of levels in order to pause: with a generator for each level it would take a third longer.
 */
class ProtobufDecoder {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #output: JsonOutput;
  readonly #levels: Level[] = [];
  /** Position after the last varint. */
  #at = 0;
  /** Number and wire type of the field that was read last. */
  #tag = 0;
  /** Beginning of its value. */
  #start = 0;
  /** How many more fields this piece may read. */
  #fieldsLeft = 0;

  constructor(message: Message, bytes: Uint8Array, bytesMax: number) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#output = new JsonOutput(2 * bytes.length + 64);
    this.#value(message, { start: 0, end: bytes.length });
    this.#output.bytesMax = bytesMax;
  }

  /**
   * Continues to the end, until it has read so many `fields`, or to the first item of a list after `jsonBytes` more. Returns null if
   * there is more to decode.
   */
  decode(jsonBytes: number, fields: number): Outcome<Bytes> | null {
    this.#fieldsLeft = fields;
    const output = this.#output;
    const pieceEnd = output.length + jsonBytes;
    try {
      for (let level = this.#levels.at(-1); level !== undefined; level = this.#levels.at(-1)) {
        if (this.#fieldsLeft === 0 || (output.length >= pieceEnd && level.isInList)) return null;
        this.#advance(level);
      }
    } catch (thrown) {
      if (thrown instanceof Refusal) return failed(thrown.message);
      throw thrown;
    }
    return done(output.take());
  }

  #enter(message: Message, { start, end }: Span, objects: number): void {
    if (this.#levels.length === levelsMax) throw new Refusal("the message is nested too deeply");
    this.#check(this.#output.length <= this.#output.bytesMax);
    this.#levels.push({ start, end, message, objects, numbers: 0, place: -1, at: start, last: null, isInList: false });
  }

  /** Writes a level's next field or item, or its end. It may stop within a search, which the next call continues. */
  #advance(level: Level): void {
    if (level.place < 0) {
      this.#collectNumbers(level);
      return;
    }
    const field = level.message[level.place];
    if (field === undefined) {
      for (let open = level.objects; open > 0; open--) this.#output.close("}");
      this.#levels.pop();
    } else if (field.count === "list") this.#item(level, field);
    else if (field.count === "required" || level.numbers & (1 << field.number)) this.#findLast(level, field);
    else level.place++;
  }

  #item(level: Level, field: Field): void {
    const output = this.#output;
    if (!level.isInList) {
      output.member(field.member ?? "");
      output.open("[");
      level.isInList = true;
    }
    const item = this.#find(level, field);
    if (item !== null) {
      output.item();
      this.#value(field.kind, item);
    } else if (level.at === level.end) {
      output.close("]");
      toNextField(level);
    }
  }

  /** Writes a field's last value, which overrides the earlier ones. */
  #findLast(level: Level, field: Field): void {
    for (let next = this.#find(level, field); next !== null; next = this.#find(level, field)) level.last = next;
    if (level.at < level.end) return;
    const { last } = level;
    toNextField(level);
    this.#member(field, last);
  }

  #member(field: Field, last: Span | null): void {
    const output = this.#output;
    const { kind, member, type, within } = field;
    if (last === null && field.count !== "required") return;
    if (within !== null) {
      output.member(within);
      output.open("{");
    }
    if (type !== null) {
      output.member("type");
      output.byte(0x22);
      output.ascii(type);
      output.byte(0x22);
    }
    if (member !== null) {
      output.member(member);
      this.#value(kind, last ?? nowhere);
    } else if (typeof kind !== "string") this.#enter(kind, last ?? nowhere, within === null ? 0 : 1);
  }

  /** Writes a value, or begins a message. A value without bytes is zero or empty. */
  #value(kind: Field["kind"], { start, end }: Span): void {
    const output = this.#output;
    if (typeof kind !== "string") {
      output.open("{");
      this.#enter(kind, { start, end }, 1);
    } else if (kind === "int") output.ascii(String(BigInt.asIntN(64, this.#integer(start, end))));
    else if (kind === "bool") output.ascii(this.#varint(start, end) === 0 ? "false" : "true");
    else if (kind === "bytes") this.#check(output.base64(this.#bytes.subarray(start, end)));
    else if (kind === "text") {
      const text = this.#bytes.subarray(start, end);
      this.#check(text.length <= output.bytesMax);
      if (!isUtf8(text)) throw new Refusal("a string is not valid UTF-8");
      this.#check(output.string(text));
    } else if (kind === "double") {
      const value = this.#view.getFloat64(start, true);
      // JSON has no other numbers.
      if (Number.isFinite(value)) output.real(value);
      else output.ascii("null");
    } else this.#decimal(start, end);
  }

  /** Writes a signed integer as a string. */
  #decimal(start: number, end: number): void {
    const output = this.#output;
    if (end - start <= exactBytesMax) {
      const zigzag = this.#varint(start, end);
      output.byte(0x22);
      output.integer(zigzag % 2 === 0 ? zigzag / 2 : (zigzag + 1) / -2);
      output.byte(0x22);
    } else {
      const zigzag = this.#integer(start, end);
      output.ascii(`"${zigzag & 1n ? -(zigzag >> 1n) - 1n : zigzag >> 1n}"`);
    }
  }

  #collectNumbers(level: Level): void {
    while (level.at < level.end && this.#fieldsLeft > 0) {
      level.at = this.#next(level.at, level.end);
      level.numbers |= 1 << Math.min(this.#tag / 8, 31);
    }
    if (level.at === level.end) toNextField(level);
  }

  /** Returns a field's next value, or null at the end of the level or of the piece. */
  #find(level: Level, field: Field): Span | null {
    const tag = tagOf(field);
    while (level.at < level.end && this.#fieldsLeft > 0) {
      level.at = this.#next(level.at, level.end);
      if (this.#tag === tag) return { start: this.#start, end: level.at };
    }
    return null;
  }

  /** Reads the field at `at`, and returns the position after its value. */
  #next(at: number, end: number): number {
    this.#fieldsLeft--;
    this.#tag = this.#varint(at, end);
    this.#start = this.#at;
    const wireType = this.#tag % 8;
    // A number, or the length of the value that follows.
    const varint = wireType === 0 || wireType === 2 ? this.#varint(this.#start, end) : 0;
    if (wireType === 2) this.#start = this.#at;
    const next = this.#at + (wireType === 2 ? varint : (fixedBytes[wireType] ?? Number.POSITIVE_INFINITY));
    if (next > end) throw new Refusal(notProtobuf);
    return next;
  }

  /** Reads a varint. The result is exact up to `exactBytesMax`. */
  #varint(at: number, end: number): number {
    let value = 0;
    let factor = 1;
    const limit = Math.min(end, at + varintBytesMax);
    for (this.#at = at; this.#at < limit; factor *= 128) {
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw new Refusal(notProtobuf);
  }

  /** Returns the value of a varint, an unsigned integer of 64 bits. */
  #integer(start: number, end: number): bigint {
    let value = 0n;
    for (let at = end - 1; at >= start; at--) value = (value << 7n) | BigInt((this.#bytes[at] ?? 0) & 0x7f);
    return BigInt.asUintN(64, value);
  }

  #check(isSmallEnough: boolean): void {
    if (!isSmallEnough) throw new Refusal(`the message is larger than ${this.#output.bytesMax} bytes in JSON`);
  }
}
