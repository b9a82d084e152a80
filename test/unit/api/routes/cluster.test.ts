import { describe, expect, test } from "vitest";
import type { NodeReport, Readiness, Refusal } from "../../../../src/core/service/mod.ts";
import { FakeNode } from "./fake-node.ts";

const json = "application/json; charset=utf-8";
const text = "text/plain; charset=utf-8";

const alive: NodeReport = {
  id: "n1",
  addr: "localhost:4002",
  voter: true,
  leader: true,
  probe: { reachable: true, apiUrl: "http://localhost:4001", version: "v10.3.0", roundTripNs: 31_200n },
};
const dead: NodeReport = {
  id: "n0",
  addr: "localhost:4012",
  voter: false,
  leader: false,
  probe: { reachable: false, error: "timeout waiting for node to respond" },
};
const aliveText =
  '{"id":"n1","api_addr":"http://localhost:4001","addr":"localhost:4002","version":"v10.3.0","voter":true,"reachable":true,"leader":true,"time":0.0000312,"time_s":"31.2µs"}';
const deadText =
  '{"id":"n0","addr":"localhost:4012","version":"","voter":false,"reachable":false,"leader":false,"error":"timeout waiting for node to respond"}';

const refuse = (refusal: Refusal): FakeNode =>
  new FakeNode({
    nodes: async () => refusal,
    leader: async () => refusal,
    stepdown: async () => refusal,
    remove: async () => refusal,
    changeRole: async () => refusal,
    snapshot: async () => refusal,
    reap: async () => refusal,
  });

async function expectError(response: Response, status: number, error: string): Promise<void> {
  const found = [response.status, response.headers.get("content-type"), await response.text()];
  expect(found).toEqual([status, json, JSON.stringify({ error })]);
}

async function expectText(response: Response, status: number, body: string): Promise<void> {
  expect(response.status).toBe(status);
  expect(response.headers.get("content-type")).toBe(text);
  expect(response.headers.get("x-content-type-options")).toBe("nosniff");
  expect(await response.text()).toBe(body);
}

describe("/nodes", () => {
  const listing = (...nodes: readonly NodeReport[]): FakeNode =>
    new FakeNode({ nodes: async () => ({ type: "nodes", nodes }) });
  test.each([
    ["/nodes", [], "{}"],
    ["/nodes?ver=2", [], '{"nodes":[]}'],
    ["/nodes?pretty", [], "{}"],
    ["/nodes", [alive, dead], `{"n0":${deadText},"n1":${aliveText}}`],
    ["/nodes?ver=2", [alive, dead], `{"nodes":[${deadText},${aliveText}]}`],
    ["/nodes?ver=3", [alive], `{"n1":${aliveText}}`],
  ])("GET %s lists the cluster members in rqlite's JSON format (case %#)", async (path, nodes, body) => {
    const response = await listing(...nodes).get(path);
    expect(response.status).toBe(200);
    expect(response.headers.get("content-type")).toBe(json);
    expect(await response.text()).toBe(body);
  });
  test("/nodes sorts the members by the UTF-8 bytes of their IDs", async () => {
    const ids = ["é", "b", "B", "10", "9", "😀", "\uffee"];
    const nodes = ids.map((id) => ({ ...alive, id }));
    const shown = [...(await (await listing(...nodes).get("/nodes")).text()).matchAll(/"id":"([^"]*)"/g)];
    expect(shown.map(([, id]) => id)).toEqual(["10", "9", "B", "b", "é", "\uffee", "😀"]);
  });
  test("/nodes reports an empty version as unknown, and omits an empty ID or address", async () => {
    const bare: NodeReport = {
      ...alive,
      id: "",
      addr: "",
      probe: { reachable: true, apiUrl: "http://a", version: "", roundTripNs: 0n },
    };
    expect(await (await listing(bare).get("/nodes?ver=2")).text()).toBe(
      '{"nodes":[{"api_addr":"http://a","version":"unknown","voter":true,"reachable":true,"leader":true,"time":0,"time_s":"0s"}]}',
    );
  });
  test("/nodes passes nonvoters, timeout and retries to the service", async () => {
    const node = new FakeNode();
    await node.get("/nodes?nonvoters&timeout=2s&retries=3");
    expect(node.asked).toEqual({ nonvoters: true, guests: false, timeoutMs: 2000, retries: 3 });
  });
  test("/nodes returns 503 while the store isn't open, and 500 when the service fails", async () => {
    await expectText(await refuse({ type: "not-open" }).get("/nodes"), 503, "store nodes: store not open\n");
    await expectText(
      await refuse({ type: "text", status: 500, code: "FAILED", message: "leader: x" }).get("/nodes"),
      500,
      "leader: x\n",
    );
  });
});

