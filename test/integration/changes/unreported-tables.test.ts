import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const schema = `CREATE TABLE plain(a); CREATE VIEW shown AS SELECT * FROM plain;
  CREATE VIRTUAL TABLE Docs USING fts5(a); CREATE VIRTUAL TABLE boxes USING rtree(id, a, b);
  CREATE INDEX by_a ON plain(a); CREATE TRIGGER plain AFTER INSERT ON plain BEGIN SELECT 1; END`;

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

test("a change stream that names a table whose changes are never reported is refused", async () => {
  const { db, named } = await start();
  const kinds = {
    DOCS: "a virtual table",
    boxes: "a virtual table",
    shown: "a view",
    by_a: "an index",
    docs_data: "the index of an FTS5 table",
    sqlite_master: "a system table",
    sqlite_sequence: "a system table",
  };
  for (const [name, kind] of Object.entries(kinds)) {
    const message = `${name} is ${kind}, whose changes are never reported`;
    for (const each of [db, named]) await expect(follow(each, ["plain", name])).rejects.toThrow(message);
    const response = await db.fetch(`http://localhost/db/changes?tables=${name}`);
    expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(message)]);
  }
});

test("a change stream may name future tables, and the shadow tables and statistics that are recorded", async () => {
  const { db, named } = await start();
  await follow(db);
  await follow(db, ["plain", "missing", "docs_content", "boxes_node", "boxes_data", "sqlite_stat1"]);
  await named.exec("DROP VIEW shown; CREATE TABLE shown(a)");
  await follow(named, ["shown"]);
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
