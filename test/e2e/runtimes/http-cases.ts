/** The cases for the port `ServeHttp` that hold in every version of HTTP. They need a running `http-fixture.ts`. */
import { expect, test } from "vitest";
import type { RawResponse } from "../../support/raw-http.ts";
import type { Seen } from "./http-fixture.ts";

type Ask = (target: string, method?: string, headers?: string, body?: string) => Promise<RawResponse>;

export const isRelayed: boolean = Number(process.env.QUOLITE_HTTP_THREADS) > 0;
export const seen = ({ body }: RawResponse): Seen => JSON.parse(body.toString());
const mebibyte = 1024 * 1024;

/** HTTP/2 delimits a body by itself, so its length is optional there. */
export function httpCases(ask: Ask, version: "1.1" | "2"): void {
  test.each([
    ...["/db/execute/../query", "/db/./query", "/db/%2e%2E/query", "//db/query", "/db/query/", "/db%2Fquery"],
    ...["/db/query?q=a;b&c=../d", "/db/query?q=SELECT%20'%zz'", "/%zz%", "/%00%ff", "/db/query#x?y", "/?"],
    "/db/query?q=1%2E5",
  ])("the HTTP server passes the path %s to the app unchanged", async (target) => {
    const url = (await seen(await ask(target))).url;
    expect(url.slice(url.indexOf("/", 8))).toBe(target);
  });

  test.each([
    "example.com:4001",
    "EXAMPLE.com",
    "[::1]:4001",
    "a_b-c.d",
    "[0:0:0:0:0:0:0:1]:4001",
    "localhost:",
    "x:99999",
  ])("the HTTP server passes the Host header %s to the app unchanged", async (host) => {
    expect(seen(await ask("/db/query", "GET", `Host: ${host}\r\n`))).toMatchObject({
      host,
      url: expect.stringMatching(/\/db\/query$/),
    });
  });

  test("the HTTP server joins several Cookie headers into one", async () => {
    expect(seen(await ask("/x", "GET", "Cookie: a=1\r\nCookie: b=2\r\n")).cookie).toBe("a=1; b=2");
  });

  test("the HTTP server passes the method, the content type and the client's address to the app", async () => {
    for (const method of ["GET", "POST", "PUT", "DELETE", "PATCH", "OPTIONS"]) {
      expect(seen(await ask("/x", method, "Content-Type: a/b\r\n"))).toMatchObject({
        method,
        type: "a/b",
        remoteAddress: "127.0.0.1",
      });
    }
  });

  test("the HTTP server passes HEAD requests to the app, and sends no body", async () => {
    const response = await ask("/none", "HEAD");
    expect(response.status).toBe(404);
    const found = await ask("/x", "HEAD");
    expect(found.status).toBe(200);
    expect(found.body.length).toBe(0);
  });

  test("an HTTP response has only the app's headers, a date and a length", async () => {
    for (const [target, extra] of [
      ["/none", []],
      ["/unicode", ["content-type"]],
      ["/bytes?count=9", ["content-type"]],
    ] as const) {
      const { headers } = await ask(target);
      const names = Object.keys(headers)
        .filter((name) => !(extra as readonly string[]).includes(name))
        .sort();
      const named = headers["transfer-encoding"] === undefined ? "content-length" : "transfer-encoding";
      const length = version === "2" && headers["content-length"] === undefined ? [] : [named];
      const close = headers.connection === undefined ? [] : ["connection"];
      expect(names).toEqual(["access-control-allow-methods", ...close, "date", "x-rqlite-version", ...length].sort());
      expect(headers["x-rqlite-version"]).toBe("v1");
    }
  });

  test("the HTTP server responds with 500 when the app throws, and keeps serving", async () => {
    expect((await ask("/throw")).status).toBe(500);
    expect((await ask("/x")).status).toBe(200);
  });

  test("the HTTP server sends response bodies from 0 bytes to 3 MiB unchanged", async () => {
    for (const count of [0, 1, 256, 16_384, 16_385, 3 * mebibyte]) {
      const { body, headers } = await ask(`/bytes?count=${count}`);
      if (version === "2" ? "content-length" in headers : !isRelayed)
        expect(headers["content-length"]).toBe(String(count));
      expect(body.length).toBe(count);
      expect(body.every((byte, at) => byte === at % 256)).toBe(true);
    }
    expect((await ask("/unicode")).body.toString()).toBe("grüße \u{1f600} \u0000");
  });

  test("the HTTP server matches 500 concurrent requests with their responses", async () => {
    const targets = Array.from({ length: 500 }, (_, i) => `/db/query?number=${i}`);
    const responses = await Promise.all(targets.map((target) => ask(target, "POST", "Content-Length: 3\r\n", "[1]")));
    for (const [i, response] of responses.entries()) expect(seen(response).url.endsWith(targets[i] ?? "")).toBe(true);
  });
}
