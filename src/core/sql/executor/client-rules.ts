/** Decides what double quotes and `last_insert_rowid()` mean in a request. Only rqlite's routes keep all of SQLite's habits. */
import { beginsAsDump } from "../dump/mod.ts";
import type { HranaBody, ParsedBody } from "../request/mod.ts";
import type { StatementOptions } from "../results/mod.ts";
import { type ChangeCounters, callCounters, streamCounters } from "../sqlite/mod.ts";
import { isOn, readStatement, statementEnd, WordReader } from "../words/mod.ts";

const searchWords = ["select", "where", "set"];

/** Whether an unknown name in double quotes is an error. */
export function hasStrictNames(
  { hrana, hasHranaParts, statements }: Pick<ParsedBody, "hrana" | "hasHranaParts" | "statements">,
  { target, once }: StatementOptions,
): boolean {
  if (once.outbox !== undefined || hasHranaParts === true) return true;
  if (hrana === undefined && !target.isStrict) return false;
  const [first, second] = statements;
  if (first === undefined || !turnsForeignKeysOff(first.sql)) return true;
  if (hrana !== undefined && second !== undefined && beginsLibsqlMigration(second.sql)) return false;
  // The console sends a dump as a list of statements.
  const begins = beginsAsDump(first.sql) || (second !== undefined && new WordReader(second.sql).take("begin"));
  return !begins || searchesRows(statements);
}

function turnsForeignKeysOff(sql: Uint8Array): boolean {
  const words = new WordReader(sql).take("pragma") ? readStatement(sql) : null;
  return words?.type === "pragma" && words.name === "foreign_keys" && !isOn(words.argument ?? "on");
}

/** `migrate` in libSQL's clients follows its PRAGMA with these two words. */
function beginsLibsqlMigration(sql: Uint8Array): boolean {
  const words = new WordReader(sql);
  return words.take("begin") && words.take("deferred");
}

/** An application's script may begin as a dump does. But apart from its definitions, a dump neither looks for rows nor updates them. */
function searchesRows(statements: ParsedBody["statements"]): boolean {
  for (const { sql } of statements) {
    for (let at = 0; at < sql.length; at = statementEnd(sql, at)) {
      const words = new WordReader(sql, at);
      if (words.take("create")) continue;
      for (; !words.isAtEnd; words.skip()) if (words.takeOneOf(searchWords) !== null) return true;
    }
  }
  return false;
}

/** Returns the counters with which a request on a stream begins. */
export function countersOf({ form, stream: { counters } }: HranaBody): ChangeCounters {
  if (counters.lastInsertRowid !== 0n || counters.rowIdFailsIn !== undefined) return counters;
  return { ...counters, rowIdFailsIn: form === "single" ? "statements" : "writes" };
}

/** Returns the counters with which a request begins, or null for those that rqlite's clients share in the default database. */
export function initialCounters({ hrana }: ParsedBody, options: StatementOptions): ChangeCounters | null {
  if (hrana !== undefined) return countersOf(hrana);
  if (options.target.database !== undefined) return callCounters;
  // The counters that other users have left would tell a limited token about their writes.
  return options.target.tableRules === undefined ? null : streamCounters;
}
