import { type Dice, generateStatement } from "../../support/generated-sql.ts";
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
export function hostileTarget(dice: Dice): string {
  const pair = (): string => (dice.below(3) === 0 ? dice.pick(names) : `${dice.pick(names)}=${dice.pick(values)}`);
  const query = Array.from({ length: dice.below(5) }, pair).join("&");
  return dice.pick(paths) + (query === "" ? "" : `?${query}`);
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
function chunked(dice: Dice, body: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < body.length; ) {
    const part = body.subarray(at, at + 1 + dice.below(dice.pick([2, 100, 70_000])));
    at += part.length;
    const odd = dice.below(60) === 0 ? dice.pick(["-1", "0x5", "fffffffffffffffff", "", " 5", "5 ", "1_0"]) : null;
    const extension = dice.below(10) === 0 ? `;a=${"b".repeat(dice.pick([1, 20_000]))}` : "";
    parts.push(
      latin1(`${odd ?? part.length.toString(16)}${extension}\r\n`),
      part,
      latin1(dice.below(60) === 0 ? "" : "\r\n"),
    );
  }
  const trailers = dice.below(10) === 0 ? "Content-Length: 9\r\nX: y\r\n" : "";
  return new Uint8Array(Buffer.concat([...parts, latin1(dice.below(20) === 0 ? "" : `0\r\n${trailers}\r\n`)]));
}

/** Generates a body. The only statement that writes to `seen` contains `mark`. */
function body(dice: Dice, mark: string): Uint8Array {
  switch (dice.below(6)) {
    case 0:
      return hostileJson(dice);
    case 1:
      return encoder.encode(generateStatement(dice));
    case 2:
      return new Uint8Array(dice.pick([0, 1, 5000, 300_000])).fill(dice.below(256));
    case 3:
      return mutated(dice, encoder.encode(JSON.stringify([generateStatement(dice)])));
    default:
      return encoder.encode(JSON.stringify([`INSERT INTO seen VALUES('${mark}')`]));
  }
}

function request(dice: Dice, mark: string): Uint8Array {
  const content = body(dice, mark);
  const isWrite = content.includes(encoder.encode("seen")[0] ?? 0) && dice.below(2) === 0;
  const target = isWrite ? "/db/execute" : hostileTarget(dice);
  const method = isWrite ? "POST" : dice.pick(methods);
  const headers = ["Host: localhost"];
  const isChunked = dice.below(3) === 0;
  if (isChunked) headers.push("Transfer-Encoding: chunked");
  if (!isChunked || dice.below(10) === 0)
    headers.push(`Content-Length: ${content.length + (dice.below(15) === 0 ? dice.below(9) - 4 : 0)}`);
  for (let odd = 0; odd < (dice.below(3) === 0 ? 1 + dice.below(3) : 0); odd++) headers.push(dice.pick(oddHeaders));
  if (dice.below(40) === 0) for (let nth = 0; nth < 3000; nth++) headers.push(`X-${nth}: ${nth}`);
  if (dice.below(20) === 0) headers.shift();
  const lineEnd = dice.below(30) === 0 ? "\n" : "\r\n";
  const version = dice.below(20) === 0 ? dice.pick(["HTTP/1.0", "HTTP/2.0", "HTTP/9", "", "HTTP/1.1 x"]) : "HTTP/1.1";
  const head = latin1([`${method} ${target} ${version}`, ...headers, "", ""].join(lineEnd));
  return new Uint8Array(Buffer.concat([head, isChunked ? chunked(dice, content) : content]));
}

/** Generates the bytes of one connection: one or several requests, valid or nearly, at once or in small pieces. */
export function hostileConnection(dice: Dice): Uint8Array {
  const mark = `m${dice.below(2 ** 31)}`;
  const requests = Array.from({ length: dice.pick([1, 1, 1, 2, 4]) }, () => request(dice, mark));
  const whole = new Uint8Array(Buffer.concat(requests));
  const bytes = dice.below(4) === 0 ? mutated(dice, whole, 1 + dice.below(2)) : whole;
  if (dice.below(6) > 0) return bytes;
  const at = dice.below(bytes.length + 1);
  return new Uint8Array(Buffer.concat([bytes.subarray(0, at), latin1(pauseMark), bytes.subarray(at)]));
}
