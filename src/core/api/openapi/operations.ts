/** Describes the routes of the route table: their purposes, parameters and bodies. */
import type { Permission } from "../../auth/mod.ts";
import type { JsonObject } from "../../base/mod.ts";
import type { ParameterKey } from "./parameters.ts";
import { boolean, integer, listOf, mapOf, nullable, object, ref, type Schema, string } from "./schemas.ts";

/** OpenAPI's media type objects by their content type. */
export type Content = JsonObject;

interface Details {
  readonly note?: string;
  /** The key of a parameter in the path comes first. */
  readonly takes?: readonly ParameterKey[];
  readonly body?: Content;
  readonly isBodyOptional?: boolean;
  /** Further responses by status. The errors that follow from parameters, body and permissions are added later. */
  readonly also?: Readonly<Record<number, Content>>;
  /** For a route that checks the caller itself: the least that it needs. */
  readonly permissions?: readonly Permission[];
  /** The content of errors, if it is more than text. */
  readonly errors?: Content;
}

/** `ok` is the content of the status 200, or null if the operation never has that status. */
export type Operation = Details & { readonly id: string; readonly summary: string; readonly ok: Content | null };

const op = (id: string, summary: string, ok: Content | null, details: Details = {}): Operation => ({
  id,
  summary,
  ok,
  ...details,
});
const taking = (...takes: readonly ParameterKey[]): Details => ({ takes });

const jsonOf = (schema: Schema, example?: unknown): Content => ({ "application/json": { schema, example } });
const json = (name: string, example?: unknown): Content => jsonOf(ref(name), example);
const file = (type: string): Content => ({ [type]: { schema: { ...string, format: "binary" } } });
const textOf = (type: string, more: JsonObject = {}): Content => ({ [type]: { schema: string, ...more } });
/** `x-itemSchema` describes each line, as `itemSchema` does from OpenAPI 3.2 on. */
const lines = (type: string, item: Schema): Content => textOf(type, { "x-itemSchema": item });
const events = (item: Schema): Content => ({ ...textOf("text/event-stream"), ...lines("application/x-ndjson", item) });

export const text = textOf("text/plain");
const empty: Content = {};
const binary = file("application/octet-stream");
const html = textOf("text/html");
const anyJson = jsonOf(mapOf(true));
const writes = json("Statements", [["INSERT INTO foo(name, age) VALUES(?, ?)", "fiona", 20]]);
const reads = json("Statements", [["SELECT * FROM foo WHERE name = :name", { name: "fiona" }]]);
const written = json("Results", { results: [{ last_insert_id: 1, rows_affected: 1 }] });
const rows = json("Results", { results: [{ columns: ["name"], types: ["text"], values: [["fiona"]] }] });
const queried = { ...rows, ...textOf("text/csv"), ...lines("application/x-ndjson", mapOf(ref("Value"))) };
const loaded = { ...string, contentMediaType: "application/json", contentSchema: ref("Results") };
const backup = { ...binary, ...file("application/sql") };
const clusterReport = { ...json("Cluster"), ...events(ref("ClusterEvent")) };
const consoleFile = { ...html, ...file("*/*") };
const named = json("DatabaseName", { name: "acme" });
const lease = jsonOf(object({ id: integer, ttl_ms: integer }));
const ofLease: Details = { takes: ["id", "db", "timeout"], also: { 409: text } };
const outboxCounts = {
  pending: integer,
  bytes: integer,
  problem: nullable(string),
  rejected_count: integer,
  next: nullable(string),
};
const outboxWrites = listOf(
  object(
    {
      id: string,
      state: { ...string, enum: ["pending", "rejected"] },
      key: nullable(string),
      added_at: nullable(string),
      error: nullable(string),
      code: nullable(string),
      body: string,
    },
    { db: string },
  ),
);
const outboxStatus = jsonOf(object({ ...outboxCounts, rejected: outboxWrites }));
const outboxPage = { ...outboxCounts, writes: outboxWrites };
const outboxEvent = object({ type: string }, { ...outboxPage, reason: string, message: string });
const writeCount = jsonOf(object({ count: integer }));
const ofOutbox = (...takes: readonly ParameterKey[]): Details => ({ takes, also: { 404: text, 501: text } });

