import { createServer } from "node:http";
import { Duplex } from "node:stream";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type PlainHead, PlainHeads } from "../../../src/runtime/http/plain-heads.ts";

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
  ...["Content-Length: 0", "Content-Length: 03", "Content-Length:", "Content-Length: 1000000000000000"],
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
  const parser = new PlainHeads();
  let plainHeads = 0;
  const property = fc.property(fc.oneof(heads, damaged), async (text) => {
    const head = parser.read(text);
    if (typeof head === "string") return;
    plainHeads++;
    const [reading, ...others] = await readByLibrary(text.slice(0, head.headBytes) + "x".repeat(head.bodyBytes));
    expect(others).toEqual([]);
    expect(reading).toMatchObject({ method: head.template.method, url: head.template.url, bodyBytes: head.bodyBytes });
    for (const [name, value] of reading?.headers ?? []) expect(head.get(name.toLowerCase())).toBe(value.trim());
  });
  await fc.assert(property, { numRuns: 2_000 });
  expect(plainHeads).toBeGreaterThan(200);
});

test("the fast HTTP parser treats a request head as incomplete until the empty line arrives", () => {
  const head = "GET / HTTP/1.1\r\nHost: a\r\nConnection: TE, Close\r\n\r\n";
  const parser = new PlainHeads();
  for (let length = 0; length < head.length; length++) expect(parser.read(head.slice(0, length))).toBe("incomplete");
  expect(parser.read(`${head}GET`)).toMatchObject({ headBytes: head.length, template: { isLast: true } });
});

const withLength = (length: string, path = "/") =>
  `POST ${path} HTTP/1.1\r\nContent-Length: ${length}\r\nAuthorization: Basic YTpi\r\nHost: a\r\n\r\n`;

test("a head that repeats the previous one is read exactly as if it were parsed", async () => {
  const lengths = fc.oneof(fc.nat().map(String), fc.stringMatching(/^[0-9 a]{0,17}$/));
  const texts = fc.tuple(
    lengths.map((length) => withLength(length)),
    fc.nat(),
    fc.constantFrom("", "", "1", "\r"),
    fc.nat(150),
  );
  const first = new PlainHeads().read(withLength("12")) as PlainHead;
  let repeatedHeads = 0;
  const property = fc.property(texts, ([head, place, put, keptBytes]) => {
    const text = `${head.slice(0, place % head.length)}${put}${head.slice(place % head.length)}12`.slice(0, keptBytes);
    const repeated = first.repeatedIn(Buffer.from(text, "latin1"));
    if (repeated === null) return;
    repeatedHeads++;
    expect(repeated).toEqual(new PlainHeads().read(text));
  });
  await fc.assert(property, { numRuns: 5_000 });
  expect(repeatedHeads).toBeGreaterThan(200);
});

test("heads that differ only in their length share a template, also after more others than the cache holds", () => {
  const parser = new PlainHeads();
  const read = (length: string, path: string) => parser.read(withLength(length, path)) as PlainHead;
  for (let path = 0; path < 4_200; path++) expect(read("1", `/${path}`).template.url).toBe(`http://localhost/${path}`);
  const short = read("7", "/late");
  const long = read("1234", "/late");
  expect(long.template).toBe(short.template);
  expect([short.get("content-length"), long.get("content-length")]).toEqual(["7", "1234"]);
});

test("the head that an idle connection keeps holds on to no more bytes than its own", () => {
  const text = withLength("12");
  const { before, after } = (new PlainHeads().read(text) as PlainHead).template;
  for (const part of [before, after]) expect(part?.buffer.byteLength).toBeLessThan(text.length);
});
