import { expect, test } from "vitest";
import type { CallArguments } from "../../../../src/core/peers/wire/mod.ts";
import { isAllowed } from "../../../../src/core/server/handlers/peer-service.ts";
import { type DatabaseChoice, plainOptions } from "../../../../src/core/sql/results/mod.ts";

const statements = (choice: DatabaseChoice): CallArguments["statements"] => ({
  endpoint: "execute",
  format: "json",
  write: null,
  requestOptions: {
    ...{ timeoutMs: 1, level: "weak", freshnessMs: 0, freshnessStrict: false, linearizableTimeoutMs: 1 },
    options: { ...plainOptions, ...choice },
  },
});

test("the leader allows a database-bound user's forwarded calls only if they are confined to that database", () => {
  const own = { database: "acme", isConfined: true };
  expect(isAllowed({ database: "acme" }, "statements", statements(own))).toBe(true);
  for (const other of [{}, { ...own, database: "zeta" }, { ...own, isConfined: false }])
    expect(isAllowed({ database: "acme" }, "statements", statements(other))).toBe(false);
  expect(isAllowed({ database: "acme" }, "databases", { ...statements(own), endpoint: "catalog", format: null })).toBe(
    false,
  );
  expect(
    isAllowed({ database: "acme" }, "backup", { format: "binary", vacuum: false, tables: [], noleader: false }),
  ).toBe(false);
  expect(isAllowed({ database: "acme" }, "load", {})).toBe(false);
  expect(isAllowed({ database: "acme" }, "remove", { id: "n1" })).toBe(false);
});
