/** An editor or an archive can give the source CRLF in spite of `.gitattributes`. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { packageTypes } from "../../scripts/build/package-types.ts";

test("the build generates the same type declarations from source files with CRLF line endings", async () => {
  const copy = mkdtempSync(join(tmpdir(), "quolite-crlf-"));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  const script = "scripts/build/package-types.ts";
  const sources = ["sql/extensions/registry", "client/calls/database", "library/node-options", "library/open-options"];
  const adapters = ["drizzle", "kysely", "prisma"].map((name) => `scripts/build/types/${name}.d.ts`);
  for (const path of ["package.json", script, ...adapters, ...sources.map((name) => `src/core/${name}.ts`)]) {
    const text = readFileSync(join(import.meta.dirname, "../..", path), "utf8");
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    writeFileSync(join(copy, path), text.replace(/\r?\n/g, "\r\n"));
  }
  const copied: { packageTypes: typeof packageTypes } = await import(pathToFileURL(join(copy, script)).href);
  expect(copied.packageTypes()).toEqual(packageTypes());
});
