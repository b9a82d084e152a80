import { randomFillSync } from "node:crypto";
import { expect, test } from "vitest";
import { connect, type Fetch } from "../../../../src/core/client/http/mod.ts";
import { ticketSql } from "../../../../src/core/client/protocol/mod.ts";
import { delay, unlessAborted } from "../../../../src/core/ports/mod.ts";
import { HeartbeatApp } from "../../../../src/core/server/guard/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

const paths = ["a node", "a server without heartbeats", "a buffering proxy"] as const;
const result = { cols: [{ name: "a" }], rows: [[{ type: "text", value: "one\rtwo" }]], affected_row_count: 1 };
const rows = [{ a: "one\rtwo" }];
const longMs = 200_000;

/** Returns a response that pauses in the middle of a value. */
function pausing(time: VirtualTime): Response {
  const [first, second] = JSON.stringify({ result }).split(/(?=two)/);
  const start = async (controller: ReadableStreamDefaultController): Promise<void> => {
    controller.enqueue(new TextEncoder().encode(first));
    await delay(time, longMs);
    controller.enqueue(new TextEncoder().encode(second));
    controller.close();
  };
  return new Response(new ReadableStream({ start }));
}

/** A client with a pool of connections to a mock node, whose statements behave as their words say. A read replica is away. */
async function client(path: (typeof paths)[number]) {
  const time = new VirtualTime();
  const runs: string[] = [];
  const serve = async (request: Request): Promise<Response> => {
    if (request.url.includes("nonvoters")) await delay(time, 1000);
    if (request.method === "GET") return Response.json({ nodes: [] });
    const sent = JSON.parse(await request.text());
    const sql: string = (sent.request ?? sent).stmt?.sql ?? "";
    if (sql === ticketSql) return Response.json({ seq: 1, ticket: "a".repeat(23), lasts: true });
    if (sql.includes("limited") && runs.includes(sql)) return new Response("too many requests", { status: 429 });
    runs.push(sql);
    await delay(time, sql.includes("slow") ? longMs : 1);
    if (sql.includes("failing")) return Response.json({ code: "FAILED", message: "no", error: "no" }, { status: 500 });
    if (sql.includes("wrong"))
      return Response.json({ code: "SQLITE_CONSTRAINT", message: "no", error: "no" }, { status: 500 });
    return sql.includes("pausing") ? pausing(time) : Response.json({ result });
  };
  const plain = { fetch: serve, fastPath: () => null };
  const app = path === "a server without heartbeats" ? plain : new HeartbeatApp(plain, time);
  const pool: ("alive" | "forgotten")[] = [];
  let poolOwner: unknown;
  const exchange: Fetch = async (url, init) => {
    // On Deno, the client gets new connections by passing another HTTP client.
    if (Object(init).client !== poolOwner) pool.length = 0;
    poolOwner = Object(init).client;
    if (pool.pop() === "forgotten") return new Promise(() => undefined);
    const response = await app.fetch(new Request(url, init), { isClosed: () => false, remoteAddress: "" });
    pool.push("alive");
    return path === "a buffering proxy" ? new Response(await response.text(), response) : response;
  };
  const fetch: Fetch = (url, init) => unlessAborted(init.signal as AbortSignal, exchange(url, init));
  /** Returns a call's result or the code of its error, or `pending`. */
  const within = async (limitMs: number, call: Promise<unknown>): Promise<unknown> => {
    const outcome = call.catch((error) => error.code);
    await time.pass(limitMs);
    return Promise.race([outcome, "pending"]);
  };
  const ports = { clock: time, timers: time, entropy: { fill: randomFillSync }, fetch, WebSocket: undefined };
  const opening = connect(ports, { url: "http://a" });
  expect(await within(100, opening), "open() doesn't wait for the absent replica").not.toBe("pending");
  const db = await opening;
  await within(1000, Promise.all(Array.from({ length: 30 }, () => db.query("SELECT 1"))));
  runs.length = 0;
  return { db, runs, within, forget: () => pool.fill("forgotten") };
}

