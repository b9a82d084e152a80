import { expect, test } from "vitest";
import { parseTerms } from "../../../../src/core/server/tokens/token-terms.ts";

const perms = ["replicate", "query", "execute"];

test.for([
  { perms: ["replicate"] },
  { perms, db: "acme" },
  { perms, tables: { "*": ["read"], sales: ["read", "insert"] }, expires: "1h" },
])("a guest's token may be %j", (terms) => {
  expect(parseTerms(terms, 0).ok).toBe(true);
});

test.for([
  [{ db: "(default)", tables: { "*": ["read"] } }, "holds all others"],
  [{ db: "shop", tables: { sales: ["read"] } }, "copies every table"],
  [{ subject: "till" }, "can't have subject"],
  [{ tables: { sales: ["read"] } }, "copies every table"],
  [{ tables: { "*": ["read"], salaries: [] } }, "copies every table"],
  [{ tables: { "*": ["read"], sales: ["insert"] } }, "copies every table"],
] as const)("replicate is refused with %j", ([terms, error]) => {
  expect(parseTerms({ perms, ...terms }, 0)).toEqual({ ok: false, error: expect.stringContaining(error) });
});
