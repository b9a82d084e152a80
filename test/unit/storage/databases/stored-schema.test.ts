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
  const beforeBytes = process.memoryUsage().arrayBuffers;
  const copies = Array.from({ length: 20 }, () => new StoredSchema(pages, true));
  expect(process.memoryUsage().arrayBuffers - beforeBytes).toBeLessThan(10e6);
  expect(copies.some((copy) => copy.isIn(pages))).toBe(false);
  expect(new StoredSchema(pages).isIn(pages)).toBe(true);
  engine.close();
});
