import { describe, expect, onTestFinished, test } from "vitest";
import { Pool } from "../../../src/core/client/adapters/connections.ts";
import { type Database, encodeExecution, rowsOf } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

/** Each row adds its predecessor. Without recursion only one is added. */
const schema = `CREATE TABLE t(n INTEGER); CREATE TABLE words(word); INSERT INTO words VALUES('a'), ('A');
  CREATE TRIGGER down AFTER INSERT ON t WHEN new.n > 1 BEGIN INSERT INTO t VALUES(new.n - 1); END`;
const insert = "INSERT INTO t VALUES(5)";
const like = "SELECT count(*) AS n FROM words WHERE word LIKE 'a'";
const matches = async (db: Database) => (await db.query(like))[0]?.n;

async function first<T>(values: AsyncIterable<T>): Promise<T | undefined> {
  for await (const value of values) return value;
  return undefined;
}

const inAdapter = async (pool: Pool, sql: string) =>
  rowsOf(await pool.use((connection) => connection.run(encodeExecution(sql, [], true))));

/** Returns the matches of every kind of read, and the rows of every kind of write. */
async function results(db: Database, pool: Pool) {
  const reads = [
    await db.query(like),
    [await first(db.iterate(like))],
    await first(db.live(like)),
    (await db.batch([like]))[0]?.rows,
    await db.transaction((tx) => tx.query(like), "readonly"),
    await inAdapter(pool, like),
  ];
  const rows: unknown[] = [];
  for (const write of [
    () => db.execute(insert),
    () => db.execute(insert, { key: crypto.randomUUID() }),
    () => db.exec(insert),
    () => db.batch([insert]),
    () => db.transaction((tx) => tx.execute(insert)),
    () => db.transaction((tx) => tx.execute(insert), "parallel"),
    () => db.import("t", "n\n5\n"),
    () => inAdapter(pool, insert),
  ]) {
    await write();
    rows.push((await db.execute("DELETE FROM t")).rowsAffected);
  }
  return { matches: [...new Set(reads.map((read) => read?.[0]?.n))], rows: [...new Set(rows)] };
}

