import { isJsonObject } from "../../base/mod.ts";
import { bytesOfBase64, ProtobufOutput } from "../../sql/results/mod.ts";
import { type Field, type Message, tagOf } from "./protobuf-schema.ts";

const encoder = new TextEncoder();

/**
 * Converts JSON of this node into the protobuf message that means the same. Bytes or a base64 string in place of a message are
 * whole fields in protobuf already.
 */
export function jsonToProtobuf(message: Message, json: unknown): Uint8Array<ArrayBuffer> {
  const output = new ProtobufOutput(1024);
  for (const field of message) writeField(output, field, json);
  return output.take();
}

/** Writes a message with its length before it. */
export function writeDelimited(output: ProtobufOutput, message: Message, json: unknown): void {
  const start = output.beginDelimited();
  for (const field of message) writeField(output, field, json);
  output.endDelimited(start);
}

function writeField(output: ProtobufOutput, field: Field, json: unknown): void {
  const { kind, member, type, within, count } = field;
  const owner = within === null ? json : memberOf(json, within);
  if (type !== null && memberOf(owner, "type") !== type) return;
  const value = member === null ? owner : memberOf(owner, member);
  // A number that is not finite is null in JSON.
  if (value === undefined || (value === null && kind !== "double")) return;
  if (!Array.isArray(value) || count === "optional") writeValue(output, field, value);
  else if (count === "list") for (const item of value) writeValue(output, field, item);
  else for (const [key, item] of value.entries()) if (item !== null) writeValue(output, field, { key, value: item });
}

function writeValue(output: ProtobufOutput, field: Field, value: unknown): void {
  const { kind } = field;
  if (typeof kind !== "string" && (typeof value === "string" || value instanceof Uint8Array)) {
    output.raw(typeof value === "string" ? bytesOfBase64(value) : value);
    return;
  }
  output.varint(tagOf(field));
  if (typeof kind !== "string") writeDelimited(output, kind, value);
  else if (kind === "double") output.double(value === null ? Number.NaN : Number(value));
  else if (kind === "decimal")
    output.zigzag(Number.isSafeInteger(Number(value)) ? Number(value) : BigInt(String(value)));
  else if (kind === "text" || kind === "bytes") {
    const bytes = kind === "text" ? encoder.encode(String(value)) : bytesOfBase64(String(value));
    output.varint(bytes.length);
    output.raw(bytes);
  } else if (Number(value) < 0) output.bigVarint(BigInt(Number(value)));
  else output.varint(Number(value));
}

const memberOf = (json: unknown, name: string): unknown => (isJsonObject(json) ? json[name] : undefined);
