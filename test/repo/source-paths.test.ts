/** Keeps the two pages that guide a reader through the source from naming files that have moved. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");

/** Returns the relative paths in a page's code spans. URL paths such as `/db/execute` begin with a slash and don't match. */
const pathsIn = (text: string): readonly string[] => text.match(/(?<=`)[\w-]+(?:\/[\w.-]+)+(?=`)/g) ?? [];

/** A path is relative to `src/core`, unless it begins with a directory at the top of the repository. */
const exists = (path: string): boolean =>
  existsSync(join(root, /^(?:src|test|scripts|docs)\//.test(path) ? "" : "src/core", path));

test.each(["docs/contributing/design.md", "src/core/README.md"])("every source path in %s exists", (page) => {
  const paths = pathsIn(readFileSync(join(root, page), "utf8"));
  expect(paths.length).toBeGreaterThan(50);
  expect(paths.filter((path) => !exists(path))).toEqual([]);
});
