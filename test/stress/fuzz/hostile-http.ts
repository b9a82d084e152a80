import { generateStatement, type Rng } from "../../support/generated-sql.ts";
import { hostileJson } from "./hostile-json.ts";
import { mutated } from "./mutation.ts";

const encoder = new TextEncoder();
const latin1 = (text: string): Uint8Array => Uint8Array.from(text, (character) => character.charCodeAt(0));

/** The sender pauses between these bytes. */
export const pauseMark = "\0(pause)\0";

const paths = [
  ...["/db/execute", "/db/query", "/db/request", "/db/backup", "/db/load", "/db/sql", "/boot", "/snapshot", "/reap"],
  ...["/status", "/nodes", "/leader", "/readyz", "/debug/vars", "/licenses", "/console/", "/", "/none", "/metrics"],
  ...[
    "/db%2fquery",
    "//db/query",
    "/db/../db/query",
    "/%ff%00",
    "/%",
    "*",
    "http://elsewhere/db/query",
    "",
    "/\xff\xfe",
  ],
];
const names = [
  ...["level", "timeout", "freshness", "freshness_strict", "db_timeout", "linearizable_timeout", "retries", "q"],
  ...["transaction", "associative", "pretty", "timings", "raft_index", "tables", "fmt", "compress", "vacuum", "key"],
  ...["redirect", "noleader", "nonvoters", "ver", "wait", "sync", "trailing_logs", "blob_array", "qualify_columns"],
];
const values = [
  ...[
    "",
    "none",
    "weak",
    "strong",
    "linearizable",
    "auto",
    "1s",
    "-1s",
    "1ns",
    "9999999h",
    "5",
    "NaN",
    "%zz",
    "%00",
    ";",
  ],
  ...["SELECT+1", "SELECT%201", "binary", "sql", "a,b", "2", "9223372036854775808", "%ff", "x".repeat(3000)],
];

/** Generates a request target, usually with a query string. */
export function hostileTarget(rng: Rng): string {
  const pair = (): string => (rng.below(3) === 0 ? rng.pick(names) : `${rng.pick(names)}=${rng.pick(values)}`);
  const query = Array.from({ length: rng.below(5) }, pair).join("&");
  return rng.pick(paths) + (query === "" ? "" : `?${query}`);
}

const methods = [
  "GET",
  "POST",
  "POST",
  "POST",
  "HEAD",
  "OPTIONS",
  "DELETE",
  "PUT",
  "get",
  "CONNECT",
  "PRI",
  "\0",
  "G".repeat(99),
];
const oddHeaders = [
  ...[
    "Host: ",
    "Host: a b",
    "Host: x\r\nHost: y",
    "Connection: close",
    "Connection: upgrade\r\nUpgrade: h2c",
    "Expect: 100-continue",
  ],
  ...[
    "Expect: x",
    "Content-Type: text/plain",
    "Content-Encoding: gzip",
    "Authorization: Basic",
    "Authorization: Basic !!!",
  ],
  ...[
    "X:",
    ": x",
    "X : y",
    "X\0: y",
    "X: \0",
    "X: a\r\n b",
    "X: a\nY: b",
    "X",
    `X: ${"y".repeat(20_000)}`,
    "Trailer: X",
  ],
  ...[
    "Content-Length: 5",
    "Content-Length: -1",
    "Content-Length: 0x5",
    "Content-Length: 99999999999999999999",
    "Content-Length: 5,5",
  ],
  ...[
    "Transfer-Encoding: chunked",
    "Transfer-Encoding: identity",
    "Transfer-Encoding: chunked, identity",
    "Transfer-Encoding: \x0bchunked",
  ],
  ...[
    "Range: bytes=0-9999999",
    "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: x",
    "Keep-Alive: timeout=99999999999",
  ],
];

/** Encodes a body in chunks, some of which have a wrong length. */
function chunked(rng: Rng, body: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < body.length;) {
    const part = body.subarray(at, at + 1 + rng.below(rng.pick([2, 100, 70_000])));
    at += part.length;
    const odd = rng.below(60) === 0 ? rng.pick(["-1", "0x5", "fffffffffffffffff", "", " 5", "5 ", "1_0"]) : null;
    const extension = rng.below(10) === 0 ? `;a=${"b".repeat(rng.pick([1, 20_000]))}` : "";
    parts.push(
      latin1(`${odd ?? part.length.toString(16)}${extension}\r\n`),
      part,
      latin1(rng.below(60) === 0 ? "" : "\r\n"),
    );
  }
  const trailers = rng.below(10) === 0 ? "Content-Length: 9\r\nX: y\r\n" : "";
  return new Uint8Array(Buffer.concat([...parts, latin1(rng.below(20) === 0 ? "" : `0\r\n${trailers}\r\n`)]));
}

/** Generates a body. The only statement that writes to `seen` contains `mark`. */
function body(rng: Rng, mark: string): Uint8Array {
  switch (rng.below(6)) {
    case 0:
      return hostileJson(rng);
    case 1:
      return encoder.encode(generateStatement(rng));
    case 2:
      return new Uint8Array(rng.pick([0, 1, 5000, 300_000])).fill(rng.below(256));
    case 3:
      return mutated(rng, encoder.encode(JSON.stringify([generateStatement(rng)])));
    default:
      return encoder.encode(JSON.stringify([`INSERT INTO seen VALUES('${mark}')`]));
  }
}

function request(rng: Rng, mark: string): Uint8Array {
  const content = body(rng, mark);
  const isWrite = content.includes(encoder.encode("seen")[0] ?? 0) && rng.below(2) === 0;
  const target = isWrite ? "/db/execute" : hostileTarget(rng);
  const method = isWrite ? "POST" : rng.pick(methods);
  const headers = ["Host: localhost"];
  const isChunked = rng.below(3) === 0;
  if (isChunked) headers.push("Transfer-Encoding: chunked");
  if (!isChunked || rng.below(10) === 0)
    headers.push(`Content-Length: ${content.length + (rng.below(15) === 0 ? rng.below(9) - 4 : 0)}`);
  for (let odd = 0; odd < (rng.below(3) === 0 ? 1 + rng.below(3) : 0); odd++) headers.push(rng.pick(oddHeaders));
  if (rng.below(40) === 0) for (let nth = 0; nth < 3000; nth++) headers.push(`X-${nth}: ${nth}`);
  if (rng.below(20) === 0) headers.shift();
  const lineEnd = rng.below(30) === 0 ? "\n" : "\r\n";
  const version = rng.below(20) === 0 ? rng.pick(["HTTP/1.0", "HTTP/2.0", "HTTP/9", "", "HTTP/1.1 x"]) : "HTTP/1.1";
  const head = latin1([`${method} ${target} ${version}`, ...headers, "", ""].join(lineEnd));
  return new Uint8Array(Buffer.concat([head, isChunked ? chunked(rng, content) : content]));
}

/** Generates the bytes of one connection: one or several requests, valid or nearly, at once or in small pieces. */
export function hostileConnection(rng: Rng): Uint8Array {
  const mark = `m${rng.below(2 ** 31)}`;
  const requests = Array.from({ length: rng.pick([1, 1, 1, 2, 4]) }, () => request(rng, mark));
  const whole = new Uint8Array(Buffer.concat(requests));
  const bytes = rng.below(4) === 0 ? mutated(rng, whole, 1 + rng.below(2)) : whole;
  if (rng.below(6) > 0) return bytes;
  const at = rng.below(bytes.length + 1);
  return new Uint8Array(Buffer.concat([bytes.subarray(0, at), latin1(pauseMark), bytes.subarray(at)]));
}
