/** Tests what the definition of an existing table does to an import: defaults, generated columns, and rows that it skips. */
import { afterAll, describe, expect, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

// The small limit sends a file of a few thousand rows through staging tables.
const db = await open({ memory: true, httpBodyMax: 400_000 });
afterAll(() => db.close());

const values = async (sql: string): Promise<unknown[][]> => (await db.query(sql)).map(Object.values);
const lines = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => `${line(at)}\n`).join("");

describe("a key that a JSON object lacks", () => {
  const defaults = [
    ...["1", "-2.5", "'it''s'", "x'00ff'", "NULL", "TRUE", "(1 + 2)", "(3 -- three\n)", "(length(CURRENT_DATE))"],
    ...["plain", '"a ""name"""', "`ticks`", "[n]", "n", "''"],
  ];
  test.each([...defaults.entries()])("gets the same value as in an INSERT (case %i: %s)", async (at, sql) => {
    const table = `defaults_${at}`;
    await db.exec(`CREATE TABLE ${table}(n, v DEFAULT ${sql}); INSERT INTO ${table}(n) VALUES(0)`);
    await db.import(table, '{"n":1}\n{"n":2,"v":null}\n{"n":3}\n');
    const [inserted, ...imported] = (await values(`SELECT quote(v) FROM ${table} ORDER BY rowid`)).flat();
    expect(imported).toEqual([inserted, "NULL", inserted]);
  });

  test.each([8, 6000])("gets its default in the order of the file, among %i rows of many shapes", async (count) => {
    const table = `shapes_${count}`;
    await db.exec(
      `CREATE TABLE ${table}(id INTEGER PRIMARY KEY DEFAULT 0, n, a NOT NULL DEFAULT 7, b DEFAULT 'x', r DEFAULT (random()))`,
    );
    const object = (n: number): object => ({
      n,
      ...(n & 1 && { a: 1 }),
      ...(n & 2 && { b: "y" }),
      ...(n & 4 && { r: n, id: null }),
    });
    await db.import(
      table,
      lines(count, (n) => JSON.stringify(object(n))),
    );
    const isRight = "id = n + 1 AND a = iif(n & 1, 1, 7) AND b = iif(n & 2, 'y', 'x')";
    expect(await values(`SELECT sum(${isRight}), count(DISTINCT r) FROM ${table}`)).toEqual([[count, count]]);
  });

  test("differs from an explicit null, and from an empty field of a CSV file", async () => {
    await db.exec("CREATE TABLE orders(item, quantity INTEGER NOT NULL DEFAULT 1)");
    for (const file of ['{"item":"tea"}\n{"quantity":null}\n', "item,quantity\ntea,\n"])
      await expect(db.import("orders", file)).rejects.toThrow("Line 2: NOT NULL constraint failed");
  });
});

test("an import names a generated column that the file has values for, until that is left out", async () => {
  await db.exec("CREATE TABLE lines(n INTEGER, total INTEGER AS (n * cents), cents INTEGER)");
  const file = "n,total,cents\n2,500,250\n";
  await expect(db.import("lines", file)).rejects.toThrow("total is a generated column of lines");
  await expect(db.import("lines", "2,500,250\n", { header: false })).rejects.toThrow("n, total (generated), cents");
  await db.import("lines", file, { columns: ["n", null, "cents"] });
  await db.import("lines", "3,10\n", { header: false });
  expect(await values("SELECT total FROM lines")).toEqual([[500], [30]]);
});

describe.each([
  ["the default database", null],
  ["a named database", "acme"],
])("the count of an import into %s", async (_, name) => {
  if (name !== null) await db.databases.create(name);
  const target = name === null ? db : db.database(name);
  const skipping = {
    ignoring: (table: string) => `CREATE TABLE ${table}(n UNIQUE ON CONFLICT IGNORE, note)`,
    raising: (table: string) => `CREATE TABLE ${table}(n UNIQUE, note); CREATE TABLE ${table}_log(n);
      CREATE TRIGGER ${table}_once BEFORE INSERT ON ${table} BEGIN
        INSERT INTO ${table}_log VALUES(new.n); SELECT RAISE(IGNORE) FROM ${table} WHERE n = new.n; END`,
  };

  test.each(Object.entries(skipping).flatMap(([kind, sql]) => [4, 6000].map((count) => [kind, count, sql] as const)))(
    "leaves out what the table skips by %s, of %i rows, also in a replay",
    async (kind, count, sql) => {
      const table = `${kind}_${count}`;
      await target.exec(sql(table));
      const file = `n,note\n${lines(count, (at) => `${at >> 1},a note`)}`;
      const result = await target.import(table, file, { key: table });
      expect(result).toMatchObject({
        rows: count / 2,
        warnings: [expect.stringContaining(`skipped ${count / 2} of the file's ${count} rows`)],
      });
      expect(Object.keys(result)).toEqual(["table", "created", "rows", "columns", "warnings"]);
      expect(await target.import(table, file, { key: table })).toEqual(result);
      expect(await target.query(`SELECT count(*) AS n FROM ${table}`)).toEqual([{ n: count / 2 }]);
    },
  );
});

test("an import into a view needs a trigger, and one into a virtual table counts its rows", async () => {
  await db.exec("CREATE VIRTUAL TABLE notes USING fts5(body); CREATE VIEW shown AS SELECT body FROM notes");
  const file = "body\ntea\ncake\n";
  expect(await db.import("notes", file)).toMatchObject({ rows: 2, warnings: [] });
  await expect(db.import("shown", file)).rejects.toThrow(/^cannot modify shown because it is a view/);
  await db.exec("CREATE TRIGGER adds INSTEAD OF INSERT ON shown BEGIN INSERT INTO notes VALUES(new.body); END");
  expect(await db.import("shown", file)).toMatchObject({ rows: 2, warnings: [expect.stringContaining("a view")] });
  expect(await values("SELECT count(*) FROM notes")).toEqual([[4]]);
});
