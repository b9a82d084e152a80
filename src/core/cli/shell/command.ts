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

/** Like `unquoted`, but finds an existing file with quotes in its name, which the same command created in earlier releases. */
export const pathOf = ({ files }: Session, argument: string): string =>
  unquoted(argument) === argument || files.exists(argument) ? argument : unquoted(argument);

/** Parses `FILE [TABLE,…]`. As in rqlite, only a plain space separates words, so names may contain other white space. */
export function dumpArguments(session: Session, argument: string): { readonly file: string; readonly tables: string } {
  const [file = "", ...lists] = Array.from(
    argument.matchAll(/("[^"]*"|'[^']*'|[^ ]*)(?: |$)/g),
    (found) => found[1] ?? "",
  );
  return { file: pathOf(session, file), tables: lists.map(unquoted).filter(Boolean).join() };
}

/** Throws unless the user agrees. */
export async function confirm(session: Session, question: string): Promise<void> {
  if (!(await session.environment.confirms(question))) throw new CommandError("cancelled: nothing was changed");
}

/** Returns the words of an argument. Quotes keep spaces, and `"\t"` is a tab. */
export const wordsOf = (argument: string): readonly string[] =>
  Array.from(argument.matchAll(/"([^"]*)"|'([^']*)'|\S+/g), ([plain, double, single]) =>
    (double ?? single ?? plain).replace(/^\\t$/, "\t"),
  );

/** The schema without the idempotency keys and the record of migrations, which older nodes list. */
export const userSchema =
  "(SELECT rowid, * FROM sqlite_master WHERE name NOT IN ('sqlite_requests', 'quolite_migrations'))";
