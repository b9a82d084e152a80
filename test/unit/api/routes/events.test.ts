import { describe, expect, test } from "vitest";
import { FakeNode } from "./fake-node.ts";

const ndjson = { Accept: "application/x-ndjson" };

describe("/db/changes", () => {
  test("/db/changes passes the client's filters, format and Last-Event-ID to the service", async () => {
    const node = new FakeNode();
    const path = "/db/changes?since=12&tables=a,b&row_ids_only&exact";
    const response = await node.send("GET", path, { headers: { ...ndjson, "Last-Event-ID": "13-3fa94c1e" } });
    expect([response.status, response.headers.get("content-type")]).toEqual([
      200,
      "application/x-ndjson; charset=utf-8",
    ]);
    expect(response.headers.get("cache-control")).toBe("no-store, no-transform");
    const plain = { since: null, tables: null, rowIdsOnly: false, exact: false, format: "sse", lastEventId: null };
    await node.get("/db/changes");
    await node.get("/db/changes?tables=a&tables=b,c");
    expect(node.calls.map(({ argument }) => argument)).toMatchObject([
      { since: 12, tables: ["a", "b"], rowIdsOnly: true, exact: true, format: "ndjson", lastEventId: "13-3fa94c1e" },
      plain,
      { tables: ["a", "b", "c"] },
    ]);
  });

  test.each(["", "-1", "x", "1e3", "1234567890123456"])(
    "/db/changes rejects since=%s as an invalid log index",
    async (since) => {
      const response = await new FakeNode().get(`/db/changes?since=${since}`);
      expect([response.status, await response.text()]).toEqual([400, "since is not the index of a log entry\n"]);
    },
  );
});

describe.each(["/db/changes", "/db/watch?q=SELECT+1"])("%s while the node is temporarily unavailable", (path) => {
  test("an unavailable event stream returns 200 with a retry hint to EventSource clients, and 503 to others", async () => {
    const refusal = async () => ({ type: "not-open" }) as const;
    const node = new FakeNode({ changes: refusal, watch: refusal });
    const response = await node.get(path);
    expect([response.status, await response.text()]).toEqual([
      200,
      'retry: 1000\n\nevent: end\ndata: {"reason":"unavailable","message":"store not open"}\n\n',
    ]);
    const plain = await node.send("GET", path, { headers: ndjson });
    expect([plain.status, plain.headers.get("retry-after"), await plain.text()]).toEqual([
      503,
      "1",
      "store not open\n",
    ]);
  });
});
