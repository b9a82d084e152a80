import { expect, test } from "vitest";
import { leaseId, type TableRules } from "../../../../src/core/base/mod.ts";
import type { CallArguments } from "../../../../src/core/peers/wire/mod.ts";
import { isAllowed } from "../../../../src/core/server/handlers/peer-service.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { type DatabaseChoice, optionsOf } from "../../../../src/core/sql/results/mod.ts";

const statements = (choice: DatabaseChoice): CallArguments["statements"] => ({
  kind: kinds.execute.json,
  write: null,
  requestOptions: {
    ...{ timeoutMs: 1, level: "weak", freshnessMs: 0, freshnessStrict: false, linearizableTimeoutMs: 1 },
    options: optionsOf({ ...choice }),
  },
});

test("the leader allows a database-bound user's forwarded calls only if they are confined to that database", () => {
  const own = { database: "acme", isConfined: true };
  expect(isAllowed({ database: "acme" }, "statements", statements(own))).toBe(true);
  for (const other of [{}, { ...own, database: "zeta" }, { ...own, isConfined: false }])
    expect(isAllowed({ database: "acme" }, "statements", statements(other))).toBe(false);
  expect(isAllowed({ database: "acme" }, "databases", { ...statements(own), kind: kinds.catalog })).toBe(false);
  expect(
    isAllowed({ database: "acme" }, "backup", { format: "binary", vacuum: false, tables: [], noleader: false }),
  ).toBe(false);
  expect(isAllowed({ database: "acme" }, "load", {})).toBe(false);
  expect(isAllowed({ database: "acme" }, "remove", { id: "n1" })).toBe(false);
});

const tableRules = '{"t":["insert"]}' as TableRules;

test("the leader allows a token with table rules only the calls that enforce them", () => {
  const args = statements({});
  for (const name of ["restricted", "statements", "pipeline", "databases", "once"] as const) {
    expect(isAllowed({ tableRules }, name, args)).toBe(true);
    expect(isAllowed({ tableRules, database: "acme" }, name, args)).toBe(false);
    for (const kind of [kinds.load.text, kinds.catalog])
      expect(isAllowed({ tableRules }, name, { ...args, kind })).toBe(false);
  }
  expect(isAllowed({ tableRules }, "import", args)).toBe(false);
  expect(isAllowed({ tableRules }, "load", {})).toBe(false);
  expect(isAllowed({ tableRules }, "lease", { step: "release", id: leaseId(1), waitMs: 0 })).toBe(false);
});

test("a leader that finds no table rules refuses a request for which the follower has found some", () => {
  const args = statements({ database: "acme", isConfined: true });
  expect(isAllowed("allow", "restricted", args)).toBe(false);
  expect(isAllowed({ database: "acme" }, "restricted", args)).toBe(false);
});
