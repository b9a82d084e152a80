import { describe, expect, test } from "vitest";
import type { Refusal, Reply } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainFailure, plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { bytesOf, FakeNode, streamOf } from "../routes/fake-node.ts";

const json = "application/json; charset=utf-8";
const text = "text/plain; charset=utf-8";

const answering = (reply: Reply): FakeNode => new FakeNode({ submit: async () => reply, analyse: async () => reply });

/** Endpoint, path, and content type of the response. */
const endpoints = [
  ["execute", "/db/execute", json],
  ["query", "/db/query", json],
  ["request", "/db/request", json],
  ["load", "/db/load", text],
] as const;

describe("request bodies of the SQL endpoints", () => {
  const bodies = ["", "[]", '["SELECT 1"] junk', "\ufeff[]", "SELECT '\u0000é😀'"];
  test.each(endpoints)("/db/%s passes the request body to the service unchanged", async (endpoint, path, type) => {
    // A load refuses text with a NUL, after which SQLite would ignore the rest.
    for (const body of endpoint === "load" ? bodies.map((one) => one.replace("\u0000", "")) : bodies) {
      const node = new FakeNode();
      const response = await node.post(path, body);
      expect(node.calls.map(({ name }) => name)).toEqual(["submit"]);
      expect(node.asked).toMatchObject({ kind: { endpoint }, body: bytesOf(body) });
      expect(response.status).toBe(200);
      expect(response.headers.get("content-type")).toBe(type);
      expect(response.headers.get("x-rqlite-served-by")).toBe("here:4001");
      expect(await response.text()).toBe('{"results":[]}');
    }
  });
  test("/db/execute passes a chunked request body to the service unchanged", async () => {
    const node = new FakeNode();
    const every = Uint8Array.from({ length: 256 }, (_, i) => i);
    await node.post("/db/execute", streamOf(every.subarray(0, 100), new Uint8Array(0), every.subarray(100)));
    expect(node.asked).toMatchObject({ body: every });
  });
});

describe("format of the body", () => {
  test.each([
    ["/db/execute", "text/plain", "text"],
    ["/db/execute", "text/plain; charset=utf-8", "text"],
    ["/db/execute", "text/plainly", "text"],
    ["/db/execute", "Text/Plain", "json"],
    ["/db/execute", "application/json", "json"],
    ["/db/execute", "application/x-www-form-urlencoded", "json"],
    ["/db/query", "text/plain", "text"],
    ["/db/request", "text/plain", "json"],
    ["/db/load", "application/json", "text"],
    ["/db/sql", "text/plain", "json"],
  ])("%s with Content-Type %s reads the body as %s", async (path, type, format) => {
    const node = new FakeNode();
    await node.post(path, "SELECT 1", { "Content-Type": type });
    expect(node.asked).toMatchObject(path === "/db/sql" ? { format } : { kind: { format } });
  });

  test("a JSON body sent as text/plain gets a 400 that names the correct Content-Type", async () => {
    const node = new FakeNode();
    for (const path of ["/db/execute", "/db/query"]) {
      const response = await node.post(path, '\n ["SELECT 1"]', { "Content-Type": "text/plain;charset=UTF-8" });
      expect(response.status).toBe(400);
      expect(await response.text()).toContain("send Content-Type: application/json");
    }
    expect(node.calls).toEqual([]);
  });

  test("the main thread searches only the start of a text/plain body for JSON", async () => {
    const node = new FakeNode();
    await node.post("/db/query", `${" ".repeat(5_000)}[]`, { "Content-Type": "text/plain" });
    expect(node.calls).toHaveLength(1);
  });
});

