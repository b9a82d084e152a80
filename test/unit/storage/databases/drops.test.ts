import { beforeEach, expect, test } from "vitest";
import { nameHash, vacatedQuery } from "../../../../src/core/sql/request/mod.ts";
import { sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine } from "./databases-fixture.ts";

const instance = await sqlite();
let engine: DatabasesEngine;
beforeEach(() => {
  engine = new DatabasesEngine(instance);
  return () => engine.close();
});

const isVacated = (name: string): boolean => Number(engine.connection.firstColumn(vacatedQuery(name))[0]) > 0;

test("a drop and a rename record the name that they free, and nothing else does", () => {
  engine.create("dropped", "renamed", "limited");
  engine.command(
    { type: "drop", name: "dropped" },
    { type: "change", name: "renamed", newName: "other" },
    { type: "change", name: "limited", newName: "limited", limits: { timeoutMs: 5 } },
    { type: "change", name: "limited", newName: "other" },
    { type: "drop", name: "missing" },
    { type: "create", name: "dropped" },
  );
  engine.sweepAll();
  expect(["dropped", "renamed", "other", "limited", "missing"].filter(isVacated)).toEqual(["dropped", "renamed"]);
});

test("each database that had a name keeps its own row", () => {
  const identities = [1, 2].flatMap(() => {
    engine.create("shop");
    const found = engine.connection.firstColumn("SELECT settings ->> 'identity' FROM sqlite_databases");
    engine.command({ type: "drop", name: "shop" });
    return found;
  });
  expect(engine.connection.firstColumn("SELECT identity FROM sqlite_drops").toSorted()).toEqual(identities.toSorted());
});

test("the first drop in a catalog without the record creates it, and clients can't change it", () => {
  engine.create("shop");
  void engine.connection.runOnSchema("DELETE FROM sqlite_schema WHERE name = 'sqlite_drops'");
  engine.writer.close();
  expect(engine.values(undefined, "SELECT * FROM sqlite_drops")).toContain("no such table");
  engine.command({ type: "drop", name: "shop" });
  expect(engine.values(undefined, "DELETE FROM sqlite_drops")).toContain("may not be modified");
  expect(isVacated("shop")).toBe(true);
});

test("the hash of a name never changes", () => {
  // The published FNV-1a hash of "a" is af63dc4c8601ec8c.
  expect(nameHash("a")).toBe(Number(0xdc4c8601ec8cn ^ 0xaf63n));
});
