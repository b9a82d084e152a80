import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { consoleFiles } from "../../../../src/core/api/console/mod.ts";
import { FakeNode, listAuthorizer } from "./fake-node.ts";

const script = "/console/static/js/app.js";
const get = (path: string, headers: Record<string, string>, node = new FakeNode()): Promise<Response> =>
  node.send("GET", path, { headers });

describe("the console's files", () => {
  test("console files are gzip-compressed only for clients that accept gzip", async () => {
    const plain = await get(script, { "accept-encoding": "br, gzip;q=0" });
    const packed = await get(script, { "accept-encoding": "deflate, gzip;q=0.5" });
    expect([plain, packed].map(({ headers }) => headers.get("content-encoding"))).toEqual([null, "gzip"]);
    expect(packed.headers.get("vary")).toContain("Accept-Encoding");
    expect(packed.headers.get("x-content-type-options")).toBe("nosniff");
    expect(gunzipSync(await packed.arrayBuffer()).toString()).toBe(await plain.text());
  });

  test("the console page returns 304 for a matching ETag, and still sends its Content-Security-Policy", async () => {
    const etag = (await get("/console/", {})).headers.get("etag") ?? "";
    const again = await get("/console/", { "if-none-match": etag });
    expect([again.status, await again.text(), again.headers.has("content-security-policy")]).toEqual([304, "", true]);
    expect((await get(script, { "if-none-match": etag })).status).toBe(200);
  });

  test("the console's Content-Security-Policy allows connections only to cluster members", async () => {
    const memberUrls = () => ["https://db-2.example.com:4001", "http://[::1]:4003", "http://a; script-src *"];
    const policyOf = async (node: FakeNode) =>
      (await get("/console/", {}, node)).headers.get("content-security-policy");
    expect(await policyOf(new FakeNode({ memberUrls }))).toBe(
      "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self' data: blob:; base-uri 'none'; " +
        "form-action 'none'; frame-ancestors 'none'; connect-src 'self' https://db-2.example.com:4001",
    );
    const listener = { names: ["here"], port: 4001, hasTls: false, isLoopback: true };
    expect(await policyOf(new FakeNode({}, { listener }))).toContain(
      "connect-src 'self' http://localhost:* http://127.0.0.1:*",
    );
  });

  test("a browser can load the console's page and script before logging in", async () => {
    const node = new FakeNode({}, { authorizer: listAuthorizer });
    const asked = [
      get("/console/", { accept: "text/html,*/*" }, node),
      get(script, {}, node),
      get("/console/", { accept: "*/*" }, node),
    ];
    expect((await Promise.all(asked)).map(({ status }) => status)).toEqual([200, 200, 401]);
  });

  test("the console's files total under 300 kB, of which the initial load needs under 100 kB", async () => {
    const files = [...((await consoleFiles()) ?? [])].map(([path, { base64 }]) => ({
      path,
      bytes: Buffer.from(base64, "base64"),
    }));
    const sum = (some: typeof files): number => some.reduce((total, { bytes }) => total + bytes.length, 0);
    const program = await (await get(script, {})).text();
    const first = files.filter(({ path }) => !program.includes(`import("./${path.replace("static/js/", "")}")`));
    expect(files.length - first.length).toBe(2);
    expect(sum(first)).toBeLessThan(100_000);
    expect(sum(files)).toBeLessThan(300_000);
  });
});