describe("/leader", () => {
  test("GET /leader returns the leader as JSON", async () => {
    const node = new FakeNode({ leader: async () => ({ type: "leader", node: alive }) });
    const response = await node.get("/leader?timeout=1s&retries=2");
    expect(node.asked).toEqual({ timeoutMs: 1000, retries: 2 });
    expect(response.headers.get("content-type")).toBe(json);
    expect(await response.text()).toBe(aliveText);
    expect(await (await node.get("/leader?pretty")).text()).toMatch(/^\{\n {4}"id": "n1",\n/);
  });
  test("GET /leader returns 503 when there is no leader", async () => {
    const node = refuse({ type: "no-leader" });
    await expectError(await node.get("/leader"), 503, "leader not found");
    expect(node.metrics.http.leader_not_found).toBe(1);
    await expectError(await refuse({ type: "not-open" }).get("/leader"), 503, "leader not found");
  });

  const typed = { "Content-Type": "application/json" };
  test.each<[string, string, Record<string, string>, string | null]>([
    ["a target ID", '{"id":"n2"}', typed, "n2"],
    ["no target ID", "{}", typed, null],
    ["a null target ID", '{"id":null}', typed, null],
    ["an empty target ID", '{"id":""}', typed, null],
    ["the body null", "null", typed, null],
    ["unknown JSON members", '{"x":1,"id":"n2"}', typed, "n2"],
    ["a charset", '{"id":"n2"}', { "Content-Type": json }, "n2"],
    ["curl's content type", '{"id":"n2"}', { "Content-Type": "application/x-www-form-urlencoded" }, "n2"],
    ["only white space", " \n", typed, null],
  ])("POST /leader with %s makes the leader step down", async (_name, body, headers, target) => {
    const node = new FakeNode();
    const response = await node.post("/leader?wait&redirect&timeout=1s", body, {
      ...headers,
      "Content-Length": String(body.length),
    });
    expect(node.asked).toEqual({ target, wait: true, timeoutMs: 1000, redirect: true });
    expect(response.status).toBe(200);
    expect(response.headers.get("content-type")).toBeNull();
    expect(response.headers.get("x-rqlite-served-by")).toBe("here:4001");
    expect(await response.text()).toBe("");
  });
  test.each(["junk", '{"id":1}', "[]", "1", '{"id":"n1"', '"n1"'])(
    "POST /leader rejects the body %s as invalid JSON",
    async (body) => {
      const node = new FakeNode();
      const response = await node.post("/leader", body, { ...typed, "Content-Length": String(body.length) });
      expect(response.status).toBe(400);
      expect(await response.text()).toMatch(/^invalid JSON: .+\n$/);
      expect(node.calls).toEqual([]);
    },
  );
  test("POST /leader without a body steps down without a target", async () => {
    const node = new FakeNode();
    expect((await node.post("/leader", "", typed)).status).toBe(200);
    expect(node.asked).toMatchObject({ target: null, wait: false });
  });
  test("POST /leader returns 500, 503 or 401 with the reason when the stepdown fails", async () => {
    const unknown: Refusal = { type: "text", status: 500, code: "FAILED", message: "cannot find peer" };
    await expectError(await refuse(unknown).post("/leader", ""), 500, "cannot find peer");
    await expectError(await refuse({ type: "not-open" }).post("/leader", ""), 503, "store not open");
    await expectError(await refuse({ type: "no-leader" }).post("/leader", ""), 503, "leader not found");
    const denied: Refusal = {
      type: "text",
      status: 401,
      code: "UNAUTHORIZED",
      message: "remote stepdown not authorized",
    };
    await expectError(await refuse(denied).post("/leader", ""), 401, "remote stepdown not authorized");
  });
});

describe("/readyz", () => {
  test.each<[string, Readiness, number, readonly string[]]>([
    ["", { type: "ready" }, 200, ["node ok", "leader ok", "store ok", "db ok"]],
    ["?sync", { type: "ready" }, 200, ["node ok", "leader ok", "store ok", "sync ok", "db ok"]],
    ["", { type: "stopping" }, 503, ["node is stopping"]],
    ["", { type: "no-leader" }, 503, ["node ok", "leader does not exist"]],
    ["", { type: "leader-not-contactable", reason: "refused" }, 503, ["node ok", "leader not contactable: refused"]],
    ["", { type: "store-not-ready" }, 503, ["node ok", "leader ok", "store not ready"]],
    [
      "",
      { type: "copying", percent: 42 },
      503,
      ["node ok", "leader ok", "store not ready: copying the database from the leader, 42% done"],
    ],
    ...[true, false].map((isAlone): [string, Readiness, number, string[]] => [
      "",
      { type: "disk-full", isAlone },
      isAlone ? 200 : 503,
      ["node ok", "leader ok", "store ok", "disk full: the database can't grow, and no other node can take over"],
    ]),
    [
      "?sync",
      { type: "sync-timeout" },
      503,
      ["node ok", "leader ok", "store ok", "sync timeout waiting for commit index"],
    ],
  ])("/readyz%s with the readiness %j returns %i and lists its checks", async (query, readiness, status, lines) => {
    const node = new FakeNode({ readiness: async () => readiness });
    const response = await node.get(`/readyz${query}`);
    expect(node.asked).toEqual({ sync: query === "?sync", timeoutMs: 30_000, retries: 0 });
    expect(response.status).toBe(status);
    expect(response.headers.get("content-type")).toBe(text);
    expect(await response.text()).toBe(lines.map((line) => `[+]${line}`).join("\n"));
  });
  test("/readyz?noleader checks only the local node", async () => {
    const node = new FakeNode();
    const response = await node.get("/readyz?noleader&sync");
    expect(response.status).toBe(200);
    expect(await response.text()).toBe("[+]node ok");
    expect(node.calls).toEqual([]);
  });
});

test.each(["promote", "demote"])(
  "POST /%s names its node, and answers 404 for one that is no member",
  async (change) => {
    const node = new FakeNode();
    expect((await node.post(`/${change}?timeout=1s`, '{"id":"n2"}')).status).toBe(200);
    expect(node.asked).toEqual({ change, id: "n2", timeoutMs: 1000, redirect: false });
    expect((await node.post(`/${change}`, '{"id":"n2","x":1}')).status).toBe(400);
    const unknown = refuse({ type: "text", status: 500, code: "FAILED", message: "node not found in cluster" });
    await expectError(await unknown.post(`/${change}`, '{"id":"n9"}'), 404, "node not found in cluster");
  },
);

describe("/remove", () => {
  const remove = (node: FakeNode, body: string): Promise<Response> =>
    node.send("DELETE", "/remove?retries=1", { body });
  test.each([
    ['{"id":"n2"}', "n2"],
    [' { "id" : null } ', ""],
    ['{"id":""}', ""],
  ])("DELETE /remove with the body %s asks the service to remove the node %j", async (body, id) => {
    const node = new FakeNode();
    const response = await remove(node, body);
    expect(node.asked).toEqual({ id, timeoutMs: 30_000, redirect: false });
    expect(response.status).toBe(200);
    expect(response.headers.get("x-rqlite-served-by")).toBe("here:4001");
    expect(await response.text()).toBe("");
  });
  test.each(["", "junk", "{}", "null", "[]", '"n2"', '{"id":1}', '{"ID":"n2"}', '{"id":"n2","x":1}', '{"id":{}}'])(
    "DELETE /remove with the invalid body '%s' returns an empty 400",
    async (body) => {
      const node = new FakeNode();
      const response = await remove(node, body);
      expect(response.status).toBe(400);
      expect(response.headers.get("content-type")).toBeNull();
      expect(await response.text()).toBe("");
      expect(node.calls).toEqual([]);
    },
  );
  test("DELETE /remove without a body returns 400", async () => {
    expect((await new FakeNode().send("DELETE", "/remove")).status).toBe(400);
  });
  test("DELETE /remove maps service failures to 500 or 503, and a redirect to 301", async () => {
    const body = '{"id":"n2"}';
    await expectError(await remove(refuse({ type: "not-open" }), body), 500, "store not open");
    await expectError(await remove(refuse({ type: "no-leader" }), body), 503, "leader not found");
    const last: Refusal = {
      type: "text",
      status: 500,
      code: "FAILED",
      message: "need at least one voter in configuration: {[]}",
    };
    await expectError(await remove(refuse(last), body), 500, last.message);
    const redirect = await remove(refuse({ type: "redirect", leaderUrl: "https://l:1" }), body);
    expect([redirect.status, redirect.headers.get("location")]).toEqual([301, "https://l:1/remove?retries=1"]);
  });
});

describe("/snapshot and /reap", () => {
  test("POST /snapshot returns 200 after taking a snapshot, and 204 if there is nothing new", async () => {
    const node = new FakeNode();
    expect((await node.post("/snapshot?trailing_logs=7")).status).toBe(200);
    const idle = new FakeNode({ snapshot: async () => ({ type: "nothing-new" }) });
    const response = await idle.post("/snapshot");
    expect(response.status).toBe(204);
    expect(await response.text()).toBe("");
  });
  test("POST /reap returns its counts as compact JSON even with ?pretty", async () => {
    const response = await new FakeNode().post("/reap?pretty");
    expect(response.headers.get("content-type")).toBe(json);
    expect(await response.text()).toBe('{"snapshots_reaped":3,"wals_checkpointed":2}\n');
  });
  test.each(["/snapshot", "/reap"])(
    "POST %s returns 503 while the store isn't open, and 500 when the service fails",
    async (path) => {
      await expectText(await refuse({ type: "not-open" }).post(path), 503, "store not open\n");
      await expectText(
        await refuse({ type: "text", status: 500, code: "FAILED", message: "busy" }).post(path),
        500,
        "busy\n",
      );
    },
  );
});
