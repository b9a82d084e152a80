/** Tests imports whose rows need several waiting tables. */
import { afterAll, expect, test } from "vitest";
import { open } from "../../this-runtime.ts";

const db = await open({ memory: true });
afterAll(() => db.close());

const rowCount = 9000;
const lines = Array.from({ length: rowCount }, (_, at) => `${at + 1},${"x".repeat(1000)}\n`);
const tables = async (): Promise<unknown[]> =>
  (await db.query("SELECT name FROM sqlite_schema")).map(({ name }) => name);

test("a wrong line in a later waiting table is named, and the corrected file arrives in order", async () => {
  await db.exec("CREATE TABLE notes(n INTEGER CHECK (n > 0), note TEXT)");
  await expect(db.import("notes", `n,note\n${lines.with(6000, "0,wrong\n").join("")}`)).rejects.toThrow(
    "Line 6002: CHECK constraint failed",
  );
  expect(await tables()).toEqual(["notes"]);
  await db.import("notes", `n,note\n${lines.join("")}`);
  expect(await db.query("SELECT count(*) AS rows, sum(n = rowid) AS ordered FROM notes")).toEqual([
    { rows: rowCount, ordered: rowCount },
  ]);
  expect(await tables()).toEqual(["notes"]);
});
