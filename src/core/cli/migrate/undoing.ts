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
  /** The keys of what it renames, or copies from. */
  readonly sources: readonly string[];
  /** The tables that it reads only in its WHERE. */
  readonly filters: readonly string[];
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
 * Returns whether `later` takes back a change of `earlier`. Updating other rows doesn't, nor does removing a scratch object. A forward step
 * may create again an index, a view or a trigger that it has dropped, and a table after IF EXISTS or in a rebuild. Under a heading, the same SQL
 * restores them.
 */
export function undoes(later: readonly Statement[], earlier: readonly Statement[], isUnderHeading: boolean): boolean {
  const all = [...earlier, ...later];
  const known = new Set(earlier.flatMap(({ names }) => names));
  const lastTypes = new Map(later.flatMap(({ effects }) => effects).map((effect) => [keyOf(effect), effect.type]));
  const isGone = (key: string): boolean => lastTypes.get(key) === "remove";
  const carriers = rebuildCarriers(all).filter(isGone);
  const scratch = new Set([...carriers, ...helpersOf(later, earlier).filter(isGone)]);
  const suspects = distinctEffects(
    later.filter(({ verb, picks }) => verb !== "update" || picks.every((value) => known.has(value))),
  ).filter((effect) => !scratch.has(keyOf(effect)));

  const isRebuild = carriers.length > 0 && !isUnderHeading;
  const isRedefinition = ({ verb, names: [, kind, next] }: Statement): boolean =>
    verb === "drop" && (kind !== "table" || next === "if") && !isUnderHeading;
  const done = distinctEffects(earlier.filter((statement) => !isRedefinition(statement))).filter(
    ({ type, part }) => !(isRebuild && type === "remove" && !part),
  );
  const isReversed = (effect: Effect): boolean =>
    suspects.some((other) => other.part === effect.part && areOpposed(other, effect));

  // A rebuild undoes the addition of a column by leaving it out, and its removal by naming it.
  const columns = new Set(later.flatMap(({ names }) => names.map((name) => `column ${name}`)));
  const isUndoneByRebuild = ({ type, object, part = "" }: Effect): boolean =>
    lastTypes.get(object) === "add" && part.startsWith("column ") && type === (columns.has(part) ? "remove" : "add");

  // Dropping a table loses only the changes since it was last copied.
  const copiedAt = new Map(all.flatMap(({ sources }, at) => sources.map((source) => [source, at])));
  const uncopied = earlier.filter(({ effects }, at) => effects.some((one) => at > (copiedAt.get(one.object) ?? -1)));
  const isLost = (effect: Effect): boolean =>
    effect.part !== undefined && suspects.some((other) => other.part !== "rows" && discards(other, effect));

  return done.some(isReversed) || done.some(isUndoneByRebuild) || distinctEffects(uncopied).some(isLost);
}

/** Returns whether `later` removes an object or a column that `earlier` has added, and no other statement uses it. Dropping or emptying is no use. */
export function dropsUnused(later: readonly Statement[], earlier: readonly Statement[]): boolean {
  const added = new Set(distinctEffects(earlier).flatMap((effect) => (effect.type === "add" ? keyOf(effect) : [])));
  const isUse = ({ verb, names }: Statement): boolean =>
    verb === "delete" ? names.includes("where") : verb !== "alter" && verb !== "drop";
  const used = new Set(later.filter(isUse).flatMap(({ names }) => names));
  return distinctEffects(later).some((effect) => {
    if (effect.type !== "remove" || effect.part === "rows" || !added.has(keyOf(effect))) return false;
    return !used.has(effect.part?.slice("column ".length) ?? effect.object);
  });
}

/** Returns the tables that take over the rows of a table, and hand them back after it has been replaced with a new one. */
function rebuildCarriers(statements: readonly Statement[]): readonly string[] {
  const objectsOf = (wanted: string): ReadonlySet<string | undefined> =>
    new Set(statements.filter(({ verb }) => verb === wanted).map(({ effects }) => effects[0]?.object));
  const created = objectsOf("create");
  const dropped = objectsOf("drop");
  const moves = statements.flatMap(({ sources, effects }) =>
    sources.map((from) => ({ from, to: effects.at(-1)?.object ?? "" })),
  );
  const routes = new Set(moves.map(({ from, to }) => `${from} ${to}`));
  const isReplaced = (table: string, carrier: string): boolean =>
    created.has(table) || (created.has(carrier) && dropped.has(table));
  return moves.filter(({ from, to }) => routes.has(`${to} ${from}`) && isReplaced(to, from)).map(({ from }) => from);
}

/** Returns the keys of what `later` renames, and of the tables and indexes that it only uses to find rows before it drops them. */
function helpersOf(later: readonly Statement[], earlier: readonly Statement[]): readonly string[] {
  const indexes = earlier.map(({ effects }) => effects).filter(([, second]) => second?.part === "indexes");
  const tableOfIndex = new Map(indexes.map(([index, table]) => [index?.object, table?.object]));
  const copied = new Set(later.flatMap(({ sources }) => sources));
  const helpers = later.flatMap(({ filters }) => filters).filter((table) => !copied.has(table));
  const searched = new Set<string | undefined>();
  for (const { verb, effects, sources } of later) {
    const object = effects[0]?.object ?? "";
    if (verb === "alter") helpers.push(...sources);
    else if (verb === "update" || verb === "delete") searched.add(object);
    else if (searched.has(tableOfIndex.get(object))) helpers.push(object);
  }
  return helpers;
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
    const [first, second] = effects;
    const tablesIn = (some: readonly string[]): readonly string[] =>
      some.filter((name, at) => first && name !== first.object && /^(?:from|join)$/.test(some[at - 1] ?? ""));
    const isRename = first?.type === "remove" && second?.type === "add";
    // Views and triggers read nothing when they are created.
    const read = verb === "create" && names[1] !== "table" ? [] : names;
    const sources = isRename ? [keyOf(first)] : tablesIn(where < 0 ? read : read.slice(0, where));
    const filters = tablesIn(read).filter((table) => !sources.includes(table));
    return { verb, effects, names, sources, filters, picks: picks.map(nameOf) };
  });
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
