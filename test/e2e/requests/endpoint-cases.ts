/**
 * One node's responses byte by byte, in this order and on one fresh node. `golden-cases.ts`
 * has the responses to statements.
 */

export interface EndpointCase {
  /** The number of the case, and the subject if the target does not show it. */
  readonly name: string;
  readonly method: string;
  readonly target: string;
  readonly type?: string;
  readonly body?: string;
  readonly status: number;
  /** The whole body or a pattern for it. Bytes are latin1. */
  readonly answer?: string | RegExp;
  /** Headers by name in lower case. Null means that the header is absent. */
  readonly headers?: Readonly<Record<string, string | RegExp | null>>;
}

type Rest = Partial<Pick<EndpointCase, "type" | "body" | "headers">>;
const case_ =
  (method: string) =>
  (name: string, target: string, status: number, answer?: string | RegExp, rest: Rest = {}): EndpointCase => ({
    name,
    method,
    target,
    status,
    ...(answer === undefined ? {} : { answer }),
    ...rest,
  });
const get = case_("GET");
const post = case_("POST");

const json = "application/json; charset=utf-8";
const text = "text/plain; charset=utf-8";
const address = /^localhost:\d+$/;
const fileHead = "SQLite format 3\0\x10\0";
const beginning = (bytes: string): RegExp => new RegExp(`^${bytes}`);
const brokenFile = `SQLite format 3\0${"x".repeat(200)}`;
const nodeObject =
  /\{"id":"localhost:\d+","api_addr":"http:\/\/localhost:\d+","addr":"localhost:\d+","version":"v[^"]+","voter":true,"reachable":true,"leader":true,"time":[\d.e-]+,"time_s":"[\d.]+\D+"\}/;
const whole = (inner: RegExp, before = "", after = ""): RegExp => new RegExp(`^${before}${inner.source}${after}$`);

