/** Requests in libSQL's protocol, over HTTP and WebSockets. */
import { call, get, type HttpCase, post } from "./http-runner.ts";
import { tokenWith } from "./stage.ts";

const execute = (sql: string, rest: object = {}) => ({ type: "execute", stmt: { sql, ...rest } });
const close = { type: "close" };

/** Returns a pipeline that closes its stream. */
export const pipeline = (sql: string, path = "/v2/pipeline"): HttpCase =>
  post(path, { requests: [execute(sql), close] }, { name: `${path} ${sql}` });

const values = [
  { type: "null" },
  { type: "integer", value: "9007199254740993" },
  { type: "float", value: 2 },
  { type: "text", value: "Köln" },
  { type: "blob", base64: "AP8" },
];

const batch = {
  steps: [
    { stmt: { sql: "BEGIN" } },
    { stmt: { sql: "INSERT INTO parent VALUES(1, 'twice')" }, condition: { type: "ok", step: 0 } },
    { stmt: { sql: "COMMIT" }, condition: { type: "ok", step: 1 } },
    { stmt: { sql: "ROLLBACK" }, condition: { type: "not", cond: { type: "ok", step: 2 } } },
    { stmt: { sql: "SELECT * FROM parent" }, condition: { type: "or", conds: [{ type: "error", step: 1 }] } },
  ],
};

/** Requests that HTTP and WebSockets have in common. */
const requests = [
  execute("SELECT ?, ?, ?, ?, ?", { args: values }),
  execute("SELECT :a", { named_args: [{ name: "a", value: values[1] }] }),
  execute("SELECT * FROM parent", { want_rows: false }),
  { type: "batch", batch },
  { type: "sequence", sql: "CREATE TEMP TABLE t(x); INSERT INTO t VALUES(1); SELECT * FROM missing" },
  execute("SELECT x, changes(), last_insert_rowid() FROM t"),
  { type: "describe", sql: "SELECT name, :a FROM parent" },
  { type: "store_sql", sql_id: 1, sql: "SELECT 'stored'" },
  { type: "execute", stmt: { sql_id: 1 } },
  { type: "close_sql", sql_id: 1 },
  { type: "get_autocommit" },
];

/** Encodes a field of protobuf that has less than 128 bytes. */
function field(number: number, ...parts: readonly (string | Uint8Array)[]): Buffer {
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.of(number * 8 + 2, bytes.length), bytes]);
}

const protobufStatement = field(1, "SELECT id, name, 1.5, x'00ff', NULL FROM parent");
const protobuf = { headers: { "content-type": "application/x-protobuf" } };
const baton = { keep: { BATON: /"baton":"([^"]+)"/ } };

const inShop = (sql: string): HttpCase => pipeline(sql, "/dev/shop/v2/pipeline");
const statementsInShop = (...statements: readonly (string | object)[]): HttpCase => post("/dev/shop/", { statements });
const namespace = (name: string) => ({ headers: { "x-namespace": name } });

/** The routes of libSQL's server besides Hrana. */
const routeCases: readonly HttpCase[] = [
  post("/v1/namespaces/shop/create", { max_db_size: "10mb" }),
  post("/v1/namespaces/shop/create", {}),
  post("/v1/namespaces/Shop.eu/create", {}),
  post("/v1/namespaces/other/create", { shared_schema: true }),
  statementsInShop(
    "CREATE TABLE item(name TEXT PRIMARY KEY, price REAL, data BLOB)",
    { q: "INSERT INTO item VALUES(?, ?, ?)", params: ["tea", 2.5, { base64: "AP8" }] },
    { q: "SELECT * FROM item WHERE name = :name", params: { name: "tea" } },
  ),
  statementsInShop("INSERT INTO item(name) VALUES('milk')", "SELECT * FROM missing", "SELECT 1"),
  statementsInShop("DELETE FROM item WHERE name = 'salt'", "SELEC"),
  statementsInShop("BEGIN", "DELETE FROM item WHERE name = 'milk'", "COMMIT"),
  statementsInShop("BEGIN", "DELETE FROM item"),
  post("/v1/namespaces/shop/fork/twin"),
  post("/v1/namespaces/missing/fork/other"),
  post("/", { statements: ["SELECT name FROM item"] }, namespace("twin")),
  post("/", { statements: ["SELECT 'nowhere'"] }, namespace("missing")),
  get("/dump", namespace("twin")),
  get("/dev/twin/dump?preserve_row_ids=true"),
  ...["twin", "missing"].map((name) => call("DELETE", `/v1/namespaces/${name}`)),
];

