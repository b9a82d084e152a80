/** Names and values as SQL text. */
import { quotedName } from "../../sql/words/mod.ts";
import { textOf, type Value } from "./values.ts";

/** Keywords that SQLite refuses or misreads as bare names. */
const reserved = new Set(
  `add all alter and as autoincrement between by case cast check collate commit constraint create cross current_date
  current_time current_timestamp default deferrable delete distinct drop else escape except exists false filter foreign
  from full glob group having if in index indexed inner insert intersect into is isnull join left like limit match natural
  not nothing notnull null on or order outer over primary raise recursive references regexp returning right select set
  table then to transaction true union unique update using values when where window with`.split(/\s+/),
);

/** Returns a name, in quotes only if it needs them. */
export const quoted = (name: string): string =>
  /^[a-z_]\w*$/i.test(name) && !reserved.has(name.toLowerCase()) ? name : quotedName(name);

/** Returns the name of the table for a file: `Sales (2026).csv.gz` goes into `sales_2026`. */
export const tableNameOf = (path: string): string =>
  path
    .replace(/^.*[\\/]|(?:\.\w+)?(?:\.gz)?$/gi, "")
    .normalize()
    .toLowerCase()
    .replace(/[^\p{L}\p{M}\p{N}]+/gu, "_")
    .replace(/^(?:(?:sqlite)?_)+|_$/g, "") || "import";

/** Returns an expression for a whole value. */
export function literal(value: Value): string {
  if (value === null) return "NULL";
  if (typeof value !== "string") return textOf(value).replace("Infinity", "9e999");
  if (!/['\0]/.test(value)) return `'${value}'`;
  // SQLite ends a statement at a NUL.
  if (value.includes("\0")) return `CAST(x'${new TextEncoder().encode(value).toHex()}' AS TEXT)`;
  // On V8, `replaceAll` takes five times as long for a text that is full of quotes.
  return `'${value.split("'").join("''")}'`;
}
