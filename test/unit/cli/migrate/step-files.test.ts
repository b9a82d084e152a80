import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { readStepFiles } from "../../../../src/core/cli/migrate/step-files.ts";
import { files } from "../../../../src/runtime/shared/files.ts";
import { workspace } from "../../../support/node-fixture.ts";

function pathsIn(names: string, texts: Record<string, string> = {}): string {
  const dir = workspace();
  for (const name of names.split(" ")) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), texts[name] ?? "SELECT 1");
  }
  return readStepFiles(files, dir)
    .map(({ path }) => path)
    .join(" ");
}

test("plain files are ordered by their numbers, without hidden files and down migrations", () => {
  expect(pathsIn("10_c.sql 2_b.up.sql 2_b.down.sql 1_a.sql ._1_a.sql README.md old/0.sql")).toBe(
    "1_a.sql 2_b.up.sql 10_c.sql",
  );
});

test("Drizzle's journal decides which files are steps, and their order", () => {
  const journal = { "meta/_journal.json": '\ufeff{"entries":[{"tag":"0001_b"},{"tag":"0001_a"}]}' };
  expect(pathsIn("meta/_journal.json 0001_a.sql 0001_b.sql stray.sql", journal)).toBe("0001_b.sql 0001_a.sql");
  expect(() => pathsIn("meta/_journal.json 0001_a.sql", journal)).toThrow("0001_b.sql is missing");
  expect(() => pathsIn("meta/_journal.json")).toThrow("expected Drizzle's list of entries");
});

test("Prisma's directories are ordered as text, and each must have its file", () => {
  expect(pathsIn("2_b/migration.sql 10_a/migration.sql migration_lock.toml")).toBe(
    "10_a/migration.sql 2_b/migration.sql",
  );
  expect(() => pathsIn("1/notes.txt 2/migration.sql")).toThrow("1/migration.sql is missing");
});

test("a directory without steps, with two layouts, or with a down section is refused", () => {
  expect(() => pathsIn("README.md")).toThrow("found neither");
  expect(() => pathsIn("1.sql 2/migration.sql")).toThrow("found both");
  expect(() => pathsIn("1.sql", { "1.sql": "CREATE TABLE a(x);\n-- +goose Down\nDROP TABLE a;" })).toThrow(
    "down section",
  );
});
