import { done, failed, nearest, type Outcome } from "../base/mod.ts";
import type { Options, ValuesOf } from "./option.ts";

/** A command line, parsed by the rules of Go's `flag` package. */
export interface ParsedFlags<Table extends Options> {
  readonly values: ValuesOf<Table>;
  /** The flags on the command line, each with all of its values as they were written. */
  readonly given: ReadonlyMap<keyof Table, readonly string[]>;
  /** The arguments after the flags. */
  readonly rest: readonly string[];
}

/** Reasons to stop: `help` stands for `-h` and `-help`. The first line of a message is Go's, and a second one may explain it. */
export type ParseStop = { readonly type: "help" } | { readonly type: "error"; readonly message: string };

/** Parses a command line with the flags of `table`. Stops at the first error or at a request for help. */
export function parseFlags<Table extends Options>(
  table: Table,
  commandLine: readonly string[],
): Outcome<ParsedFlags<Table>, ParseStop> {
  const defaults = Object.entries(table).map(([name, option]) => [name, option.initial]);
  const values: Record<string, boolean | string | bigint> = Object.fromEntries(defaults);
  const given = new Map<string, string[]>();
  const fault = (message: string) => failed({ type: "error", message } as const);
  let at = 0;
  while (at < commandLine.length) {
    const token = commandLine[at] ?? "";
    if (!token.startsWith("-") || token === "-") break;
    at++;
    if (token === "--") break;
    const text = token.slice(token.startsWith("--") ? 2 : 1);
    if (/^[-=]/.test(text)) return fault(`bad flag syntax: ${token}`);
    const equals = text.indexOf("=");
    const name = equals < 0 ? text : text.slice(0, equals);
    const attached = equals < 0 ? null : text.slice(equals + 1);
    const option = Object.hasOwn(table, name) ? table[name] : undefined;
    if (option === undefined) {
      if (name === "h" || name === "help") return failed({ type: "help" });
      const similar = nearest(name, Object.keys(table));
      return fault(`flag provided but not defined: -${name}${similar === null ? "" : `, did you mean -${similar}?`}`);
    }
    // A bool never takes the next word. All others always do, even if it looks like a flag.
    const value = attached ?? (option.type === "bool" ? "true" : commandLine[at++]);
    if (value === undefined) return fault(`flag needs an argument: -${name}`);
    const parsed = option.parse(value);
    if (!parsed.ok) {
      const quoted = JSON.stringify(value);
      const what = option.type === "bool" ? `boolean value ${quoted} for` : `value ${quoted} for flag`;
      return fault(`invalid ${what} -${name}: ${parsed.error}\nexpected ${option.expected}`);
    }
    values[name] = parsed.value;
    given.getOrInsert(name, []).push(value);
  }
  return done({ values: values as ValuesOf<Table>, given, rest: commandLine.slice(at) });
}
