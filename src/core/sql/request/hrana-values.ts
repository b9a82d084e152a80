/** The parameters in the JSON of libSQL's clients. */
import { freeBytes } from "../../base/mod.ts";
import { StorageClass } from "../sqlite/mod.ts";
import { type BodyReader, refuse } from "./body-reader.ts";
import { asString, asText, isString, objectOf, type Scalar, scalar, shown, wordOf } from "./json-members.ts";
import {
  decodeBase64,
  decodeEscapes,
  isBase64,
  type JsonString,
  largeInteger,
  shortNumber,
  utf8Of,
} from "./json-text.ts";
import type { Parameter } from "./parsed-body.ts";

const valueMembers = objectOf("a value", [
  ["type", wordOf("text", "integer", "float", "null", "blob")],
  ["value", scalar],
  ["base64", scalar],
]);
const namedMembers = objectOf("a named argument", [
  ["name", scalar],
  ["value", readValue],
]);

const decodeEscapedBase64 = (bytes: Uint8Array): number => decodeBase64(bytes.subarray(0, decodeEscapes(bytes)));

/** Reads a positional parameter. TEXT and BLOB values stay views of the body. */
export function readValue(json: BodyReader): Parameter {
  json.countPart();
  const [type, value, base64] = valueMembers(json, null);
  switch (type) {
    case "null":
      return { name: null, class: StorageClass.null, value: null };
    case "integer":
      return { name: null, class: StorageClass.integer, value: integerOf(value) };
    case "float":
      if (typeof value !== "number" || !Number.isFinite(value)) refuse("a float needs a finite number");
      return { name: null, class: StorageClass.real, value };
    case "text": {
      const { bytes, isEscaped } = asString(value, "a text");
      return { name: null, class: StorageClass.text, value: bytes, decode: isEscaped ? decodeEscapes : undefined };
    }
    case "blob":
      return blobOf(asString(base64, "base64"));
    default:
      return refuse(`unknown type of value: ${shown(type)}`);
  }
}

/** Reads an item of `named_args`. */
export function readNamedValue(json: BodyReader): Parameter {
  const [name, value] = namedMembers(json, null);
  return { ...(value ?? refuse("a value must be an object")), name: asText(name, "name") };
}

function integerOf(value: Scalar): number | bigint {
  if (typeof value === "number" && Number.isSafeInteger(value)) return value;
  const integer = isString(value)
    ? (shortNumber(value.bytes, 0, value.bytes.length, false) ?? largeInteger(asText(value, "")))
    : null;
  return integer ?? refuse(`not a 64-bit integer: ${shown(value)}`);
}

function blobOf(base64: JsonString): Parameter {
  const { bytes, isEscaped } = base64;
  const plain = utf8Of(base64);
  if (!isBase64(plain)) refuse("a blob is not base64");
  if (isEscaped) freeBytes(new Uint8Array(plain.buffer));
  return { name: null, class: StorageClass.blob, value: bytes, decode: isEscaped ? decodeEscapedBase64 : decodeBase64 };
}
