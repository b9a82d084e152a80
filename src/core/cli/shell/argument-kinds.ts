/** Tells the values of options from the statements and commands among the shell's arguments. */
import { firstWord, tokenAt } from "../../sql/words/mod.ts";
import { isExit } from "./statement-lines.ts";
import { beginsStatement } from "./syntax-reader.ts";

/** Ways in which an address can begin, but a statement can't. A bare word may be a statement, such as VACUUM. */
const addressStarts = {
  scheme: /^\w+:\/\//,
  login: /^[\w.%-]+:\S*@/,
  hostAndPort: /^\w[\w.@,-]*(?<![,-]):\d+(?:$|[,/])/,
  domain: /^\w[\w.@,-]*\.[a-zA-Z]+(?:$|[,/])/,
  ipAddress: /^\d+\.|^\[/,
} as const;

/** An empty text is most likely an unset variable. */
export const looksLikeAddress = (text: string): boolean =>
  text === "" || Object.values(addressStarts).some((start) => start.test(text));

/** Returns whether an argument can be a statement, a comment or a command. */
export function looksLikeInput(argument: string): boolean {
  const text = argument.trim();
  if (looksLikeAddress(text)) return false;
  if (isExit(text) || /^(?:\.[a-z]+(?:[\s;]|$)|[#;]|--|\/\*)/i.test(text)) return true;
  const token = tokenAt(text, 0);
  // `release-2` and `update/ca` are names, but `SELECT-1` is a query.
  const name = firstWord(text) === "select" ? /^\w+[-./][a-z][\w./-]*$/i : /^\w+[-./\\:]\w/;
  return token !== null && beginsStatement(token) && !name.test(text);
}

/** Returns whether an argument is more likely a file's name than mistyped SQL or a command of psql, such as `\dt`. */
export const looksLikePath = (text: string): boolean => /^[^\s;(\\]*$|^\S*\/|^\S+\\|\.(?:pem|crt|cert?)$/i.test(text);
