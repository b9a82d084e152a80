/** Calls every operation of `/openapi.json` on real nodes, and checks each response against the description. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { eventually, idleCluster } from "../../support/cluster-fixture.ts";
import { keyFile } from "../../support/fixed-key.ts";
import { idleGuest } from "../../support/guests.ts";
import { workspace } from "../../support/node-fixture.ts";
import { checkResponse, type DescribedOperation, operationsOf } from "../../support/openapi-description.ts";
import { messageOf as protobuf } from "../../support/protobuf-library.ts";
import { runtimesFor } from "../../support/tier.ts";

interface Options {
  /** Replaces the parameter in the path. */
  readonly path?: string;
  /** Bytes are sent as they are, a string as text, and anything else as JSON. By default the operation's example. */
  readonly body?: unknown;
  readonly status?: number;
  /** Null: no credentials. */
  readonly user?: string | null;
  readonly headers?: Readonly<Record<string, string>>;
  readonly url?: string;
  /** Reads a stream until its text matches. */
  readonly until?: RegExp;
}

const ndjson = { Accept: "application/x-ndjson" };
const permissions = [
  "query",
  "execute",
  "backup",
  "load",
  "snapshot",
  "optimize",
  "remove",
  "promote",
  "demote",
  "status",
  "ready",
  "leader-ops",
  "ui",
];
const users = [
  { username: "all", password: "secret", perms: ["all"] },
  { username: "ada", password: "secret", perms: ["ui", "query"], db: "acme" },
  ...permissions.map((name) => ({ username: name, password: "secret", perms: [name] })),
  { username: "*", perms: ["join"] },
];

/** A client that knows the API only from its description. */
class DescribedClient {
  /** The IDs of the operations, and the names of the parameters, that have had the expected response. */
  readonly used = new Set<string>();
  readonly operations: readonly DescribedOperation[];
  readonly #url: string;

  constructor(url: string, description: string) {
    this.#url = url;
    this.operations = operationsOf(description);
  }

  /** Calls an operation, checks the response and returns its body. */
  async call(id: string, query = "", options: Options = {}): Promise<Buffer> {
    const operation = this.operations.find(({ operationId }) => operationId === id);
    if (operation === undefined) throw new Error(`no operation ${id}`);
    const names = [...new URLSearchParams(query).keys()];
    expect(
      operation.parameters.map(({ name }) => name),
      id,
    ).toEqual(expect.arrayContaining(names));
    const response = await this.#send(operation, query, options);
    const body = await bodyOf(response, options.until);
    const [type = ""] = response.headers.get("Content-Type")?.split(";") ?? [];
    const [first] = Object.keys(operation.responses);
    try {
      expect(response.status, body.toString()).toBe(options.status ?? Number(first));
      checkResponse(operation, response.status, type, body.toString());
    } catch (error) {
      throw new Error(`${id}?${query}: ${messageOf(error)}`);
    }
    for (const name of [id, ...names]) this.used.add(name);
    return body;
  }

  #send(
    { method, path, requestBody, security }: DescribedOperation,
    query: string,
    options: Options,
  ): Promise<Response> {
    const needed = security[0]?.password ?? [];
    // The user has no more than the permission that the description names.
    const { user = needed.length > 1 ? "all" : (needed[0] ?? null), url = this.#url } = options;
    const { body = requestBody?.content["application/json"]?.example } = options;
    const isJson = body !== undefined && typeof body !== "string" && !(body instanceof Uint8Array);
    const headers = {
      ...(user !== null && { Authorization: `Basic ${btoa(`${user}:secret`)}` }),
      ...(isJson && { "Content-Type": "application/json" }),
      ...options.headers,
    };
    const sent = (isJson ? JSON.stringify(body) : (body ?? null)) as string | null;
    const target = `${url}${path.replace(/\{\w+\}/, options.path ?? "acme")}?${query}`;
    return fetch(target, { method, headers, body: sent, redirect: "manual" });
  }
}

async function bodyOf(response: Response, until: RegExp | undefined): Promise<Buffer> {
  if (until === undefined) return Buffer.from(await response.arrayBuffer());
  let body = Buffer.alloc(0);
  for await (const chunk of response.body ?? []) {
    body = Buffer.concat([body, chunk]);
    if (until.test(body.toString()) && body.at(-1) === 0x0a) break;
  }
  return body;
}

