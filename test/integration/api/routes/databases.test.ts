/** Tests named databases with a whole node in this process. */
import { afterAll, expect, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

const db = await open({ memory: true, schema: "CREATE TABLE notes(text); INSERT INTO notes VALUES('first')" });
afterAll(() => db.close());

async function ask(method: string, path: string, body?: unknown): Promise<string> {
  const bytes = body === undefined ? null : Buffer.from(typeof body === "string" ? body : JSON.stringify(body));
  const response = await db.fetch(path, { method, body: bytes });
  return `${response.status} ${(await response.text()).trim()}`;
}
const notes = (name: string): Promise<string> => ask("GET", `/db/query?fmt=csv&db=${name}&q=SELECT+text+FROM+notes`);
const page = async (search: string): Promise<unknown> => {
  const { databases, next } = JSON.parse((await ask("GET", `/databases?${search}`)).slice(4));
  return [databases.map(({ name }: { name: string }) => name).join(), next];
};
const pipeline = { requests: [{ type: "execute", stmt: { sql: "SELECT text FROM notes" } }] };

test("a misspelled db parameter is ignored until a named database exists, and rejected with 400 afterwards", async () => {
  const sql = Buffer.from('["SELECT 1"]');
  const answers = (): Promise<string[]> =>
    Promise.all([
      ask("POST", "/db/execute?database=x", ["SELECT 1"]),
      ask("GET", "/db/tables?DB=x"),
      db.fetch("/db/query", { method: "POST", body: sql, headers: { "x-namespace": "x" } }).then((one) => one.text()),
    ]);
  expect((await answers()).join()).not.toContain("db=");
  await db.databases.create("x");
  expect(await answers()).toEqual([
    '400 "database" names no database: use db=NAME, or the path /dev/NAME/ for libSQL',
    expect.stringMatching(/^400 "DB" .*db=NAME/),
    expect.stringContaining('"values":[[1]]'),
  ]);
  for (const word of ["queue?db", "db-name", "database_name", "db%20"])
    expect(await ask("POST", `/db/execute?${word}=x`, ["SELECT 1"])).toMatch(/^400 .*db=NAME/);
  expect(await ask("POST", "/db/execute?database=x&db=x", ["SELECT 1"])).toMatch(/^200 /);
  await db.databases.drop("x");
});

test("/databases creates, copies, renames, limits and drops databases without affecting the default one", async () => {
  expect(await ask("GET", "/databases")).toBe('200 {"databases":[],"next":null}');
  expect(await ask("DELETE", "/databases/acme")).toBe("404 no such database: acme");
  expect(await ask("POST", "/databases/acme", { limits: { bytes_max: 1e6 } })).toBe('201 {"name":"acme"}');
  expect(await ask("POST", "/databases/acme")).toMatch(/^409 /);
  await ask("POST", "/db/execute?db=acme", ["CREATE TABLE notes(text)", "INSERT INTO notes VALUES('acme')"]);
  expect(await ask("POST", "/databases/copy?from=acme")).toMatch(/^201 /);
  expect(await ask("POST", "/databases/other?from=nobody")).toBe("404 no such database: nobody");
  await ask("POST", "/db/request?db=copy", ["UPDATE notes SET text = 'copy'"]);
  expect(await ask("PATCH", "/databases/copy", { name: "acme" })).toMatch(/^409 /);
  const change = { name: "zeta", limits: { bytes_max: null, timeout_ms: 50 } };
  expect(await ask("PATCH", "/databases/copy", change)).toBe('200 {"name":"zeta"}');
  expect(await ask("GET", "/databases/zeta")).toBe(
    '200 {"name":"zeta","bytes":8192,"limits":{"timeout_ms":50},"user_version":0}',
  );
  expect(await ask("GET", "/databases/acme")).toBe(
    '200 {"name":"acme","bytes":8192,"limits":{"bytes_max":1000000},"user_version":0}',
  );
  expect(await Promise.all(["acme", "zeta", "copy"].map(notes))).toEqual([
    "200 text\r\nacme",
    "200 text\r\ncopy",
    "404 no such database: copy",
  ]);
  expect(await ask("DELETE", "/databases/zeta")).toMatch(/^200 /);
  expect(await ask("GET", "/databases/zeta")).toBe("404 no such database: zeta");
  expect(await db.query("SELECT text FROM notes")).toEqual([{ text: "first" }]);
});

test.each([
  ["POST", "/db/execute?db=nobody", ["CREATE TABLE t(a)"]],
  ["POST", "/db/execute?db=nobody&queue", ["CREATE TABLE t(a)"]],
  ["POST", "/db/request?db=nobody", ["SELECT 1"]],
  ["GET", "/db/query?db=nobody&q=SELECT+1&level=strong", undefined],
  ["GET", "/db/sql?db=nobody&q=SELECT+1", undefined],
  ["GET", "/db/tables?db=nobody", undefined],
  ["GET", "/db/watch?db=nobody&q=SELECT+1", undefined],
  ["GET", "/db/changes?db=nobody", undefined],
  ["GET", "/db/backup?db=nobody", undefined],
  ["POST", "/db/load?db=nobody", "CREATE TABLE t(a);"],
  ["POST", "/db/import?db=nobody&table=t", "a\n1\n"],
  ["POST", "/db/transaction?db=nobody", undefined],
  ["POST", "/dev/nobody/v2/pipeline", pipeline],
  ["POST", "/dev/nobody/v3/cursor", { batch: { steps: [{ stmt: { sql: "SELECT 1" } }] } }],
])("%s %s returns 404 for an unknown database, and creates nothing", async (method, path, body) => {
  const response = await db.fetch(path, {
    method,
    body: body && Buffer.from(typeof body === "string" ? body : JSON.stringify(body)),
  } as RequestInit);
  expect(response.status).toBe(404);
  expect(await response.text()).toContain("no such database: nobody");
  expect(await db.databases.get("nobody")).toBeNull();
  expect(await db.query("SELECT 1 FROM sqlite_schema WHERE name = 't'")).toEqual([]);
});

test("/db/tables, /db/import, /db/sql and libSQL's /dev/NAME/ path operate on the named database", async () => {
  await (await db.databases.create("shop")).exec("CREATE TABLE notes(text, more); INSERT INTO notes VALUES('shop', 1)");
  expect(await ask("POST", "/db/import?db=shop&table=pets", "name\nRex\n")).toMatch(/^200 .*"created":true/);
  expect(await ask("GET", "/db/tables?db=shop&bytes")).toMatch(/"notes".*"rows":1.*"pets".*"bytes":4096/);
  expect(await ask("GET", "/db/tables")).not.toMatch(/pets|sqlite_/);
  expect(await ask("GET", "/db/sql?db=shop&q=SELECT+more+FROM+notes")).not.toContain("error");
  expect(await ask("POST", "/dev/shop/v2/pipeline", pipeline)).toContain('"value":"shop"');
  expect(await ask("POST", "/dev/v2/pipeline", pipeline)).toMatch(/^400 .*ends with a slash/);
});

test("queued writes reach their own databases in order, and a locked database doesn't block the others", async () => {
  const names = ["q-1", "q-2", "q-3"];
  for (const name of names) await (await db.databases.create(name)).exec("CREATE TABLE notes(text)");
  const { tx } = JSON.parse((await ask("POST", "/db/transaction?db=q-1&mode=immediate")).slice(4));
  for (const round of [1, 2])
    for (const name of names)
      await ask("POST", `/db/execute?queue&db=${name}`, [["INSERT INTO notes VALUES(?)", `${name}.${round}`]]);
  const written = (name: string): Promise<string> => ask("POST", `/db/execute?queue&wait&db=${name}`, []);
  for (const name of ["q-2", "q-3"]) expect(await written(name)).toMatch(/^200 /);
  // The commit succeeds, so the other databases didn't wait for this transaction to time out.
  expect(await ask("POST", `/db/transaction/commit?db=q-1&tx=${tx}&seq=1`)).toMatch(/^200 /);
  expect(await written("q-1")).toMatch(/^200 /);
  for (const name of names) expect(await notes(name)).toBe(`200 text\r\n${name}.1\r\n${name}.2`);
});

test("a statement that exceeds its database's timeout_ms fails with an error that names the limit", async () => {
  await (await db.databases.create("brief")).exec("CREATE TABLE t(a)");
  await db.databases.setLimits("brief", { timeoutMs: 5 });
  const sql = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
  for (const [path, body] of [
    ["/db/query?db=brief", [sql]],
    ["/db/execute?db=brief", [`INSERT INTO t ${sql}`]],
    ["/db/execute?db=brief&queue&wait", [`INSERT INTO t ${sql}`]],
    ["/dev/brief/v2/pipeline", { requests: [{ type: "execute", stmt: { sql } }] }],
  ] as const)
    expect(await ask("POST", path, body)).toContain("the database's timeout_ms has passed");
  await db.databases.drop("brief");
});

test("GET /databases paginates the list and filters it by prefix", async () => {
  for (const name of ["p", "p-a", "p-b", "p_c", "pz", "o"]) await db.databases.create(name);
  expect(await page("prefix=p&limit=2")).toEqual(["p,p-a", "p-a"]);
  expect(await page("prefix=p&limit=3&after=p-a")).toEqual(["p-b,p_c,pz", null]);
  expect(await page("prefix=p-&after=a")).toEqual(["p-a,p-b", null]);
  expect(await page("prefix=p&after=p&limit=1")).toEqual(["p-a", "p-a"]);
});

test.each([
  ["POST", "/databases/Acme", undefined, "1 to 64 characters"],
  ["POST", "/databases", { name: "a" }, "POST /databases/NAME"],
  ["POST", "/databases/a/b", undefined, "1 to 64 characters"],
  ["POST", "/databases/a?form=acme", undefined, "a copy takes from=NAME"],
  ["POST", "/databases/a?from=", undefined, "1 to 64 characters"],
  ["POST", "/databases/a", { from: "acme" }, "no fields other than limits"],
  ["POST", "/databases/a", "{", "JSON object"],
  ["POST", "/databases/a", { limits: 1 }, "limits must be an object"],
  ["POST", "/databases/a", { limits: { size: 1 } }, "no limit size, only bytes_max"],
  ["POST", "/databases/a", { limits: { bytes_max: "1" } }, "bytes_max must be"],
  ["POST", "/databases/a", { limits: { timeout_ms: 0 } }, "timeout_ms must be"],
  ["PATCH", "/databases/a", { limits: { writer_share: 1.5 } }, "writer_share must be"],
  ["PATCH", "/databases/a", { name: null }, "1 to 64 characters"],
  ["PATCH", "/databases/a", undefined, "name or limits"],
  ["PATCH", "/databases/a", { release: false }, "a body with release must be"],
  ["PATCH", "/databases/a", { release: true, name: "b" }, "a body with release must be"],
  ["GET", "/databases?prefix='", undefined, "1 to 64 characters"],
  ["GET", "/databases/'", undefined, "1 to 64 characters"],
  ["GET", "/databases?limit=0", undefined, "limit must be"],
  ["GET", "/db/query?q=SELECT+1&db=", undefined, "1 to 64 characters"],
])("%s %s with the body %j returns 400 with an explanation", async (method, path, body, text) => {
  expect(await ask(method, path, body)).toMatch(new RegExp(`^400 .*${text}`));
  expect(await db.databases.get("a")).toBeNull();
});

test("one request releases all free pages of a database, and keeps its rows", async () => {
  const stored = async () => Number((await db.query("SELECT sum(length(data)) AS bytes FROM sqlite_pages"))[0]?.bytes);
  const roomy = await db.databases.create("roomy");
  await roomy.exec("CREATE TABLE t(v); INSERT INTO t VALUES(randomblob(5000000)), ('kept')");
  await roomy.exec("DELETE FROM t WHERE rowid = 1");
  const before = await stored();
  expect(await ask("PATCH", "/databases/roomy", { release: true })).toBe('200 {"name":"roomy"}');
  expect(before - (await stored())).toBeGreaterThan(4_900_000);
  expect(await roomy.query("SELECT v FROM t")).toEqual([{ v: "kept" }]);
  expect(await ask("PATCH", "/databases/nobody", { release: true })).toBe("404 no such database: nobody");
  await db.databases.drop("roomy");
});

test("the leader frees the pages of a dropped database", async () => {
  const free = async (): Promise<unknown> => (await db.query("SELECT * FROM pragma_freelist_count"))[0]?.freelist_count;
  await (await db.databases.create("big")).exec("CREATE TABLE t AS SELECT randomblob(20000000)");
  await db.databases.drop("big");
  await expect.poll(free).toBeGreaterThan(4_800);
});

test("the version endpoints of libSQL's protocol respond under /dev/NAME/", async () => {
  for (const version of ["v2", "v3", "v3-protobuf"]) expect(await ask("GET", `/dev/any/${version}`)).toBe("200 Hrana");
});

test.for([20_000, 200_000])(
  "an import of %i rows that exceeds the database's bytes_max fails with 409, and creates no table",
  async (rows) => {
    const small = await db.databases.create(`small${rows}`, { limits: { bytesMax: 100_000 } });
    const file = `a,b\n${"123456789,abcdefghijklmnopqrstuvwxyz\n".repeat(rows)}`;
    expect(await ask("POST", `/db/import?db=small${rows}&table=t`, file)).toMatch(/^409 .*bytes_max of database small/);
    expect(await small.query("SELECT name FROM sqlite_schema")).toEqual([]);
    const stmt = { sql: "CREATE TABLE t AS SELECT zeroblob(200000)" };
    expect(await ask("POST", `/dev/small${rows}/v1/execute`, { stmt })).toMatch(/^400 .*SQLITE_FULL/);
    await db.databases.drop(`small${rows}`);
  },
);

test("a tenant's backup contains no data that was deleted from the template it was copied from", async () => {
  await db.databases.create("form");
  const rows = "SELECT replace(hex(zeroblob(value)), '00', 'SECRET') AS v FROM json_each('[1, 10, 9000]')";
  const sql = [`CREATE TABLE t AS ${rows}`, "CREATE TABLE u(v UNIQUE)", "DROP TABLE t"];
  await ask("POST", "/db/execute?db=form", sql);
  // The row and its entry in the index end in the middle of overflow pages that the transaction has freed.
  const reuse = [`CREATE TABLE t AS ${rows}`, "DROP TABLE t", "INSERT INTO u VALUES(printf('%.4100c', 'x') || 'END')"];
  await ask("POST", "/db/execute?db=form&transaction", [...reuse, "INSERT INTO u VALUES(printf('%.1500c', 'y'))"]);
  await db.databases.create("filled-in", { from: "form" });
  expect(await ask("GET", "/db/backup")).toContain("SECRET");
  const backup = await ask("GET", "/db/backup?db=filled-in");
  expect([backup.includes("SECRET"), backup.split("xEND").length - 1]).toEqual([false, 2]);
});
