import { assert, isBytes, isJsonObject } from "../../base/mod.ts";
import { closeList, closeObject, JsonScanner, textOf, utf8Of } from "../../sql/request/mod.ts";
import { ProtobufOutput } from "../../sql/results/mod.ts";
import { type Field, type Message, tagOf } from "./protobuf-schema.ts";

/** Longer JSON is converted in pieces: its whole tree could take ten times its length. */
const pieceBytes = 128 * 1024;

const encoder = new TextEncoder();

/**
 * Converts JSON from this node to the equivalent protobuf message. Bytes or a base64 string where a message is expected are fields that
 * are already encoded.
 */
export function jsonToProtobuf(message: Message, json: unknown): Uint8Array<ArrayBuffer> {
  const output = new ProtobufOutput(1024);
  for (const field of message) writeField(output, field, json);
  return output.take();
}

/** Converts UTF-8 JSON, and calls `pause` between the chunks of a long input. */
export async function jsonToProtobufInPieces(
  message: Message,
  json: Uint8Array,
  pause: () => Promise<void>,
): Promise<Uint8Array<ArrayBuffer>> {
  const output = new ProtobufOutput(1024);
  for (const _ of writeInPieces(output, message, parseLazily(json))) await pause();
  return output.take();
}

/** A list in JSON whose items are parsed one at a time. */
class LongList {
  readonly json: Uint8Array;

  constructor(json: Uint8Array) {
    this.json = json;
  }
}

/** Objects that may contain a `LongList`. */
const longObjects = new WeakSet<object>();
const isLong = (value: unknown): boolean => isJsonObject(value) && longObjects.has(value);

function parseLazily(bytes: Uint8Array): unknown {
  const json = bytes.length > pieceBytes ? new JsonScanner(bytes) : null;
  if (json?.kind() === "array") return new LongList(bytes);
  if (json?.kind() !== "object") return JSON.parse(textOf(bytes));
  const object: Record<string, unknown> = {};
  for (let more = json.enter(closeObject); more; more = json.next(closeObject)) {
    const name = textOf(utf8Of(json.readString()));
    json.readColon();
    object[name] = nextValue(json);
  }
  longObjects.add(object);
  return object;
}

function nextValue(json: JsonScanner): unknown {
  const start = json.at;
  json.skipValue();
  return parseLazily(json.bytes.subarray(start, json.at));
}

function* writeInPieces(output: ProtobufOutput, message: Message, json: unknown): Generator<void> {
  for (const field of message) {
    const value = fieldValue(field, json);
    if (isLong(value)) yield* writeLong(output, field, value);
    else if (value instanceof LongList) yield* writeList(output, field, value);
    else writeField(output, field, json);
  }
}

function* writeList(output: ProtobufOutput, field: Field, list: LongList): Generator<void> {
  // The list is a message by itself, such as a row.
  if (field.count !== "list" && field.count !== "map") return yield* writeLong(output, field, list);
  const json = new JsonScanner(list.json);
  json.peek();
  for (let more = json.enter(closeList), key = 0, pausedAt = 0; more; more = json.next(closeList), key++) {
    const item = nextValue(json);
    const entry = field.count === "list" ? item : { key, value: item };
    if (isLong(item) || item instanceof LongList) yield* writeLong(output, field, entry);
    else if (field.count === "list" || item !== null) writeValue(output, field, entry);
    if (json.at < pausedAt + pieceBytes) continue;
    pausedAt = json.at;
    yield;
  }
}

function* writeLong(output: ProtobufOutput, field: Field, value: unknown): Generator<void> {
  assert(typeof field.kind !== "string", "objects and lists become messages");
  output.varint(tagOf(field));
  const start = output.beginDelimited();
  yield;
  yield* writeInPieces(output, field.kind, value);
  output.endDelimited(start);
}

/** Writes a length-prefixed message. */
export function writeDelimited(output: ProtobufOutput, message: Message, json: unknown): void {
  const start = output.beginDelimited();
  for (const field of message) writeField(output, field, json);
  output.endDelimited(start);
}

function fieldValue({ member, type, within }: Field, json: unknown): unknown {
  const owner = within === null ? json : memberOf(json, within);
  if (type !== null && memberOf(owner, "type") !== type) return undefined;
  return member === null ? owner : memberOf(owner, member);
}

function writeField(output: ProtobufOutput, field: Field, json: unknown): void {
  const { kind, count } = field;
  const value = fieldValue(field, json);
  // A number that is not finite is null in JSON.
  if (value === undefined || (value === null && kind !== "double")) return;
  if (!Array.isArray(value) || count === "optional") writeValue(output, field, value);
  else if (count === "list") for (const item of value) writeValue(output, field, item);
  else for (const [key, item] of value.entries()) if (item !== null) writeValue(output, field, { key, value: item });
}

function writeValue(output: ProtobufOutput, field: Field, value: unknown): void {
  const { kind } = field;
  if (typeof kind !== "string" && (typeof value === "string" || isBytes(value))) {
    output.raw(typeof value === "string" ? Uint8Array.fromBase64(value) : value);
    return;
  }
  output.varint(tagOf(field));
  if (typeof kind !== "string") writeDelimited(output, kind, value);
  else if (kind === "double") output.double(value === null ? Number.NaN : Number(value));
  else if (kind === "decimal")
    output.zigzag(Number.isSafeInteger(Number(value)) ? Number(value) : BigInt(String(value)));
  else if (kind === "text" || kind === "bytes") {
    const bytes = kind === "text" ? encoder.encode(String(value)) : Uint8Array.fromBase64(String(value));
    output.varint(bytes.length);
    output.raw(bytes);
  } else if (Number(value) < 0) output.bigVarint(BigInt(Number(value)));
  else output.varint(Number(value));
}

const memberOf = (json: unknown, name: string): unknown => (isJsonObject(json) ? json[name] : undefined);
