/**
 * The deliberate differences between quolite and plain SQLite. Any other one is a bug. The code below removes some from the answers, and
 * `Rules` in plain-sqlite.ts and own-transaction.ts add quolite's stricter rules to plain SQLite. Histories avoid the following ones:
 *
 * - Settings end with their request or stream, and a transaction that a request leaves open is rolled back.
 * - Only streams and open transactions have temporary objects, and only named databases can be attached.
 * - `PRAGMA foreign_keys=OFF` also works inside a transaction, and PRAGMAs that tune files and caches have no effect.
 * - As in rqlite, `/db/execute` returns no rows for a query, and a string of several reads runs only its last. A query whose rows nobody
 *   gets stops at the first.
 * - All clients of rqlite's API share their counters, so these are read only after a write of the same request. `total_changes()` may
 *   leave out FTS5's own writes, and after a VACUUM, `last_insert_rowid()` also counts quolite's hidden tables.
 * - A change stream reports a schema change without the settings under which it ran, such as `legacy_alter_table`.
 * - SQLite ends a `defer_foreign_keys` outside a transaction when it parses the schema, which our connections do at other times. It
 *   is reliable only right before a BEGIN, or after one.
 * - As in SQLite, the connection that drops `sqlite_stat1` keeps planning with those statistics, but here it also serves other clients.
 * - As in SQLite, a temporary view of `*` keeps its columns after the same connection has recreated its table. That lasts until the schema
 *   is parsed again, which our connections do at other times.
 * - `PRAGMA case_sensitive_like` is ignored while a statement is running, where SQLite would damage its built-in LIKE. `PlainConnection`
 *   leaves the PRAGMA out there too.
 * - After a rollback over a failed ALTER TABLE and a write to an R-Tree, SQLite can fail to open a virtual table with `SQLITE_SCHEMA`.
 *   `PlainConnection` then parses the schema again, and repeats the statement.
 * - ANALYZE raises `schema_version`.
 * - A transaction without the write lock can conflict, also with the sweeps of named databases.
 * - If such a transaction has changed no row, it commits nothing, so its skipped rows don't raise an AUTOINCREMENT counter.
 * - With reserved row IDs, a skipped row can leave its ID unused, and the ID of a deleted last row may not be given again.
 */
import type { Answer, Expected } from "./answer.ts";
import { countersQuery, schemaQuery, vectorSearch } from "./statements.ts";
import type { Feature } from "./step.ts";

/** Plain SQLite has no vector search. Its index is an ordinary one on a stub, and the search asks for more neighbours than there are rows. */
export const inPlainDialect = (sql: string): string =>
  sql === vectorSearch ? "SELECT id FROM e INDEXED BY near WHERE v IS NOT NULL" : sql;

export const lacksValue = "a value is missing";
export const lacksInsert = "nothing was inserted";
export const hasChildRows = "child rows would be lost";

/** Replaces each of quolite's messages that `pattern` matches by the one that `PlainConnection` has for this rule. */
const refusal = (reason: string, pattern: RegExp, message: string): Difference => ({
  reason,
  appliesTo: (_, { error = "" }) => pattern.test(error),
  mask: (answer) => (pattern.test(answer.error ?? "") ? { error: answer.error?.replace(pattern, message) } : answer),
});

interface Difference {
  readonly reason: string;
  readonly feature?: Feature;
  appliesTo(sql: string, ours: Answer): boolean;
  /** Removes the difference from the answer of either side. */
  mask(answer: Answer): Answer;
}

