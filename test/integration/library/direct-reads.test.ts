/** Tests the embedded library's direct reads, which keep a named database's snapshot and their prepared statements between calls. */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { selectSchema, selectWithLiterals } from "../../support/generated-selects.ts";
import { open } from "../../support/this-runtime.ts";

async function opened(schema: string) {
  const db = await open({ memory: true, schema });
  onTestFinished(() => db.close());
  const [acme, globex] = [await db.databases.create("acme"), await db.databases.create("globex")];
  for (const tenant of [acme, globex]) await tenant.exec(schema);
  const post = async (path: string, body: unknown) =>
    (await db.fetch(path, { method: "POST", body: Buffer.from(JSON.stringify(body)) })).text();
  return { db, acme, globex, post };
}

const notes = "CREATE TABLE notes(id INTEGER PRIMARY KEY, text); INSERT INTO notes VALUES(7, 'first')";
const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

test("reads of a named database run on the calling thread", async () => {
  const { db, acme } = await opened(notes);
  const readsInThreads = async () =>
    /^quolite_reads_total\{thread="reader"\} (\d+)$/m.exec(await (await db.fetch("/metrics")).text())?.[1];
  const before = await readsInThreads();
  // A request would never run a join inline.
  for (let reads = 0; reads < 20; reads++) await acme.query("SELECT * FROM notes a JOIN notes b USING (id)");
  expect([before, await readsInThreads()]).toEqual([expect.any(String), before]);
});

test("a read of a named database sees its latest state across writes, checkpoints, other tenants' reads and its deletion", async () => {
  const { db, acme, globex, post } = await opened(notes);
  const texts = async () => {
    const found = [];
    for (const each of [acme, globex, db, acme]) found.push((await each.query("SELECT text FROM notes"))[0]?.text);
    return found.join();
  };
  expect(await texts()).toBe("first,first,first,first");
  await acme.execute("UPDATE notes SET text = 'second'");
  expect(await texts()).toBe("second,first,first,second");
  await post("/snapshot", "");
  expect(await acme.query("SELECT count(*) AS n FROM notes")).toEqual([{ n: 1 }]);
  await acme.exec("ALTER TABLE notes ADD tag DEFAULT 'new'");
  expect(await acme.query("SELECT * FROM notes")).toEqual([{ id: 7, text: "second", tag: "new" }]);
  await db.databases.drop("acme");
  await expect(acme.query("SELECT * FROM notes")).rejects.toMatchObject({ code: "NO_SUCH_DATABASE" });
  await db.databases.create("acme");
  await expect(acme.query("SELECT * FROM notes")).rejects.toThrow("no such table: notes");
});

test("a read of a named database ends at the database's own timeout", async () => {
  const { db } = await opened(notes);
  const limited = await db.databases.create("limited", { limits: { timeoutMs: 20 } });
  await expect(limited.query(endless)).rejects.toThrow(/time/);
  expect(await limited.query("SELECT 1 AS n")).toEqual([{ n: 1 }]);
});

// SQLite counts a cached statement's steps across its runs, so every 667th ROLLBACK checks the time limit.
test.each([665, 666, 667])(
  "a tenant's read that times out after %i other reads leaves the node running",
  async (count) => {
    const { db, acme, globex } = await opened(notes);
    const limited = await db.databases.create("limited", { limits: { timeoutMs: 20 } });
    await db.query("SELECT 1");
    for (let reads = 0; reads < count; reads++) await (reads % 2 === 0 ? acme : globex).query("SELECT 1");
    await expect(limited.query(endless)).rejects.toThrow(/timeout/);
    expect(await db.query("SELECT 1 AS n")).toEqual([{ n: 1 }]);
  },
);

test("a parameter without a value is an error after another tenant has bound it in the same cached statement", async () => {
  const { post } = await opened(notes);
  const sql = "SELECT :a, :b FROM notes LIMIT 1";
  for (let reads = 0; reads < 20; reads++) {
    expect(await post("/db/query?db=acme", [[sql, { a: 4711, b: 2.5 }]])).toContain("[[4711,2.5]]");
    expect(await post("/db/query?db=globex", [[sql, { a: "x" }, { a: "x" }]])).toContain(":b has no value");
  }
});

test("a tenant's index on a whole condition is used after the same SELECT of a tenant without it", async () => {
  const { acme, globex, post } = await opened(selectSchema);
  await acme.exec("CREATE INDEX t_condition ON t(j)");
  await globex.exec("CREATE INDEX t_condition ON t(b = 3, r)");
  const sql = "SELECT id, r FROM t WHERE b = 3";
  for (let reads = 0; reads < 10; reads++) {
    expect(await post("/db/query?db=acme", [sql])).toContain("[[11,0],[19,5],");
    expect(await post("/db/query?db=globex", [sql])).toContain("[[11,0],[59,2.5],");
  }
});

test.each(["", "&db=acme"])(
  "generated SELECTs with literals get the same response as their own text does (%j)",
  async (database) => {
    const { post } = await opened(selectSchema);
    // The literals of a statement of this length stay in place.
    const long = (sql: string): string => `/*${" ".repeat(1024)}*/${sql}`;
    const answer = (sql: string) => post(`/db/query?level=weak${database}`, [sql]);
    await fc.assert(
      fc.property(selectWithLiterals, async (sql) => {
        expect(await answer(sql)).toBe(await answer(long(sql)));
      }),
      { numRuns: 200 },
    );
  },
);
