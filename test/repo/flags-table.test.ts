import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { flagsPage } from "../../scripts/build/flags-table.ts";
import { optionNames, optionTable } from "../../src/core/config/option-table.ts";

test("docs/reference/flags.md equals the page generated from the option table", () => {
  expect(readFileSync(join(import.meta.dirname, "../../docs/reference/flags.md"), "utf8")).toBe(flagsPage());
});

test("docs/reference/rqlite.md lists exactly the flags without effect", () => {
  const page = readFileSync(join(import.meta.dirname, "../../docs/reference/rqlite.md"), "utf8");
  const rows =
    page
      .slice(page.indexOf("## Flags without effect"), page.indexOf("## Differences from Litestream"))
      .match(/^\| `-.*?\|/gm) ?? [];
  const listed = rows.flatMap((row) => [...row.matchAll(/`-([a-z-]+)`/g)].map(([, name]) => name));
  expect(listed.sort()).toEqual(optionNames.filter((name) => optionTable[name].withoutEffect !== undefined));
});

test("docs/reference/flags.md lists every flag exactly once", () => {
  const shown = [...flagsPage().matchAll(/^\| `-([a-z-]+)` \|/gm)].map(([, name]) => name);
  expect(shown.sort()).toEqual(optionNames);
});
