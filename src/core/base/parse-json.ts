import { done, failed, type Outcome } from "./errors.ts";

/** A JSON object whose members are not checked yet. */
export type JsonObject = { readonly [name: string]: unknown };

export const isJsonObject = (value: unknown): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Parses a user's file. The error gives the position of the first syntax error without quoting the file. */
export function parseJson(text: string): Outcome<unknown> {
  try {
    return done(JSON.parse(text));
  } catch {
    const lines = text.slice(0, faultAt(text)).split("\n");
    return failed(`JSON syntax error in line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`);
  }
}

/** A bracket, a comma, a colon, a string, or another scalar. */
const token =
  /[[\]{},:]|"(?:[^"\\\p{Cc}]|[\u007f-\u009f]|\\(?:["\\/bfnrt]|u[\da-fA-F]{4}))*"|(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.+-])/uy;
const space = /[ \t\r\n]*/y;

type Wanted = "value" | "item or end" | "key" | "key or end" | "colon" | "comma or end" | "nothing";

/** Returns the position of the first invalid token, or the string's length if the input ends too early. */
function faultAt(text: string): number {
  const open: string[] = [];
  let wanted: Wanted = "value";
  for (let at = 0; ; at = token.lastIndex) {
    space.lastIndex = at;
    space.test(text);
    token.lastIndex = space.lastIndex;
    const { lastIndex } = space;
    const found = token.exec(text)?.[0] ?? "";
    const next = after(found.charAt(0), wanted, open);
    if (next === null) return lastIndex;
    wanted = next;
  }
}

/** Returns what must follow a token that begins with `first`, or null if it is wrong. `open` has the open brackets. */
function after(first: string, wanted: Wanted, open: string[]): Wanted | null {
  const isEnd = wanted.endsWith("or end") && first !== "" && first === (open.at(-1) === "[" ? "]" : "}");
  if (isEnd) open.pop();
  if (isEnd) return open.length === 0 ? "nothing" : "comma or end";
  switch (wanted) {
    case "value":
    case "item or end":
      if (first === "" || "]},:".includes(first)) return null;
      if (first === "[" || first === "{") open.push(first);
      if (first === "[") return "item or end";
      if (first === "{") return "key or end";
      return open.length === 0 ? "nothing" : "comma or end";
    case "key":
    case "key or end":
      return first === '"' ? "colon" : null;
    case "colon":
      return first === ":" ? "value" : null;
    case "comma or end":
      if (first !== ",") return null;
      return open.at(-1) === "[" ? "value" : "key";
    case "nothing":
      return null;
  }
}
