import {
  beginsWith,
  codeOf,
  firstWord,
  isOpenTrigger,
  readStatement,
  statementRanges,
  tokensOf,
} from "../../sql/words/mod.ts";

/** Words that can't be a statement's last. */
const dangling =
  /(?:\b(?:all|and|as|between|by|except|from|having|in|intersect|into|join|like|not|on|or|set|table|then|union|values|when|where)|[-,=+*/|<>])$/;
/** The value of a pragma may be a keyword, such as ON or DELETE. */
const pragmaValue = /(?:^|; )pragma [^;]*= \w+$/;
/** Here a star is no multiplication, and needs no `FROM`. */
const returningAll = /\breturning (?:[^;]*, )?\*$/;
/** Words that a statement with this beginning must have outside of brackets. */
const parts: readonly (readonly [RegExp, RegExp])[] = [
  [/^(?:insert|replace)\b/, /\b(?:values|select|default|with)\b/],
  [/^with\b/, /\b(?:select|insert|replace|update|delete|values)\b/],
  [/^update\b/, /\bset\b/],
  [/^delete\b/, /\bfrom\b/],
];
const beginning =
  /^(?:|\.|alter|analyze|attach|begin|commit|create|delete|detach|drop|end|exit|explain|insert|pragma|quit|reindex|release|replace|rollback|savepoint|select|update|vacuum|values|with)$/;
const isPlainWrite = beginsWith("insert", "replace", "update", "delete", "create", "drop", "alter");
const encoder = new TextEncoder();

/** Returns the statements of a text, without their semicolons. Leaves out those that are empty or only comments. */
export const statementsOf = (sql: string): readonly string[] =>
  statementRanges(sql).map(([start, end]) => sql.slice(start, end).trim());

/** Returns code with `x` for each pair of brackets with its content. */
function outerWords(words: string): string {
  let plain = words;
  for (let before = ""; before !== plain; ) {
    before = plain;
    plain = plain.replace(/\([^()]*\)/g, "x");
  }
  return plain;
}

/** Returns whether a statement changes rows or the schema. */
export const isWrite = (statement: string): boolean =>
  isPlainWrite(statement) ||
  (firstWord(statement) === "with" && readStatement(encoder.encode(statement)).type === "write");

/** Returns whether a statement is an `INSERT`, `UPDATE` or `DELETE`. */
export const changesRows = (statement: string): boolean =>
  !["create", "drop", "alter"].includes(firstWord(statement)) && isWrite(statement);

/** Returns whether the text ends, without a semicolon, in a statement that would do harm if its next line were left out. */
export function endsInWrite(sql: string): boolean {
  if (sql.startsWith(".") || codeOf(sql).endsWith(";")) return false;
  const last = statementsOf(sql).at(-1) ?? "";
  // A ROLLBACK may go on with TO.
  return isWrite(last) || /^rollback(?: transaction)?$/.test(codeOf(last));
}

/** Returns whether a statement must go on in the next line. SQLite would refuse it as it is. */
export function isOpen(sql: string): boolean {
  if (sql.startsWith(".")) return false;
  // An unclosed string, name or comment would swallow the semicolon.
  const code = codeOf(`${sql}\n;`);
  if (!code.endsWith(";")) return true;
  const plain = outerWords(code.slice(0, -2));
  if (plain.includes("(") || (dangling.test(plain) && !returningAll.test(plain) && !pragmaValue.test(plain)))
    return true;
  if (parts.some(([begin, part]) => begin.test(plain) && !part.test(plain))) return true;
  return isOpenTrigger(statementsOf(plain).at(-1) ?? "");
}

/** Returns whether the text's last statement changes rows. Empty lines don't end it, because it would change too many without its `WHERE`. */
export const endsInChange = (sql: string): boolean => changesRows(statementsOf(sql).at(-1) ?? "");

/** Returns whether the following text goes on with the statement: `WHERE …` after `DELETE FROM t`. */
export const isContinuation = (sql: string, rest: string): boolean =>
  !beginning.test(firstWord(rest)) &&
  (!/^[\t\r ]*\n/.test(rest) || endsInChange(sql)) &&
  !sql.startsWith(".") &&
  !codeOf(sql).endsWith(";");

/** Returns a statement as a single line, or null if a comment or a text in it needs its line ends. */
export function oneLine(sql: string): string | null {
  const needsLines = tokensOf(sql, true).some(({ text }) => text.includes("\n") || text.startsWith("--"));
  return needsLines ? null : sql.replace(/\s*\n\s*/g, " ");
}