const vectorCases: readonly HttpCase[] = [
  ...["32", "64", "16", "b16", "8", "1bit"].map(
    (type) => `SELECT hex(vector${type}('[1, -2.5, 0]')), vector_extract(vector${type}('[1, -2.5, 0]'))`,
  ),
  "SELECT vector_distance_cos('[1, 0]', '[0, 1]'), vector_distance_l2('[0, 0]', '[3, 4]')",
  "SELECT vector('[1, x]')",
  "CREATE TABLE movie(id INTEGER PRIMARY KEY, title TEXT, embedding F32_BLOB(2))",
  "INSERT INTO movie VALUES(1, 'east', vector('[1, 0]')), (2, NULL, vector('[9, 9]')), (3, 'nowhere', NULL)",
  "CREATE INDEX near ON movie(libsql_vector_idx(embedding))",
  "CREATE INDEX titled ON movie(libsql_vector_idx(embedding, 'metric=l2')) WHERE title IS NOT NULL",
  "INSERT INTO movie VALUES(4, 'north', vector('[0, 1]'))",
  ...["near", "titled", "missing"].map((index) => `SELECT id FROM vector_top_k('${index}', '[1, 2]', 3)`),
  "SELECT title FROM vector_top_k('near', '[1, 0]', 1) AS found JOIN movie ON movie.rowid = found.id",
  "SELECT sql FROM sqlite_schema WHERE tbl_name = 'movie'",
].map(inShop);

const alterColumnCases: readonly HttpCase[] = [
  "CREATE TABLE person(name TEXT, zip INTEGER)",
  "INSERT INTO person VALUES('ada', 5), ('bob', NULL)",
  "ALTER TABLE person ALTER COLUMN name TO name TEXT NOT NULL DEFAULT 'anonymous'",
  "ALTER TABLE person ALTER COLUMN zip TO zip INTEGER NOT NULL",
  "ALTER TABLE person ALTER COLUMN zip TO zip TEXT",
  "ALTER TABLE person ALTER COLUMN missing TO missing TEXT",
  "INSERT INTO person(zip) VALUES(7) RETURNING *",
  "SELECT sql FROM sqlite_schema WHERE name = 'person'",
].map(inShop);

export const libsqlCases: readonly HttpCase[] = [
  ...["/v1", "/v2", "/v3", "/v3-protobuf"].flatMap((path) => [get(path), call("HEAD", path)]),
  post("/v1/execute", { stmt: { sql: "CREATE TABLE parent(id INTEGER PRIMARY KEY, name TEXT)" } }),
  post("/v1/execute", { stmt: { sql: "INSERT INTO parent VALUES(1, 'ada') RETURNING *" } }),
  post("/v1/execute", { stmt: { sql: "BEGIN" } }),
  post("/v1/batch", { batch }),
  post("/v2/pipeline", { requests: [...requests.slice(0, -1), close] }),
  post("/v3/pipeline", { baton: null, requests: [...requests, close] }),
  post("/v3/cursor", { baton: null, batch }),
  post(
    "/v3-protobuf/pipeline",
    Buffer.concat([field(2, field(2, field(1, protobufStatement))), field(2, field(1))]),
    protobuf,
  ),
  post("/v3-protobuf/cursor", field(2, field(1, field(2, protobufStatement))), { ...protobuf, form: "none" }),
  post(
    "/v3/pipeline",
    { requests: [execute("BEGIN IMMEDIATE"), execute("INSERT INTO parent VALUES(2, 'bob')")] },
    baton,
  ),
  post("/v3/pipeline", { baton: "{BATON}", requests: [{ type: "get_autocommit" }, execute("COMMIT"), close] }),
  post("/v3/pipeline", { baton: "wrong", requests: [] }),
  post("/v3/pipeline", { requests: [{ type: "unknown" }] }),
  post("/v2/pipeline", "{"),
  ...[
    ...["", "SELEC", "SELECT 1; SELECT 2", "SELECT ?", "SELECT * FROM missing", "SELECT 1e999", "PRAGMA foreign_keys"],
    "CREATE TABLE child(parent REFERENCES parent ON DELETE CASCADE)",
    ...["INSERT INTO child VALUES(9)", "INSERT INTO child VALUES(1)"],
    // A table is rebuilt as drizzle-kit does it.
    "PRAGMA foreign_keys=OFF",
    "CREATE TABLE __new_parent(id INTEGER PRIMARY KEY, name TEXT NOT NULL)",
    "INSERT INTO __new_parent SELECT * FROM parent",
    ...[
      "DROP TABLE parent",
      "ALTER TABLE __new_parent RENAME TO parent",
      "PRAGMA foreign_keys=ON",
      "SELECT * FROM child",
    ],
    ...["journal_mode=WAL", "synchronous=NORMAL", "busy_timeout=5000", "cache_size=2000", "defer_foreign_keys=ON"].map(
      (pragma) => `PRAGMA ${pragma}`,
    ),
    ...[
      "recursive_triggers",
      "case_sensitive_like",
      "legacy_alter_table",
      "ignore_check_constraints",
      "query_only",
    ].flatMap((name) => [`PRAGMA ${name}=ON`, `PRAGMA ${name}=OFF`]),
  ].map((sql) => pipeline(sql)),
  post("/databases/acme"),
  ...["/dev/acme/v2", "/dev/missing/v2", "/dev/v2", "/any/prefix/v3"].map((path) =>
    pipeline("SELECT count(*) FROM sqlite_schema", `${path}/pipeline`),
  ),
  pipeline("SELECT 1", "/dev/acme/v3/pipeline?lift_timeout"),
  pipeline("SELECT 1", "/dev/acme/v3/pipeline?read_level=none"),
  get("/dev/acme/v3"),
  ...["/info", "/export/1", "/sync/1/2/3"].map((path) => get(path)),
  ...["/wal_log.ReplicationLog/Hello", "/proxy.Proxy/Execute", "/pull-updates"].map((path) => post(path)),
  post("/"),
  post("/", { statements: ["SELECT 7"] }),
  ...["/health", "/version"].flatMap((path) => [get(path), call("HEAD", path)]),
  get("/dump?db=acme&preserve_row_ids=false"),
  post("/v1/namespaces/globex/create", {}),
  call("DELETE", "/v1/namespaces/globex"),
  ...routeCases,
  ...vectorCases,
  ...alterColumnCases,
];

