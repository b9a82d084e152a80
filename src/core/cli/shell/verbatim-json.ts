/** A number as the server wrote it. JavaScript would round integers beyond 2^53. */
interface JsonNumber {
  readonly "#number": string;
}
export type Json = null | boolean | string | JsonNumber | readonly Json[] | JsonObject;
/** A JSON object; missing members are undefined. */
interface JsonObject {
  readonly [name: string]: Json;
}

/** Parses JSON and keeps the digits of its numbers. Throws SyntaxError. */
export function parseVerbatim(text: string): Json {
  return JSON.parse(text, (_name: string, value: unknown, context?: { readonly source?: string }) =>
    typeof value === "number" ? { "#number": context?.source } : value,
  );
}

export const isNumber = (value: Json): value is JsonNumber =>
  typeof value === "object" && value !== null && "#number" in value;

export const isObject = (value: Json): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !isNumber(value);

/** Returns a member's text, or null if it is missing or no string. */
export function textOf(value: Json, name: string): string | null {
  const member = isObject(value) ? value[name] : undefined;
  return typeof member === "string" ? member : null;
}

/** Returns the digits of a member, or null if it is missing or no number. */
export function digitsOf(value: Json, name: string): string | null {
  const member = isObject(value) ? (value[name] ?? null) : null;
  return isNumber(member) ? member["#number"] : null;
}

/** Returns a member's items. Empty if it is missing or no list. */
export function listOf(value: Json, name: string): readonly Json[] {
  const member = isObject(value) ? (value[name] ?? null) : null;
  return isList(member) ? member : [];
}

/** Returns a value in Go's way: `[1 2]`, `map[a:1]`. */
export function goText(value: Json, nothing = "<nil>"): string {
  if (value === null) return nothing;
  if (typeof value !== "object") return String(value);
  if (isNumber(value)) return value["#number"];
  if (isList(value)) return `[${value.map((item) => goText(item)).join(" ")}]`;
  const members = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `map[${members.map(([name, member]) => `${name}:${goText(member)}`).join(" ")}]`;
}

export const isList = (value: Json): value is readonly Json[] => Array.isArray(value);

/** Returns lines with a member each, sorted by name. Members of members are indented by two spaces. */
export function treeText(value: JsonObject, indent = ""): string {
  return Object.entries(value)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, member]) => {
      if (member === null) return "";
      // Other lists keep rqlite's single line, which scripts may parse.
      if (name === "threads" && isList(member))
        return `${indent}${name}:\n${member.map((item, at) => treeText({ [at]: item }, `${indent}  `)).join("")}`;
      return isObject(member)
        ? `${indent}${name}:\n${treeText(member, `${indent}  `)}`
        : `${indent}${name}: ${goText(member)}\n`;
    })
    .join("");
}
