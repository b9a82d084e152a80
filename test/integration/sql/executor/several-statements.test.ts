import { afterAll, beforeEach, describe, expect, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

const main = await open({ memory: true });
await main.databases.create("named");
afterAll(() => main.close());

const insert = (id: number): string => `INSERT INTO t VALUES(${id}) RETURNING id`;
const refused = "attempt to change database via query operation";

describe.each([
  ["the default database", main, ""],
  ["a named database", main.database("named"), "db=named&"],
])("comments and several statements in %s", (_name, db, choice) => {
  const urlOf = (route: string, query: string): string => `http://localhost/db/${route}?${choice}${query}`;
  const post = async (route: string, query: string, ...body: readonly string[]): Promise<string> => {
    const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    return (await main.fetch(urlOf(route, query), init)).text();
  };
  const get = (route: string, query: string, sql: string): Promise<Response> =>
    main.fetch(urlOf(route, `${query}&q=${encodeURIComponent(sql)}`));
  const ids = async (): Promise<unknown[]> => (await db.query("SELECT id FROM t; -- all")).flatMap(Object.values);
  beforeEach(() => db.exec("DROP TABLE IF EXISTS t; CREATE TABLE t(id INTEGER PRIMARY KEY)"));

  test.each([
    ["execute", ""],
    ["execute", "transaction"],
    ["execute", "queue&wait"],
    ["request", ""],
    ["request", "transaction"],
    ["request", "level=none"],
    ["request", "level=linearizable"],
    ["request", "level=strong"],
  ])("/db/%s?%s runs each write once", async (route, query) => {
    for (const sql of [`${insert(1)}; -- note`, `${insert(2)}; ${insert(3)};;`, `SELECT 1; ${insert(4)}; SELECT 2`])
      expect(await post(route, query, sql)).not.toContain("error");
    expect(await ids()).toEqual([1, 2, 3, 4]);
  });

  test.each(["", "level=strong", "fmt=csv", "fmt=ndjson"])(
    "/db/query?%s has rows, and rejects writes",
    async (query) => {
      expect(await (await get("query", query, "SELECT 6 * 7; /* note")).text()).toContain("42");
      for (const sql of [`${insert(1)}; -- note`, `SELECT 1; ${insert(1)}; SELECT 2`])
        expect(await post("query", query, sql)).toContain(refused);
      expect(await ids()).toEqual([]);
    },
  );

  test.each([
    ["SELECT 6 * 7; -- note", "[[42]]"],
    [`SELECT 1; ${insert(1)}; SELECT 2`, refused],
  ])("the live query %s answers with %s", async (sql, expected) => {
    let text = "";
    for await (const chunk of (await get("watch", "", sql)).body ?? []) {
      text += new TextDecoder().decode(chunk);
      if (/event: result|error/.test(text)) break;
    }
    expect(text).toContain(expected);
  });

  test("an open transaction accepts a comment, and rejects a second statement", async () => {
    const query = `tx=${JSON.parse(await post("transaction", "mode=immediate")).tx}`;
    const answer = JSON.parse(
      await post("request", `${query}&seq=1`, `${insert(1)}; -- note`, `${insert(2)}; ${insert(3)}`),
    );
    expect(answer.results).toMatchObject([{ values: [[1]] }, { error: expect.stringContaining("separate string") }]);
    await post("transaction/commit", `${query}&seq=2`);
    expect(await ids()).toEqual([1]);
  });

  test("the library accepts a comment, and runs a second statement only in a script", async () => {
    const check = async (target: Pick<typeof db, "query" | "execute">, id: number): Promise<void> => {
      for (const sql of [`SELECT 1; ${insert(9)}`, "INSERT INTO t VALUES(8); INSERT INTO t VALUES(9)"])
        await expect(target.execute(sql)).rejects.toMatchObject({ code: "SQL_MANY_STATEMENTS" });
      expect(await target.query(`${insert(id)}; -- note`)).toEqual([{ id }]);
    };
    await check(db, 1);
    await db.transaction((tx) => check(tx, 2));
    await db.exec(`SELECT 1; ${insert(3)}; SELECT 2; /* note`);
    expect(await ids()).toEqual([1, 2, 3]);
  });
});
