/**
 * The option `schema` at the level `none`. The script is a write, and so needs the leader, but an application must be able to start
 * without one. So the script is skipped if the copy shows that it has run before: everything that it creates exists.
 */
import { foldCase, nameOf, statementRanges, tokensOf, wordOf } from "../sql/words/mod.ts";
import { failure, hasCode } from "./calls/mod.ts";

const creation = /^create (?:unique |virtual )?(?:table|index|view|trigger)( if not exists)?(?: main \.)?/;

/** Returns the object that a statement creates, or null. */
function creationOf(statement: string): { readonly name: string; readonly isConditional: boolean } | null {
  const tokens = tokensOf(statement);
  const [head, condition] = creation.exec(tokens.map(wordOf).join(" ")) ?? [];
  if (head === undefined) return null;
  return { name: nameOf(tokens[head.split(" ").length]), isConditional: condition !== undefined };
}

/** Calls `run` unless the script would change nothing. `existing` has the names of the objects in the copy. */
export async function ensureSchema(
  schema: string,
  existing: readonly string[],
  run: () => Promise<void>,
): Promise<void> {
  const names = new Set(existing.map(foldCase));
  const creations = statementRanges(schema).map((range) => creationOf(schema.slice(...range)));
  const missing = creations.find((created) => created !== null && !names.has(created.name));
  if (!missing && creations.every((created) => created?.isConditional)) return;
  try {
    await run();
  } catch (error) {
    // A script that creates nothing leaves no sign of having run.
    if (!hasCode(error, "UNAVAILABLE") || creations.every((created) => created === null)) throw error;
    if (missing) throw failure("UNAVAILABLE", `the schema needs a leader to create ${missing.name}`);
  }
}
