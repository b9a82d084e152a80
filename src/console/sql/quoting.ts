/** Names and values as SQL text. The console sends the text that it shows, so it uses no parameters. */
import { literal, quoted, type Value } from "../../core/tabular/writing/mod.ts";

export const equals = (column: string, value: Value): string => `${quoted(column)} = ${literal(value)}`;

/** Returns a `GLOB` pattern for one character in any case. */
function anyCase(character: string): string {
  const upper = character.toUpperCase();
  // At the end of a word, Σ has another lower case.
  const final = `a${upper}`.toLowerCase().slice(1);
  const forms = new Set([character, upper, character.toLowerCase(), upper.toLowerCase(), final]);
  const letters = [...forms].filter((form) => [...form].length === 1);
  return letters.length > 1 || "*?[".includes(character) ? `[${letters.join("")}]` : character;
}

/** Returns the condition that a column contains a text in any case. */
export function contains(column: string, text: string): string {
  // `LIKE` is easier to read, but ignores case only in ASCII.
  if (/\P{ASCII}/u.test(text)) return `${quoted(column)} GLOB ${literal(`*${[...text].map(anyCase).join("")}*`)}`;
  const pattern = text.replace(/[\\%_]/g, "\\$&");
  return `${quoted(column)} LIKE ${literal(`%${pattern}%`)}${pattern === text ? "" : " ESCAPE '\\'"}`;
}

export const insertInto = (table: string, values: readonly (readonly [column: string, value: Value])[]): string =>
  values.length === 0
    ? `INTO ${quoted(table)} DEFAULT VALUES`
    : `INTO ${quoted(table)} (${values.map(([column]) => quoted(column)).join(", ")}) VALUES (${values.map(([, value]) => literal(value)).join(", ")})`;
