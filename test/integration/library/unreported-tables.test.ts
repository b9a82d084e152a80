import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const schema = `CREATE TABLE plain(a); CREATE VIEW shown AS SELECT * FROM plain;
  CREATE VIRTUAL TABLE Docs USING fts5(a); CREATE VIRTUAL TABLE boxes USING rtree(id, a, b)`;

async function start(options: { readonly cdcConfig?: string } = {}) {
  const warnings: string[] = [];
  const log = (line: string): void => {
    const warning = /warning: (.*), whose rows are never reported/.exec(line)?.[1];
    if (warning !== undefined) warnings.push(warning);
  };
  const db = await open({ memory: true, log, ...options });
  onTestFinished(() => db.close());
  await db.databases.create("named");
  const named = db.database("named");
  for (const each of [db, named]) await each.exec(schema);
  return { db, named, warnings };
}

async function follow(db: Pick<Database, "changes">, tables?: readonly string[]): Promise<void> {
  const events = db.changes({ tables })[Symbol.asyncIterator]();
  expect((await events.next()).value).toMatchObject({ type: "position" });
  await events.return?.();
}

test("a change stream may name virtual tables and views, and the node warns once of each", async () => {
  const { db, named, warnings } = await start();
  await follow(db);
  for (const name of ["docs", "DOCS"]) await follow(db, [name, "plain", "missing", "docs_content"]);
  const response = await db.fetch("http://localhost/db/changes?tables=boxes,shown");
  expect(response.status).toBe(200);
  await response.body?.cancel();
  await follow(named, ["docs"]);
  await expect
    .poll(() => warnings)
    .toEqual([
      'a change stream selects the virtual table "Docs"',
      'a change stream selects the view "shown"',
      'a change stream selects the virtual table "boxes"',
      'a change stream of database named selects the virtual table "Docs"',
    ]);
});

test("the node warns when a virtual table changes that the webhook's filter selects", async () => {
  const cdcConfig = JSON.stringify({ endpoint: "stdout", table_filter: "^(Docs|boxes|plain)$" });
  const { named, warnings } = await start({ cdcConfig });
  await named.exec("INSERT INTO docs VALUES('a'); INSERT INTO boxes VALUES(1, 2, 3)");
  await expect
    .poll(() => warnings)
    .toEqual([
      `the webhook's table_filter selects the virtual table "Docs"`,
      `the webhook's table_filter selects the virtual table "boxes"`,
    ]);
});