async function runStatements(api: DescribedClient): Promise<void> {
  await api.call("execute", "", { body: "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT, age INTEGER)" });
  await api.call("execute", "transaction&strict&timings&pretty&raft_index&db_timeout=1m&timeout=1m");
  await api.call("execute", "queue&wait&noleader");
  await api.call("execute", "errors=v2", { body: ["nonsense"] });
  await api.call("optimize", "limit=0");
  await api.call("execute", "", { body: ["nonsense", "INSERT INTO foo(name) VALUES('x') RETURNING *"] });
  await api.call("execute", "", { body: {}, status: 400 });
  await api.call("execute", "db=missing", { status: 404 });
  const values = { body: ["SELECT 1, 1.5, 'a text', x'00ff00ff', NULL, 9007199254740993 FROM foo", "SELECT 9e999"] };
  for (const query of ["", "associative", "blob_array&qualify_columns", "exact", "rows_max=1&value_max=2"]) {
    await api.call("query", query, values);
    await api.call("request", query, { body: [...values.body, "UPDATE foo SET age = 1", "SELECT 1 WHERE 0"] });
  }
  await api.call("query", "level=linearizable&linearizable_timeout=1m");
  for (const query of ["level=none&freshness=1h&freshness_strict", "fmt=ndjson", "fmt=csv&bom&separator=semicolon"])
    await api.call("queryByUrl", `q=SELECT * FROM foo&${query}`);
  await api.call("analyze", "timings", { body: ["SELECT 1", "nonsense"] });
  await api.call("analyzeByUrl", "q=SELECT 1");
  await api.call("listTables", "bytes&tables=foo");
  for (const end of ["commitTransaction", "rollbackTransaction"]) {
    const { tx } = JSON.parse(String(await api.call("beginTransaction", "mode=readonly")));
    await api.call("query", `tx=${tx}&seq=1`);
    await api.call("query", `tx=${tx}&seq=9`, { status: 409 });
    await api.call(end, `tx=${tx}&seq=2`);
  }
}

async function runStreams(api: DescribedClient): Promise<void> {
  const { index } = JSON.parse(String(await api.call("streamChanges", "", { headers: ndjson, until: /position/ })));
  const many = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1100) INSERT INTO foo(age) SELECT i FROM n";
  const changes = [many, "UPDATE foo SET age = 2 WHERE id = 1", "DELETE FROM foo WHERE id = 2", "CREATE TABLE last(x)"];
  await api.call("execute", "", { body: changes });
  for (const query of ["exact", "row_ids_only"])
    await api.call("streamChanges", `since=${index}&${query}`, { headers: ndjson, until: /SCHEMA/ });
  await api.call("streamChanges", "since=0", { headers: ndjson, until: /reset/ });
  await api.call("watchQueries", "q=SELECT 1&refresh=1s", { until: /result/ });
  const query = "q=SELECT id, age FROM foo&patch&interval=10ms";
  const watch = { isPatched: false };
  const patched = api.call("watchQueries", query, { headers: ndjson, until: /"patch"/ }).finally(() => {
    watch.isPatched = true;
  });
  const write = async (): Promise<void> => {
    while (!watch.isPatched) await api.call("execute");
  };
  await Promise.all([patched, write()]);
  await api.call("getCluster", "", { headers: ndjson, until: /cluster/ });
}

async function runFiles(api: DescribedClient): Promise<void> {
  const guesses = "header=true&separator=comma&decimal=point&dates=keep&encoding=utf-8&types=text&sheet=one";
  await api.call("importFile", `table=pets&${guesses}`, { body: Buffer.from("name\nRex\n") });
  const layout = `skip=1&footer=keep&lossless&columns=${encodeURIComponent('["name",null]')}`;
  await api.call("importFile", `table=pets&${layout}&once=["pets"]&pragmas=recursive_triggers`, {
    body: Buffer.from('Pets\n"pet","age"\n"Tom",3\n'),
  });
  await api.call("backup", "fmt=sql&compress");
  const body = await api.call("backup", "vacuum");
  await api.call("load", "timings", { body });
  await api.call("load", "", { body: Buffer.from("CREATE TABLE loaded(x)") });
  await api.call("load", "db=(default)", { body: Buffer.from("nonsense"), status: 400 });
  await api.call("boot", "", { body });
  // A checkpoint fails while a reader is at work, and has another status if nothing is new.
  await eventually(() => api.call("execute").then(() => api.call("snapshot")));
  await eventually(() => api.call("reap"));
}