export const endpointCases: readonly EndpointCase[] = [
  get("1.3", "/db/query?q=SELECT%201", 200, /\[\[1\]\]/, {
    headers: {
      "content-type": json,
      date: / GMT$/,
      "x-rqlite-version": /^v\d+\.\d+\.\d+/,
      "x-rqlite-served-by": address,
      "access-control-allow-methods": "OPTIONS, GET, POST",
      "access-control-allow-headers": "Content-Type, Authorization, Last-Event-ID",
      "access-control-allow-origin": null,
      "access-control-allow-credentials": null,
      "www-authenticate": null,
    },
  }),
  get(
    "1.2 the query string is validated before the route",
    "/nowhere?timeout=x",
    400,
    "timeout is not a valid duration\n",
    {
      headers: { "content-type": text, "x-content-type-options": "nosniff" },
    },
  ),
  case_("OPTIONS")("1.2", "/nowhere?timeout=x", 200, "", { headers: { "content-type": null } }),
  case_("HEAD")("1.5 no alias of GET", "/db/query?q=SELECT%201", 405, "", { headers: { allow: "GET, POST, OPTIONS" } }),
  get("1.5", "/", 302, /\/console\//, { headers: { location: "/console/" } }),
  get("1.5", "/nowhere", 404, "", { headers: { "content-type": null } }),
  get("3.1", "/db/query?q=SELECT%201;", 400, "invalid semicolon separator in query\n"),
  get("3.1", "/db/query?q=%ZZ", 400, 'invalid URL escape "%ZZ"\n'),
  get("3.1 a flag is on regardless of its value", "/db/query?q=SELECT+1&pretty=false&q=SELECT+2", 200, /^\{\n.* 1\n/s),
  get("3.2", "/db/query?q=", 400, "query parameter not set\n"),

  post("13, a table", "/db/execute", 200, '{"results":[{}]}', { body: '["CREATE TABLE foo(id integer)"]' }),
  post("13, a row", "/db/execute", 200, /"rows_affected":1/, { body: '["INSERT INTO foo VALUES(1)"]' }),
  get("13.1 in WAL mode", "/db/backup", 200, beginning(`${fileHead}\x02\x02`), {
    headers: { "content-type": "application/octet-stream", "content-disposition": null, "content-encoding": null },
  }),
  get("13.1 not in WAL mode", "/db/backup?vacuum", 200, beginning(`${fileHead}\x01\x01`)),
  get("13.1 not in WAL mode", "/db/backup?fmt=DELETE", 200, beginning(`${fileHead}\x01\x01`)),
  get("13.1 gzip", "/db/backup?compress", 200, beginning("\x1f\x8b\x08"), { headers: { "content-encoding": null } }),
  get(
    "13.1",
    "/db/backup?fmt=sql&tables=,foo%20,",
    200,
    'PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE foo(id integer);\nINSERT INTO "foo" VALUES(1);\nCOMMIT;\n',
    { headers: { "content-type": "application/sql" } },
  ),
  get("13.1", "/db/backup?fmt=sql&vacuum", 400, "invalid backup format\n"),
  post("13.2 no JSON type", "/db/load", 200, '{"results":[{"last_insert_id":2,"rows_affected":1}]}', {
    body: "BEGIN; INSERT INTO foo VALUES(2); COMMIT",
    headers: { "content-type": text, "x-rqlite-served-by": address },
  }),
  post("13.2 a broken file", "/db/load", 400, /^invalid SQLite data: /, { body: brokenFile }),
  post("13.3 a broken file", "/boot", 400, /^invalid SQLite data: /, { body: brokenFile }),
  post("13.3", "/boot", 400, "invalid SQLite data: only 5 bytes\n", { body: "short" }),
  post("13.3", "/boot", 400, "invalid SQLite data\n", { body: "x".repeat(40) }),
  get("13 failed loads changed nothing", "/db/query?q=SELECT+count(*)+FROM+foo", 200, /\[\[2\]\]/),
  get("13.4", "/db/sql", 400, "query not specified\n"),
  get("13.4", "/db/sql?q=SLECT+1", 200, /^\{"results":\[\{"original":"SLECT 1","error":"[^"]+/),

  post("14.1", "/snapshot", 200, "", { headers: { "content-type": null } }),
  post("14.1 nothing new", "/snapshot?trailing_logs=3", 204, ""),
  post("14.2 never pretty", "/reap?pretty", 200, /^\{"snapshots_reaped":\d+,"wals_checkpointed":\d+\}\n$/, {
    headers: { "content-type": json },
  }),
  get("14.3", "/leader", 200, whole(nodeObject)),
  get("14.3", "/leader?pretty", 200, /^\{\n {4}"id": "/),
  post("14.3 a single node", "/leader?wait", 500, '{"error":"cannot find peer"}'),
  post("14.3", "/leader", 400, /^invalid JSON: /, { type: "application/json", body: "{" }),
  post("14.3", "/leader", 404, '{"error":"node not found in cluster"}', {
    type: "application/json",
    body: '{"id":"n9"}',
  }),
  post("14.3 any content type", "/leader?wait", 404, '{"error":"node not found in cluster"}', {
    type: json,
    body: '{"id":"n9"}',
  }),
  get("14.4", "/nodes", 200, whole(nodeObject, '\\{"localhost:\\d+":', "\\}")),
  get("14.4", "/nodes?ver=2&nonvoters", 200, whole(nodeObject, '\\{"nodes":\\[', "\\]\\}")),
  get("14.5", "/readyz", 200, "[+]node ok\n[+]leader ok\n[+]store ok\n[+]db ok", { headers: { "content-type": text } }),
  get("14.5", "/readyz?sync", 200, "[+]node ok\n[+]leader ok\n[+]store ok\n[+]sync ok\n[+]db ok"),
  get("14.5", "/readyz?noleader&sync", 200, "[+]node ok"),
  case_("DELETE")("14.6", "/remove", 400, "", { body: "{}" }),
  case_("DELETE")("14.6 no member", "/remove", 200, "", {
    body: '{"id":"n9"}',
    headers: { "x-rqlite-served-by": address },
  }),

  get("15.1", "/status?key=store.leader&pretty", 200, /^\{"addr":"localhost:\d+","node_id":"localhost:\d+"\}$/),
  get("15.1 through a scalar", "/status?key=node.uptime.x", 200, /^"[\dhm.]+s"$/),
  get("15.1", "/status?key=nothing", 200, "{}"),
  get("15.3", "/debug/vars?key=queue", 200, /^\{\n"queue": \{"num_flush": \d+, "num_timeout": \d+, "objects_rx": \d+/),
  get("15.3", "/debug/vars?key=nothing", 200, "{\n\n}\n"),
  get("15.4", "/licenses", 200, /MIT License/, { headers: { "content-type": text } }),
  get("15.4", "/console/", 200, /rqlite/, { headers: { "content-type": "text/html; charset=utf-8" } }),
  get("15.4", "/console/static/js/app.js", 200, /^import.*document\.body/s, {
    headers: { "content-type": "text/javascript; charset=utf-8" },
  }),
  get("15.4", "/console/static/favicon.ico", 200, /<svg/, { headers: { "content-type": "image/svg+xml" } }),
  get("15.4", "/console/index.html", 301, "", { headers: { location: "./" } }),
  get("15.4", "/consoleX", 404, "404 page not found\n", { headers: { "content-type": text } }),
];
