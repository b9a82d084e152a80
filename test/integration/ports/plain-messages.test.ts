import { createServer } from "node:http";
import { Duplex } from "node:stream";
import fc from "fast-check";
import { expect, test } from "vitest";
import { encodeResponse, readPlainHead } from "../../../src/runtime/http/plain-messages.ts";

interface Reading {
  readonly method: string | undefined;
  readonly url: string;
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly bodyBytes: number;
}

/** Returns the requests that `node:http` parses from a string. */
async function readByLibrary(text: string): Promise<readonly Reading[]> {
  const readings: Reading[] = [];
  const server = createServer((request) => {
    const { method, url, rawHeaders } = request;
    const headers = rawHeaders.flatMap((name, at) => (at % 2 ? [] : [[name, rawHeaders[at + 1] ?? ""] as const]));
    let bodyBytes = 0;
    request.on("data", ({ length }) => {
      bodyBytes += length;
    });
    request.on("end", () => readings.push({ method, url: `http://localhost${url}`, headers, bodyBytes }));
  });
  const socket = new Duplex({ read: () => undefined, write: (_, __, written) => written() });
  server.emit("connection", socket);
  socket.push(Buffer.from(text, "latin1"));
  await new Promise((resolve) => setImmediate(resolve));
  socket.destroy();
  return readings;
}

const lines = [
  ...["Content-Length: 3", "content-length:12 ", "Content-Length: +3", "Content-Length: 3, 3", "Content-Length: 0x3"],
  ...["Transfer-Encoding: chunked", "Transfer-Encoding : chunked", " Content-Length: 5", "Expect: 100-continue"],
  ...["Connection: close", "Connection: Keep-Alive", "X:", "X-Y:\ta  b\t", "Authorization: Basic YTpi", "Host: b"],
];
const heads = fc
  .tuple(
    fc.constantFrom("GET /", "POST /db/execute?a=b", "DELETE /..//%"),
    fc.array(fc.constantFrom(...lines), { maxLength: 3 }),
  )
  .map(([start, more]) => `${[`${start} HTTP/1.1`, "Host: a:4001", ...more].join("\r\n")}\r\n\r\n`);
const damaged = fc
  .tuple(heads, fc.nat(), fc.constantFrom("", "\r", "\n", "\r\n", " ", "\t", ":", "\0", "\xe9", "1", "a"), fc.nat(1))
  .map(([head, place, put, cut]) => head.slice(0, place % head.length) + put + head.slice((place % head.length) + cut));

test("the fast HTTP parser agrees with node:http on every request head that it accepts", async () => {
  let plainHeads = 0;
  const property = fc.asyncProperty(fc.oneof(heads, damaged), async (text) => {
    const head = readPlainHead(text);
    if (typeof head === "string") return;
    plainHeads++;
    const [reading, ...others] = await readByLibrary(head.text + "x".repeat(head.bodyBytes));
    expect(others).toEqual([]);
    expect(reading).toMatchObject({ method: head.method, url: head.url, bodyBytes: head.bodyBytes });
    for (const [name, value] of reading?.headers ?? []) expect(head.headers.get(name.toLowerCase())).toBe(value.trim());
  });
  await fc.assert(property, { numRuns: 2_000 });
  expect(plainHeads).toBeGreaterThan(200);
});

test("the fast HTTP parser treats a request head as incomplete until the empty line arrives", () => {
  const head = "GET / HTTP/1.1\r\nHost: a\r\nConnection: TE, Close\r\n\r\n";
  for (let length = 0; length < head.length; length++) expect(readPlainHead(head.slice(0, length))).toBe("incomplete");
  expect(readPlainHead(`${head}GET`)).toMatchObject({ text: head, isLast: true });
});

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