async function runDatabases(api: DescribedClient): Promise<void> {
  await api.call("createDatabase");
  await api.call("createDatabase", "", { status: 409 });
  await api.call("createDatabase", "from=acme", {
    path: "copy",
    body: { limits: { timeout_ms: 9, writer_share: 0.5 } },
  });
  await api.call("listDatabases", "prefix=&after=a&limit=1");
  await api.call("getDatabase", "", { path: "copy" });
  await api.call("changeDatabase", "", { path: "copy" });
  await api.call("dropDatabase", "", { path: "acme-2" });
  await api.call("getDatabase", "", { path: "acme-2", status: 404 });
}

async function runLeases(api: DescribedClient): Promise<void> {
  const path = String(JSON.parse(String(await api.call("grantLease"))).id);
  await api.call("grantLease", "wait=1ms", { status: 409 });
  for (const id of ["renewLease", "releaseLease"]) await api.call(id, "", { path });
  await api.call("renewLease", "", { path, status: 404 });
}

async function runTokens(api: DescribedClient): Promise<void> {
  for (const status of [201, 409]) await api.call("createToken", "", { status });
  await api.call("createToken", "", { path: "pod", body: { perms: ["query"], db: "acme", subject: "pod" } });
  for (const query of ["limit=1", "db=acme&after=a"]) await api.call("listTokens", query);
  await api.call("changeToken");
  for (const status of [200, 404]) await api.call("dropToken", "", { status });
  await api.call("changeToken", "", { status: 404 });
}

/** Only a guest has an outbox. */
async function runOutbox(api: DescribedClient, hubUrl: string): Promise<void> {
  const body = { perms: ["replicate", "execute"] };
  const tokenFile = join(workspace(), "till.token");
  writeFileSync(tokenFile, await api.call("createToken", "", { path: "till", body }));
  const guest = await idleGuest("bun", hubUrl, tokenFile);
  await guest.start();
  const { url } = guest;
  await api.call("addToOutbox", "", { status: 501 });
  await api.call("addToOutbox", "db=missing", { url, status: 404 });
  await api.call("addToOutbox", "", { url, body: ["nonsense"] });
  const rejectedId = async (): Promise<string> =>
    JSON.parse(String(await api.call("flushOutbox", "timeout=1m&pretty", { url }))).rejected[0].id;
  const path = await rejectedId();
  await api.call("getOutbox", `after=${path}&limit=1`, { url });
  await api.call("listOutbox", "state=rejected&limit=1", { url });
  await api.call("resendRejected", "", { url, path, body: ["nonsense"] });
  await api.call("resendRejected", "", { url, path: "none", status: 404 });
  await api.call("forgetRejected", "", { url, path: await rejectedId() });
  await api.call("addToOutbox", "", { url, body: ["more nonsense"] });
  const otherId = await rejectedId();
  for (const id of ["resendAllRejected", "forgetAllRejected", "rejectHeld", "forgetLost"])
    await api.call(id, "", { url });
  await guest.kill();
  await api.call("listRejections", "after=0&limit=1&pretty");
  await api.call("retryRejection", "", { path, body: ["nonsense"], status: 409 });
  await api.call("retryRejection", "", { path, body: ["SELECT 1"] });
  await api.call("discardRejection", "", { path, status: 404 });
  await api.call("discardRejection", "", { path: otherId });
}

async function runWorkload(api: DescribedClient): Promise<void> {
  await openTransaction(api);
  const { activity } = JSON.parse(String(await api.call("listActivity")));
  const path = activity.find(({ state }: { state: string }) => state === "idle in transaction").id;
  for (const status of [200, 404]) await api.call("endActivity", "", { path, status });
  for (const query of ["", "sort=calls&by=db&limit=1"]) await api.call("listStatements", query);
}