/** One WebSocket. Each message is sent after the answer to the one before. */
export interface SocketCase {
  readonly name: string;
  readonly path: string;
  readonly protocol: string;
  readonly messages: readonly (object | Uint8Array)[];
}

function socket(
  name: string,
  protocol: string,
  sent: readonly object[],
  jwt: string | null = null,
  path = "/",
): SocketCase {
  const all = [{ type: "open_stream" }, ...sent, { type: "close_stream" }];
  const messages = all.map((request, index) => ({
    type: "request",
    request_id: index,
    request: { stream_id: 1, ...request },
  }));
  return { name: `WebSocket: ${name}`, path, protocol, messages: [{ type: "hello", jwt }, ...messages] };
}

/** These run after `libsqlCases`. */
export const socketCases: readonly SocketCase[] = [
  socket("version 1", "hrana1", requests.slice(0, 4)),
  socket("version 2", "hrana2", requests.slice(0, -1)),
  socket("version 3", "hrana3", requests),
  socket(
    "a transaction",
    "hrana3",
    ["BEGIN", "DELETE FROM parent", "SELECT count(*) FROM child", "ROLLBACK"].map((sql) => execute(sql)),
  ),
  socket("a pragma", "hrana2", [execute("PRAGMA case_sensitive_like=ON"), execute("SELECT 'a' LIKE 'A'")]),
  socket("a cursor", "hrana3", [
    { type: "open_cursor", cursor_id: 1, batch },
    { type: "fetch_cursor", cursor_id: 1, max_count: 1 },
    { type: "close_cursor", cursor_id: 1 },
  ]),
  socket("a named database", "hrana2", [execute("SELECT count(*) FROM sqlite_schema")], null, "/dev/acme/"),
  socket("an unknown request", "hrana2", [{ type: "unknown" }]),
  {
    name: "WebSocket: protobuf",
    path: "/",
    protocol: "hrana3-protobuf",
    messages: [
      field(1),
      field(2, Buffer.of(8, 1), field(2, Buffer.of(8, 1))),
      field(2, Buffer.of(8, 2), field(4, Buffer.of(8, 1), field(2, protobufStatement))),
    ],
  },
];

const readAndWrite = [execute("SELECT count(*) FROM t"), execute("DELETE FROM t")];

/** These run after `userCases`. */
export const userSocketCases: readonly SocketCase[] = [
  socket("no token", "hrana2", readAndWrite),
  socket("a password", "hrana2", readAndWrite, "query:secret"),
  socket("a token", "hrana3", readAndWrite, tokenWith({ db: "acme" })),
];