describe("GET", () => {
  test("GET /db/query passes the raw bytes of q to the service as SQL text", async () => {
    const node = new FakeNode();
    await node.get("/db/query?q=SELECT+%ff%20");
    expect(node.asked).toMatchObject({ kind: kinds.query.text });
    expect(node.asked).toMatchObject({ body: Uint8Array.from([...bytesOf("SELECT "), 0xff, 0x20]) });
  });
  test("GET /db/query without q submits an empty statement", async () => {
    const node = new FakeNode();
    expect((await node.get("/db/query")).status).toBe(200);
    expect(node.asked).toMatchObject({ kind: kinds.query.text, body: new Uint8Array(0) });
  });
  test("GET /db/query passes a new buffer for each request, because the service may transfer it", async () => {
    const buffers: ArrayBuffer[] = [];
    const node = new FakeNode({
      submit: async ({ body }) => {
        buffers.push(structuredClone(body.buffer, { transfer: [body.buffer] }));
        return { type: "error", code: "FAILED", message: "x" };
      },
    });
    await node.get("/db/query?q=SELECT");
    await node.get("/db/query?q=SELECT");
    expect(buffers.map((buffer) => buffer.byteLength)).toEqual([6, 6]);
  });
  test("GET /db/sql returns 400 without q, and otherwise passes q to the service", async () => {
    const node = new FakeNode();
    const response = await node.get("/db/sql");
    expect(response.status).toBe(400);
    expect(await response.text()).toBe("query not specified\n");
    expect(node.calls).toEqual([]);
    await node.get("/db/sql?q=x&pretty&timings");
    expect(node.asked).toEqual({
      ...plainOptions.target,
      format: "text",
      body: bytesOf("x"),
      pretty: true,
      timings: true,
    });
  });
});

describe("replies of the service", () => {
  test("/db/query forwards a streamed reply together with its served-by header", async () => {
    const node = answering({
      type: "stream",
      body: streamOf('{"results":', "[]}"),
      failure: null,
      servedBy: "r:4002",
      statements: 1,
    });
    const response = await node.post("/db/query");
    expect(await response.text()).toBe('{"results":[]}');
    expect(response.headers.get("x-rqlite-served-by")).toBe("r:4002");
  });
  test("a client that disconnects from /db/query cancels the result stream", async () => {
    let cancelled = false;
    const body = new ReadableStream<Uint8Array>({
      pull: (controller) => controller.enqueue(bytesOf("x")),
      cancel: () => {
        cancelled = true;
      },
    });
    const response = await answering({ type: "stream", body, failure: plainFailure("no"), statements: 2 }).post(
      "/db/query",
    );
    await response.body?.cancel();
    expect(cancelled).toBe(true);
  });
  test("a response has no served-by header if the service reports no address", async () => {
    const response = await answering({
      type: "json",
      body: bytesOf("{}"),
      failure: plainFailure("no"),
      statements: 1,
    }).post("/db/execute");
    expect(response.headers.has("x-rqlite-served-by")).toBe(false);
  });

  test.each(endpoints)(
    "/db/%s returns a top-level error when the whole request fails, with 200 unless it is a load",
    async (endpoint, path, type) => {
      const response = await answering({ type: "error", code: "FAILED", message: "stale <read>" }).post(path, "x");
      expect(response.status).toBe(endpoint === "load" ? 500 : 200);
      expect(response.headers.get("content-type")).toBe(type);
      expect(response.headers.has("x-rqlite-served-by")).toBe(false);
      expect(await response.text()).toBe('{"results":[],"error":"stale \\u003cread\\u003e"}');
    },
  );
  test.each(endpoints)(
    "/db/%s returns the error 'store not open' before the store is open, with 200 unless it is a load",
    async (endpoint, path) => {
      const response = await answering({ type: "not-open" }).post(path, "x");
      expect(response.status).toBe(endpoint === "load" ? 503 : 200);
      expect(await response.text()).toBe('{"results":[],"error":"store not open"}');
    },
  );
  test("an error response includes the elapsed time with ?timings, and is indented with ?pretty", async () => {
    const node: FakeNode = new FakeNode({
      submit: async () => {
        node.monotonicMs += 250;
        return { type: "error", code: "FAILED", message: "x" };
      },
    });
    expect(await (await node.post("/db/query?timings")).text()).toBe('{"results":[],"error":"x","time":0.25}');
    expect(await (await node.post("/db/query?timings&pretty")).text()).toBe(
      '{\n    "results": [],\n    "error": "x",\n    "time": 0.25\n}',
    );
  });

  const refusals: readonly [string, Refusal, number, string][] = [
    [
      "an invalid body",
      { type: "text", status: 400, code: "INVALID_REQUEST", message: "no statements" },
      400,
      "no statements\n",
    ],
    [
      "a request that the leader doesn't authorize",
      { type: "text", status: 401, code: "UNAUTHORIZED", message: "remote query not authorized" },
      401,
      "remote query not authorized\n",
    ],
    [
      "a result that contains an infinity",
      { type: "text", status: 500, code: "FAILED", message: "json: +Inf", servedBy: "here:4001" },
      500,
      "json: +Inf\n",
    ],
    ["a cluster without a leader", { type: "no-leader" }, 503, "leader not found\n"],
    ["a redirect without a known leader", { type: "redirect", leaderUrl: null }, 500, "leader not found\n"],
  ];
  describe.each(endpoints)("/db/%s", (_endpoint, path) => {
    test.each(refusals)(
      "an SQL endpoint returns a plain-text error with the matching status for %s",
      async (_name, refusal, status, body) => {
        const node = answering(refusal);
        const response = await node.post(path, "x");
        expect(response.status).toBe(status);
        expect(response.headers.get("content-type")).toBe(text);
        expect(response.headers.get("x-content-type-options")).toBe("nosniff");
        expect(await response.text()).toBe(body);
        const servedBy = refusal.type === "text" ? (refusal.servedBy ?? null) : null;
        expect(response.headers.get("x-rqlite-served-by")).toBe(servedBy);
        expect(node.metrics.http.leader_not_found).toBe(refusal.type === "no-leader" ? 1 : 0);
      },
    );
  });
});

