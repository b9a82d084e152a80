/** Requests to a new node without users. Each list builds on the data that the lists before it have written. */
import { gzipSync } from "node:zlib";
import { call, get, type HttpCase, post, read } from "./http-runner.ts";

const plain = { headers: { "content-type": "text/plain" } };
const json = { headers: { "content-type": "application/json" } };
const members = { form: "members" } as const;
const ndjson = { accept: "application/x-ndjson" };
const counting = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

const writes: readonly HttpCase[] = [
  post("/db/execute", [
    "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT UNIQUE, price REAL, photo BLOB)",
    "CREATE TABLE typed(flag BOOLEAN, day DATE, moment DATETIME, amount NUMERIC, label VARCHAR(10), doc JSON, loose)",
    "CREATE VIEW names AS SELECT name FROM foo",
    "CREATE VIRTUAL TABLE note USING fts5(body)",
  ]),
  post("/db/execute", [["INSERT INTO foo(name, price, photo) VALUES(?, ?, ?)", "fiona", 1.5, [0, 255]]]),
  post("/db/execute", [
    ["INSERT INTO foo(name, photo) VALUES(:name, $photo)", { name: "Köln 🙂", photo: "x'53686f70'" }],
  ]),
  post("/db/execute", '[["INSERT INTO foo VALUES(?, ?, ?, ?)", 9007199254740993, "=big", 2.0, null]]', json),
  post("/db/execute", [
    "INSERT INTO typed VALUES(1, '2026-01-31', '2026-01-31 12:00:00', 10.00, 'a', '{\"a\":1}', 'text')",
    "INSERT INTO typed VALUES(0, 1769860800, 1769860800123, 19.99, x'6869', NULL, 7)",
    "INSERT INTO typed VALUES('yes', 'never', NULL, 'n/a', 5, '[]', x'00ff')",
    "INSERT INTO note VALUES('the quick brown fox')",
  ]),
  post("/db/execute", "CREATE TABLE log(id INTEGER PRIMARY KEY, line); INSERT INTO log(line) VALUES('plain')", plain),
  post("/db/execute?timings&raft_index", ["INSERT INTO log(line) VALUES('timed')"]),
  post("/db/execute?pretty", ["UPDATE log SET line = upper(line)", "DELETE FROM log WHERE id > 100"]),
  post("/db/execute", ["INSERT INTO foo(name) VALUES('fiona')", "INSERT INTO log(line) VALUES('after an error')"]),
  post("/db/execute?transaction", [
    "INSERT INTO log(line) VALUES('undone')",
    "INSERT INTO missing VALUES(1)",
    "SELECT 1",
  ]),
  post("/db/execute", ["BEGIN", "INSERT INTO log(line) VALUES('kept')", "COMMIT", "BEGIN", "DELETE FROM log"]),
  post("/db/execute", ["SAVEPOINT a", "DELETE FROM log", "ROLLBACK TO a", "RELEASE a"]),
  post("/db/execute?associative&blob_array", ["INSERT INTO log(line) VALUES(x'00ff') RETURNING id, line"]),
  post("/db/execute?noparse&norwrandom&norwtime", [
    "INSERT INTO log(line) VALUES(typeof(random()) || length(date('now')))",
  ]),
  post("/db/execute?queue", ["INSERT INTO log(line) VALUES('queued')"]),
  post("/db/execute?queue&wait&noleader&timeout=60s", ["INSERT INTO log(line) VALUES('awaited')"]),
  post("/db/execute?redirect&retries=2", ["SELECT 1", "", "-- a comment"]),
  post("/db/execute", [["DELETE FROM log WHERE id = ?"], ["DELETE FROM log WHERE id = ?", false, "surplus"]]),
  post("/db/execute", [["INSERT INTO log(line) VALUES(:line)", { lien: 1 }]]),
  post("/db/execute", ["CREATE TEMP TABLE scratch(x)", "INSERT INTO scratch VALUES(1)", "DROP TABLE scratch"]),
  post("/db/execute", [
    "ALTER TABLE log ADD COLUMN level DEFAULT 3",
    "CREATE INDEX log_line ON log(line)",
    "ANALYZE",
    "VACUUM",
  ]),
  post("/db/execute", ["ATTACH ':memory:' AS other"]),
  ...[
    ...["foreign_keys=ON", "foreign_keys=OFF", "journal_mode=WAL", "journal_mode=DELETE", "synchronous=NORMAL"],
    ...["busy_timeout=5000", "cache_size=-2000", "temp_store=MEMORY", "user_version=7", "optimize", "wal_checkpoint"],
    ...["recursive_triggers=ON", "case_sensitive_like=ON", "legacy_alter_table=ON", "defer_foreign_keys=ON"],
  ].map((pragma) => post("/db/execute", [`PRAGMA ${pragma}`])),
  post("/db/request", ["INSERT INTO log(line) VALUES('mixed')", "SELECT last_insert_rowid(), changes()", "SELEC"]),
  post("/db/request?transaction&associative&timings", ["UPDATE log SET level = 1 WHERE id = 1", "SELECT * FROM log"]),
  post("/db/request?level=none&qualify_columns", ["SELECT id FROM log LIMIT 1"]),
  post("/db/request?strict", ['SELECT "id" FROM log LIMIT 1']),
];

