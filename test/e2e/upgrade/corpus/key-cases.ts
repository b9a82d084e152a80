/** Requests to a new node with a cluster key: tokens, idempotency keys, leases, parallel transactions and erasure. */
import { adminToken } from "../../../support/cluster-key.ts";
import { call, get, type HttpCase, post, read } from "./http-runner.ts";
import { pipeline } from "./libsql-cases.ts";

const withHeaders = (label: string, headers: Readonly<Record<string, string>>, sent: HttpCase): HttpCase => ({
  ...sent,
  name: `${label}: ${sent.name ?? `${sent.method} ${sent.path}`}`,
  headers: { ...headers, ...sent.headers },
});

const withToken = (sent: HttpCase): HttpCase => withHeaders("token", { authorization: "Bearer {SECRET}" }, sent);

export const withKey = (key: string, sent: HttpCase, seq?: number): HttpCase =>
  seq === undefined
    ? withHeaders(`key ${key}`, { "idempotency-key": key }, sent)
    : withHeaders(`key ${key} ${seq}`, { "idempotency-key": key, "idempotency-seq": String(seq) }, sent);

const insert = (query = ""): HttpCase => post(`/db/execute${query}`, ["INSERT INTO t(n) VALUES(1)"]);
const count = (parameters = ""): HttpCase => read("SELECT count(*), sum(n) FROM t", parameters);
const secret = { keep: { SECRET: /"secret":"([^"]+)"/ } };

const tokens: readonly HttpCase[] = [
  post("/tokens/reader", { perms: ["query"] }, secret),
  ...[count(), insert(), get("/tokens")].map(withToken),
  post("/tokens/reader", { perms: ["query"] }),
  post("/tokens/shop", { perms: ["query", "execute"], db: "acme", expires: "720h" }, secret),
  ...[insert(), count("&db=acme"), count("&db=other"), pipeline("SELECT count(*) FROM t")].map(withToken),
  post("/tokens/reports", { perms: ["query"], subject: "reports@example.com" }),
  post("/tokens/admin", { perms: ["all"] }),
  ...[{}, { perms: ["flying"] }, { perms: ["query"], db: "missing" }].map((body) => post("/tokens/odd", body)),
  ...["", "?db=acme", "?limit=1", "?after=reports"].map((query) => get(`/tokens${query}`)),
  ...["/reader?db=acme", "/reader", "/reader"].map((path) => call("DELETE", `/tokens${path}`)),
  read("SELECT name FROM sqlite_tokens WHERE name IN ('reader', 'reports', 'shop') ORDER BY 1"),
];

const tableRules: readonly HttpCase[] = [
  post("/db/execute", ["CREATE TABLE readings(celsius)"]),
  post("/tokens/sensor", { perms: ["query", "execute"], tables: { readings: ["insert"] } }, secret),
  ...["INSERT INTO readings VALUES(21)", "DELETE FROM readings", "SELECT * FROM readings", "DROP TABLE readings"].map(
    (sql) => withToken(post("/db/request", [sql], { name: sql })),
  ),
  post("/tokens/analyst", { perms: ["query"], tables: { "*": ["read"], t: [] } }, secret),
  ...[read("SELECT * FROM readings"), count(), pipeline("SELECT n FROM t"), get("/activity")].map(withToken),
  post("/tokens/odd", { perms: ["query"], tables: { t: ["fly"] } }),
  post("/tokens/unlimited?tables=t", { perms: ["query"] }),
  get("/tokens"),
];

const defaultDatabaseToken: readonly HttpCase[] = [
  post("/tokens/office", { perms: ["query"], db: "(default)", tables: { "*": ["read"] } }, secret),
  ...[count(), read("SELECT 1", "&db=other")].map(withToken),
  post("/tokens/odd", { perms: ["query"], db: "(default)" }),
  post("/tokens/odd", { perms: ["replicate"], db: "other" }),
  get("/tokens?after=analyst&limit=1"),
];

const envelope = (seq: number): HttpCase =>
  post("/db/execute", { once: ["a-client", seq], request: ["INSERT INTO t(n) VALUES(10)"] });

const keys: readonly HttpCase[] = [
  ...[insert(), insert(), insert("?transaction"), insert("?db=acme"), insert("?db=acme"), count()].map((sent) =>
    withKey("order-1", sent),
  ),
  ...[1, 2].map(() => withKey("order-2", post("/db/request", ["INSERT INTO t VALUES(1, 1)"]))),
  ...[1, 2].map(() => withKey("order-3", pipeline("INSERT INTO t(n) VALUES(1)"))),
  ...[1, 1, 2, 1].map((seq) => withKey("slot", insert(), seq)),
  ...[1, 1, 2].map(envelope),
  count(),
  count("&db=acme"),
  read("SELECT count(*) FROM sqlite_requests WHERE seq IS NULL"),
  withHeaders("a long key", { "idempotency-key": "k".repeat(256) }, post("/db/execute", ["DELETE FROM t WHERE 0"])),
];

const lease = { keep: { LEASE: /"id":(\d+)/ } };

const leases: readonly HttpCase[] = ["", "?db=acme"].flatMap((query) => [
  post(`/db/leases${query}`, { ttl: "1h", name: "billing", holder: "pod-7" }, lease),
  post(`/db/leases${query}`, { ttl: "1h", name: "billing" }),
  post(`/db/leases/{LEASE}${query}`),
  post(`/db/query${query}`, ["SELECT name, holder, ttl_ms FROM quolite_leases WHERE id = {LEASE}"]),
  call("DELETE", `/db/leases/{LEASE}${query}`),
  post(`/db/leases/{LEASE}${query}`),
  ...[1, 2].map(() => withKey("grant", post(`/db/leases${query}`, { ttl: "1h", name: "once" }))),
  post(`/db/leases${query}`, { ttl: "1ms" }),
]);

/** Two transactions overlap. Both commit unless one has read what the other changes. */
const overlapping = (sql: string): readonly HttpCase[] => [
  ...["A", "B"].map((name) => post("/db/transaction?mode=parallel", "", { keep: { [name]: /"tx":"([^"]+)"/ } })),
  ...["A", "B"].map((name) => post(`/db/request?tx={${name}}&seq=1`, [sql])),
  ...["A", "B"].map((name) => post(`/db/transaction/commit?tx={${name}}&seq=2`)),
  count(),
];

export const asAdmin = (sent: HttpCase): HttpCase => ({
  ...sent,
  headers: { authorization: `Bearer ${adminToken}`, ...sent.headers },
});

export const keyCases: readonly HttpCase[] = [
  get("/readyz"),
  count(),
  ...[
    ...["acme", "other"].map((name) => post(`/databases/${name}`)),
    ...["", "?db=acme"].map((query) => post(`/db/execute${query}`, ["CREATE TABLE t(id INTEGER PRIMARY KEY, n)"])),
    ...tokens,
    ...keys,
    ...leases,
    post("/db/leases?wait=10ms", { ttl: "1h", name: "once" }),
    ...overlapping("UPDATE t SET n = n + 1 WHERE id = 1"),
    ...overlapping("UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n"),
    ...overlapping("INSERT INTO t(n) VALUES(100)"),
    call("DELETE", "/databases/acme"),
    post("/erase"),
    withToken(count()),
    get("/tokens"),
    get("/status?key=cluster_key", { form: "members" }),
    ...tableRules,
    ...defaultDatabaseToken,
  ].map(asAdmin),
];
