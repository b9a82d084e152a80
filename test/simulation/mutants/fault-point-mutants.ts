import type { Mutant } from "./mutant.ts";

/** Searches every point of the series that have these words in their names. */
const atEveryPointOf = (words: string) =>
  ({ where: { voters: null, replicas: null, faultPoints: { words, pointsEach: null } }, seedsMax: 16 }) as const;

export const faultPointMutants: readonly Mutant[] = [
  {
    name: "failed-release-ignored",
    about:
      "a tenant over its quota is told that its write has succeeded, although FTS5's flush has rolled back the group",
    file: "src/core/sql/executor/scope.ts",
    from: 'else this.#require(context.runWatched("RELEASE quolite_request"));',
    to: 'else if (!context.runWatched("RELEASE quolite_request").ok) this.connection.transientErrors.reported();',
    ...atEveryPointOf("execute as a transaction, quota"),
  },
  {
    name: "own-sql-swallows-quota",
    about:
      "a parallel transaction commits only its second half, because the read of max(rowid) has rolled back the first",
    file: "src/core/sql/sqlite/transient-errors.ts",
    from: "if (isWatched && isTransientCode(error.code))",
    to: "if (isWatched && isTransientCode(error.code) && error.code !== ResultCode.full)",
    ...atEveryPointOf("parallel / inserts, quota"),
  },
  {
    name: "stream-goes-on-in-autocommit",
    about: "after a timeout, the rest of a libSQL transaction is committed statement by statement",
    file: "src/core/sql/executor/scope.ts",
    from: 'connection.mustRun("BEGIN");',
    to: 'if (isInterrupt(error)) return;\n    connection.mustRun("BEGIN");',
    ...atEveryPointOf("libSQL transaction, time limit"),
  },
  {
    name: "committed-statement-interrupted",
    about: "a write that reports a timeout is committed",
    file: "src/core/sql/sqlite/connection.ts",
    from: "return this.stepping !== null &&",
    to: "return this.stepping !== null && this.stepping.pointer < 0 &&",
    ...atEveryPointOf("execute with db_timeout, time limit"),
  },
  {
    name: "timeout-undoes-earlier-statements",
    about: "the node's or the database's time limit also undoes the statements that had ended in time",
    file: "src/core/storage/writer/job-runner.ts",
    from: "if (count > 0 &&",
    to: "if (count < 0 &&",
    ...atEveryPointOf("execute / rows, time limit"),
  },
  {
    name: "sqlite-swallows-quota",
    about: "a write is acknowledged although SQLite has rolled it back while it read its statistics",
    file: "src/core/sql/bindings/vfs.ts",
    from: "if (code === ResultCode.full) this.#heap.running?.noteFullFile();",
    to: "",
    ...atEveryPointOf("execute as a transaction / returning, quota"),
  },
  {
    name: "unfinished-rollback-logged",
    about: "on a full disk, the writer keeps a journal that SQLite later plays back over newer writes",
    file: "src/core/storage/files/entry-appender.ts",
    from: "if (store.hasMetFullDisk)",
    to: "if (store.hasMetFullDisk && store.pageCount > store.pagesBefore)",
    ...atEveryPointOf("inline writes, default database, lasting full disk"),
  },
];