const reads: readonly HttpCase[] = [
  ...["", "&associative", "&blob_array", "&exact", "&pretty", "&qualify_columns", "&timings&raft_index"].flatMap(
    (parameters) => [read("SELECT * FROM foo", parameters), read("SELECT * FROM typed", parameters)],
  ),
  ...["none", "weak", "linearizable", "strong", "auto", "STRONG", "", "quorum"].map((level) =>
    read("SELECT 1", `&level=${level}`),
  ),
  ...[
    ...[
      "&level=none&freshness=1m",
      "&level=none&freshness=1m&freshness_strict",
      "&freshness_strict",
      "&freshness=soon",
    ],
    ...[
      "&level=linearizable&linearizable_timeout=1m",
      "&db_timeout=1m30s",
      "&timeout=5",
      "&retries=x",
      "&transaction=false",
    ],
    ...["&rows_max=1", "&rows_max=0", "&value_max=2", "&unknown=1", "&fmt=csv", "&fmt=ndjson", "&fmt=xml"],
    "&fmt=csv&bom&separator=semicolon&decimal=comma",
  ].map((parameters) => read("SELECT * FROM foo", parameters)),
  ...[
    "SELECT 1, 1.0, 1e300, -0.0, 0.1 + 0.2, NULL, '', x'', 9223372036854775807, char(0, 10, 34, 60, 8232)",
    "SELECT 1e999",
    "SELECT * FROM foo WHERE 0",
    "SELECT a.id, b.id FROM foo a JOIN foo b USING(id) LIMIT 1",
    "SELECT NULL UNION ALL SELECT 1 UNION ALL SELECT 'a'",
    "SELECT x'00ff' UNION ALL SELECT x'ff00'",
    "SELECT json_extract(doc, '$.a'), sum(amount) OVER () FROM typed",
    "SELECT highlight(note, 0, '[', ']') FROM note('fox')",
    "SELECT instr('abc', 'c'), 'Abc' LIKE 'a%', printf('%5.2f', pi()), length(randomblob(9)), unixepoch('2026-01-31')",
    "SELECT 1; SELECT 2",
    "SELECT * FROM missing",
    "SELECT 'open",
    "DELETE FROM foo",
    "EXPLAIN QUERY PLAN SELECT * FROM foo WHERE name = 'a'",
    ...["table_info(foo)", "user_version", "foreign_keys", "integrity_check"].map((pragma) => `PRAGMA ${pragma}`),
    `${counting(50_000)} SELECT i, 'row ' || i FROM n`,
  ].map((sql) => read(sql)),
  read("SELECT x'00ff' AS v UNION ALL SELECT 'Shop'", "", { name: "a text after a BLOB" }),
  read("SELECT 'Shop' AS v UNION ALL SELECT x'00ff'", "", { name: "a BLOB after a text" }),
  read("SELECT x'00ff' AS v UNION ALL SELECT x'53686f70'", "", { name: "a BLOB of UTF-8 after another BLOB" }),
  read(`${counting(2_000)} SELECT unhex('ff' || hex(zeroblob(600))) AS v FROM n`, "", {
    name: "over 1 MiB of untyped BLOBs",
  }),
  read(`${counting(1e15)} SELECT count(*) FROM n`, "&db_timeout=20ms"),
  read("SELECT * FROM missing", "&fmt=csv"),
  post("/db/query", [
    ["SELECT name FROM foo WHERE id = ?1 OR id = ?1 + 1", 1],
    ["SELECT @a, :b", { a: 1.5, b: null }],
  ]),
  post("/db/query", "SELECT count(*) FROM log", plain),
  post("/db/query?transaction", '["SELECT 1", "SELECT 2"]', {
    headers: { "content-type": "application/x-www-form-urlencoded" },
  }),
  ...["", "[]", "{}", "[1]", '["SELECT 1"', '[["SELECT ?", [256]]]', "null"].map((body) =>
    post("/db/query", body, json),
  ),
  ...["/db/query", "/db/query?q=", "/db/query?q=%zz", "/db/queryfoo?q=SELECT+1", "/db/execute", "/missing"].map(
    (path) => get(path),
  ),
  call("PUT", "/db/query"),
  call("OPTIONS", "/db/query"),
  get("/db/sql?q=SELECT+random()"),
  post("/db/sql", ["SELECT * FROM foo", "INSERT INTO foo(name) VALUES(date('now'))", "SELEC"]),
  ...["", "?tables=foo,names&bytes", "?level=none&pretty", "?tables=missing"].map((query) => get(`/db/tables${query}`)),
];