describe.each(["embedded", "remote"])("connection PRAGMAs of the %s client", (way) => {
  async function opened(): Promise<{ db: Database; other: Database; lines: string[] }> {
    const lines: string[] = [];
    const node = await open({ memory: true, schema, log: (line) => lines.push(line) });
    const remote = await open({ url: "http://localhost:4001", fetch: node.fetch });
    onTestFinished(() => remote.close().then(() => node.close()));
    return way === "embedded" ? { db: node, other: remote, lines } : { db: remote, other: node, lines };
  }

  test("a connection PRAGMA applies to all later calls of the client that set it, until it is turned off", async () => {
    const { db, other, lines } = await opened();
    const [pool, plain] = [new Pool(db), { matches: [2], rows: [2] }];
    expect(await results(db, pool)).toEqual(plain);
    await Promise.all([db.execute("PRAGMA recursive_triggers=ON"), db.query("PRAGMA case_sensitive_like=ON")]);
    expect(await results(db, pool)).toEqual({ matches: [1], rows: [5] });
    expect(await db.query("PRAGMA recursive_triggers")).toEqual([{ recursive_triggers: 1 }]);
    expect(await results(other, new Pool(other))).toEqual(plain);
    await db.exec("PRAGMA recursive_triggers = OFF; PRAGMA case_sensitive_like = false;");
    expect(await results(db, pool)).toEqual(plain);
    expect(lines.filter((line) => line.includes("PRAGMA"))).toEqual([]);
  });

  test("a live query keeps the client's case_sensitive_like setting when it reruns after a change", async () => {
    const { db } = await opened();
    await db.execute("PRAGMA case_sensitive_like=ON");
    const live = db.live(like)[Symbol.asyncIterator]();
    await live.next();
    await db.execute("UPDATE words SET word = 'A'");
    expect((await live.next()).value).toEqual([{ n: 0 }]);
    await live.return?.();
  });

  test("the client remembers a PRAGMA in any spelling that SQLite accepts, and ignores an invalid one", async () => {
    const { db } = await opened();
    for (const [sql, expected] of [
      ["PRAGMA main.case_sensitive_like(1)", 1],
      ["pragma CASE_SENSITIVE_LIKE = 'no'", 2],
      ['/* a; */ PRAGMA "case_sensitive_like" = +1 -- b', 1],
      ["PRAGMA case_sensitive_like = 1; PRAGMA case_sensitive_like = 0", 2],
      ["PRAGMA journal_mode = WAL; PRAGMA case_sensitive_like = 0x1 -- c\n; PRAGMA user_version = 7", 1],
    ] as const) {
      await db.exec(sql);
      expect(await matches(db), sql).toBe(expected);
    }
    for (const sql of ["PRAGMA case_sensitive_like = 0 0", "PRAGMA nowhere.case_sensitive_like = 0"])
      await expect(db.execute(sql)).rejects.toMatchObject({ code: expect.stringMatching(/^SQL/) });
    expect([await matches(db), await db.query("PRAGMA user_version")]).toEqual([1, [{ user_version: 7 }]]);
  });

  test("a PRAGMA in a script or transaction with other statements doesn't outlast that call", async () => {
    const { db } = await opened();
    await db.exec(`PRAGMA case_sensitive_like = ON; ${like}`);
    await db.transaction((tx) => tx.execute("PRAGMA case_sensitive_like = ON"));
    expect(await matches(db)).toBe(2);
  });

  test("with PRAGMA legacy_alter_table on the client, renaming a table doesn't update its views", async () => {
    const { db } = await opened();
    await db.exec("PRAGMA legacy_alter_table = ON");
    expect(await db.query("SELECT * FROM pragma_legacy_alter_table")).toEqual([{ legacy_alter_table: 1 }]);
    await db.execute("CREATE VIEW v AS SELECT * FROM words");
    await db.execute("ALTER TABLE words RENAME TO old");
    await expect(db.query("SELECT * FROM v")).rejects.toThrow("no such table");
  });

  test("a named database's handle inherits the client's PRAGMAs, and its own don't affect other databases", async () => {
    const { db } = await opened();
    for (const name of ["a", "b"]) await (await db.databases.create(name)).exec(schema);
    const all = (...names: string[]) => Promise.all([db, ...names.map((name) => db.database(name))].map(matches));
    await db.database("a").exec("PRAGMA case_sensitive_like = ON; PRAGMA recursive_triggers = ON");
    expect(await results(db.database("a"), new Pool(db.database("a")))).toEqual({ matches: [1], rows: [5] });
    await db.databases.rename("a", "c");
    await db.databases.setLimits("c", { timeoutMs: 5_000 });
    await db.databases.create("a", { from: "b" });
    expect(await all("a", "b", "c")).toEqual([2, 2, 2, 1]);
    await db.execute("PRAGMA case_sensitive_like = ON");
    await db.database("b").execute("PRAGMA case_sensitive_like = OFF");
    expect(await all("a", "b")).toEqual([1, 1, 2]);
  });

  test("an ORM instance can turn an inherited PRAGMA off for itself", async () => {
    const { db } = await opened();
    const pool = new Pool(db);
    await db.execute("PRAGMA case_sensitive_like = ON");
    await inAdapter(pool, "PRAGMA case_sensitive_like = OFF");
    expect([await inAdapter(pool, like), await matches(db)]).toEqual([[{ n: 2 }], 1]);
  });
});

test("the URL parameter pragmas rejects an unsupported PRAGMA, and lists the supported ones", async () => {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  const response = await db.fetch("/db/watch?q=SELECT+1&pragmas=writable_schema");
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining("case_sensitive_like")]);
});

test("the client omits connection PRAGMAs that can't affect a read, so that the read needs no stream state", async () => {
  const node = await open({ memory: true });
  const bodies: string[] = [];
  const fetch = (url: string, init: RequestInit): Promise<Response> => {
    bodies.push(String(init.body));
    return node.fetch(url, init);
  };
  const db = await open({ url: "http://localhost:4001", fetch });
  onTestFinished(() => db.close().then(() => node.close()));
  await db.execute("PRAGMA recursive_triggers = ON");
  await db.query("SELECT 1");
  expect(bodies.at(-1)).not.toContain("baton");
});

test.each([undefined, "none"] as const)(
  "the settings in a schema that also creates tables last, at the level %s",
  async (level) => {
    const node = await open({ memory: true });
    const settings = "PRAGMA recursive_triggers = ON; PRAGMA case_sensitive_like = ON; PRAGMA legacy_alter_table = ON";
    const script = `${settings}; ${schema}; PRAGMA legacy_alter_table = OFF`;
    const db = await open({ url: "http://localhost:4001", fetch: node.fetch, schema: script, level });
    onTestFinished(() => db.close().then(() => node.close()));
    expect(await results(db, new Pool(db))).toEqual({ matches: [1], rows: [5] });
    expect(await db.query("PRAGMA legacy_alter_table")).toEqual([{ legacy_alter_table: 0 }]);
  },
);
