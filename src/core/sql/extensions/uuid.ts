import { type FunctionContext, type SqlArgument, type SqlFunction, StorageClass } from "../sqlite/mod.ts";
import { define, textAt } from "./define.ts";

const uuidBytes = 16;
/** Largest Unix time in a version 7 UUID. */
const secondsMax = 281_474_976_710;
const forms = /^(?:\{(.+)\}|urn:uuid:(.+)|(.+))$/i;
const dashed = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
const plain = /^[\da-f]{32}$/i;

const written = (hex: string): string =>
  [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join("-");

/** Returns the 32 hex digits of a UUID in text or bytes, or null. */
function digitsOf(values: readonly SqlArgument[]): string | null {
  const [value] = values;
  if (value?.type === StorageClass.blob) return value.bytes.length === uuidBytes ? value.bytes.toHex() : null;
  const text = textAt(values, 0);
  const [, braced, named, bare = ""] = forms.exec(text) ?? [];
  const inner = braced ?? named ?? bare;
  return dashed.test(inner) || plain.test(text) ? inner.replaceAll("-", "").toLowerCase() : null;
}

/** Returns a UUID that begins with the hex digits `start`. All bits after them are random, except for version and variant. */
function newUuid(context: FunctionContext, version: 4 | 7, start: string): string {
  const bytes = context.randomBytes(uuidBytes);
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | (version << 4);
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return written(start + bytes.toHex().slice(start.length));
}

const timed = (context: FunctionContext, unixMs: number): string =>
  newUuid(context, 7, unixMs.toString(16).padStart(12, "0"));

const atSecond = (context: FunctionContext, seconds: number): string | null =>
  Number.isInteger(seconds) && seconds >= 0 && seconds <= secondsMax ? timed(context, seconds * 1000) : null;

const random = { isDeterministic: false };

export const uuidFunctions: readonly SqlFunction[] = [
  ...define("uuid4 gen_random_uuid", [0], (_, context) => newUuid(context, 4, ""), random),
  ...define("uuid7", [0], (_, context) => timed(context, context.nowMs()), random),
  ...define("uuid7", [1], ([seconds], context) => atSecond(context, seconds?.number ?? -1), random),
  ...define("uuid7_timestamp_ms", [1], (values) => {
    const digits = digitsOf(values);
    return digits?.[12] === "7" ? BigInt(`0x${digits.slice(0, 12)}`) : null;
  }),
  ...define("uuid_str", [1], (values) => {
    const digits = digitsOf(values);
    return digits === null ? null : written(digits);
  }),
  ...define("uuid_blob", [1], (values) => {
    const digits = digitsOf(values);
    return digits === null ? null : Uint8Array.fromHex(digits);
  }),
];