const differences: readonly Difference[] = [
  refusal("A missing value is an error.", /^(?:not enough args.*|the statement got 0 instead of 1 values)/, lacksValue),
  refusal("An unknown name in double quotes gets advice.", /^(no such column: )"(\w+)" - should.*/, "$1$2"),
  refusal("`last_insert_rowid()` needs an insert.", /^last_insert_rowid\(\).*/, lacksInsert),
  refusal("`strict` protects child rows from a DROP TABLE.", /^dropping .*PRAGMA foreign_keys=OFF.*/, hasChildRows),
  {
    reason: "A vector search has its own message for a missing index.",
    appliesTo: (sql) => sql === vectorSearch,
    mask: (answer) => (/^no such |vector index/.test(answer.error ?? "") ? { error: "no index" } : answer),
  },
  {
    reason: "quolite adds the column's type to the definition of a vector index.",
    appliesTo: (sql) => sql.startsWith(schemaQuery),
    mask: (answer) => JSON.parse(JSON.stringify(answer).replace(/, ?'column=F32_BLOB\(2\)'/, "")),
  },
  {
    reason: "As in rqlite, a request that writes returns no rows for the EXPLAIN of a write.",
    appliesTo: (sql, { columns }) => sql.startsWith("EXPLAIN") && columns === undefined,
    mask: ({ error }) => ({ error }),
  },
  {
    reason: "Parallel transactions reserve row IDs, which leaves gaps. Their seeds choose each `id` themselves.",
    feature: "parallel transactions",
    appliesTo: () => true,
    mask: (answer) => ({ ...answer, lastId: undefined }),
  },
  {
    reason: "The same holds for the last row ID in SQL.",
    feature: "parallel transactions",
    appliesTo: (sql) => sql === countersQuery,
    mask: (answer) => ({ ...answer, rows: answer.rows?.map(([changes]) => [changes]) }),
  },
  {
    reason: "Maintenance analyzes tables by itself. Its seeds have no ANALYZE of their own.",
    feature: "maintenance",
    appliesTo: (sql) => sql === schemaQuery,
    mask: (answer) => ({ ...answer, rows: answer.rows?.filter(([, name]) => name !== "sqlite_stat1") }),
  },
  {
    reason: "A query plan's numbers are addresses and costs in the bytecode, which change with the pre-update hook.",
    appliesTo: (sql) => sql.startsWith("EXPLAIN"),
    mask: (answer) => ({ ...answer, rows: answer.rows?.map((row) => row.slice(-1)) }),
  },
];

/** Returns a function that removes the deliberate differences from both answers to a statement. */
export function maskFor(sql: string, ours: Answer, features: readonly Feature[]): Difference["mask"] {
  const due = differences.filter(
    ({ feature, appliesTo }) => (!feature || features.includes(feature)) && appliesTo(sql, ours),
  );
  return (answer) => due.reduce((masked, { mask }) => mask(masked), answer);
}

/** As in rqlite, a request with `transaction` goes on after an error if it has no writes. The comparison leaves out its later statements. */
export const goesOnAfterErrors = (sqls: readonly string[]): boolean =>
  sqls.every((sql) => /^(?:SELECT|EXPLAIN|PRAGMA|SAVEPOINT|RELEASE|ROLLBACK|REINDEX)/.test(sql));

/** A load skips the DROP of a missing `sqlite_stat1`, because dumps contain it. So histories send such a script to other routes. */
export const dropsStatistics = (sqls: readonly string[]): boolean => sqls.includes("DROP TABLE sqlite_stat1");

/** Whether a transaction may have changed nothing but AUTOINCREMENT counters. Without the write lock, histories roll it back. */
export const onlySkipsRows = (answers: readonly Expected[]): boolean =>
  answers.some(({ sql, changes }) => changes === 0 && /^INSERT (?:OR \w+ )?INTO t\d/.test(sql)) &&
  answers.every(({ changes = 0 }) => changes === 0);

/** Tables whose rows a change stream doesn't report: virtual ones, their shadow tables, and SQLite's own. */
export const isUnreported = (table: string): boolean => /^(?:[fr]$|[fr]_|sqlite_)/.test(table);

/** The layout of an index in FTS5 or R-Tree depends on which writes shared a commit, so only searches and `integrity_check` compare it. */
export const isShadowTable = (table: string): boolean => /^[fr]_/.test(table);

/** A change stream doesn't report that ANALYZE has created the table of statistics, so a subscriber may have none to drop. */
export const asReplayed = (sql: string): string =>
  sql.replace("DROP TABLE sqlite_stat1", "DROP TABLE IF EXISTS sqlite_stat1");
