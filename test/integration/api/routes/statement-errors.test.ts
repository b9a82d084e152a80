import { afterAll, beforeAll, expect, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

let db: Awaited<ReturnType<typeof open>>;

beforeAll(async () => {
  db = await open({ memory: true });
  await db.exec(`CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE CHECK(name <> '')) STRICT;
    CREATE TABLE child(parent REFERENCES t); INSERT INTO t VALUES(1, 'a')`);
  await db.databases.create("acme");
});
afterAll(() => db.close());

const send = (path: string, statements: readonly unknown[], headers = {}): Promise<Response> =>
  db.fetch(path, {
    method: "POST",
    body: JSON.stringify(statements),
    headers: { "Content-Type": "application/json", ...headers },
  });

async function lastEntry(path: string, ...statements: readonly unknown[]): Promise<unknown> {
  return JSON.parse(await (await send(path, statements)).text()).results.at(-1);
}

const structured = (message: string, code: number, extended = code) => ({
  message,
  sqlite: { code, extended_code: extended },
});
const entry = (message: string, code: number, extended = code) => ({
  error: message,
  error_v2: structured(message, code, extended),
});

const duplicate = "INSERT INTO t VALUES(2, 'a')";
const duplicateEntry = entry("UNIQUE constraint failed: t.name", 19, 2067);

test.each([
  [duplicate, duplicateEntry],
  [`${duplicate} RETURNING id`, duplicateEntry],
  [`DELETE FROM child; ${duplicate}`, duplicateEntry],
  ["INSERT INTO t VALUES(1, 'b')", entry("UNIQUE constraint failed: t.id", 19, 1555)],
  ["INSERT INTO t VALUES(2, NULL)", entry("NOT NULL constraint failed: t.name", 19, 1299)],
  ["INSERT INTO t VALUES(2, '')", entry("CHECK constraint failed: name <> ''", 19, 275)],
  ["INSERT INTO t VALUES(2, x'00')", entry("cannot store BLOB value in TEXT column t.name", 19, 3091)],
  ["INSERT INTO t VALUES('two', 'b')", entry("datatype mismatch", 20)],
  ["DELETE FROM missing", entry("no such table: missing", 1)],
])("%s has SQLite's codes", async (sql, expected) => {
  for (const path of [
    "/db/execute",
    "/db/request",
    "/db/execute?transaction",
    "/db/request?associative&pretty&timings",
  ])
    expect(await lastEntry(path, sql), path).toEqual(expected);
});

test("errors chooses the form, and any other value means both", async () => {
  const { error, error_v2 } = duplicateEntry;
  expect(await lastEntry("/db/execute?errors=v1", duplicate)).toEqual({ error });
  expect(await lastEntry("/db/request?errors=V2", duplicate)).toEqual({ error_v2 });
  for (const value of ["", "=v3"])
    expect(await lastEntry(`/db/execute?errors${value}`, duplicate)).toEqual(duplicateEntry);
  const missing = structured("no such table: missing", 1);
  expect(await lastEntry("/db/query?errors=v2&associative&db=acme", "SELECT * FROM missing")).toEqual({
    rows: [],
    error_v2: missing,
  });
});

test("the members have rqlite's order and indentation", async () => {
  const expected = { results: [duplicateEntry] };
  expect(await (await send("/db/execute", [duplicate])).text()).toBe(JSON.stringify(expected));
  expect(await (await send("/db/execute?pretty", [duplicate])).text()).toBe(JSON.stringify(expected, null, 4));
});

test("a failure that is not SQLite's has no codes, and that of a whole request is only a text", async () => {
  const message = "not enough args to execute query: want 1 got 0";
  expect(await lastEntry("/db/query", "SELECT ?")).toEqual({ error: message, error_v2: { message } });
  const response = await send("/db/execute?errors=v2", ["PRAGMA wal_checkpoint"]);
  expect(await response.text()).toBe('{"results":[],"error":"disallowed pragma"}');
});

test("a failure after a streamed result has codes", async () => {
  const large =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) SELECT hex(zeroblob(500)) FROM n";
  expect(await lastEntry("/db/query?errors=v2", large, "SELECT nothing_")).toEqual({
    error_v2: structured("no such column: nothing_", 1),
  });
});

test("a replayed response has the codes of the first one", async () => {
  for (const replayed of [null, "true"]) {
    const response = await send("/db/execute?errors=v2", [duplicate], { "Idempotency-Key": "order-1" });
    expect(response.headers.get("Idempotency-Replayed")).toBe(replayed);
    expect(await response.json()).toEqual({ results: [{ error_v2: duplicateEntry.error_v2 }] });
  }
});

test.each([
  ["deferred", duplicateEntry],
  ["readonly", entry("attempt to write a readonly database", 8)],
])("a write that fails in an open %s transaction has codes", async (mode, expected) => {
  const { tx } = JSON.parse(await (await send(`/db/transaction?mode=${mode}`, [])).text());
  expect(await lastEntry(`/db/execute?tx=${tx}&seq=1`, duplicate)).toEqual(expected);
  await send(`/db/transaction/rollback?tx=${tx}&seq=2`, []);
});

test("errors=v2 hides no failure of a load or an export", async () => {
  const loaded = await db.fetch("/db/load?errors=v2&db=acme", { method: "POST", body: "DELETE FROM missing" });
  expect([loaded.status, await loaded.json()]).toEqual([400, { results: [entry("no such table: missing", 1)] }]);
  const exported = await send("/db/query?errors=v2&fmt=csv", ["SELECT * FROM missing"]);
  expect([exported.status, await exported.text()]).toEqual([400, "no such table: missing\n"]);
});

const changeByQuery = {
  error: "attempt to change database via query operation",
  error_v2: structured("attempt to write a readonly database", 8),
};
const noAttachment = entry("too many attached databases - max 0", 1);

test.each([
  ["query", "DELETE FROM t", changeByQuery],
  ["query", "CREATE TEMP VIEW v AS SELECT 1", changeByQuery],
  ["query", "PRAGMA user_version = 8", entry("not authorized", 23)],
  ["query", "VACUUM", noAttachment],
  ["query", "VACUUM INTO ''", noAttachment],
  ["query", "ATTACH DATABASE '' AS other", noAttachment],
  ...["execute", "query", "request"].flatMap((route) => [
    [route, "ATTACH DATABASE 'other.db' AS other", entry("not authorized", 23)] as const,
    [route, "VACUUM main INTO 'copy.db'", entry("authorization denied", 23)] as const,
  ]),
] as const)("/db/%s refuses %s in rqlite's words", async (route, sql, expected) => {
  for (const level of ["none", "strong"])
    expect(await lastEntry(`/db/${route}?level=${level}`, sql), level).toEqual(expected);
});

test("a request with parameters that rqlite lacks is told why it is refused", async () => {
  expect(await lastEntry("/db/execute?strict", "ATTACH 'acme' AS acme")).toMatchObject({
    error_v2: { message: expect.stringContaining("only named databases can attach each other") },
  });
  expect(await lastEntry("/db/execute?db=acme", "VACUUM INTO 'copy.db'")).toMatchObject({
    error: expect.stringContaining("use /db/backup"),
  });
});