const rejection = object({
  id: string,
  key: nullable(string),
  token: string,
  added_at: nullable(string),
  rejected_at: string,
  code: string,
  error: string,
  body: nullable(string),
  retryable: boolean,
});
const rejections = jsonOf(object({ rejections: listOf(rejection), next: nullable(string) }));
const settled = jsonOf(object({ id: string }));
const ofRejection: Details = { takes: ["id.rejections", "db", "timeout"], also: { 404: text, 409: text, 501: text } };

const toLeader = ["timeout", "redirect"] as const;
const clusterErrors = { ...jsonOf(object({ error: string })), ...text };
const ofMember: Details = { takes: toLeader, body: json("NodeId", { id: "n3" }), errors: clusterErrors };
const ofKnownMember: Details = { ...ofMember, also: { 404: clusterErrors } };
const reading = ["level", "freshness", "freshness_strict", "linearizable_timeout", ...toLeader, "pretty"] as const;
const values = ["associative", "blob_array", "exact", "rows_max", "value_max"] as const;
const running = [
  "db",
  "transaction",
  "tx",
  "seq",
  "db_timeout",
  "strict",
  "errors",
  ...values,
  "raft_index",
  "timings",
] as const;
const querying = [
  ...running,
  ...reading,
  "qualify_columns",
  "fmt.rows",
  "separator.export",
  "decimal",
  "bom",
  "lossless",
] as const;
const watching = [
  "db",
  "patch",
  "interval",
  "refresh",
  "pragmas",
  ...values,
  "qualify_columns",
  "Last-Event-ID",
] as const;
const guesses = [
  "header",
  "skip",
  "footer",
  "columns",
  "separator",
  "decimal",
  "dates",
  "encoding",
  "types",
  "sheet",
  "pragmas",
  "lossless",
] as const;
const once = ["Idempotency-Key", "Idempotency-Seq"] as const;
const probing = ["timeout", "retries"] as const;
const ending: Details = { takes: ["db", "tx.required", "seq.required", "timeout"], permissions: ["query"] };
const streamNote = "`Accept` chooses between server-sent events and NDJSON.";

const message = ref("HranaMessage");
const stmt = { sql: "SELECT * FROM foo" };
const batch = { steps: [{ stmt }] };
const baton = nullable(string);
const protobuf = file("application/x-protobuf");
const oneResult = jsonOf(object({ result: message }));
const pipeline = jsonOf(object({ requests: listOf(message) }, { baton }), { requests: [{ type: "execute", stmt }] });
const pipelineResults = jsonOf(object({ baton, base_url: nullable(string), results: listOf(message) }));
const oneStatement = jsonOf(object({ stmt: message }), { stmt });
const oneBatch = jsonOf(object({ batch: message }), { batch });
const cursor = jsonOf(object({ batch: message }, { baton }), { batch });
const hrana = (body: Content): Details => ({
  note: "Writes also need the permission `execute`. The prefix `/dev/NAME` of the path means `db=NAME`.",
  takes: ["db", "timeout", "db_timeout", "lift_timeout", "linearizable_timeout", "read_level", "freshness", ...once],
  body,
  permissions: ["query"],
  errors: { ...json("HranaError"), ...text },
});
const noSync = "Refuse embedded replicas, which are not supported";
const grpc = file("application/grpc-web+proto");

