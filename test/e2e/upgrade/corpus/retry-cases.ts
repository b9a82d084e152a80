/** Requests to a new node that quolite's own clients repeat: writes with automatic keys, and imports with keys of either kind. */
import { call, get, type HttpCase, post, read } from "./http-runner.ts";
import { withKey } from "./key-cases.ts";

/** Clients number their writes by the time in microseconds. The names of the cases have only the offset from this time. */
const startUs = Date.now() * 1000;
/** A number from the year 2255. */
const farAheadUs = 9e15;

const automaticKey = (digit: string): string => `quolite-at-${digit.repeat(32)}`;

function automatic(digit: string, offsetUs: number, sql: string, path = "/db/execute"): HttpCase {
  const once = [automaticKey(digit), startUs + offsetUs];
  return post(path, { once, request: [sql] }, { name: `automatic key ${digit} at ${offsetUs}: ${path} ${sql}` });
}

const twice = (sent: HttpCase): readonly HttpCase[] => [sent, sent];
const bump = "UPDATE counter SET n = n + 1 RETURNING n";

const writes: readonly HttpCase[] = [
  post("/databases/acme"),
  ...["/db/execute", "/db/execute?db=acme"].flatMap((path) => [
    ...twice(automatic("a", 0, "CREATE TABLE counter AS SELECT 0 AS n", path)),
    ...twice(automatic("a", 1, bump, path)),
  ]),
  automatic("a", 1, "DELETE FROM counter"),
  automatic("a", 2, bump),
  automatic("a", 1, bump),
  ...twice(automatic("b", 0, bump, "/db/request")),
  ...twice(automatic("b", 1, "INSERT INTO missing VALUES(1)")),
  post("/db/execute", { once: [automaticKey("c"), farAheadUs], request: [bump] }, { name: "a clock that is ahead" }),
  post("/snapshot"),
  automatic("a", 2, bump),
  call("PATCH", "/databases/acme", { body: '{"name":"beta"}' }),
  automatic("a", 1, bump, "/db/execute?db=beta"),
  ...["", "&db=beta"].map((query) => read("SELECT n FROM counter", query)),
];

const people = "name\nAda\n";
const importKey = encodeURIComponent(JSON.stringify([automaticKey("d"), startUs]));

const imports: readonly HttpCase[] = [
  ...twice(post(`/db/import?table=people&once=${importKey}`, people, { name: "an import with an automatic key" })),
  ...twice(withKey("import-1", post("/db/import?table=people", people))),
  withKey("import-1", post("/db/import?table=people", "name\nBob\n")),
  read("SELECT count(*) FROM people"),
];

/** A ticket has the name of the cluster's history, a log index, and a digit that tells whether the call is resumed. */
function ticketed(digit: string, ticket: string, seq: number): HttpCase {
  const once = [automaticKey(digit) + ticket, seq];
  return post("/db/execute", { once, request: [bump] }, { name: `automatic key ${digit} at ${seq} with ${ticket}` });
}

const tickets: readonly HttpCase[] = [
  post(
    "/db/execute",
    { once: [`quolite-at-${"0".repeat(55)}`, Number.MAX_SAFE_INTEGER], request: ["INSERT"] },
    { name: "a request for a ticket", keep: { TICKET: /"ticket":"(\w+)"/ } },
  ),
  ...twice(ticketed("e", "{TICKET}", 1)),
  ticketed("e", "{TICKET}", 2),
  ticketed("e", "{TICKET}", 1),
  // No cluster has this history.
  ticketed("f", `${"f".repeat(8)}${"0".repeat(15)}`, 1),
  read("SELECT n AS after_tickets FROM counter"),
];

export const retryCases: readonly HttpCase[] = [
  ...writes,
  ...imports,
  read("SELECT count(*) FROM sqlite_requests"),
  read("SELECT name FROM sqlite_schema"),
  read("SELECT name FROM pragma_table_list ORDER BY 1"),
  get("/db/backup?fmt=sql"),
  ...tickets,
];
