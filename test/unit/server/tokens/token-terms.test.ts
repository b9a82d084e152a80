import { expect, test } from "vitest";
import { parseTerms } from "../../../../src/core/server/tokens/token-terms.ts";

const perms = ["replicate", "query", "execute"];

test.for([{ perms: ["replicate"] }, { perms, tables: { "*": ["read"], sales: ["read", "insert"] }, expires: "1h" }])(
  "a guest's token may be %j",
  (terms) => {
    expect(parseTerms(terms, 0).ok).toBe(true);
  },
);

test.for([
  [{ db: "shop" }, "can't have db"],
  [{ db: "shop", tables: { "*": ["read"] } }, "can't have db"],
  [{ subject: "till" }, "can't have subject"],
  [{ tables: { sales: ["read"] } }, "copies every table"],
  [{ tables: { "*": ["read"], salaries: [] } }, "copies every table"],
  [{ tables: { "*": ["read"], sales: ["insert"] } }, "copies every table"],
] as const)("replicate is refused with %j", ([terms, error]) => {
  expect(parseTerms({ perms, ...terms }, 0)).toEqual({ ok: false, error: expect.stringContaining(error) });
});