/** Operations by tag, and then by method and path of the route table. HEAD follows from GET, and one method stands for `*`. */
export const operationsByTag: Readonly<Record<string, Readonly<Record<string, Operation>>>> = {
  statements: {
    "POST /db/execute": op("execute", "Run statements that write", written, {
      takes: [...running, ...toLeader, "pretty", "queue", "wait", "noleader", ...once],
      body: { ...writes, ...text },
    }),
    "GET /db/query": op("queryByUrl", "Run the query in the URL", queried, taking("q", ...querying)),
    "POST /db/query": op("query", "Run queries", queried, { takes: querying, body: { ...reads, ...text } }),
    "POST /db/request": op("request", "Run statements that read and write", written, {
      takes: [...running, ...reading, "qualify_columns", ...once],
      body: writes,
    }),
    "POST /db/transaction": op("beginTransaction", "Begin a transaction", jsonOf(object({ tx: string })), {
      note: "Pass its token as `tx` to further requests. All modes except `readonly` need `execute` instead of `query`.",
      takes: ["db", "mode", "timeout"],
      permissions: ["query"],
    }),
    "POST /db/transaction/commit": op("commitTransaction", "Commit a transaction", jsonOf(object({})), ending),
    "POST /db/transaction/rollback": op("rollbackTransaction", "Roll back a transaction", jsonOf(object({})), ending),
    "GET /db/sql": op("analyzeByUrl", "Check an SQL text", json("Analysis"), taking("q", "db", "timings", "pretty")),
    "POST /db/sql": op("analyze", "Check statements without running them", json("Analysis"), {
      takes: ["db", "timings", "pretty"],
      body: reads,
    }),
    "GET /db/tables": op("listTables", "List tables", json("Tables"), taking("db", "tables", "bytes", ...reading)),
    "GET /db/watch": op("watchQueries", "Stream query results, now and after each change", events(ref("Event")), {
      note: streamNote,
      takes: ["q.watch", ...watching],
    }),
    "GET /db/changes": op("streamChanges", "Stream every committed change of a row", events(ref("Event")), {
      note: streamNote,
      takes: ["tables", "since", "row_ids_only", "q.changes", ...watching],
    }),
  },
  leases: {
    "POST /db/leases": op("grantLease", "Grant a lease, which is a lock if it has a name", null, {
      takes: ["db", "wait.lease", "timeout", ...once],
      body: jsonOf(object({ ttl: string }, { name: string, holder: string }), { ttl: "10s", name: "scheduler" }),
      also: { 201: lease, 409: { ...jsonOf(object({ error: string, holder: nullable(string) })), ...text } },
    }),
    "POST /db/leases/*": op("renewLease", "Renew a lease", lease, ofLease),
    "DELETE /db/leases/*": op("releaseLease", "End a lease now", lease, ofLease),
  },
  outbox: {
    "POST /outbox": op(
      "addToOutbox",
      "Store a write on a guest, for the hub to run later",
      jsonOf(object({ id: string }, { warning: string })),
      {
        note: "The statements are one transaction, which the hub applies once or rejects.",
        ...ofOutbox("db", "Idempotency-Key"),
        body: writes,
      },
    ),
    "GET /outbox": op(
      "getOutbox",
      "Count the pending writes, and list the rejected ones",
      outboxStatus,
      ofOutbox("after.outbox", "limit.outbox", "pretty"),
    ),
    "GET /outbox/writes": op(
      "listOutbox",
      "List the pending and the rejected writes",
      { ...jsonOf(object(outboxPage)), ...events(outboxEvent) },
      {
        note: "If `Accept` names a stream, the page comes again after each change.",
        ...ofOutbox("state.outbox", "after.outbox", "limit.outbox", "pretty"),
      },
    ),
    "POST /outbox/flush": op(
      "flushOutbox",
      "Wait until the hub has run the pending writes",
      outboxStatus,
      ofOutbox("timeout.outbox", "pretty"),
    ),
    "POST /outbox/rejected": op("resendAllRejected", "Send all rejected writes again", writeCount, ofOutbox()),
    "DELETE /outbox/rejected": op("forgetAllRejected", "Forget all rejected writes", writeCount, ofOutbox()),
    "POST /outbox/rejected/*": op("resendRejected", "Send a rejected write again", writeCount, {
      note: "The write keeps its ID. A body replaces its statements.",
      ...ofOutbox("id.outbox"),
      body: writes,
      isBodyOptional: true,
    }),
    "DELETE /outbox/rejected/*": op("forgetRejected", "Forget a rejected write", writeCount, ofOutbox("id.outbox")),
    "DELETE /outbox/held": op("rejectHeld", "Reject the writes whose database the hub lacks", writeCount, ofOutbox()),
    "DELETE /outbox/lost": op("forgetLost", "Clear the report of writes that the hub has lost", writeCount, ofOutbox()),
  },
  rejections: {
    "GET /rejections": op("listRejections", "List the writes of guests that the hub has rejected", rejections, {
      takes: ["db", "after.rejections", "limit.outbox", "timeout", "pretty"],
      also: { 501: text },
    }),
    "POST /rejections/*": op("retryRejection", "Apply a rejected write, or other statements in its place", settled, {
      note: "A write is applied at most once, also if its device sends it again. If it fails, the status is 409 and it stays.",
      ...ofRejection,
      body: writes,
      isBodyOptional: true,
    }),
    "DELETE /rejections/*": op("discardRejection", "Give up a rejected write for good", settled, ofRejection),
  },
  files: {
    "POST /db/import": op("importFile", "Store a CSV, TSV, NDJSON or Excel file in a table", json("Import"), {
      note: "All rows are stored or none. The format is guessed, unless parameters state it.",
      takes: ["table", "db", ...guesses, ...toLeader, "pretty", ...once, "once"],
      body: binary,
      also: { 409: text, 422: text, 507: text },
    }),
    "GET /db/backup": op("backup", "Download a consistent copy of the database", backup, {
      takes: ["db.dump", "fmt.backup", "tables", "vacuum", "compress", "noleader", ...toLeader],
    }),
    "POST /db/load": op("load", "Load a SQLite file or a dump", textOf("text/plain", { schema: loaded }), {
      note: "A file replaces the database. The response is JSON with the content type of text, as in rqlite. A statement that fails has the same response, but the status 400.",
      takes: ["db.dump", "timings", "pretty", ...toLeader, ...once],
      body: binary,
      also: { 409: text },
    }),
    "POST /boot": op("boot", "Replace the database of a lone node by a SQLite file", empty, { body: binary }),
  },
  databases: {
    "GET /databases": op("listDatabases", "List named databases in the order of their names", json("Databases"), {
      takes: ["prefix", "after", "limit", ...reading],
    }),
    "POST /databases": op("refuseNamelessDatabase", "Explain that the name belongs in the path", null),
    "GET /databases/*": op("getDatabase", "Get the size and the limits", json("Database"), taking("name", ...reading)),
    "POST /databases/*": op("createDatabase", "Create or copy a database", null, {
      takes: ["name", "from", "at.past", ...toLeader],
      body: json("NewDatabase", { limits: { bytes_max: 100_000_000 } }),
      isBodyOptional: true,
      also: { 201: named, 409: text },
    }),
    "PATCH /databases/*": op(
      "changeDatabase",
      "Rename a database, change its limits or release its free pages",
      named,
      {
        takes: ["name", ...toLeader],
        body: json("DatabaseChange", { name: "acme-2" }),
        also: { 409: text },
      },
    ),
    "DELETE /databases/*": op("dropDatabase", "Drop a database with all its data", named, taking("name", ...toLeader)),
    "POST /erase": op("eraseDropped", "Erase dropped databases on all nodes", json("Erasure"), taking(...toLeader)),
  },
  tokens: {
    "GET /tokens": op("listTokens", "List tokens in the order of their names", json("Tokens"), {
      takes: ["db.tokens", "after.tokens", "limit", "timeout", "pretty"],
      also: { 501: text },
    }),
    "POST /tokens/*": op("createToken", "Create a token", null, {
      note: "Only this response has the secret. A token with a `subject` has none. With `replicate` and `db`, a guest copies only that database.",
      takes: ["token", "timeout"],
      body: json("NewToken", { perms: ["query", "execute"], expires: "720h" }),
      also: { 201: json("Token"), 404: text, 409: text, 501: text },
    }),
    "PATCH /tokens/*": op("changeToken", "Change a token's terms, or rotate its secret", json("Token"), {
      note: "Fields that are left out stay as they are. Only this response has the new secret of a rotation.",
      takes: ["token", "db.tokens", "timeout"],
      body: json("TokenChange", { expires: "720h", rotate: "168h" }),
      also: { 404: text, 409: text, 501: text },
    }),
    "DELETE /tokens/*": op("dropToken", "Withdraw a token", jsonOf(object({ name: string })), {
      takes: ["token", "db.tokens", "timeout"],
      also: { 404: text, 501: text },
    }),
  },
  cluster: {
    "GET /nodes": op(
      "listNodes",
      "Probe the members",
      json("Nodes"),
      taking("nonvoters", "guests", "ver", ...probing, "pretty"),
    ),
    "GET /cluster": op("getCluster", "Get the state of all members, and the last events", clusterReport, {
      note: "If `Accept` names a stream, the report comes every second.",
      takes: ["pretty"],
    }),
    "GET /activity": op("listActivity", "List running requests and open transactions, oldest first", json("Activity"), {
      takes: ["db.workload", "pretty"],
    }),
    "DELETE /activity/*": op("endActivity", "End a request or transaction", jsonOf(object({ id: string })), {
      takes: ["id.activity"],
      also: { 404: text, 409: text },
    }),
    "GET /statements": op("listStatements", "List the most expensive statements", json("StatementStatistics"), {
      takes: ["db.workload", "sort", "by", "limit.statements", "pretty"],
    }),
    "DELETE /statements": op(
      "resetStatements",
      "Reset the statement statistics",
      jsonOf(object({ nodes: listOf(ref("AskedNode")) })),
    ),
    "GET /leader": op("getLeader", "Get the leader", json("Node"), {
      takes: [...probing, "pretty"],
      errors: clusterErrors,
    }),
    "POST /leader": op("stepDown", "Hand the leadership over, to any voter or to the one in the body", empty, {
      takes: ["wait", ...toLeader],
      body: jsonOf(object({}, { id: string }), { id: "n2" }),
      isBodyOptional: true,
      errors: clusterErrors,
      also: { 404: clusterErrors },
    }),
    "DELETE /remove": op("removeNode", "Remove a node", empty, ofMember),
    "POST /promote": op("promoteNode", "Make a read replica a voter, once it has caught up", empty, ofKnownMember),
    "POST /demote": op("demoteNode", "Make a voter a read replica", empty, ofKnownMember),
  },
  node: {
    "GET /status": op("getStatus", "Get a report on this node", json("Status"), taking("key", "pretty")),
    "GET /readyz": op("getReadiness", "Check whether this node is ready", text, taking("noleader", "sync", ...probing)),
    "GET /metrics": op("getMetrics", "Get metrics in the format of Prometheus", text),
    "POST /db/optimize": op(
      "optimize",
      "Refresh the query planner's statistics",
      jsonOf(object({ tables_optimized: integer })),
      {
        note: "Only the leader accepts it.",
        takes: ["db", "limit.optimize", "db_timeout", "redirect"],
      },
    ),
    "GET /metrics/samples": op("getSamples", "Get the last half hour of metrics", json("MetricSamples"), {
      takes: ["at", "since.samples", "pretty"],
      also: { 404: text },
    }),
    "GET /metrics/metadata": op("getMetricMetadata", "Describe the sampled metrics", json("MetricMetadata"), {
      takes: ["pretty"],
    }),
    "POST /snapshot": op("snapshot", "Write a checkpoint now", empty, { also: { 204: empty } }),
    "POST /reap": op("reap", "Write a checkpoint now, and count what it replaces", json("Reaping")),
    "GET /licenses": op("getLicenses", "Get the licenses of quolite and of the packages in it", text),
    "GET /openapi.json": op("getOpenApi", "Get this description", anyJson),
    "GET /debug/vars": op("getVariables", "Get all counters in the format of Go's expvar", anyJson, taking("key")),
    "GET /debug/pprof/heap": op("getHeapSnapshot", "Pause the node for a heap snapshot, which has secrets", binary),
    "GET /debug/pprof/*": op("getProfile", "Profile this node", { ...anyJson, ...text }, taking("profile", "seconds")),
  },
  console: {
    "GET /": op("redirectFromRoot", "Redirect to the console", null, { also: { 302: html } }),
    "GET /console": op("redirectToConsole", "Redirect to /console/", null, { also: { 301: html } }),
    "GET /console/*": op("getConsoleFile", "Get a file of the console", consoleFile, {
      note: "The login page and the files under `static/` need no permission.",
      takes: ["path"],
      also: { 301: empty, 304: empty },
    }),
    "GET /console/session": op("getSession", "Get the caller's user and permissions", json("Session")),
    "POST /console/session": op("logIn", "Log in, and get a cookie", json("Session"), {
      note: "This needs the permission `ui`. For a JSON Web Token, `query` is enough.",
      body: json("Login", { user: "ada", password: "secret" }),
      also: { 401: text },
    }),
    "DELETE /console/session": op("logOut", "End the login", json("Session")),
  },
  libsql: {
    "POST /v1/execute": op("hranaExecute", "Run one statement", oneResult, hrana(oneStatement)),
    "POST /v1/batch": op("hranaBatch", "Run one batch", oneResult, hrana(oneBatch)),
    "POST /v2/pipeline": op("hranaPipelineV2", "Run requests on a stream", pipelineResults, hrana(pipeline)),
    "POST /v3/pipeline": op("hranaPipelineV3", "Run requests on a stream", pipelineResults, hrana(pipeline)),
    "POST /v3/cursor": op("hranaCursor", "Stream the rows of a batch", lines("text/plain", message), hrana(cursor)),
    "POST /v3-protobuf/pipeline": op("hranaProtobufPipeline", "Run requests on a stream", protobuf, hrana(protobuf)),
    "POST /v3-protobuf/cursor": op("hranaProtobufCursor", "Stream the rows of a batch", binary, hrana(protobuf)),
    "POST /": op(
      "libsqlStatements",
      "Run statements in libSQL's oldest protocol",
      jsonOf(listOf(nullable(mapOf(true)))),
      {
        ...hrana(jsonOf(object({ statements: listOf({}) }), { statements: [stmt.sql] })),
        note: "Writes also need the permission `execute`.",
      },
    ),
    "GET /health": op("libsqlHealth", "Check whether this node's process answers", text),
    "GET /version": op("libsqlVersion", "Get this node's version", text),
    "GET /dump": op(
      "libsqlDump",
      "Download the database as SQL",
      file("application/sql"),
      taking("db.dump", "preserve_row_ids"),
    ),
    "POST /v1/namespaces/*": op(
      "createNamespace",
      "Create a database with `NAME/create`, or copy it with `NAME/fork/COPY`",
      anyJson,
      {
        takes: ["path"],
        body: anyJson,
        isBodyOptional: true,
        also: { 409: text },
      },
    ),
    "DELETE /v1/namespaces/*": op("dropNamespace", "Drop the database that the path names", anyJson, taking("path")),
    "GET /v1": op("hranaCheckV1", "Confirm version 1 of the protocol", text),
    "GET /v2": op("hranaCheckV2", "Confirm version 2 of the protocol", text),
    "GET /v3": op("hranaCheckV3", "Confirm version 3 of the protocol", text),
    "GET /v3-protobuf": op("hranaCheckProtobuf", "Confirm version 3 of the protocol with protobuf", text),
    "GET /info": op("refuseSyncInfo", noSync, null, { also: { 404: text } }),
    "GET /export/*": op("refuseSyncExport", noSync, null, taking("path")),
    "GET /sync/*": op("refuseSync", noSync, null, taking("path")),
    "POST /pull-updates": op("refuseSyncPull", noSync, null, { also: { 404: text } }),
    "POST /wal_log.ReplicationLog/*": op("refuseReplicationCall", noSync, grpc, taking("path")),
    "POST /proxy.Proxy/*": op("refuseProxyCall", noSync, grpc, taking("path")),
  },
};