async function runOthers(api: DescribedClient): Promise<void> {
  const stmt = { sql: "SELECT 1" };
  await api.call("hranaProtobufPipeline", "", {
    body: protobuf("PipelineReqBody").encode({ requests: [{ execute: { stmt } }] }),
  });
  await api.call("hranaProtobufCursor", "", {
    body: protobuf("CursorReqBody").encode({ batch: { steps: [{ stmt }] } }),
  });
  await api.call("hranaExecute", "", {
    body: { stmt: { sql: "INSERT INTO foo(id) VALUES(1)" } },
    user: "all",
    status: 500,
  });
  await api.call("hranaPipelineV3", "db=missing", { status: 404 });
  await api.call("hranaPipelineV3", "read_level=none&freshness=1s");
  await api.call("hranaPipelineV3", "lift_timeout", { user: "all" });
  await api.call("libsqlDump", "preserve_row_ids=false&db=(default)");
  await api.call("createNamespace", "", { path: "globex/create", body: {} });
  await api.call("dropNamespace", "", { path: "globex" });
  await api.call("getStatus", "key=os.pid");
  await api.call("getSamples", "since=2020-01-01T00:00:00Z");
  await api.call("getSamples", "at=2020-01-01T00:00:00Z", { status: 404 });
  await api.call("getReadiness", "sync&retries=1");
  await api.call("getProfile", "seconds=0.01", { path: "profile" });
  await api.call("getProfile", "", { path: "cmdline" });
  await api.call("getSession", "", { user: "ada" });
  await api.call("logIn", "", { body: { token: "wrong" }, status: 401 });
  for (const id of ["getConsoleFile", "getConsoleFileHead"]) await api.call(id, "", { path: "" });
  for (const id of ["refuseSyncInfo", "refuseSyncExport", "refuseSync", "refuseSyncPull"])
    await api.call(id, "", { status: 404 });
}

test.for(runtimesFor("bun"))("every operation's responses on %s match /openapi.json", async (runtime) => {
  const file = join(workspace(), "users.json");
  writeFileSync(file, JSON.stringify(users));
  const cluster = await idleCluster([runtime, runtime], ["-auth", file, "-cluster-key", keyFile, "-http-pprof"]);
  const [first, second] = [cluster.node(1), cluster.node(2)];
  await (await first.launch()).ready("/openapi.json");
  const api = new DescribedClient(first.url, await (await fetch(`${first.url}/openapi.json`)).text());
  await eventually(() => api.call("getReadiness"));
  for (const run of [runStatements, runStreams, runFiles, runDatabases, runLeases, runTokens, runWorkload, runOthers])
    await run(api);
  await runOutbox(api, first.url);
  const ofCluster = ["stepDown", "removeNode", "promoteNode", "demoteNode"];
  for (const { operationId: id } of api.operations)
    if (!api.used.has(id) && !ofCluster.includes(id)) await api.call(id);

  for (const { operationId: id, security, parameters } of api.operations) {
    await api.call(id, "", { headers: { Origin: "http://foreign.example" }, status: 403 });
    const query = parameters.some(({ name, required }) => name === "tx" && required) ? await openTransaction(api) : "";
    if (security.length > 0) await api.call(id, query, { user: null, status: 401 });
  }

  await second.launch(["-join", first.raftAddress]);
  await eventually(() => api.call("getReadiness", "", { url: second.url }));
  await api.call("execute", "redirect", { url: second.url, status: 301 });
  await eventually(() => api.call("stepDown", "wait", { body: { id: second.id } }));
  await eventually(() => api.call("removeNode", "", { body: { id: "unknown" } }));
  await eventually(() => api.call("promoteNode", "", { body: { id: second.id } }));
  await eventually(() => api.call("demoteNode", "", { body: { id: "unknown" }, status: 404 }));
  await second.kill();
  for (const query of ["nonvoters", "ver=2", "guests"]) await api.call("listNodes", query);
  await api.call("getCluster");
  await api.call("getReadiness", "", { status: 503 });

  const names = api.operations.flatMap(({ operationId, parameters }) => [
    operationId,
    ...parameters.filter((parameter) => parameter.in === "query").map(({ name }) => name),
  ]);
  expect(api.used).toEqual(new Set(names));
});

async function openTransaction(api: DescribedClient): Promise<string> {
  return `tx=${JSON.parse(String(await api.call("beginTransaction", "mode=readonly"))).tx}&seq=1`;
}