test.for(paths)("reads and writes through %s recover within 45 s when all connections are forgotten", async (path) => {
  const { db, runs, within, forget } = await client(path);
  for (const sql of ["SELECT a", "DELETE FROM t RETURNING a"]) {
    forget();
    expect(await within(45_000, db.query(sql)), sql).toEqual(rows);
    expect(runs.splice(0)).toEqual([sql]);
  }
});

test.for(paths)("a long statement through %s is sent once, or twice without heartbeats", async (path) => {
  const { db, runs, within } = await client(path);
  const calls = [
    db.query("SELECT slow"),
    db.query("SELECT pausing"),
    db.execute("DELETE slow wrong").catch(({ code }) => code),
  ];
  expect(await within(longMs + 100, Promise.all(calls))).toEqual([rows, rows, "SQLITE_CONSTRAINT"]);
  expect(runs).toHaveLength(calls.length * (path === "a node" ? 1 : 2));
});

test("a long statement continues if a gateway turns its copy away", async () => {
  const { db, within } = await client("a buffering proxy");
  const calls = [db.query("SELECT slow limited"), db.query("DELETE slow limited")];
  expect(await within(longMs + 100, Promise.all(calls))).toEqual([rows, rows]);
});

test("a long query that fails reports its error, although its copy is still running", async () => {
  const { db, within } = await client("a server without heartbeats");
  expect(await within(longMs + 100, db.query("SELECT slow failing"))).toBe("FAILED");
});

test("a write without a key ends as OUTCOME_UNKNOWN on a forgotten connection, and isn't sent again", async () => {
  const { db, runs, within, forget } = await client("a node");
  await within(10, db.databases.create("first"));
  forget();
  expect(await within(45_000, db.databases.create("second"))).toBe("OUTCOME_UNKNOWN");
  expect(runs).toHaveLength(1);
});

/** A client of two nodes, whose links change as `fault` says once it is open. A slow link answers nothing while it carries an upload. */
async function uploader(fault: "a dead node" | "one slow link" | "a slow link each") {
  const time = new VirtualTime();
  const uploads: string[] = [];
  const busy = new Map<string, Promise<void>>();
  const serve: Fetch = async (url, init) => {
    const { host } = new URL(url);
    const link = fault === "one slow link" ? "shared" : host;
    const body = await new Response(init.body).text();
    if (body.length > 1e6) {
      uploads.push(host);
      if (fault !== "a dead node") busy.set(link, delay(time, 30_000, init.signal ?? undefined));
      else if (uploads.length === 1) busy.set(link, new Promise(() => undefined));
    }
    await busy.get(link);
    return Response.json({ seq: 1, ticket: "a".repeat(23), nodes: [], result });
  };
  const fetch: Fetch = (url, init) => unlessAborted(init.signal as AbortSignal, serve(url, init));
  const ports = { clock: time, timers: time, entropy: { fill: randomFillSync }, fetch, WebSocket: undefined };
  const db = await connect(ports, { url: ["http://a", "http://b"] });
  return { db, time, uploads };
}

test.for([
  ["a dead node", 2, [5000, 5000]],
  ["one slow link", 1, [30_000, 30_000]],
  ["a slow link each", 2, [35_000, 5000]],
] as const)(
  "with %s, a large write takes %i uploads, and it and a read end at %j ms",
  async ([fault, count, endsMs]) => {
    const { db, time, uploads } = await uploader(fault);
    const write = db.query("INSERT INTO t VALUES (?)", "x".repeat(1e6)).then(() => time.nowMs());
    await time.pass(100);
    const read = db.query("SELECT a").then(() => time.nowMs());
    await time.pass(40_000);
    expect([await write, await read]).toEqual(endsMs);
    expect(uploads).toHaveLength(count);
  },
);

test("an upload that can't be repeated outlasts its node's slow link, although another node answers", async () => {
  const { db, time } = await uploader("a slow link each");
  const response = db.fetch("/db/load", { method: "POST", body: "x".repeat(1e6 + 1) });
  await time.pass(40_000);
  expect((await response).status).toBe(200);
});
