/** Tests both paths of a large import: one request if the node has spare memory, and staging tables otherwise. */
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

const rowCount = 9000;
const lines = Array.from({ length: rowCount }, (_, at) => `${at + 1},${"x".repeat(1000)}\n`);

test.each([
  { way: "in one request", httpBodyMax: 256_000_000, waitingCount: 0 },
  { way: "through staging tables", httpBodyMax: 16_000_000, waitingCount: 3 },
])(
  "a large import $way reports an invalid line, and stores the corrected file in order",
  async ({ httpBodyMax, waitingCount }) => {
    const db = await open({ memory: true, httpBodyMax });
    onTestFinished(() => db.close());
    const schemaChanges = async (): Promise<number> =>
      Number((await db.query("PRAGMA schema_version"))[0]?.schema_version);
    await db.exec("CREATE TABLE notes(n INTEGER CHECK (n > 0), note TEXT)");
    await expect(db.import("notes", `n,note\n${lines.with(6000, "0,wrong\n").join("")}`)).rejects.toThrow(
      "Line 6002: CHECK constraint failed",
    );
    const before = await schemaChanges();
    await db.import("notes", `n,note\n${lines.join("")}`);
    expect(await schemaChanges()).toBe(before + 2 * waitingCount);
    expect(await db.query("SELECT count(*) AS rows, sum(n = rowid) AS ordered FROM notes")).toEqual([
      { rows: rowCount, ordered: rowCount },
    ]);
    expect(await db.query("SELECT name FROM sqlite_schema")).toEqual([{ name: "notes" }]);
  },
);

test("a large import uses staging tables so that another client's writes can run in between", async () => {
  const db = await open({ memory: true, httpBodyMax: 256_000_000 });
  onTestFinished(() => db.close());
  await db.exec("CREATE TABLE seen(name TEXT)");
  let isOver = false;
  const imported = db
    .import("notes", `n,note\n${"1,a note\n".repeat(100_000)}${lines.slice(0, 4000).join("")}`)
    .finally(() => {
      isOver = true;
    });
  while (!isOver) await db.exec("INSERT INTO seen SELECT name FROM sqlite_schema WHERE name GLOB '_quolite_import_*'");
  await imported;
  expect(await db.query("SELECT 1 FROM seen LIMIT 1")).toHaveLength(1);
});
