import { expect, test } from "vitest";
import { messageOf } from "../../../support/protobuf-library.ts";
import { bytesOf, FakeNode, listAuthorizer, streamOf } from "./fake-node.ts";

const json = '{"requests":[]}';

test.each([
  ["/v2/pipeline", "pipeline", "application/json"],
  ["/v3/pipeline", "pipeline", "application/json"],
  ["/v3/cursor", "cursor", "text/plain; charset=utf-8"],
  ["/v1/execute", "single", "application/json"],
  ["/v1/batch", "single", "application/json"],
])("the libSQL endpoint %s passes its body to the service in the format %s", async (path, format, type) => {
  const node = new FakeNode();
  const response = await node.post(path, json, { "content-type": "text/plain" });
  expect([response.status, response.headers.get("content-type")]).toEqual([200, type]);
  expect(node.asked).toMatchObject({
    kind: { endpoint: "request", format },
    requestOptions: { level: "linearizable" },
  });
});

test("an unknown read_level is accepted, and libSQL's endpoints then read linearizably", async () => {
  for (const path of ["/v2/pipeline", "/v3/cursor", "/v1/execute"]) {
    const node = new FakeNode();
    expect((await node.post(`${path}?read_level=nonsense`, json)).status).toBe(200);
    expect(node.asked).toMatchObject({ requestOptions: { level: "linearizable" } });
  }
  const node = new FakeNode();
  for (const path of ["/db/query?q=SELECT+1&", "/readyz?noleader&", "/v2?"])
    expect([path, (await node.get(`${path}read_level=nonsense`)).status]).toEqual([path, 200]);
});

test("the libSQL endpoints accept any path prefix, but no suffix", async () => {
  const node = new FakeNode();
  for (const path of ["/some/v2/pipeline", "/some/path/v3/pipeline", "/some/path/v3/cursor", "/db/v1/batch"])
    expect([path, (await node.post(path, json)).status]).toEqual([path, 200]);
  expect((await node.post("/some/v2/pipeline/more", json)).status).toBe(404);
});

test("the sync endpoints of libSQL's embedded replicas are rejected with errors in their own protocols", async () => {
  const node = new FakeNode({}, { authorizer: () => "deny" });
  for (const path of ["/info", "/export/1", "/sync/1/0/5"]) {
    const response = await node.get(path);
    expect([response.status, await response.text()]).toEqual([404, expect.stringContaining("syncUrl")]);
  }
  for (const path of ["/pull-updates", "/dev/acme/pull-updates"]) {
    const response = await node.post(path, new Uint8Array(0));
    expect([response.status, await response.text()]).toEqual([404, expect.stringContaining("not supported")]);
  }
  const call = await node.post("/wal_log.ReplicationLog/Hello", new Uint8Array(0));
  expect([call.status, call.headers.get("grpc-status"), await call.text()]).toEqual([200, "12", ""]);
  expect(call.headers.get("content-type")).toBe("application/grpc-web+proto");
});

test("libSQL clients can probe the protocol version without credentials", async () => {
  const node = new FakeNode({}, { authorizer: () => "deny" });
  for (const path of ["/v2", "/v3", "/v3-protobuf"]) expect((await node.get(path)).status).toBe(200);
});

test("a libSQL client without credentials is asked for a password only if the node has users", async () => {
  const refusalOf = async (takesPasswords: boolean) =>
    (await new FakeNode({}, { authorizer: () => "deny", takesPasswords }).post("/v2/pipeline", json)).text();
  expect(await refusalOf(false)).toContain("send a token with the permission query");
  expect(await refusalOf(true)).toContain("the token must be name:password of a user");
});

