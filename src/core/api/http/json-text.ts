import type { PlainObject, PlainStruct, PlainValue } from "../../service/mod.ts";

/**
 * Serializes a value byte for byte as rqlite does: compact, or `pretty` with an indent of four spaces. Statement results are serialized
 * elsewhere, by the threads that run the statements.
 */
export function writeJson(value: PlainValue, pretty: boolean): string {
  return write(value, pretty ? "\n" : "", pretty ? ": " : ":");
}

/** `newline` is a line break with the current indent, or empty for compact text. */
function write(value: PlainValue, newline: string, colon: string): string {
  if (value === null) return "null";
  switch (typeof value) {
    case "boolean":
    case "bigint":
      return String(value);
    case "number":
      return writeNumber(value);
    case "string":
      return writeString(value);
  }
  const inner = newline === "" ? "" : `${newline}    `;
  if (isArray(value)) {
    const items = value.map((item) => inner + write(item, inner, colon));
    return items.length === 0 ? "[]" : `[${items.join(",")}${newline}]`;
  }
  const members = membersOf(value).map(
    ([name, member]) => inner + writeString(name) + colon + write(member, inner, colon),
  );
  return members.length === 0 ? "{}" : `{${members.join(",")}${newline}}`;
}

/** Writes numbers as JavaScript does, except `-0`. Throws for infinities and NaN: JSON has none. */
function writeNumber(value: number): string {
  if (!Number.isFinite(value)) throw new RangeError(`json: unsupported value: ${value}`);
  return Object.is(value, -0) ? "-0" : String(value);
}

const shortEscapes = new Map([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\b", "\\b"],
  ["\f", "\\f"],
]);

/** Characters that Go escapes, and lone surrogates. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the expression searches for control characters
const escaped = /["\\\u0000-\u001f<>&\u2028\u2029]|\p{Surrogate}/gu;

/** Returns a JSON string with its quotes. */
export function writeString(text: string): string {
  return `"${text.replace(escaped, escapeCharacter)}"`;
}

function escapeCharacter(character: string): string {
  const code = character.charCodeAt(0);
  if (code >= 0xd800 && code <= 0xdfff) return "\\ufffd";
  return shortEscapes.get(character) ?? `\\u${code.toString(16).padStart(4, "0")}`;
}

function isArray(value: PlainValue): value is readonly PlainValue[] {
  return Array.isArray(value);
}

/** Returns whether a value has named members. */
export function isObject(value: PlainValue): value is PlainObject | PlainStruct {
  return typeof value === "object" && value !== null && !isArray(value);
}

/** Returns the members in the order in which they are written. */
export function membersOf(value: PlainObject | PlainStruct): readonly (readonly [string, PlainValue])[] {
  if (value instanceof Map) return [...value];
  return Object.entries(value).sort(([left], [right]) => compareByBytes(left, right));
}

/** Compares strings by their UTF-8 bytes, which is the same as code point order. */
export function compareByBytes(left: string, right: string): number {
  for (let i = 0; i < left.length && i < right.length; i++) {
    const leftCode = left.codePointAt(i) ?? 0;
    const rightCode = right.codePointAt(i) ?? 0;
    if (leftCode !== rightCode) return leftCode - rightCode;
    if (leftCode > 0xffff) i++;
  }
  return left.length - right.length;
}
