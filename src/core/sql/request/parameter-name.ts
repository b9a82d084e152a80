import type { Parameter } from "./parsed-body.ts";

/** Returns the statement error of the first name that doesn't begin with a letter, or null. */
export function nameFault(parameters: readonly Parameter[]): string | null {
  for (const { name } of parameters) {
    if (name !== null && !/^\p{L}/u.test(name)) return `name ${quoted(name)} does not begin with a letter`;
  }
  return null;
}

const shortEscapes = new Map([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\u0007", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
]);

/** Quotes a string like Go's `%q`. */
function quoted(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern matches control characters on purpose
  const escaped = text.replace(/["\\\u0000-\u001f\u007f]/g, (character) => {
    const code = character.charCodeAt(0);
    return shortEscapes.get(character) ?? `\\x${code.toString(16).padStart(2, "0")}`;
  });
  return `"${escaped}"`;
}
