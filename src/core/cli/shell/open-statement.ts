import { codeOf, isOpenTrigger, quotations, statementRanges } from "../../sql/words/mod.ts";

/** Words that can't be a statement's last. */
const dangling =
  /(?:\b(?:all|and|as|between|by|except|from|having|in|intersect|into|join|like|not|on|or|set|table|then|union|values|when|where)|[-,=+*/|<>])\s*$/i;
/** The value of a pragma may be a keyword, such as ON or DELETE. */
const pragmaValue = /(?:^|;)\s*pragma\s[^;]*=\s*\w+\s*$/i;
/** Here a star is no multiplication, and needs no `FROM`. */
const returningAll = /\breturning\s*(?:[^;]*,\s*)?\*\s*$/i;
/** Words that a statement with this beginning must have outside of brackets. */
const parts: readonly (readonly [RegExp, RegExp])[] = [
  [/^\s*(?:insert|replace)\b/i, /\b(?:values|select|default|with)\b/i],
  [/^\s*with\b/i, /\b(?:select|insert|replace|update|delete|values)\b/i],
  [/^\s*update\b/i, /\bset\b/i],
  [/^\s*delete\b/i, /\bfrom\b/i],
];
const beginning =
  /^\s*(?:$|\.|--|\/\*|(?:alter|analyze|attach|begin|commit|create|delete|detach|drop|end|exit|explain|insert|pragma|quit|reindex|release|replace|rollback|savepoint|select|update|vacuum|values|with)\b)/i;

/** Returns the statements of a text, without their semicolons. Leaves out those that are empty or only comments. */
export const statementsOf = (sql: string): readonly string[] =>
  statementRanges(sql).map(([start, end]) => sql.slice(start, end).trim());

/** Returns SQL without its comments, and with `x` for each quotation. */
const unquoted = (sql: string): string => codeOf(sql).replace(quotations, " x ");

/** Returns unquoted SQL with `x` for each pair of brackets with its content. */
function outerWords(words: string): string {
  let plain = words;
  for (let before = ""; before !== plain; ) {
    before = plain;
    plain = plain.replace(/\([^()]*\)/g, " x ");
  }
  return plain;
}

const write =
  /^\s*(?:(?:insert|replace|update|delete|create|drop|alter)\b|with\b[\s\S]*\b(?:insert|replace\s+into|update|delete)\b)/i;

/** Returns whether a statement changes rows or the schema. */
export const isWrite = (statement: string): boolean => write.test(outerWords(unquoted(statement)));

/** Returns whether a statement is an `INSERT`, `UPDATE` or `DELETE`. */
export const changesRows = (statement: string): boolean =>
  !/^\s*(?:create|drop|alter)\b/i.test(codeOf(statement)) && isWrite(statement);

/** Returns whether the text ends, without a semicolon, in a statement that would do harm if its next line were left out. */
export function endsInWrite(sql: string): boolean {
  if (sql.startsWith(".") || /;\s*$/.test(unquoted(sql))) return false;
  const last = statementsOf(sql).at(-1) ?? "";
  // A ROLLBACK may go on with TO.
  return isWrite(last) || /^\s*rollback\s*(?:transaction\s*)?$/i.test(codeOf(last));
}

/** Returns whether a statement must go on in the next line. SQLite would refuse it as it is. */
export function isOpen(sql: string): boolean {
  if (sql.startsWith(".")) return false;
  // An unclosed string, name or comment would swallow the semicolon.
  if (!unquoted(`${sql}\n;`).endsWith(";")) return true;
  const plain = outerWords(unquoted(sql));
  if (plain.includes("(") || (dangling.test(plain) && !returningAll.test(plain) && !pragmaValue.test(plain)))
    return true;
  if (parts.some(([begin, part]) => begin.test(plain) && !part.test(plain))) return true;
  return isOpenTrigger(statementsOf(plain).at(-1) ?? "");
}

/** Returns whether a line goes on with the statement before it: `WHERE …` after `DELETE FROM t`. */
export const isContinuation = (sql: string, next: string): boolean => !/^\.|;\s*$/.test(sql) && !beginning.test(next);

/** Returns a statement as a single line, or null if a comment or a text in it needs its line ends. */
export function oneLine(sql: string): string | null {
  const needsLines = sql.match(quotations)?.some((part) => part.includes("\n") || part.startsWith("--")) ?? false;
  return needsLines ? null : sql.replace(/\s*\n\s*/g, " ");
}
