import { expect, test } from "vitest";
import { knownSteps } from "../../../../src/core/client/migrations/known-steps.ts";
import { hashOfTokens } from "../../../../src/core/client/migrations/record.ts";

const matches = (file: string, ranSql: string): boolean | undefined =>
  knownSteps([file])[0]?.matches(hashOfTokens(ranSql));

const up = "CREATE TABLE a(x);";
const down = "DROP TABLE a;";
const more = "CREATE TABLE b(x);";

/** Files, with the SQL that `quolite migrate` of 0.8.0 ran and hashed. Its library ran the whole text. */
test.each([
  [`-- Up\n${up}\n-- Down\n${down}`, up],
  [`${up}\n-- Down\n${down}`, up],
  ["CREATE TABLE a(x)\n-- Down\nDROP TABLE a", up],
  [`-- ==== UP ====\n${up}\n-- ==== DOWN ====\n${down}`, up],
  [`-- Up: add a\n${up}\n-- Down: drop it\n${down}`, up],
  [`-- Up\n${up}\n-- Rollback\n${down}`, up],
  [`-- +goose Up\n${up}\n-- Down\n${down}`, up],
  [`/* down */\n${down}\n/* up */\n${up} -- down\n${more}`, up + more],
  [`-- Up\n${up}\n-- Down\n${down}\n-- Up\n${more}\n-- Down\nDROP TABLE b`, up + more],
  [`-- Up: add a\n-- Down: DROP TABLE a\n${up}\n-- Down\n${down}`, up],
  [`-- Up\n-- Nothing to do\n-- Down:\n-- for development\n${down}`, ""],
  [`-- Up\n-- Down\n/* drop table a */\n${up}`, up],
  [`${up}\n-- Revert the flag of step 12\nUPDATE t SET a = 0`, `${up} UPDATE t SET a = 0`],
])("what 0.8.0 recorded for %j is no edit, even after marking", (file, ran) => {
  const allUp = `-- migrate:up\n${file}\n-- migrate:down`;
  const atLastComment = `-- migrate:up\n${file.replace(/(?<=\n)-- (?:=+ )?(?:Down|Rollback|Revert).*(?![\s\S]*\n-- Down)/i, "-- migrate:down")}`;
  for (const text of [file, allUp, atLastComment])
    expect([matches(text, ran), matches(text, file)], text).toEqual([true, true]);
});

test.each([
  "CREATE TABLE a(y);",
  "",
  `${more}\n${up}`,
  `${up}\n${more}`,
  `${up}\n-- Revert the flag of step 12\nUPDATE t SET a = 0;`,
])("the up section %j is an edit", (edited) => {
  const file = (sql: string): string => `-- migrate:up\n${sql}\n-- migrate:down\n${down}`;
  for (const ran of [up, up + down]) expect(matches(file(edited), ran)).toBe(false);
});

test("filling a step that was applied empty is an edit, and changing a down section is none", () => {
  expect(matches(`-- migrate:up\n${up}\n-- migrate:down`, "")).toBe(false);
  expect(matches(`-- migrate:up\n${up}\n-- migrate:down\nSELECT 1`, up)).toBe(true);
});

test("an unreadable step is not mistaken for an empty one", () => {
  const unreadable = { name: "1.sql", sql: "", isReadable: false };
  expect(knownSteps([unreadable])[0]?.matches(hashOfTokens(""))).toBe(false);
});
