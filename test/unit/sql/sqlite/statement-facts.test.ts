import { expect, test } from "vitest";
import { StatementFacts, traitsOf } from "../../../../src/core/sql/sqlite/statement-facts.ts";

test.each([
  ["a query", "other", true, {}, ["isReusable"]],
  ["a change of rows", "change", false, {}, ["isReusable"]],
  ["a change after WITH", "with", false, {}, ["isReusable"]],
  ["a schema change", "other", false, {}, ["changesSchema"]],
  ["a query of the schema", "other", true, { listedDatabases: new Set(["main"]) }, []],
  ["a query of an integrity check", "other", true, { checksIntegrity: true }, []],
  ["a PRAGMA that reads", "pragma", true, {}, []],
  ["a PRAGMA that sets", "pragma", true, { setsPragma: true }, ["outsideTransaction"]],
  ["BEGIN", "transaction", true, {}, ["outsideTransaction", "isReusable"]],
  ["VACUUM", "vacuum", false, {}, ["outsideTransaction"]],
  ["ATTACH", "attach", true, {}, ["outsideTransaction"]],
] as const)("the traits of %s follow from its kind and facts", (_, kind, isReadonly, found, expected) => {
  const traits = traitsOf(kind, isReadonly, { ...new StatementFacts(), ...found });
  expect(Object.entries(traits).flatMap(([name, holds]) => (holds ? name : []))).toEqual(expected);
});
