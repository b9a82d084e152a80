/** What remains of a script that has run. A statement's own result doesn't show that a later one has rolled it back. */
import { foldCase } from "../../core/sql/words/mod.ts";
import { isRead, type Statement } from "../sql/statements.ts";

export type Effect = "done" | "failed" | "undone";

/** A transaction or a savepoint, with the place of the statement that has begun it. */
interface Level {
  readonly name: string | null;
  readonly start: number;
}

type Step =
  | { readonly type: "begin"; readonly name: string | null }
  | { readonly type: "release" | "rollback-to"; readonly depth: number }
  | { readonly type: "commit" | "rollback" | "other" };

function stepOf({ verb, words }: Statement, levels: readonly Level[]): Step {
  const name = foldCase(words.at(-1) ?? "");
  const depth = levels.findLastIndex((level) => level.name === name);
  switch (verb) {
    case "BEGIN":
      return { type: "begin", name: null };
    case "SAVEPOINT":
      return { type: "begin", name };
    case "COMMIT":
    case "END":
      return { type: "commit" };
    case "RELEASE":
      return depth === 0 ? { type: "commit" } : { type: "release", depth };
    case "ROLLBACK":
      return words.some((word) => foldCase(word) === "to") ? { type: "rollback-to", depth } : { type: "rollback" };
    default:
      return { type: "other" };
  }
}

const isWrite = (statement: Statement): boolean => !isRead(statement) && stepOf(statement, []).type === "other";

/** Returns the effect of each statement that has a result. `isAtomic` says that the node has run them all as one transaction. */
export function effectsOf(
  statements: readonly Statement[],
  failures: readonly boolean[],
  isAtomic: boolean,
): readonly Effect[] {
  const effects: Effect[] = [];
  let levels: readonly Level[] = [];
  function undoFrom(start = effects.length): void {
    for (const [at, statement] of statements.entries())
      if (at >= start && effects[at] === "done" && isWrite(statement)) effects[at] = "undone";
  }
  for (const [at, statement] of statements.slice(0, failures.length).entries()) {
    const step = stepOf(statement, levels);
    effects.push(failures[at] ? "failed" : "done");
    if (step.type === "commit" || step.type === "rollback") {
      if (step.type === "rollback" || failures[at]) undoFrom(levels[0]?.start);
      levels = [];
    }
    if (failures[at]) continue;
    if (step.type === "begin") levels = [...levels, { name: step.name, start: at }];
    if (step.type === "release") levels = levels.slice(0, step.depth);
    if (step.type === "rollback-to") {
      undoFrom(levels[step.depth]?.start);
      levels = levels.slice(0, step.depth + 1);
    }
  }
  // A transaction that is still open ends with its request.
  undoFrom(isAtomic && failures.includes(true) ? 0 : levels[0]?.start);
  return effects;
}

const listedMax = 10;

/** Returns what a script with an error has changed, or null if the error says it all. */
export function remainsOf(statements: readonly Statement[], effects: readonly Effect[]): string | null {
  if (statements.length < 2 || !statements.some(isWrite)) return null;
  const numbers = statements.flatMap((statement, at) =>
    effects[at] === "done" && isWrite(statement) ? [`${at + 1}`] : [],
  );
  if (numbers.length === 0) return "None of the statements has changed anything.";
  if (numbers.length === 1) return `Statement ${numbers[0]} has taken effect nevertheless.`;
  if (numbers.length > listedMax) return `${numbers.length} statements have taken effect nevertheless.`;
  return `Statements ${new Intl.ListFormat("en").format(numbers)} have taken effect nevertheless.`;
}
