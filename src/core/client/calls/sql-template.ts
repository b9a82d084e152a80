import { isBytes } from "../../base/mod.ts";
import type { SqlInput } from "../../sql/extensions/mod.ts";
import type { Sql, SqlTemplate } from "./database.ts";
import { encodeValue, invalidArgument } from "./values.ts";

/** Brands the template's results. JSON input can't forge a symbol, and other copies of the package share this one. */
const mark = Symbol.for("quolite.sql");

type Part = SqlInput | readonly SqlInput[] | Sql<object>;

/** Returns whether a value was created by the `sql` template tag. */
export const isSql = (value: unknown): value is Sql<object> =>
  typeof value === "object" && value !== null && mark in value;

const marked = <T extends object>(text: string, values: readonly SqlInput[]): Sql<T> =>
  Object.freeze({ text, values, [mark]: true });

/** Interleaves the template's strings with the parts. */
function compose<T extends object>(texts: readonly string[], parts: readonly Part[]): Sql<T> {
  const values: SqlInput[] = [];
  const bind = (value: SqlInput): string => {
    // Reject objects here, because they would later be taken for named parameters.
    if (typeof value === "object" && !isBytes(value)) encodeValue(value, values.length);
    values.push(value);
    return "?";
  };
  let text = texts[0] ?? "";
  for (const [position, part] of parts.entries()) {
    if (isSql(part)) for (const value of part.values) bind(value);
    // The parentheses keep an array that was passed in place of a single value from shifting the values after it.
    const middle = isSql(part)
      ? part.text
      : Array.isArray(part)
        ? `(${Array.from(part, bind).join(", ")})`
        : bind(part as SqlInput);
    text = joined(joined(text, middle), texts[position + 1] ?? "");
  }
  return marked(text, values);
}

/** A digit right after `?` would turn it into a numbered parameter. */
const joined = (left: string, right: string): string =>
  /^\d/.test(right) && left.endsWith("?") ? `${left} ${right}` : left + right;

function template<T extends object>(texts: TemplateStringsArray, ...parts: readonly Part[]): Sql<T> {
  if (!(Array.isArray(texts) && Array.isArray(texts.raw)))
    throw invalidArgument("sql is a template: write its text in backticks, without brackets");
  if (!texts.every((text) => typeof text === "string"))
    throw invalidArgument("the template has an invalid escape sequence: double its backslash");
  return compose(texts, parts);
}

function identifier(name: string): Sql {
  if (typeof name !== "string" || name.includes("\0")) throw invalidArgument("a name must be a string without NUL");
  // Backticks, because SQLite treats an unknown name in double quotes as a string literal.
  return marked(`\`${name.replaceAll("`", "``")}\``, []);
}

function join(parts: readonly Part[], separator: Sql<object> = marked(", ", [])): Sql {
  if (!(Array.isArray(parts) && isSql(separator)))
    throw invalidArgument("join takes an array, and a separator from the template sql");
  return compose(
    [],
    parts.flatMap((part, position) => (position === 0 ? [part] : [separator, part])),
  );
}

/** The template tag that binds interpolated values as parameters. */
export const sql: SqlTemplate = Object.assign(template, { identifier, join });
