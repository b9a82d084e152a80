/** Checks the tables of docs/sql.md against a node. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/web/client.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";

const page = readFileSync(join(import.meta.dirname, "../../../docs/sql.md"), "utf8");

test("what docs/sql.md lists as missing fails with the error that it names", async () => {
  const { url } = await startNode(anyRuntime);
  const execute = (...statements: string[]): Promise<string> => post(url, "/db/request", statements);
  const [, version] = /runs SQLite ([\d.]+\d)/.exec(page) ?? [];
  expect(await execute("CREATE TABLE foo(a)", "SELECT sqlite_version()")).toContain(`[["${version}.`);
  const rows = [...page.slice(page.indexOf("## What is missing")).matchAll(/^\| `(.+?)`.*? \| `(.+?)` \|/gm)];
  expect(rows).not.toEqual([]);
  for (const [, sql = "", error = ""] of rows) expect(await execute(sql), sql).toContain(error);

  await execute("PRAGMA user_version = 3", "PRAGMA recursive_triggers = ON", "PRAGMA journal_mode = DELETE");
  expect(await execute("PRAGMA user_version", "PRAGMA recursive_triggers", "PRAGMA journal_mode")).toMatch(
    /\[\[3\]\].*\[\[0\]\].*\[\["wal"\]\]/,
  );
});

test.each([[[]], [["-fk"]]])("with the flags %j, foreign keys are enforced as docs/sql.md says", async (flags) => {
  const { url } = await startNode(anyRuntime, join(workspace(), "data"), flags);
  const [orphan, refusal] = ["INSERT INTO child VALUES(1)", "FOREIGN KEY constraint failed"];
  const schema = "CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(id REFERENCES parent)";
  const db = await open({ url, schema });
  onTestFinished(() => db.close());
  await expect(db.execute(orphan)).rejects.toThrow(refusal);
  const hrana = await fetch(`${url}/v1/execute`, { method: "POST", body: JSON.stringify({ stmt: { sql: orphan } }) });
  expect(await hrana.text()).toContain(refusal);
  expect(await post(url, "/db/execute", [orphan])).toContain(flags.length > 0 ? refusal : '"rows_affected":1');
});