test("/v2/pipeline requires the query permission, and is read-only without the execute permission", async () => {
  const node = new FakeNode({}, { authorizer: listAuthorizer });
  const refused = await node.post("/v2/pipeline", json);
  expect(refused.status).toBe(401);
  // libSQL's clients read the error only if the type is exactly this.
  expect(refused.headers.get("content-type")).toBe("application/json");
  expect(await refused.json()).toMatchObject({ code: "AUTH_HTTP_HEADER_MISSING", message: expect.any(String) });
  expect((await node.post("/v2/pipeline", json, { authorization: "execute" })).status).toBe(401);
  expect(node.calls).toEqual([]);
  await node.post("/v2/pipeline", json, { authorization: "query" });
  expect(node.asked).toMatchObject({ kind: { endpoint: "query" } });
});

test.each([
  [{ type: "json", body: bytesOf('{"code":"X"}'), failure: { code: "X", message: "" }, statements: 0 }, 400, "X"],
  [{ type: "text", status: 400, code: "INVALID_REQUEST", message: "no" }, 400, "INVALID_REQUEST"],
  [{ type: "text", status: 503, code: "UNAVAILABLE", message: "full" }, 503, "UNAVAILABLE"],
  [{ type: "error", code: "FAILED", message: "why" }, 500, "FAILED"],
  [{ type: "error", code: "UNAVAILABLE", message: "why" }, 500, "FAILED"],
  [{ type: "error", message: "why", code: "OUTCOME_UNKNOWN" }, 500, "OUTCOME_UNKNOWN"],
  [{ type: "no-leader" }, 503, "UNAVAILABLE"],
  [{ type: "not-open" }, 503, "UNAVAILABLE"],
] as const)("/v2/pipeline maps the service reply %o to status %i and a JSON error", async (reply, status, code) => {
  const response = await new FakeNode({ submit: () => reply }).post("/v2/pipeline", json);
  expect(response.status).toBe(status);
  expect(await response.json()).toMatchObject({ code });
});

test.each([
  ["SQLITE_CONSTRAINT", 500],
  ["SQL_INPUT_ERROR", 400],
  ["ARGS_INVALID", 400],
  ["TRANSACTION_TIMEOUT", 503],
  ["SQLITE_FULL", 400, "SQLite error: database or disk is full"],
  ["SQLITE_FULL", 500, "no room for the log: the disk is full"],
])(
  "/v1/execute maps the error code %s to status %i, while /v2/pipeline returns 400",
  async (code, status, message = "") => {
    const submit = () =>
      ({
        type: "json",
        body: bytesOf(JSON.stringify({ code, message })),
        failure: { code, message },
        statements: 0,
      }) as const;
    const node = new FakeNode({ submit });
    expect((await node.post("/v1/execute", json)).status).toBe(status);
    expect((await node.post("/v2/pipeline", json)).status).toBe(400);
  },
);

test.each([
  ["ada", "AUTH_HTTP_HEADER_INVALID"],
  ["Digest x", "AUTH_HTTP_HEADER_UNSUPPORTED_SCHEME"],
  ["Bearer None", "AUTH_BASIC_REJECTED"],
])("/v2/pipeline rejects the Authorization header '%s' with 401 and the code %s", async (authorization, code) => {
  const response = await new FakeNode({}, { authorizer: () => "deny" }).post("/v2/pipeline", json, { authorization });
  expect([response.status, await response.json()]).toMatchObject([401, { code }]);
});

test("/v3/cursor streams its results, and rejects an oversized request body", async () => {
  const node = new FakeNode(
    { submit: () => ({ type: "stream", body: streamOf("a", "b"), failure: null, statements: 1 }) },
    { bodyBytesMax: 100 },
  );
  expect(await (await node.post("/v3/cursor", json)).text()).toBe("ab");
  expect((await node.post("/v3/cursor", " ".repeat(101))).status).toBe(400);
  expect(node.metrics.http.request_stmts_rx).toBe(1);
});

