import { expect, test } from "vitest";
import { type ObjectStore, openStoreUrl, type StoreSources } from "../../../../src/core/backup/objects/mod.ts";
import { parseRestorePlan } from "../../../../src/core/backup/scheduled/mod.ts";
import { AsyncFiles } from "../../../../src/core/ports/mod.ts";
import { StoreHarness, sourcesOf } from "./store-harness.ts";

/** The path in the latest call to the mock file system, which is empty. */
let asked: unknown;
const dirs = new AsyncFiles(async ({ args: [path] }) => {
  asked = path;
  return false;
});
const windows: StoreSources = { ...sourcesOf(new StoreHarness([])), os: "windows", dirs };

async function pathOf(store: ObjectStore, key: string): Promise<unknown> {
  await store.head(key, new AbortController().signal);
  return asked;
}

const refusal = "on Windows, a directory's URL must be file:///C:/DIR or file://SERVER/SHARE/DIR";

test.each([
  ["file:///C:/my%20copies/", "C:/my copies/x"],
  ["file://C:\\copies\\a", "C:/copies/a/x"],
  ["file:///D:/", "D:/x"],
  ["file://server/share/copies", "//server/share/copies/x"],
  ["file:///C:/aux/copies", "Windows allows no file named aux: choose another name"],
  ["file:///copies", refusal],
  ["file:////server/share/copies", refusal],
  ["file://server/", refusal],
])('on Windows, the backup URL %s yields "%s"', async (url, expected) => {
  const place = openStoreUrl(url, windows);
  expect(place.ok ? await pathOf(place.value.store, "x") : place.error).toBe(expected);
});

test.each([
  ["C:\\copies\\", "a.db", "C:/copies/a.db"],
  ["\\\\server\\share", "a.db", "//server/share/a.db"],
  ["C:copies", "a.db", "directory path must be absolute"],
  ["C:/copies", "a:b.db", "Windows allows no file named a:b.db"],
])('on Windows, the backup directory %s with the file name %s yields "%s"', async (dir, name, expected) => {
  const plan = parseRestorePlan(JSON.stringify({ version: 1, type: "file", sub: { dir, name } }), windows);
  expect(plan.ok ? await pathOf(plan.value.place.store, name) : plan.error).toContain(expected);
});
