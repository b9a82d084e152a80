/**
 * `PRAGMA case_sensitive_like` registers a new LIKE function on the connection. Two of its side effects would outlast the client's request:
 *
 * - The new function is not deterministic, even after `OFF`. A schema with LIKE in an index or a generated column is then "malformed".
 * - While a statement is running, the registration silently fails, but SQLite still flags the function that it finds as case-sensitive.
 *   That can be the built-in one of all connections, whose searches in indexes then miss rows.
 */
import type { Heap } from "../bindings/mod.ts";

export const likePragma = "case_sensitive_like";

/** Offsets in SQLite's private structures `sqlite3`, `HashElem` and `FuncDef`. The tests fail if a new SQLite moves them. */
const inConnection = { functions: 448 } as const;
const inEntry = { next: 0, definition: 8, name: 12 } as const;
const inDefinition = { flags: 4, next: 12 } as const;
const deterministicFlag = 0x800;

/** Returns false while a statement is running. An R-Tree keeps one running from a write until the end of the transaction. */
export function canRegisterLike({ exports }: Heap, database: number): boolean {
  let statement = exports.sqlite3_next_stmt(database, 0);
  while (statement !== 0 && exports.sqlite3_stmt_busy(statement) === 0)
    statement = exports.sqlite3_next_stmt(database, statement);
  return statement === 0;
}

/** Call after the PRAGMA was turned off, when the connection's LIKE gives the same results as the built-in one. */
export function markLikeDeterministic(heap: Heap, database: number): void {
  let entry = heap.word(database + inConnection.functions);
  while (entry !== 0 && heap.string(heap.word(entry + inEntry.name)) !== "like")
    entry = heap.word(entry + inEntry.next);
  // There is a definition for each number of arguments.
  let definition = entry === 0 ? 0 : heap.word(entry + inEntry.definition);
  for (; definition !== 0; definition = heap.word(definition + inDefinition.next)) {
    const flags = definition + inDefinition.flags;
    heap.setWord(flags, heap.word(flags) | deterministicFlag);
  }
}
