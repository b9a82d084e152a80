import { codeOf, replaceTokens, statementRanges } from "../sql/words/mod.ts";
import { failure } from "./failure.ts";

/** Drizzle ends a statement with this comment, with or without a semicolon. */
const breakpoint = "--> statement-breakpoint";
const outsideTransaction = /^(?:begin|commit|end|vacuum|rollback(?! (?:transaction )?to\b))\b/;
/** Foreign keys must stay off for the whole step, and are checked at its end. */
const foreignKeysPragma = /^pragma (?:\w+ \. )?foreign_key(?:s|_check)\b/;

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
      const code = codeOf(statement);
      const [verb] = outsideTransaction.exec(code) ?? [];
      if (verb === undefined) return foreignKeysPragma.test(code) ? [] : statement;
      const message = `step ${at + 1} can't contain ${verb.toUpperCase()}, because each step runs in a transaction`;
      throw Object.assign(failure("ARGS_INVALID", message), { step: at + 1 });
    });
  });
}
