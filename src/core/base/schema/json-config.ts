import * as z from "zod/mini";
import { done, failed, isJsonObject, type JsonObject, type Outcome, parseGoDuration, parseJson } from "../mod.ts";

/** The schemas of an object's fields, by lowercase key. */
export type Shape = z.core.$ZodShape;
/** The validated fields, with defaults filled in. */
export type Parsed<Fields extends Shape> = z.output<z.ZodMiniObject<Fields>>;

/** Describes a value of the wrong type by its type alone, because it may be a password. */
export function mismatch(wanted: string, value: unknown): string {
  const type = Array.isArray(value) ? "an array" : isJsonObject(value) ? "an object" : `a ${typeof value}`;
  const isShown = value === null || (typeof value === "number" && wanted.endsWith("integer"));
  return `expected ${wanted}, found ${isShown ? value : value === undefined ? "nothing" : type}`;
}

/** Returns the zod option that reports a field of the wrong type by its key. */
export const expected = (type: string): { error: z.core.$ZodErrorMap } => ({
  error: ({ path, input }) => `"${path?.join(".")}": ${mismatch(type, input)}`,
});

/** Empty if it is missing, as in Go. */
export const string = z._default(z.string(expected("a string")), "");
/** False if it is missing. */
export const flag = z._default(z.boolean(expected("true or false")), false);
/** A safe integer, 0 if it is missing. */
export const integer = z._default(z.int(expected("an integer")), 0);
/** An `integer` that is not negative. */
export const count = z._default(z.int(expected("an integer")).check(z.gte(0, expected("a non-negative integer"))), 0);
/** A field that the caller interprets itself. */
export const anyValue = z.optional(z.unknown());
/** A nested object, whose fields need another call of `parseObject`. */
export const object = z.optional(z.custom<JsonObject>(isJsonObject, expected("an object")));

/** A duration in Go's notation, or a number of nanoseconds. Undefined if it is missing. */
export const durationMs = z.optional(
  z.transform((input: unknown, { issues }) => {
    if (input === undefined) return undefined;
    if (typeof input === "number") return input / 1e6;
    const parsed = typeof input === "string" ? parseGoDuration(input) : failed("invalid duration");
    if (parsed.ok) return Number(parsed.value) / 1e6;
    const lacksUnit = /^[-+]?[\d.]+$/.test(String(input));
    const message = lacksUnit ? `time: missing unit in duration ${JSON.stringify(input)}` : parsed.error;
    issues.push({ code: "custom", input, message });
    return z.NEVER;
  }),
);

/** Parses a file that must hold a JSON object. */
export function parseConfig(text: string): Outcome<JsonObject> {
  const parsed = parseJson(text);
  if (!parsed.ok) return parsed;
  return isJsonObject(parsed.value) ? done(parsed.value) : failed(mismatch("a JSON object", parsed.value));
}

/** Validates an object, and fails with the first error. As in Go, keys are case-insensitive, and null is the same as a missing field. */
export function parseObject<Fields extends Shape>(
  shape: Fields,
  value: JsonObject,
  onUnknownKey?: (key: string) => void,
): Outcome<Parsed<Fields>> {
  const present = Object.entries(value).filter(([, field]) => field !== null);
  const fields = Object.fromEntries(present.map(([key, field]) => [key.toLowerCase(), field]));
  for (const key of Object.keys(fields)) if (!Object.hasOwn(shape, key)) onUnknownKey?.(key);
  const parsed = z.object(shape).safeParse(fields);
  return parsed.success ? done(parsed.data) : failed(String(parsed.error.issues[0]?.message));
}
