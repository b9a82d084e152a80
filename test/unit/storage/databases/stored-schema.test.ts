import { expect, test } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { DatabasePages, DatabaseRows, StoredSchema } from "../../../../src/core/storage/databases/mod.ts";

import { sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine } from "./databases-fixture.ts";

const instance = await sqlite();

test("a node with little memory does not cache a copy of a named database's multi-megabyte schema", () => {
  const engine = new DatabasesEngine(instance);
  engine.create("acme");
  engine.in("acme", ...Array.from("abc", (name) => `CREATE VIEW ${name} AS SELECT '${"x".repeat(900_000)}'`));
  const rows = new DatabaseRows(engine.connection);
  const pages = new DatabasePages(rows, present(rows.find("acme"), "the database exists"));
  const copy = new StoredSchema(pages, true);
  expect([copy.pages.size, copy.isIn(pages)]).toEqual([0, false]);
  expect(new StoredSchema(pages).isIn(pages)).toBe(true);
  engine.close();
});
