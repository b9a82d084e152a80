/** Requests to a new node with the users and the key of `Stage.authFlags`. */
import { call, get, type HttpCase, post, read } from "./http-runner.ts";
import { pipeline } from "./libsql-cases.ts";
import { permissions, tokenWith } from "./stage.ts";

function sentWith(label: string, authorization: string, sent: HttpCase): HttpCase {
  const name = `${label}: ${sent.name ?? `${sent.method} ${sent.path}`}`;
  return { ...sent, name, headers: { ...sent.headers, authorization } };
}

const asUser = (user: string, sent: HttpCase, password = "secret"): HttpCase =>
  sentWith(`user ${user}`, `Basic ${btoa(`${user}:${password}`)}`, sent);

const withToken = (claims: object, sent: HttpCase): HttpCase =>
  sentWith(`token ${JSON.stringify(claims)}`, `Bearer ${tokenWith(claims)}`, sent);

const none = { form: "none" } as const;
const select = read("SELECT * FROM t");
const write = post("/db/execute", ["UPDATE t SET name = name"]);
const writeInAcme = { ...write, path: "/db/execute?db=acme" };

/** One request for each permission. */
const guarded: readonly HttpCase[] = [
  select,
  write,
  post("/db/request", ["SELECT 1"]),
  get("/db/backup", none),
  post("/db/load", "SELECT 1;"),
  get("/status", none),
  get("/readyz"),
  get("/console/", none),
  post("/snapshot?trailing_logs=x"),
  call("DELETE", "/remove", { body: "{}" }),
  get("/leader"),
  call("DELETE", "/databases/missing"),
];

const cookie = { headers: { cookie: "{COOKIE}", "sec-fetch-site": "same-origin" } };

export const userCases: readonly HttpCase[] = [
  asUser("all", post("/db/execute", ["CREATE TABLE t AS SELECT 'first' AS name"])),
  ...["acme", "other"].flatMap((name) => [
    asUser("all", post(`/databases/${name}`)),
    asUser("all", post(`/db/execute?db=${name}`, [`CREATE TABLE t AS SELECT '${name}' AS name`])),
  ]),
  ...guarded,
  ...[...permissions, "bound"].flatMap((user) => guarded.map((sent) => asUser(user, sent))),
  asUser("query", get("/debug/pprof/heap")),
  asUser("hashed", select),
  asUser("hashed", select, "wrong"),
  asUser("nobody", select),
  asUser("bound", read("SELECT * FROM t", "&db=other")),
  asUser("bound", post("/db/execute", ["ATTACH 'other' AS other"])),
  asUser("query", pipeline("DELETE FROM t")),
  ...["query:secret", btoa("query:secret"), "a.b.c"].map((token) =>
    sentWith(`bearer ${token}`, `Bearer ${token}`, pipeline("SELECT 1")),
  ),
  ...[
    ...[
      {},
      { a: "ro" },
      { a: "rw" },
      { sub: "query" },
      { sub: "nobody" },
      { db: "acme" },
      { db: "other" },
      { sub: "bound", db: "other" },
    ],
    ...[
      { exp: 1 },
      { exp: 4e9, iat: 1, iss: "shop", aud: "any", jti: "1" },
      { nbf: 4e9 },
      { db: "acme", id: 7, gid: "g" },
    ],
  ].flatMap((claims) => [withToken(claims, select), withToken(claims, writeInAcme)]),
  ...[
    { id: "other" },
    { id: 7 },
    { p: { ro: { ns: ["acme"] } } },
    { a: "ro", p: { rw: { ns: ["acme"] } } },
    { gid: "g" },
    { perm: [] },
  ].map((claims) => withToken(claims, writeInAcme)),
  ...["/promote", "/demote"].map((path) => post(path, { id: "missing" })),
  get("/console/session"),
  post("/console/session", { user: "all", password: "wrong" }),
  post("/console/session", { user: "all", password: "secret" }, { keep: { COOKIE: /^([^;]+)/ } }),
  get("/console/session", cookie),
  read("SELECT 'by cookie'", "", cookie),
  call("DELETE", "/console/session", cookie),
  read("SELECT 'by cookie'", "", cookie),
];
