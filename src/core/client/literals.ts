import { replaceTokens } from "../sql/words/mod.ts";
import { type EncodedStatement, type HranaValue, invalidArgument } from "./calls/mod.ts";

/** Inlines the bound values as literals, because `/db/watch` takes no parameters. SQLite must have accepted the SQL. */
export function withLiterals({ sql, args = [], named_args: named }: EncodedStatement): string {
  /** The index of each named parameter, assigned as SQLite does. */
  const numbers = new Map<string, number>();
  let highest = 0;
  return replaceTokens(sql, ({ type, text: parameter }) => {
    if (type !== "parameter") return parameter;
    const [tclName] = /^.[^(:]*(?:\(|::)/.exec(parameter) ?? [];
    if (tclName !== undefined) throw invalidArgument(`a live query can't have the parameter ${tclName}`);
    const isNumbered = /^\?\d/.test(parameter);
    const number = isNumbered ? Number(parameter.slice(1)) : (numbers.get(parameter) ?? highest + 1);
    if (!parameter.startsWith("?")) numbers.set(parameter, number);
    highest = Math.max(highest, number);
    const byName = (wanted: string): HranaValue | undefined => named?.findLast(({ name }) => name === wanted)?.value;
    const value = args[number - 1] ?? byName(parameter) ?? byName(parameter.slice(1));
    if (value === undefined) throw invalidArgument(`the parameter ${parameter} has no value`);
    return literalOf(value);
  });
}

/** Returns an expression without affinity that can't be mistaken for a name or for a column number in ORDER BY. */
function literalOf(value: HranaValue): string {
  switch (value.type) {
    case "null":
      return "(NULL)";
    case "integer":
      return `(${value.value}+0)`;
    case "float":
      return `(${value.value?.toExponential()})`;
    case "text": {
      const quoted = `'${value.value.toWellFormed().replaceAll("'", "''")}'`;
      if (!quoted.includes("\0")) return `(+${quoted})`;
      return `(unistr(${quoted.replaceAll("\\", "\\\\").replaceAll("\0", "\\0000")}))`;
    }
    case "blob":
      return `(x'${Uint8Array.fromBase64(value.base64).toHex()}')`;
  }
}
