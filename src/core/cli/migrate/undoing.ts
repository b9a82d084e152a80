/** Tells whether some SQL may undo other SQL, from what their statements add and remove. */
import { changesOf, isWrite, nameOf, statementRanges, tokensOf, wordOf } from "../../sql/words/mod.ts";

interface Effect {
  readonly type: "add" | "remove" | "overwrite";
  /** A table, index, view or trigger. */
  readonly object: string;
  /** The rows of a table, its indexes, a column, or a column's values. Absent for the whole object. */
  readonly part?: string;
}

const modifier = /^(?:if|not|exists|unique|virtual|column)$/;

export function mayUndo(later: string, earlier: string): boolean {
  const earlierEffects = effectsOf(earlier);
  return effectsOf(later).some((effect) =>
    earlierEffects.some((other) => areOpposed(effect, other) || discards(effect, other)),
  );
}

/** Returns whether the SQL adds something, and neither removes nor overwrites anything. */
export function onlyAdds(sql: string): boolean {
  const effects = effectsOf(sql);
  return effects.length > 0 && effects.every(({ type }) => type === "add");
}

/** Returns whether `later` removes the table, the rows or the column that hold the result of `earlier`. */
function discards(later: Effect, earlier: Effect): boolean {
  if (later.type !== "remove" || later.object !== earlier.object) return false;
  if (later.part === "rows") return earlier.type === "overwrite";
  return later.part === undefined || earlier.part === `values of ${later.part}`;
}

function areOpposed(a: Effect, b: Effect): boolean {
  const overlap = a.object === b.object && (a.part === undefined || b.part === undefined || a.part === b.part);
  return overlap && (a.type !== b.type || a.type === "overwrite");
}

/** Returns each effect once, because a step may have thousands of similar statements. */
function effectsOf(sql: string): readonly Effect[] {
  const statements = statementRanges(sql).map((range) => sql.slice(...range));
  const effects = statements.flatMap((statement) => schemaEffects(statement) ?? rowEffects(statement));
  return [...new Map(effects.map((effect) => [JSON.stringify(effect), effect])).values()];
}

function rowEffects(statement: string): readonly Effect[] {
  return changesOf(statement)
    .filter(isWrite)
    .map(({ type, table: object, column, replaces }): Effect => {
      if (type === "update") return { type: "overwrite", object, part: `values of column ${column}` };
      if (replaces) return { type: "overwrite", object, part: "rows" };
      return { type: type === "insert" ? "add" : "remove", object, part: "rows" };
    });
}

/** Returns null for a statement that doesn't change the schema. */
function schemaEffects(statement: string): readonly Effect[] | null {
  const [verb, kind, object = "", action, ...operands] = tokensOf(statement)
    .filter((token, at, all) => !modifier.test(wordOf(token)) && token.text !== "." && all[at + 1]?.text !== ".")
    .map(nameOf);
  if (verb === "create" && kind === "index")
    return [
      { type: "add", object },
      { type: "add", object: operands[0] ?? "", part: "indexes" },
    ];
  if (verb === "create") return [{ type: "add", object }];
  if (verb === "drop") return [{ type: "remove", object }];
  if (verb !== "alter") return null;
  const part = `column ${operands[0]}`;
  if (action !== "rename")
    return [{ type: action === "add" ? "add" : action === "drop" ? "remove" : "overwrite", object, part }];
  if (operands[0] === "to")
    return [
      { type: "remove", object },
      { type: "add", object: operands[1] ?? "" },
    ];
  return [
    { type: "remove", object, part },
    { type: "add", object, part: `column ${operands[2]}` },
  ];
}
