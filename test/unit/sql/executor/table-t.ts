import { onTestFinished } from "vitest";
import type { Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { TestDatabase } from "./database.ts";

/** Returns a database with a table `t`, for one test. */
export function openTableT(
  sqlite: Sqlite,
  foreignKeys: boolean,
  statements: readonly string[],
  resultBytesMax?: number,
): TestDatabase {
  const made = new TestDatabase(sqlite, foreignKeys, undefined, resultBytesMax);
  onTestFinished(() => made.close());
  made.execute(["CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE)", ...statements]);
  return made;
}

/** Returns the first row of a query; by default the IDs in `t`. */
export const rows = (made: TestDatabase, sql = "SELECT group_concat(id) FROM t"): string =>
  /"values":\[\[(.*)\]\]/.exec(made.query([sql]))?.[1] ?? "nothing";

// Expected entries of responses.
export const entries = (...list: readonly string[]): string => `{"results":[${list.join(",")}]}`;
export const inserted = (id: number): string => `{"last_insert_id":${id},"rows_affected":1}`;
export const duplicate = '{"error":"UNIQUE constraint failed: t.id"}';
export const failed = (error: string): string => `{"results":[],"error":"${error}"}`;
