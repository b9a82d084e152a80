/** Decides what double quotes and `last_insert_rowid()` mean in a request. Only rqlite's routes keep all of SQLite's habits. */
import { beginsAsDump } from "../dump/mod.ts";
import type { HranaBody, ParsedBody } from "../request/mod.ts";
import type { StatementOptions } from "../results/mod.ts";
import { type ChangeCounters, callCounters, streamCounters } from "../sqlite/mod.ts";
import { endsAt, isOn, readStatement, readTransactionVerb, statementEnd, WordReader } from "../words/mod.ts";

/** Whether an unknown name in double quotes is an error. */
export function hasStrictNames(
  { hrana, hasHranaParts, statements }: Pick<ParsedBody, "hrana" | "hasHranaParts" | "statements">,
  { isStrict, outbox }: StatementOptions,
): boolean {
  if (outbox !== undefined || hasHranaParts === true) return true;
  return (hrana !== undefined || isStrict === true) && !opensAsDump(statements);
}

/** A dump turns foreign keys off and begins a transaction. So does `migrate` in libSQL's clients, in two statements of a batch. */
function opensAsDump(statements: ParsedBody["statements"]): boolean {
  const [first] = statements;
  if (first === undefined || !new WordReader(first.sql).take("pragma")) return false;
  const pragma = readStatement(first.sql);
  const foreignKeys = pragma.type === "pragma" && pragma.name === "foreign_keys" ? pragma.argument : null;
  if (foreignKeys !== null && isOn(foreignKeys)) return false;
  if (!endsAt(first.sql, statementEnd(first.sql, 0))) return beginsAsDump(first.sql);
  const [, second] = statements;
  return foreignKeys !== null && second !== undefined && readTransactionVerb(second.sql)?.type === "begin";
}

/** Returns the counters with which a request on a stream begins. */
export function countersOf({ form, stream: { counters } }: HranaBody): ChangeCounters {
  if (counters.lastInsertRowid !== 0n || counters.rowIdFailsIn !== undefined) return counters;
  return { ...counters, rowIdFailsIn: form === "single" ? "statements" : "writes" };
}

/** Returns the counters with which a request begins, or null for those that rqlite's clients share in the default database. */
export function initialCounters({ hrana }: ParsedBody, options: StatementOptions): ChangeCounters | null {
  if (hrana !== undefined) return countersOf(hrana);
  if (options.database !== undefined) return callCounters;
  // The counters that other users have left would tell a limited token about their writes.
  return options.tableRules === undefined ? null : streamCounters;
}
