/** Looks in a database's schema for what some steps would have left there, as evidence of whether they have run. */
import { nameOf, quotedName, tokensOf, wordOf } from "../../sql/words/mod.ts";
import { type MigrationTarget, readRows } from "./target.ts";

/** "unknown" is the result for steps that only change rows, or only replace what exists. */
export type Traces = "found" | "missing" | "unknown";

/** These are keywords in the statements that `namesLeftBy` reads, or qualify a name. */
const fillers = ["if", "not", "exists", "unique", "virtual", "column", "main", "."];

/** Returns the objects that the SQL creates and keeps, and the columns that it adds as `table.column`. */
function namesLeftBy(scripts: readonly string[], kinds = ["table", "index", "view", "trigger"]): Set<string> {
  const tokens = scripts.flatMap((sql) => tokensOf(sql)).filter((token) => !fillers.includes(wordOf(token)));
  const left = new Set<string>();
  const dropped = new Set<string>();
  for (const [at, token] of tokens.entries()) {
    const verb = wordOf(token);
    if (!["create", "drop", "alter"].includes(verb)) continue;
    const [kind = "", name = "", action, column, newName = ""] = tokens.slice(at + 1, at + 6).map(nameOf);
    if (!kinds.includes(kind)) continue;
    if (verb === "create") left.add(name);
    else if (verb === "drop") {
      // A table that the steps have created stays theirs if they rebuild it.
      if (!left.delete(name)) dropped.add(name);
    } else if (action === "add") left.add(`${name}.${column}`);
    else if (column !== "to") left.delete(`${name}.${column}`);
    else if (left.delete(name) && !dropped.has(newName)) left.add(newName);
  }
  return left;
}

/** Returns SQL that drops the views which the scripts create. It adds no line, so a step can follow it and keep its line numbers. */
export const droppingViews = (scripts: readonly string[]): string =>
  [...namesLeftBy(scripts, ["view"])].map((name) => `DROP VIEW IF EXISTS ${quotedName(name)};`).join("");

// New steps often define an index, a view or a trigger again, so only tables and columns show that a step has run.
const namesQuery = `SELECT lower(name) AS name, type = 'table' AS isEvidence FROM sqlite_schema
  UNION ALL SELECT lower(s.name || '.' || c.name), 1 FROM sqlite_schema s, temp.pragma_table_xinfo(s.name) c
  WHERE s.type = 'table' AND s.rootpage`;

export async function readTraces(target: MigrationTarget, scripts: readonly string[]): Promise<Traces> {
  const left = namesLeftBy(scripts);
  const names = await readRows<{ name: string; isEvidence: number }>(target, namesQuery);
  const present = names.filter(({ name }) => left.has(name));
  if (present.some(({ isEvidence }) => isEvidence)) return "found";
  return present.length < left.size ? "missing" : "unknown";
}
