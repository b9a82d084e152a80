/** Input for a running node from outside. */
import { createHasher } from "../../../src/core/base/mod.ts";
import { preamble } from "../../../src/core/peers/wire/mod.ts";
import { generateStatement, type Rng } from "../../support/generated-sql.ts";
import { RawConnection, readResponses } from "../../support/raw-http.ts";
import type { FuzzTarget } from "./fuzz-target.ts";
import { hostileConnection, pauseMark } from "./hostile-http.ts";
import { peerBytes } from "./hostile-peer.ts";
import { mutated } from "./mutation.ts";
import type { NodeUnderFire } from "./node-under-fire.ts";

const hasher = await createHasher();
const pauseBytes = Buffer.from(pauseMark, "latin1");
const restMs = 5;
/** A client without any answer for this long disconnects. */
const silenceMs = 60;
/** Statuses that the API documents, and those of the runtimes' servers. */
const statuses = new Set([200, 204, 301, 302, 400, 401, 404, 405, 408, 413, 414, 417, 426, 431, 500, 501, 503, 505]);

const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Sends the input on a new connection, with its pauses, and reads until nothing more comes. */
async function converse(port: number, input: Uint8Array): Promise<Buffer> {
  const connection = new RawConnection(port);
  let bytes = Buffer.from(input);
  for (let at = bytes.indexOf(pauseBytes); at >= 0; at = bytes.indexOf(pauseBytes)) {
    connection.send(bytes.subarray(0, at));
    await pause(restMs);
    bytes = bytes.subarray(at + pauseBytes.length);
  }
  connection.send(bytes);
  for (let heard = -1; heard !== connection.receivedBytes;) {
    heard = connection.receivedBytes;
    await Promise.race([connection.closed, pause(silenceMs)]);
  }
  connection.leave("reset");
  return connection.received;
}

/** Invalid HTTP. A refused request must change nothing, and no request may run twice. */
const http = (node: NodeUnderFire): FuzzTarget => ({
  name: "http",
  make: hostileConnection,
  async judge(input) {
    const text = Buffer.from(input).toString("latin1");
    const mark = /INSERT INTO seen VALUES\('(m\d+)'\)/.exec(text)?.[1] ?? null;
    const before = mark === null ? 0 : await node.marks(mark);
    const received = await converse(node.ports.http, input);
    // The answer to a HEAD has no body, but its length. So the answers after it can't be told apart.
    const answers = /HEAD|CONNECT/.test(text) ? [] : readResponses(received);
    const odd = answers.find(({ status }) => !statuses.has(status));
    if (odd !== undefined) return `status ${odd.status}: ${odd.body.toString("latin1", 0, 200)}`;
    if (node.fault !== null || mark === null) return node.fault;
    // Bun answers an error behind a request before the request itself.
    const body = `["INSERT INTO seen VALUES('${mark}')"]`;
    const isFollowed = text.indexOf(body) + body.length < text.length;
    const areAllRefused =
      answers.length >= text.split(" HTTP/").length - 1 &&
      answers.every(({ status }) => status >= 400 && status < 500) &&
      !(isFollowed && ["bun", "compiled"].includes(node.runtime));
    const isWritten = areAllRefused && answers.length > 0 && (await node.marks(mark)) > before;
    return isWritten ? `refused with ${answers[0]?.status}, and written all the same` : null;
  },
});

/** Frames to the port between nodes, from a client that is no node. */
const peers = (node: NodeUnderFire): FuzzTarget => ({
  name: "peers",
  make(rng) {
    const bytes = new Uint8Array(Buffer.concat([preamble, peerBytes(rng, hasher)]));
    return rng.below(3) === 0 ? mutated(rng, bytes) : bytes;
  },
  async judge(input) {
    await converse(node.ports.raft, input);
    return node.fault;
  },
});

const encoder = new TextEncoder();

/** SQL, valid or nearly. The answer must be JSON with results or an error, or a text with the reason. */
const sqlTimeoutMs = 200;

const sql = (node: NodeUnderFire): FuzzTarget => ({
  name: "sql",
  make(rng) {
    const text = Array.from({ length: 1 + rng.below(4) }, () => generateStatement(rng)).join(";");
    return rng.below(2) === 0 ? encoder.encode(text) : mutated(rng, encoder.encode(odd(rng) + text));
  },
  async judge(input) {
    const path = input.length % 2 === 0 ? "/db/execute" : "/db/query";
    const headers = { "content-type": "text/plain" };
    const url = `http://127.0.0.1:${node.ports.http}${path}?db_timeout=${sqlTimeoutMs}ms`;
    const body = new Uint8Array(input);
    const signal = AbortSignal.timeout(100_000);
    const startedMs = performance.now();
    const answer = await fetch(url, { method: "POST", headers, body, signal });
    const text = await answer.text().catch((error: unknown) => {
      // An answer that has begun can only be cut off when its time is over.
      if (performance.now() - startedMs >= sqlTimeoutMs && !signal.aborted) return "null";
      throw error;
    });
    if (answer.status === 200) JSON.parse(text);
    const isExpected =
      answer.status === 200 ||
      (answer.status === 500 && text.startsWith("json: ")) ||
      (answer.status === 400 && /^the (text is not UTF-8|body is JSON)/.test(text)) ||
      // Of a node with little memory.
      (answer.status === 503 && text.startsWith("not enough memory"));
    return isExpected ? node.fault : `${answer.status} ${text}`;
  },
});

const odd = (rng: Rng): string =>
  rng.pick([
    ...[
      "",
      "",
      "",
      "BEGIN;",
      "SAVEPOINT a;",
      "EXPLAIN ",
      "PRAGMA page_size=512;",
      "ATTACH 'x' AS y;",
      "VACUUM;",
      "REINDEX;",
    ],
    "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM r) SELECT count(*) FROM r;",
    `SELECT ${"(".repeat(rng.pick([10, 990, 5000]))}1;`,
    `SELECT ${"1+".repeat(rng.pick([10, 990, 30_000]))}1;`,
    `SELECT 1 ${"UNION ALL SELECT 1 ".repeat(rng.pick([10, 499, 3000]))};`,
    "SELECT zeroblob(1000000000);",
    "SELECT printf('%.*c', 200000000, 'x');",
    "SELECT group_concat(a.name || b.name) FROM sqlite_master a, sqlite_master b, sqlite_master c;",
    "INSERT INTO docs(docs, rank) VALUES('rank', 'x');",
    "INSERT INTO docs(docs) VALUES('rebuild');",
    "SELECT json_extract(printf('%.*c', 1000000, '['), '$');",
    "SELECT 'x' LIKE printf('%.*c', 1900, '%') || 'y';",
  ]);

export const nodeTargets: readonly ((node: NodeUnderFire) => FuzzTarget)[] = [http, sql, peers];
