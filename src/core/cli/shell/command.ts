import type { ApiRequest } from "./api-client.ts";
import { visible } from "./result-text.ts";
import { CommandError, type Session } from "./session.ts";

/** A dot command. */
export interface Command {
  /** Words after the name, for `.help`. */
  readonly argument?: string;
  readonly sentence: string;
  /** Returns the words that Tab offers, if `argument` doesn't list them. `typed` is the argument so far. */
  choices?(session: Session, typed: string): Promise<readonly string[]>;
  /** `argument`: the rest of the line after one space. */
  run(session: Session, argument: string): Promise<void> | void;
}

/** Throws if a word is missing. */
export function needed(argument: string, what: string): string {
  if (argument === "") throw new CommandError(`please specify ${what}`);
  return argument;
}

/** Returns a path without the quotes that may surround it. */
export const unquoted = (argument: string): string => argument.replace(/^(["'])(.*)\1$/, "$2");

/** People end commands with a semicolon out of habit. */
export const withoutSemicolon = (argument: string): string => argument.replace(/\s*;$/, "");

/** Parses `FILE [TABLE,…]`. As in rqlite, only a plain space separates words, so names may contain other white space. */
export function dumpArguments(argument: string): { readonly file: string; readonly tables: string } {
  const [file = "", ...lists] = Array.from(
    argument.matchAll(/("[^"]*"|'[^']*'|[^ ]*)(?: |$)/g),
    (found) => found[1] ?? "",
  );
  return { file: unquoted(file), tables: lists.map(unquoted).filter(Boolean).join() };
}

/** Sends a request that rqlite's shell doesn't have, and returns the JSON of its answer. Throws CommandError and NoResponseError. */
export async function askJson<Answer>(
  session: Session,
  method: ApiRequest["method"],
  path: string,
  json?: object,
): Promise<Answer> {
  const { status, line, text } = await session.ask({ method, path, ...(json && jsonBody(json)) });
  if (status < 300) return JSON.parse(text);
  throw new CommandError(visible(`server responded with ${line}: ${text.trim()}`));
}

export const jsonBody = (json: object): Pick<ApiRequest, "type" | "body"> => ({
  type: "application/json",
  body: new TextEncoder().encode(JSON.stringify(json)),
});

/** Throws unless the user agrees. */
export async function confirm(session: Session, question: string): Promise<void> {
  if (!(await session.environment.confirms(question))) throw new CommandError("cancelled: nothing was changed");
}

/** Returns the words of an argument. Quotes keep spaces, and `"\t"` is a tab. */
export const wordsOf = (argument: string): readonly string[] =>
  Array.from(argument.matchAll(/"([^"]*)"|'([^']*)'|\S+/g), ([plain, double, single]) =>
    (double ?? single ?? plain).replace(/^\\t$/, "\t"),
  );

/** The schema without the idempotency keys and the record of migrations. */
export const userSchema =
  "(SELECT rowid, * FROM sqlite_master WHERE name NOT IN ('sqlite_requests', 'quolite_migrations'))";