const begin = (query: string): HttpCase => post(`/db/transaction${query}`, "", { keep: { TX: /"tx":"([^"]+)"/ } });

const transactions: readonly HttpCase[] = [
  ...["", "?mode=immediate", "?mode=concurrent", "?mode=readonly"].flatMap((query) => [
    begin(query),
    post("/db/execute?tx={TX}&seq=1", ["INSERT INTO log(line) VALUES('in a transaction')"]),
    post("/db/request?tx={TX}&seq=2", ["SELECT count(*) FROM log", "SELECT * FROM missing"]),
    post("/db/transaction/commit?tx={TX}&seq=3"),
  ]),
  begin("?mode=deferred"),
  post("/db/execute?tx={TX}&seq=1", ["DELETE FROM log"]),
  post("/db/execute?tx={TX}&seq=1", ["DELETE FROM log"]),
  ...["seq=5", "seq=2&level=none", "seq="].map((query) => post(`/db/query?tx={TX}&${query}`, ["SELECT 1"])),
  post("/db/transaction/rollback?tx={TX}&seq=2"),
  post("/db/transaction?mode=exclusive"),
  post("/db/transaction/commit"),
  post("/db/transaction/commit?tx=wrong&seq=1"),
  read("SELECT count(*) FROM log"),
];

const files: readonly HttpCase[] = [
  post("/db/import?table=prices", "code,price,day\n0123,1.5,31.01.2026\n0456,NA,01.02.2026\nTotal,1.5,\n"),
  post("/db/import?table=prices", gzipSync("Code\tPrice\n0789\t3\n")),
  post("/db/import?table=prices", "id,code\n1,twice\n"),
  post("/db/import?table=docs", '{"a":1,"b":{"c":[true]}}\n{"a":2.5}\n'),
  post(
    "/db/import?table=chosen&header=false&separator=semicolon&decimal=comma&dates=mdy&encoding=windows-1252&types=text,real,",
    Buffer.from("K\xf6ln;1,5;1/2/2026\n", "latin1"),
  ),
  post("/db/import?table=sheets&sheet=First", "a,b\n1,2\n"),
  post("/db/import?table=sheets&skip=1&columns=%5B%22z%22,null%5D", "Title\nx,y\n3,4\n", {
    name: "an import with skip and columns",
  }),
  post("/db/import?table=sheets&lossless&footer=keep", '"a"\n12\n', { name: "a lossless import" }),
  post("/db/import?table=sheets&pragmas=recursive_triggers&once=[%22k%22]", "a\n", { name: "an import with pragmas" }),
  post("/db/import", "a\n1\n"),
  post(
    "/db/query",
    ["prices", "docs", "chosen"].map((table) => `SELECT * FROM ${table}`),
  ),
  get("/db/backup?fmt=sql"),
  get("/db/backup?fmt=sql&tables=foo,typed"),
  get("/db/backup?fmt=sql&vacuum"),
  ...["", "?vacuum", "?fmt=delete&noleader", "?compress"].flatMap((query) => [
    get(`/db/backup${query}`, { form: "file" }),
    post("/db/execute", ["DELETE FROM foo"]),
    call("POST", query === "" ? "/boot" : "/db/load", { sendsFile: true }),
    read("SELECT count(*) FROM foo"),
  ]),
  post(
    "/db/load",
    "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE loaded(x);\nINSERT INTO loaded VALUES(1);\nCOMMIT;\n",
  ),
  post("/db/load", "INSERT INTO loaded VALUES(2); INSERT INTO missing VALUES(1);"),
  post("/db/load", `SQLite format 3\0${"x".repeat(200)}`, { name: "a damaged file is loaded" }),
  post("/boot", "no database"),
  read("SELECT * FROM loaded"),
];

const commits = /"DELETE".*\n/;

const streams: readonly HttpCase[] = [
  get("/db/changes", { until: /"index".*\n/, keep: { INDEX: /"index":(\d+)/, ID: /id: (.+)/ } }),
  post("/db/execute?transaction", [
    "CREATE TABLE seen(x)",
    "INSERT INTO foo VALUES(7, 'seen', 2.0, x'01')",
    "UPDATE foo SET price = 3 WHERE id = 7",
    "DELETE FROM foo WHERE id = 7",
  ]),
  get("/db/changes?since={INDEX}", { until: commits }),
  get("/db/changes?since={INDEX}&exact&tables=foo", { until: commits, headers: ndjson }),
  get("/db/changes?row_ids_only", { until: commits, headers: { "last-event-id": "{ID}" } }),
  get("/db/changes?since=never"),
  get("/db/watch?q=SELECT+*+FROM+foo", { until: /"result":.*\n\n/ }),
  get("/db/watch?q=SELECT+*+FROM+foo&associative&interval=1s&patch&key=id", { until: /"result".*\n/, headers: ndjson }),
  get("/db/watch"),
];

const databases: readonly HttpCase[] = [
  get("/databases"),
  post("/databases/template", { limits: { bytes_max: 200_000, timeout_ms: 60_000, writer_share: 0.5 } }),
  post("/db/execute?db=template", [
    "CREATE TABLE orders(id INTEGER PRIMARY KEY, item)",
    "INSERT INTO orders VALUES(1, 'tea')",
  ]),
  ...["/acme?from=template", "/acme", "/other", "/UPPER", "/copy?from=missing", ""].map((path) =>
    post(`/databases${path}`),
  ),
  post("/databases/odd", { limits: { bytes: 1 } }),
  call("PATCH", "/databases/other", { body: '{"name":"beta"}' }),
  call("PATCH", "/databases/acme", { body: '{"limits":{"timeout_ms":null}}' }),
  ...["", "?limit=1", "?after=acme&prefix=b&level=strong", "?limit=0", "/acme", "/missing"].map((path) =>
    get(`/databases${path}`),
  ),
  post("/db/request?db=acme", ["INSERT INTO orders(item) VALUES('milk')", "SELECT * FROM orders"]),
  post("/db/execute?db=acme&queue&wait", ["INSERT INTO orders(item) VALUES('queued')"]),
  post("/db/execute?db=acme&transaction", [
    "ATTACH 'template' AS t",
    "INSERT INTO t.orders(item) SELECT count(*) FROM main.orders",
  ]),
  post("/db/execute?db=acme", ["INSERT INTO orders(item) VALUES(zeroblob(300000))"]),
  post("/db/import?db=acme&table=big", `line\n${"a line of text\n".repeat(20_000)}`, {
    name: "an import beyond bytes_max",
  }),
  ...["&db=template", "&db=missing", "&db=No!", "&database=acme", "&db=acme&fmt=csv"].map((query) =>
    read("SELECT * FROM orders", query),
  ),
  read("SELECT 1", "", { name: "x-namespace", headers: { "x-namespace": "acme" } }),
  read("SELECT name FROM sqlite_databases WHERE name NOTNULL ORDER BY 1"),
  begin("?db=acme"),
  post("/db/execute?db=acme&tx={TX}&seq=1", ["DELETE FROM orders WHERE id = 1"]),
  post("/db/transaction/commit?db=acme&tx={TX}&seq=2"),
  get("/db/tables?db=acme"),
  get("/db/sql?db=acme&q=SELECT+*+FROM+orders"),
  get("/db/watch?db=acme&q=SELECT+*+FROM+orders", { until: /"result".*\n/, headers: ndjson }),
  get("/db/changes?db=acme&since={INDEX}", { until: /"reset".*\n/, headers: ndjson }),
  get("/db/backup?db=acme&fmt=sql"),
  get("/db/backup?db=acme", { form: "file" }),
  call("POST", "/db/load?db=beta", { sendsFile: true }),
  call("POST", "/db/load", { sendsFile: true }),
  read("SELECT * FROM orders", "&db=beta"),
  call("DELETE", "/databases/template"),
  call("DELETE", "/databases/template"),
  read("SELECT * FROM orders", "&db=acme&level=strong"),
  post("/erase"),
  get("/outbox"),
  post("/outbox", ["DELETE FROM orders"]),
  ...["flush", "rejected", "rejected/none"].map((path) => post(`/outbox/${path}`)),
  ...["held", "rejected", "rejected/none"].map((path) => call("DELETE", `/outbox/${path}`)),
  get("/outbox/writes?state=pending"),
  call("DELETE", "/outbox/lost"),
  get("/rejections"),
  post("/rejections/none"),
  call("DELETE", "/rejections/none"),
  call("PATCH", "/tokens/none"),
  get("/activity"),
  call("DELETE", "/activity/none"),
  // Only empty statistics are the same in every run.
  call("DELETE", "/statements"),
  get("/statements?sort=calls&by=db"),
  // Threads report their statistics with a delay, so this runs long before `workload` looks for it.
  read("SELECT count(*) FROM orders", "&db=acme"),
  post("/db/leases"),
  post("/db/leases/1"),
  call("DELETE", "/db/leases/1"),
  call("GET", "/tokens"),
  post("/tokens/shop"),
  call("DELETE", "/tokens/shop"),
];

const operations: readonly HttpCase[] = [
  ...["/status", "/status?pretty", "/debug/vars", "/cluster"].map((path) => get(path, members)),
  ...["/status?key=store.raft.state", "/status?key=missing", "/debug/vars?key=missing"].map((path) => get(path)),
  ...["/nodes", "/nodes?ver=2&nonvoters&timeout=60s", "/nodes?pretty&bypass&refresh", "/leader"].map((path) =>
    get(path),
  ),
  get("/nodes?guests"),
  ...["/readyz", "/readyz?noleader", "/readyz?sync&timeout=60s"].map((path) => get(path)),
  ...["/status", "/readyz", "/console/session", "/console/"].map((path) => call("HEAD", path)),
  ...["/", "/?a=1", "/console", "/console/session", "/console/missing.js", "/debug/pprof/missing"].map((path) =>
    get(path),
  ),
  ...["/console/", "/licenses", "/debug/pprof/"].map((path) => get(path, { form: "none" })),
  get("/debug/pprof/profile?seconds=1", { form: "none" }),
  get("/metrics", { form: "metrics" }),
  ...["/metrics/samples?at=yesterday", "/metrics/metadata"].map((path) => get(path)),
  ...["GET", "HEAD"].map((method) => call(method, "/openapi.json", { form: "none" })),
  post("/db/execute", ["CREATE TABLE for_the_checkpoint(x)"]),
  post("/snapshot?trailing_logs=1"),
  post("/snapshot?trailing_logs=x"),
  post("/reap"),
  post("/db/optimize?limit=0"),
  post("/db/execute?errors=v1", ["SELEC"]),
  post("/leader", { id: "missing" }),
  ...["", "{}", '{"id":"missing"}'].map((body) => call("DELETE", "/remove", { body })),
  read("SELECT 1", "", { name: "a foreign page", headers: { origin: "http://example.com" } }),
  read("SELECT 1", "", { name: "the node's own page", headers: { "sec-fetch-site": "same-origin" } }),
];

const settings: readonly HttpCase[] = ["", "&pragmas=case_sensitive_like", "&pragmas=unknown"].map((query) =>
  get(`/db/watch?q=SELECT+'a'+LIKE+'A'${query}`, { until: /"result".*\n/, headers: ndjson }),
);

/** Finds a statement in the statistics, and ends a transaction that holds the write lock. */
const workload: readonly HttpCase[] = [
  ...["?db=acme&limit=1", "?db=acme&by=db"].map((query) => get(`/statements${query}`, members)),
  get("/statements?sort=colour"),
  begin(""),
  post("/db/execute?tx={TX}&seq=1", ["INSERT INTO for_the_checkpoint VALUES(1)"]),
  get("/activity", { ...members, name: "the activity of a transaction", keep: { ACTIVITY: /"id":"(n1-[^"]+)"/ } }),
  call("DELETE", "/activity/{ACTIVITY}"),
  post("/db/transaction/commit?tx={TX}&seq=2", "", { name: "the commit of a canceled transaction" }),
  read("SELECT count(*) FROM for_the_checkpoint"),
];

/** Strings with several statements, of which the first is a query or a `BEGIN`. */
const strings: readonly HttpCase[] = [
  post("/db/execute", ["CREATE TABLE several(n)"]),
  ...["/db/request", "/db/query"].map((path) =>
    post(path, ["SELECT 1; INSERT INTO several VALUES(1); SELECT count(*) FROM several"]),
  ),
  post("/db/request", ["BEGIN; INSERT INTO several VALUES(2); COMMIT"]),
  post("/db/request", ["INSERT INTO several VALUES(3) RETURNING n; -- a comment"]),
  post("/db/query", ["SELECT 1; PRAGMA user_version=1"]),
  read("SELECT n FROM several"),
];

/** rqlite's API and its additions, on a node with default flags. */
export const apiCases: readonly HttpCase[] = [
  ...writes,
  ...reads,
  ...transactions,
  ...files,
  ...streams,
  ...databases,
  ...operations,
  ...settings,
  ...workload,
  ...strings,
];

/** Requests to the follower `n2` of the leader `n1`. */
export const followerCases: readonly HttpCase[] = [
  post("/db/execute?raft_index", ["CREATE TABLE foo(x)", "INSERT INTO foo VALUES(1)", "SELEC"]),
  post("/db/execute?redirect", ["INSERT INTO foo VALUES(2)"]),
  post("/db/execute?queue&wait", ["INSERT INTO foo VALUES(3)"]),
  ...["", "&level=linearizable", "&level=strong&exact", "&redirect", "&fmt=csv"].map((query) =>
    read("SELECT * FROM foo", query),
  ),
  read("SELECT 1", "&level=none&freshness=1ns"),
  begin(""),
  post("/db/execute?tx={TX}&seq=1", ["DELETE FROM foo"]),
  post("/db/transaction/commit?tx={TX}&seq=2"),
  post("/v2/pipeline", {
    requests: [{ type: "execute", stmt: { sql: "INSERT INTO foo VALUES(4)" } }, { type: "close" }],
  }),
  get("/db/backup?fmt=sql"),
  get("/db/backup?redirect"),
  get("/db/backup", { form: "file" }),
  call("POST", "/db/load", { sendsFile: true }),
  call("POST", "/boot", { sendsFile: true }),
  post("/databases/acme"),
  ...["/nodes?timeout=60s", "/nodes?nonvoters&ver=2&timeout=60s", "/leader", "/readyz"].map((path) => get(path)),
  call("DELETE", "/remove?redirect", { body: '{"id":"n1"}' }),
  post("/leader?wait", { id: "n2" }),
  call("DELETE", "/remove", { body: '{"id":"n1"}' }),
];