test("/v3-protobuf/pipeline translates the request to JSON and the response back to protobuf", async () => {
  const reply = bytesOf('{"base_url":null,"results":[{"type":"ok","response":{"type":"close"}}],"baton":null}');
  const node = new FakeNode({ submit: () => ({ type: "json", body: reply, failure: null, statements: 1 }) });
  const request = messageOf("PipelineReqBody").encode({
    baton: "0.1.1",
    requests: [{ execute: { stmt: { sql: "a" } } }],
  });
  const response = await node.post("/v3-protobuf/pipeline", new Uint8Array(request));
  expect([response.status, response.headers.get("content-type")]).toEqual([200, "application/x-protobuf"]);
  expect(messageOf("PipelineRespBody").decode(await response.bytes())).toEqual({ results: [{ ok: { close: {} } }] });
  const body = '{"baton":"0.1.1","requests":[{"type":"execute","stmt":{"sql":"a","args":[],"named_args":[]}}]}';
  expect(node.asked).toMatchObject({ kind: { format: "pipeline" }, body: bytesOf(body) });
  const refused = await node.post("/v3-protobuf/pipeline", "{}");
  expect([refused.status, await refused.json()]).toMatchObject([400, { code: "INVALID_REQUEST" }]);
});

test("/v3-protobuf/pipeline yields to the event loop while it encodes a large result", async () => {
  const rows = Array.from({ length: 5_000 }, (_, at) => [{ type: "integer", value: String(at) }]);
  const result = { cols: [], rows, affected_row_count: 3, last_insert_rowid: null };
  const results = [
    { type: "ok", response: { type: "execute", result } },
    { type: "ok", response: { type: "batch", result: { step_results: [null, result], step_errors: [null, null] } } },
  ];
  const body = bytesOf(JSON.stringify({ base_url: null, results, baton: null }));
  const submit = () => ({ type: "json", body, failure: null, statements: 1 }) as const;
  let pauses = 0;
  const after = (delayMs: number, run: () => void) => {
    if (delayMs === 0) {
      pauses++;
      queueMicrotask(run);
    }
    return () => undefined;
  };
  const node = new FakeNode({ submit }, { timers: { after, soon: () => undefined } });
  const response = await node.post("/v3-protobuf/pipeline", new Uint8Array(0));
  const expected = { rows: rows.map(([value]) => ({ values: [{ integer: value?.value }] })), affected_row_count: "3" };
  expect(messageOf("PipelineRespBody").decode(await response.bytes())).toMatchObject({
    results: [
      { ok: { execute: { result: expected } } },
      { ok: { batch: { result: { step_results: { 1: expected } } } } },
    ],
  });
  expect(pauses).toBeGreaterThanOrEqual(6);
});

test("a response that is too large for /v3-protobuf/pipeline can be read through /v3-protobuf/cursor", async () => {
  const row = `{"type":"row","row":[{"type":"text","value":"${"x".repeat(10_000)}"}]}\n`;
  const lines = [
    '{"baton":"b","base_url":null}\n',
    ...Array.from({ length: 12 }, () => row.repeat(100)),
    '{"type":"replication_index","replication_index":null}\n',
  ];
  const submit = () => ({ type: "stream", body: streamOf(...lines), failure: null, statements: 1 }) as const;
  const node = new FakeNode({ submit }, { bodiesBytesMax: 100_000_000 });
  const refused = await node.post("/v3-protobuf/pipeline", new Uint8Array(0));
  expect([refused.status, await refused.json()]).toMatchObject([400, { code: "RESPONSE_TOO_LARGE" }]);
  const bytes = await (await node.post("/v3-protobuf/cursor", new Uint8Array(0))).bytes();
  const entries: object[] = [];
  for (let at = 0; at < bytes.length;) {
    const [low = 0, high = 0] = bytes.subarray(at);
    const [start, length] = low < 0x80 ? [at + 1, low] : [at + 2, (low & 0x7f) + high * 0x80];
    at = start + length;
    entries.push(messageOf(start < 9 ? "CursorRespBody" : "CursorEntry").decode(bytes.subarray(start, at)));
  }
  expect(entries.length).toBe(1_201);
  expect([entries[0], entries.at(-1)]).toEqual([{ baton: "b" }, { row: { values: [{ text: "x".repeat(10_000) }] } }]);
});
