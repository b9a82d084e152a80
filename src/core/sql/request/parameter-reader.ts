/** The parameters in rqlite's JSON. */
import { ByteOutput } from "../results/mod.ts";
import { StorageClass } from "../sqlite/mod.ts";
import { isSpace } from "../words/mod.ts";
import { type BodyReader, refuse } from "./body-reader.ts";
import { closeList, closeObject, type JsonKind, openObject } from "./json-scanner.ts";
import { decodeEscapes, hexNumber, type JsonString, largeInteger, textOf, utf8Of } from "./json-text.ts";
import type { Parameter } from "./parsed-body.ts";

/** The error of a parameter. */
type Fault = string;

/** Go's type names, which rqlite uses in its messages. */
const typeNames: Readonly<Record<Exclude<JsonKind, "number">, string>> = {
  string: "string",
  true: "bool",
  false: "bool",
  null: "<nil>",
  array: "[]interface {}",
  object: "map[string]interface {}",
};
const unsupported = (what: string): Fault => `unsupported type ${what}`;

/** Reads the rest of a statement's array after its SQL. Only at its end does it reject the first invalid parameter. */
export function readParameters(json: BodyReader): readonly Parameter[] {
  const parameters: Parameter[] = [];
  let fault: Fault | null = null;
  const add = (parameter: Parameter | Fault): void => {
    if (typeof parameter === "string") fault ??= parameter;
    else parameters.push(parameter);
  };
  while (json.next(closeList)) {
    if (json.peek() !== openObject) add(readValue(json, null));
    else for (const member of readMembers(json)) add(member);
  }
  return fault === null ? parameters : refuse(fault);
}

/** Reads an object's members. For duplicate names the last one wins. An empty name means a positional parameter. */
function readMembers(json: BodyReader): Iterable<Parameter | Fault> {
  const members = new Map<string, Parameter | Fault>();
  for (let more = json.enter(closeObject); more; more = json.next(closeObject)) {
    const name = textOf(utf8Of(json.readString()));
    json.readColon();
    members.set(name, readValue(json, name === "" ? null : name));
  }
  return members.values();
}

function readValue(json: BodyReader, name: string | null): Parameter | Fault {
  json.countPart();
  const kind = json.kind();
  if (kind === "number") return readNumber(json, name);
  if (kind === "array") return readBytes(json, name);
  if (kind === "string") {
    const text = json.readString();
    const value = mayBeHex(text) ? hexLiteral(utf8Of(text)) : null;
    if (value !== null) return { name, class: StorageClass.blob, value };
    return { name, class: StorageClass.text, value: text.bytes, decode: text.isEscaped ? decodeEscapes : undefined };
  }
  if (kind === "object") {
    json.skipValue();
    return unsupported(typeNames.object);
  }
  const value = json.readLiteral(kind);
  if (value === null) return { name, class: StorageClass.null, value };
  return { name, class: StorageClass.integer, value: Number(value) };
}

function readNumber(json: BodyReader, name: string | null): Parameter | Fault {
  const start = json.at;
  const value = json.readNumber();
  if (json.isInteger) {
    const integer = Number.isSafeInteger(value) ? value : largeInteger(json.textFrom(start));
    if (integer !== null) return { name, class: StorageClass.integer, value: integer };
  }
  return Number.isFinite(value) ? { name, class: StorageClass.real, value } : `invalid number ${json.textFrom(start)}`;
}

/** Reads a BLOB: an array of numbers from 0 to 255. */
function readBytes(json: BodyReader, name: string | null): Parameter | Fault {
  let fault: Fault | null = null;
  const blob = new ByteOutput(256);
  for (let more = json.enter(closeList); more; more = json.next(closeList)) {
    const kind = json.kind();
    const start = json.at;
    if (kind === "number") {
      const byte = json.readNumber();
      if (!json.isInteger || byte < 0 || byte > 255) fault ??= unsupported(json.textFrom(start));
      blob.byte(byte);
    } else {
      json.skipValue();
      fault ??= unsupported(typeNames[kind]);
    }
  }
  const value = blob.take();
  return fault ?? { name, class: StorageClass.blob, value };
}

/** Rules out most escaped strings by decoding only their beginning, so that they need not be copied whole. */
function mayBeHex({ bytes, isEscaped }: JsonString): boolean {
  if (!isEscaped) return true;
  // These bytes hold the first eight characters, however they are escaped.
  const head = utf8Of({ bytes: bytes.subarray(0, 48), isEscaped }).subarray(0, 8);
  return ((head.find((byte) => !isSpace(byte)) ?? 0x78) | 0x20) === 0x78;
}

/** Decodes a string of the form `x'…'` with an even number of hex digits, ignoring surrounding white space. Otherwise null. */
function hexLiteral(text: Uint8Array): Uint8Array | null {
  let start = 0;
  let end = text.length;
  while (start < end && isSpace(text[start] ?? 0)) start++;
  if (((text[start] ?? 0) | 0x20) !== 0x78 || text[start + 1] !== 0x27) return null;
  while (isSpace(text[end - 1] ?? 0)) end--;
  const digits = end - 1 - (start + 2);
  if (text[end - 1] !== 0x27 || digits < 0 || digits % 2 !== 0) return null;
  const bytes = new Uint8Array(digits / 2);
  // `setFromHex` would throw for a text such as x'zz'. At 8 to 30 µs each on V8, a body full of them would stall the node.
  for (let i = 0; i < bytes.length; i++) {
    const byte = hexNumber(text, start + 2 + 2 * i, 2);
    if (byte < 0) return null;
    bytes[i] = byte;
  }
  return bytes;
}
