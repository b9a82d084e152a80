import { expect, test } from "vitest";
import { encodeResponse } from "../../../src/runtime/http/plain-responses.ts";

test("HTTP responses that share a headers object each get their own status, length and Connection header", () => {
  const headers = { "X-A": "b" };
  const write = (status: number, body: string, isLast: boolean): string =>
    new TextDecoder().decode(encodeResponse({ status, headers, body }, isLast)?.[0]).replace(/Date: .*/, "Date");
  const head = "\r\nX-A: b\r\nDate\r\nConnection:";
  expect(write(200, "ä", false)).toBe(`HTTP/1.1 200 OK${head} keep-alive\r\nContent-Length: 2\r\n\r\nä`);
  expect(write(404, "", false)).toBe(`HTTP/1.1 404 Not Found${head} keep-alive\r\nContent-Length: 0\r\n\r\n`);
  expect(write(404, "a", true)).toBe(`HTTP/1.1 404 Not Found${head} close\r\nContent-Length: 1\r\n\r\na`);
});

test.each([{ Location: "/a\r\nX: b" }, { "A B": "c" }, { X: "€" }])(
  "the fast HTTP response encoder declines the invalid headers %j",
  (headers) => expect(encodeResponse({ status: 200, headers, body: "" }, false)).toBeNull(),
);

test("the fast HTTP response encoder ignores a supplied Content-Length, and writes headers in Latin-1", () => {
  const [head] = encodeResponse({ status: 301, headers: { X: "é", "content-length": "9" }, body: null }, true) ?? [];
  expect(Buffer.from(head ?? []).toString("latin1")).toMatch(
    /^HTTP\/1.1 301 Moved Permanently\r\nX: é\r\nDate: .*\r\nConnection: close\r\nContent-Length: 0\r\n\r\n$/,
  );
});
