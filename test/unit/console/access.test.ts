import { expect, test } from "vitest";
import { tokenMistake } from "../../../src/console/client/credentials.ts";
import {
  type Contents,
  downloadText,
  emptyDumpRefusal,
  restoreQuestion,
} from "../../../src/console/cluster/backup-texts.ts";
import { canLogIn, checkedName, termsOf } from "../../../src/console/cluster/token-form.ts";

const empty: Contents = { database: null, tables: [], namedDatabases: [], boundTokens: [] };
const unknown: Contents = { database: null, tables: null, namedDatabases: null, boundTokens: null };
const tenants: Contents = { ...empty, namedDatabases: [..."abcdefghij"], boundTokens: ["app"] };

test.each([
  ["database", empty, /Tables: none\.\nNamed databases: none\.\nTokens of named databases: none\./],
  ["database", unknown, /Named databases: unknown\. All are replaced too/],
  ["database", tenants, /a, b, c, d, e, f, g, h and 2 others\..*\n.*: app\. Each is withdrawn if/],
  ["database", { ...empty, database: "acme", tables: ["a\nb"] }, /acme, with its 1 table,.*\nTables: a↵b\.\nOther/],
  ["dump", { ...tenants, tables: ["t", "u"] }, /all tokens stay.*\n.*drops 2 tables on all nodes: t, u\./],
  ["dump", unknown, /can only run beside them/],
  ["script", { ...empty, database: "acme" }, /runs all statements of f in the database acme/],
] as const)("the question before loading a %s names what it replaces (%#)", (kind, contents, text) => {
  expect(restoreQuestion("f", kind, contents)).toMatch(text);
});

test("SQL text is refused only if all data is known to be in named databases", () => {
  expect(emptyDumpRefusal(tenants)).toContain("would be empty");
  for (const contents of [empty, unknown, { ...tenants, tables: ["t"] }]) expect(emptyDumpRefusal(contents)).toBeNull();
});

test("a download names only what is known", () => {
  const contents = { ...empty, tables: ["t"], namedDatabases: ["acme"] };
  expect(downloadText("f", false, contents)).toBe("f with 1 table and 1 named database: acme.");
  expect(downloadText("f", true, contents)).toBe("f with 1 table. It lacks 1 named database: acme.");
  expect(downloadText("f", true, unknown)).toBe("f.");
});

test("the placeholders of the form for tokens mean no limit, unless a database has that name", () => {
  const fields = { perms: "ui,query  execute", db: " all", tables: "All", expires: "never" };
  expect(termsOf(fields, false)).toEqual({ perms: ["ui", "query", "execute"] });
  expect(termsOf(fields, true).db).toBe("all");
  const limited = { perms: "query", db: "acme", tables: '{"t":["read"]}', expires: "1h" };
  expect(termsOf(limited, false)).toEqual({ perms: ["query"], db: "acme", tables: { t: ["read"] }, expires: "1h" });
});

test("a token's name is checked before it becomes part of a path", () => {
  expect(checkedName(" ada@shop.example ")).toBe("ada@shop.example");
  for (const name of ["", ".", "..", "My App", "a/b", "é", "a".repeat(65)])
    expect(() => checkedName(name)).toThrow("A token’s name");
});

test("a token can log in with ui or all", () => {
  expect([["ui"], ["all"], ["query", "execute"]].map(canLogIn)).toEqual([true, true, false]);
});

test("a text that can't be a token gets the position of its mistake", () => {
  expect(tokenMistake("qlt_12")).toBeNull();
  expect(tokenMistake("")).toBe("Enter a token.");
  expect(tokenMistake("ab\u200bc")).toContain("(U+200B) at position 3");
});