describe("redirect", () => {
  test.each([
    ["/db/execute?redirect&timings", "http://lead:4001/db/execute?redirect&timings"],
    ["/db/execute?redirect=%20+x", "http://lead:4001/db/execute?redirect=%20+x"],
    ["/db%2Fexecute%20%E2%82%AC?redirect", "http://lead:4001/db/execute%20%E2%82%AC?redirect"],
    ["/db/execute%0d%0aX:y?redirect", "http://lead:4001/db/execute%0D%0AX:y?redirect"],
    ["/db/execute%ff?redirect", "http://lead:4001/db/execute%EF%BF%BD?redirect"],
  ])("a follower redirects POST %s to %s", async (path, location) => {
    const response = await answering({ type: "redirect", leaderUrl: "http://lead:4001" }).post(path);
    expect(response.status).toBe(301);
    expect(response.headers.get("location")).toBe(location);
    expect(await response.text()).toBe("");
  });
});

describe("unreadable request bodies", () => {
  const broken = (): ReadableStream<Uint8Array> =>
    new ReadableStream<Uint8Array>({
      start(controller) {
        controller.enqueue(bytesOf("["));
      },
      pull(controller) {
        controller.error(new Error("gone"));
      },
    });
  test.each([...endpoints.map(([, path]) => path), "/db/sql"])(
    "%s returns 400 for an oversized or truncated request body",
    async (path) => {
      const small = new FakeNode({}, { bodyBytesMax: 16 });
      const large = "x".repeat(17);
      for (const body of [large, streamOf("x", large.slice(1))]) {
        const response = await small.post(path, body, typeof body === "string" ? { "Content-Length": "17" } : {});
        expect(response.status).toBe(400);
        expect(await response.text()).toBe("request body is larger than 16 bytes\n");
      }
      expect((await small.post(path, "x".repeat(16))).status).toBe(200);
      const left = await small.post(path, broken());
      expect(left.status).toBe(400);
      expect(await left.text()).toBe("unexpected EOF\n");
      expect(small.calls).toHaveLength(1);
    },
  );
});

describe("queued writes", () => {
  test("a queued write is acknowledged with its exact 64-bit sequence number", async () => {
    const node = new FakeNode();
    const response = await node.post("/db/execute?queue&wait&timeout=2s", '["DELETE FROM t"]');
    expect(await response.text()).toBe('{"results":[],"sequence_number":1152921504606846976}');
    expect(response.headers.has("x-rqlite-served-by")).toBe(false);
    const pretty = await (await node.post("/db/execute?queue&pretty")).text();
    expect(pretty).toBe('{\n    "results": [],\n    "sequence_number": 1152921504606846976\n}');
  });
  test.each([
    [{ type: "queued", sequenceNumber: 7n, error: "no" }, 200, '{"results":[],"error":"no","sequence_number":7}'],
    [
      { type: "error", code: "FAILED", message: "disallowed pragma" },
      200,
      '{"results":[],"error":"disallowed pragma"}',
    ],
    [
      { type: "text", status: 408, code: "OUTCOME_UNKNOWN", message: "queue wait timeout" },
      408,
      "queue wait timeout\n",
    ],
    [{ type: "no-leader" }, 503, "leader not found\n"],
    [{ type: "not-open" }, 503, "leader not found\n"],
  ] as const)("a queued write with the service reply %o returns status %i", async (reply, status, text) => {
    const response = await new FakeNode({ enqueue: async () => reply }).post("/db/execute?queue");
    expect([response.status, await response.text()]).toEqual([status, text]);
  });
});
