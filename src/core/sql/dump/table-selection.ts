import { done, failed, type Outcome, protocolTexts } from "../../base/mod.ts";
import { foldCase } from "../words/mod.ts";

/** A table or view that a client may ask for. */
export interface Selectable {
  readonly name: string;
  /** The virtual table that keeps its content in this table, if there is one. */
  readonly owner: string | undefined;
}

/** Returns an error for the first of the `wanted` names that would add nothing to a dump. As in SQLite, case doesn't count. */
export function checkSelection(wanted: readonly string[], objects: readonly Selectable[]): Outcome<null> {
  const byName = new Map(objects.map((object) => [foldCase(object.name), object]));
  const selected = new Set(wanted.map(foldCase));
  for (const name of wanted) {
    const refusal = `${protocolTexts.notDumped} ${JSON.stringify(name)}`;
    const found = byName.get(foldCase(name));
    if (found === undefined) return failed(`${refusal}: this database has no such table. Check its name, and db`);
    if (found.owner !== undefined && !selected.has(foldCase(found.owner)))
      return failed(`${refusal}: it is part of the virtual table ${JSON.stringify(found.owner)}, so name that one`);
  }
  return done(null);
}
