/** Tells whether some SQL may undo other SQL, from what their statements add and remove. */
import { changesOf, firstWord, isWrite, nameOf, statementRanges, tokensOf, wordOf } from "../../sql/words/mod.ts";

interface Effect {
  readonly type: "add" | "remove" | "overwrite";
  /** A table, index, view or trigger. */
  readonly object: string;
  /** The rows of a table, its indexes, a column, or a column's values. Absent for the whole object. */
  readonly part?: string;
}

interface Statement {
  readonly verb: string;
  readonly effects: readonly Effect[];
  /** All of its tokens, without quotes. */
  readonly names: readonly string[];
  /** The keys of what it renames, or reads in order to write to another table. */
  readonly sources: readonly string[];
  /** The values by which its WHERE picks rows. */
  readonly picks: readonly string[];
}

const modifier = /^(?:if|not|exists|unique|virtual|column)$/;

/** Errs on the side of yes. It decides where files are cut, so its answers must not change. */
export function mayUndo(later: string, earlier: string): boolean {
  const earlierEffects = effectsOf(earlier);
  return effectsOf(later).some((effect) =>
    earlierEffects.some((other) => areOpposed(effect, other) || discards(effect, other)),
  );
}

/**
 * Returns whether `later` takes back a change of `earlier`. Removing a scratch table doesn't, because its rows live on. A forward step may
 * also delete other rows, or create anew what it has dropped, so these only count under a heading.
 */
export function undoes(later: readonly Statement[], earlier: readonly Statement[], isUnderHeading: boolean): boolean {
  const known = new Set(earlier.flatMap(({ names }) => names));
  const isSuspect = ({ verb, picks }: Statement): boolean =>
    (isUnderHeading && verb !== "update") || (!/create|insert/.test(verb) && picks.every((value) => known.has(value)));
  const sources = new Set((isUnderHeading ? later : [...earlier, ...later]).flatMap((one) => one.sources));
  const lastTypes = new Map(later.flatMap(({ effects }) => effects).map((effect) => [keyOf(effect), effect.type]));
  const isScratch = (key: string): boolean => sources.has(key) && lastTypes.get(key) === "remove";
  const suspects = distinctEffects(later.filter(isSuspect)).filter((effect) => !isScratch(keyOf(effect)));
  const reverses = (a: Effect, b: Effect): boolean =>
    (a.part === b.part && areOpposed(a, b)) || (isUnderHeading && discards(a, b) && !sources.has(a.object));

  // A rebuild undoes the addition of a column by leaving it out, and its removal by naming it.
  const columns = new Set(later.flatMap(({ names }) => names.map((name) => `column ${name}`)));
  const isUndoneByRebuild = ({ type, object, part = "" }: Effect): boolean =>
    lastTypes.get(object) === "add" && part.startsWith("column ") && type === (columns.has(part) ? "remove" : "add");

  const done = distinctEffects(earlier.filter(({ verb }) => isUnderHeading || verb !== "drop"));
  return done.some((effect) => isUndoneByRebuild(effect) || suspects.some((other) => reverses(other, effect)));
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

const keyOf = ({ object, part }: Effect): string => (part === undefined ? object : `${object} ${part}`);
const effectsOf = (sql: string): readonly Effect[] => distinctEffects(statementsOf(sql));

/** Returns each effect once, because a step may have thousands of similar statements. */
function distinctEffects(statements: readonly Statement[]): readonly Effect[] {
  const effects = statements.flatMap((statement) => statement.effects);
  return [...new Map(effects.map((effect) => [`${effect.type} ${keyOf(effect)}`, effect])).values()];
}

export function statementsOf(sql: string): readonly Statement[] {
  return statementRanges(sql).map((range) => {
    const text = sql.slice(...range);
    const verb = firstWord(text);
    const effects = schemaEffects(text) ?? rowEffects(text);
    const tokens = tokensOf(text);
    const names = tokens.map(nameOf);
    const where = tokens.findIndex((token) => wordOf(token) === "where");
    const isPick = (at: number): boolean => /^[^<>!]* =$|^in \($/.test(`${names[at - 2]} ${names[at - 1]}`);
    const picks = tokens.filter(({ type }, at) => where >= 0 && at > where && /string|number/.test(type) && isPick(at));
    return {
      verb,
      effects,
      names,
      sources: verb === "create" ? [] : sourcesOf(effects, names),
      picks: picks.map(nameOf),
    };
  });
}

function sourcesOf([first, second]: readonly Effect[], names: readonly string[]): readonly string[] {
  if (first === undefined) return [];
  if (first.type === "remove" && second?.type === "add") return [keyOf(first)];
  return names.filter((name, at) => /^(?:from|join)$/.test(names[at - 1] ?? "") && name !== first.object);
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
