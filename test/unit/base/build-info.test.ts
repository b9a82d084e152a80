import { expect, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { build } from "../../../src/core/base/build-info.ts";

test("the build reports the quolite and SQLite versions in package.json", () => {
  expect(build.version).toBe(`v${manifest.version}`);
  expect(manifest.devDependencies["@sqlite.org/sqlite-wasm"]).toMatch(new RegExp(`^${build.sqliteVersion}-`));
});
