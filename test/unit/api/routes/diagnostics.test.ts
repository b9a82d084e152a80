import { describe, expect, test } from "vitest";
import { counterNames } from "../../../../src/core/metrics/counters.ts";
import type { PlainObject, PlainValue } from "../../../../src/core/service/mod.ts";
import { FakeNode } from "./fake-node.ts";

const json = "application/json; charset=utf-8";

describe("/status", () => {
  const report: PlainObject = {
    store: {
      open: {},
      leader: new Map<string, PlainValue>([
        ["node_id", "n1"],
        ["addr", "r:1"],
      ]),
      nodes: [
        new Map<string, PlainValue>([
          ["id", "n1"],
          ["addr", "r:1"],
        ]),
      ],
      fsm_index: 9_007_199_254_740_993n,
      dir: "/a&b",
    },
    node: { uptime: "1m2.5s" },
    extensions: { names: [] },
    nothing: null,
  };
  const node = (): FakeNode => new FakeNode({ status: async () => ({ type: "status", report }) });
  const get = async (path: string): Promise<string> => {
    const response = await node().get(path);
    expect(response.status).toBe(200);
    expect(response.headers.get("content-type")).toBe(json);
    return response.text();
  };

  test("/status sorts the keys of plain objects, and keeps the field order of rqlite's structs", async () => {
    expect(await get("/status")).toBe(
      '{"extensions":{"names":[]},"node":{"uptime":"1m2.5s"},"nothing":null,"store":{"dir":"/a\\u0026b",' +
        '"fsm_index":9007199254740993,"leader":{"node_id":"n1","addr":"r:1"},"nodes":[{"id":"n1","addr":"r:1"}],"open":{}}}',
    );
    expect(await get("/status?pretty&key=")).toMatch(/^\{\n {4}"extensions": \{\n {8}"names": \[\]\n {4}\},\n/);
  });
  test.each([
    ["node", '{"uptime":"1m2.5s"}'],
    ["extensions", '{"names":[]}'],
    ["node.uptime", '"1m2.5s"'],
    ["node.uptime.more", '"1m2.5s"'],
    ["store.leader", '{"addr":"r:1","node_id":"n1"}'],
    ["store.leader.node_id", '"n1"'],
    ["store.nodes", '[{"addr":"r:1","id":"n1"}]'],
    ["store.nodes.0.id", '[{"addr":"r:1","id":"n1"}]'],
    ["store.fsm_index", "9007199254740992"],
    ["store.open", "{}"],
    ["nothing", "null"],
    ["nothing.at.all", "null"],
    ["nowhere", "{}"],
    ["store.nowhere", "{}"],
    ["store.", "{}"],
    [".store", "{}"],
    ["Store", "{}"],
    ["toString", "{}"],
    ["__proto__", "{}"],
  ])("/status?key=%s returns %s", async (key, text) => {
    expect(await get(`/status?pretty&key=${key}`)).toBe(text);
  });
  test("/status returns 500 with the reason when the service fails", async () => {
    const failing = new FakeNode({
      status: async () => ({ type: "text", status: 500, code: "FAILED", message: "store stats: x" }),
    });
    const response = await failing.get("/status");
    expect(response.status).toBe(500);
    expect(await response.text()).toBe("store stats: x\n");
  });
});

describe("/debug/vars", () => {
  test("/debug/vars lists every counter from startup, in Go's expvar format", async () => {
    const response = await new FakeNode().get("/debug/vars");
    expect(response.headers.get("content-type")).toBe(json);
    const body = await response.text();
    const lines = body.split("\n");
    expect([lines[0], ...lines.slice(-2)]).toEqual(["{", "}", ""]);
    expect(lines[1]).toMatch(
      /^"cdc.service": \{"batcher_events_write": 0, "batcher_reads": 0, .*"snapshot_sync": 0\},$/,
    );
    expect(lines.slice(1, -2).map((line) => /^"([^"]+)": /.exec(line)?.[1])).toEqual(
      ["cmdline", "memstats", ...Object.keys(counterNames)].sort(),
    );
    const parsed: unknown = JSON.parse(body);
    expect(parsed).toMatchObject({ cmdline: ["quolite", "-fk"], memstats: { heapUsed: 1 } });
    // The request itself has passed a permission check.
    for (const [name] of Object.entries(counterNames)) {
      const bumped = name === "http" ? { auth_ok: 1 } : {};
      expect(parsed).toMatchObject({ [name]: { ...counters(name), ...bumped } });
    }
  });
  const counters = (map: string): Record<string, number> =>
    Object.fromEntries(
      (Object.entries(counterNames).find(([name]) => name === map)?.[1] ?? []).map((name) => [name, 0]),
    );

  test.each([
    ["cmdline", '{\n"cmdline": ["quolite","-fk"]\n}\n'],
    ["queue", '{\n"queue": {"num_flush": 0, "num_timeout": 0, "objects_rx": 0, "objects_tx": 0}\n}\n'],
    ["unknown", "{\n\n}\n"],
    ["queue.num_flush", "{\n\n}\n"],
  ])("/debug/vars?key=%s returns only the top-level variable with that name, if there is one", async (key, body) => {
    expect(await (await new FakeNode().get(`/debug/vars?key=${key}`)).text()).toBe(body);
  });
});

