import { codeOf, readStatement, replaceTokens, statementRanges } from "../sql/words/mod.ts";
import { failure } from "./failure.ts";

/** Drizzle ends a statement with this comment, with or without a semicolon. */
const breakpoint = "--> statement-breakpoint";
const outsideTransaction = /^(?:begin|commit|end|vacuum|rollback(?! (?:transaction )?to\b))\b/;
const encoder = new TextEncoder();

/** Foreign keys must stay off for the whole step, and are checked at its end. */
function isForeignKeysPragma(statement: string): boolean {
  const words = readStatement(encoder.encode(statement));
  return words.type === "pragma" && (words.name === "foreign_keys" || words.name === "foreign_key_check");
}

/** Splits each step of a migration into statements. Throws if a step can't run in one transaction. */
export function statementsOfSteps(steps: readonly string[]): readonly (readonly string[])[] {
  if (!Array.isArray(steps) || [...steps].some((step) => typeof step !== "string"))
    throw failure("ARGS_INVALID", "the steps must be an array of strings with SQL");
  return steps.map((step, at) => {
    const sql = replaceTokens(step, ({ text }) =>
      text.startsWith(breakpoint) ? text.replaceAll(breakpoint, ";") : text,
    );
    return statementRanges(sql).flatMap((range) => {
      const statement = sql.slice(...range).trim();
      const [verb] = outsideTransaction.exec(codeOf(statement)) ?? [];
      if (verb === undefined) return isForeignKeysPragma(statement) ? [] : statement;
      const message = `step ${at + 1} can't contain ${verb.toUpperCase()}, because each step runs in a transaction`;
      throw Object.assign(failure("ARGS_INVALID", message), { step: at + 1 });
    });
  });
}
