import { expect, onTestFinished, test } from "vitest";
import { type GoldenCase, goldenCases } from "../../../e2e/smoke/golden-cases.ts";
import { type Options, startSqlite, TestDatabase } from "./database.ts";

const sqlite = await startSqlite();

function optionsOf(path: string): Options {
  const parameters = new URLSearchParams(path.split("?")[1] ?? "");
  return {
    transaction: parameters.has("transaction"),
    associative: parameters.has("associative"),
    blobArray: parameters.has("blob_array"),
    pretty: parameters.has("pretty"),
    errors: undefined,
    dbTimeoutMs: parameters.has("db_timeout") ? 5000 : 0,
  };
}

function answer(database: TestDatabase, { path, body }: GoldenCase): string {
  const options = optionsOf(path);
  if (path.startsWith("/db/load")) return database.write("load", body ?? "", options);
  if (path.startsWith("/db/query")) return database.query(body ?? "", options);
  if (typeof body === "string" || body === null) throw new Error(`no such case: ${path}`);
  return path.startsWith("/db/execute") ? database.execute(body, options) : database.request(body, options);
}

// The HTTP layer rejects an empty `q` before the executor runs, so its own tests cover that case.
const here = ({ path }: GoldenCase): boolean => !path.endsWith("?q=");

test("the executor returns rqlite's responses for the golden cases", () => {
  const database = new TestDatabase(sqlite);
  onTestFinished(() => database.close());
  for (const golden of goldenCases.filter(here)) {
    const text = answer(database, golden);
    const expected = golden.answer;
    if (golden.status === 500) expect.soft(`${text}\n`, `case ${golden.name}`).toBe(`500 ${expected}`);
    else if (typeof expected === "string") expect.soft(text, `case ${golden.name}`).toBe(expected);
    else expect.soft(text, `case ${golden.name}`).toMatch(expected);
  }
});