describe("console", () => {
  test("/console/ serves the HTML page and its stylesheet with the right content types", async () => {
    const page = await new FakeNode().get("/console/");
    expect(page.headers.get("content-type")).toBe("text/html; charset=utf-8");
    expect(page.headers.has("last-modified")).toBe(false);
    expect(await page.text()).toContain("rqlite");
    const style = await new FakeNode().get("/console/static/css/style.css");
    expect(style.headers.get("content-type")).toBe("text/css; charset=utf-8");
    const head = await new FakeNode().send("HEAD", "/console/");
    expect([head.status, head.headers.get("content-type")]).toEqual([200, "text/html; charset=utf-8"]);
  });
  test.each(["/console/nothing", "/consoleX", "/console/static/css", "/console/../etc/passwd%00"])(
    "the unknown console path %s returns 404",
    async (path) => {
      const response = await new FakeNode().get(path);
      expect(response.status).toBe(404);
    },
  );
  test("a missing console file gets the same 404 body as from Go's file server", async () => {
    const response = await new FakeNode().get("/consoleX");
    expect(response.headers.get("content-type")).toBe("text/plain; charset=utf-8");
    expect(await response.text()).toBe("404 page not found\n");
  });
  test.each([
    ["GET", "/", 302, "/console/", '<a href="/console/">Found</a>.\n\n', "text/html; charset=utf-8"],
    ["HEAD", "/", 302, "/console/", "", "text/html; charset=utf-8"],
    ["POST", "/", 302, "/console/", "", null],
    ["GET", "/console", 301, "/console/", '<a href="/console/">Moved Permanently</a>.\n\n', "text/html; charset=utf-8"],
    ["DELETE", "/console", 301, "/console/", "", null],
    ["HEAD", "/?db=shop&other", 302, "/console/?db=shop", "", "text/html; charset=utf-8"],
    ["DELETE", "/console?db=shop", 301, "/console/?db=shop", "", null],
    ["GET", "/console/index.html", 301, "./", "", null],
    ["GET", "/console/index.html?a=b", 301, "./?a=b", "", null],
  ])("%s %s redirects with status %i to %s", async (method, path, status, location, body, type) => {
    const response = await new FakeNode().send(method, path);
    expect(response.status).toBe(status);
    expect(response.headers.get("location")).toBe(location);
    expect(response.headers.get("content-type")).toBe(type);
    expect(await response.text()).toBe(body);
  });
});

test("/licenses returns the license texts as plain text", async () => {
  const response = await new FakeNode().get("/licenses");
  expect(response.headers.get("content-type")).toBe("text/plain; charset=utf-8");
  const body = await response.text();
  expect(body).toContain("MIT License");
});

test.each([
  ["", 200, /profile\?seconds=30/],
  ["/", 200, /profile\?seconds=30/],
  ["/cmdline", 200, /^quolite\0-fk$/],
  ["/symbol", 200, /^num_symbols: 0\n$/],
  ["/heap", 200, /^\{\}$/],
  ["/profile", 200, /^\{\}$/],
  ["/profile?seconds=0", 400, /^seconds must be above 0 and at most 300\n$/],
  ["/profile?seconds=x", 400, /^seconds must/],
  ["/goroutine", 404, /^Unknown profile\n$/],
  ["heap", 404, /^Unknown profile\n$/],
])("GET /debug/pprof%s returns status %i with the expected body", async (path, status, text) => {
  const response = await new FakeNode({}, { servesProfiles: true }).get(`/debug/pprof${path}`);
  expect(response.status).toBe(status);
  expect(await response.text()).toMatch(text);
  const withoutFlag = await new FakeNode().get(`/debug/pprof${path}`);
  expect([withoutFlag.status, await withoutFlag.text()]).toEqual([404, expect.stringContaining("-http-pprof")]);
});
