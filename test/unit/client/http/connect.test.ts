import { randomFillSync } from "node:crypto";
import { expect, test } from "vitest";
import { connect, type Fetch } from "../../../../src/core/client/http/mod.ts";
import { ticketSql } from "../../../../src/core/client/protocol/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

/** `refused` and `reset` are the errors of Node, `opaque` that of a browser. A number is the status of a proxy's page. */
type Fault =
  | "refused"
  | "reset"
  | "opaque"
  | "silent"
  | "no leader"
  | "not leader"
  | "timed out enqueuing operation"
  | "unreached"
  | "half"
  | "no table"
  | "stale key"
  | number;

const result = { cols: [], rows: [], affected_row_count: 1, last_insert_rowid: null };

function faultyAnswer(fault: Fault, signal: AbortSignal | null | undefined): Promise<Response> {
  if (fault === "silent")
    return new Promise((_, reject) => signal?.addEventListener("abort", () => reject(signal.reason)));
  if (fault === 503) return Promise.resolve(Response.json({ code: "GATEWAY", message: "down" }, { status: fault }));
  if (typeof fault === "number")
    return Promise.resolve(new Response("<p>Sorry", { status: fault, headers: { "content-type": "text/html" } }));
  if (fault === "half") return Promise.resolve(new Response('{"result":'));
  if (fault === "no table")
    return Promise.resolve(Response.json({ code: "SQLITE_UNKNOWN", message: fault, error: fault }, { status: 500 }));
  if (fault === "stale key") {
    const message = "this idempotency key is older than the leader's receipts";
    return Promise.resolve(Response.json({ code: "IDEMPOTENCY_SEQ_STALE", message, error: message }, { status: 409 }));
  }
  if (fault === "no leader")
    return Promise.resolve(Response.json({ code: "UNAVAILABLE", message: fault, error: fault }, { status: 503 }));
  if (fault === "unreached")
    return Promise.resolve(
      Response.json({ code: "FAILED", message: fault, error: fault, retryable: true }, { status: 500 }),
    );
  if (fault === "not leader" || fault === "timed out enqueuing operation")
    return Promise.resolve(Response.json({ code: "FAILED", message: fault, error: fault }, { status: 500 }));
  const code = { refused: "ECONNREFUSED", reset: "ECONNRESET", opaque: undefined }[fault];
  return Promise.reject(new TypeError("fetch failed", { cause: code && Object.assign(new Error(code), { code }) }));
}

/** On Deno the client sends writes as streams. */
const textOf = (body: RequestInit["body"]): Promise<string> | string =>
  body instanceof ReadableStream ? new Response(body).text() : String(body ?? "{}");

async function drain(values: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of values);
}

/** A client of mock nodes that record each statement. Those in `faults` fail: always, or with one statement as in `a COMMIT`. */
async function client(url: string, members: readonly string[] = [], lasts?: true) {
  const time = new VirtualTime();
  const faults = new Map<string, Fault>();
  const seen: string[] = [];
  const keys: (readonly [string, number])[] = [];
  /** Requests for tickets have their own faults. */
  const tickets = { current: `${"a".repeat(22)}0`, asked: [] as string[], faults: new Map<string, Fault>() };
  /** Nodes that refuse idempotency keys. */
  const keyless = new Set<string>();
  const streams: { readonly at: string; send(event: object): void; end(): void; isOpen: boolean }[] = [];
  const fetch: Fetch = async (address, { body, signal, headers }) => {
    const { hostname, pathname } = new URL(address);
    const sent = JSON.parse(pathname.includes("/v") ? await textOf(body) : "{}");
    const { stmt, requests = [{ stmt }] } = sent.request ?? sent;
    if (stmt?.sql === ticketSql) {
      const fault = tickets.faults.get(hostname);
      tickets.asked.push(hostname);
      if (fault !== undefined) return faultyAnswer(fault, signal);
      return Response.json({ seq: time.nowMs() * 1000, ticket: tickets.current, lasts });
    }
    if (sent.once !== undefined) keys.push(sent.once);
    const message = "this write can have no key";
    if (sent.once !== undefined && keyless.has(hostname))
      return Response.json({ code: "IDEMPOTENCY_UNSUPPORTED", message, error: message }, { status: 501 });
    const statement = `${hostname} ${requests[0].stmt?.sql ?? pathname}`;
    if (body !== undefined) seen.push(statement);
    const fault = faults.get(statement) ?? faults.get(hostname);
    if (fault !== undefined) return faultyAnswer(fault, signal);
    if (pathname.endsWith("/nodes")) return Response.json({ nodes: members.map((id) => ({ id, api_addr: id })) });
    if (/changes|watch/.test(pathname)) {
      const start = (controller: ReadableStreamDefaultController): void => {
        const send = (event: object): void => controller.enqueue(Buffer.from(`${JSON.stringify(event)}\n`));
        const at = `${hostname} ${new Headers(headers).get("last-event-id")}`;
        const stream = { at, send, end: () => controller.close(), isOpen: true };
        signal?.addEventListener("abort", () => Object.assign(stream, { isOpen: false }));
        streams.push(stream);
        send({ type: pathname.endsWith("watch") ? "result" : "position", id: "7" });
      };
      return new Response(new ReadableStream({ start }));
    }
    const baton = statement.endsWith("COMMIT") ? null : "1.a";
    return Response.json({ result, baton, results: [{ type: "ok", response: { result } }] });
  };
  const db = await connect(
    { clock: time, timers: time, entropy: { fill: randomFillSync }, fetch, WebSocket: undefined },
    { url },
  );
  seen.length = 0;
  /** Returns the code of a call's error, or `done`. */
  const outcome = async (call: Promise<unknown>): Promise<string> => {
    const code = call.then(
      () => "done",
      (error) => error.code,
    );
    await time.pass(60_000);
    return code;
  };
  return { db, time, faults, seen, keys, tickets, keyless, streams, outcome };
}

test.for<readonly [Fault, string]>([
  ["refused", "done"],
  ["no leader", "done"],
  ["not leader", "done"],
  ["reset", "OUTCOME_UNKNOWN"],
  ["opaque", "OUTCOME_UNKNOWN"],
  ["silent", "OUTCOME_UNKNOWN"],
  [503, "OUTCOME_UNKNOWN"],
  [200, "OUTCOME_UNKNOWN"],
  ["half", "OUTCOME_UNKNOWN"],
])(
  "after the fault %s, the client retries reads and idempotent writes on the next node; any other write ends as %s",
  async ([fault, code]) => {
    for (const [sql, expected, isKeyless] of [
      ["WITH t AS (SELECT 1) SELECT * FROM t", "done", true],
      ["DELETE FROM foo", "done", false],
      ["WITH t AS (SELECT 1) DELETE FROM foo RETURNING *", code, true],
    ] as const) {
      const { db, faults, seen, keyless, outcome } = await client("http://a,http://b");
      if (isKeyless) keyless.add("a");
      faults.set("a", fault);
      expect(await outcome(db.query(sql))).toBe(expected);
      expect(seen).toEqual(expected === "done" ? [`a ${sql}`, `b ${sql}`] : [`a ${sql}`]);
    }
  },
);

test.for<Fault>(["opaque", "silent", 502])(
  "the client sends no write to a node that has been failing with the fault %s",
  async (fault) => {
    const { db, time, faults, tickets, seen, outcome } = await client("http://a,http://b");
    for (const all of [faults, tickets.faults]) all.set("a", fault);
    await time.pass(2_000);
    expect(await outcome(db.execute("DELETE FROM foo"))).toBe("done");
    expect(seen).toEqual(["b DELETE FROM foo"]);
  },
);

test("the client doesn't time out a slow statement on a live node without heartbeats, and sends only one copy", async () => {
  const { db, time, faults, seen } = await client("http://a,http://b");
  faults.set("a SELECT 2", "silent");
  const stop = new AbortController();
  const slow = db.query("SELECT 2", { signal: stop.signal });
  await time.pass(60_000);
  stop.abort();
  await expect(slow).rejects.toMatchObject({ name: "AbortError" });
  expect(seen).toEqual(["a SELECT 2", "a SELECT 2"]);
});

test.for<readonly [Fault, string]>([
  ["refused", "OUTCOME_UNKNOWN"],
  [401, "OUTCOME_UNKNOWN"],
])("a COMMIT whose response is lost has an unknown outcome if the next node fails with %s", async ([fault, code]) => {
  const { db, faults, outcome } = await client("http://a,http://b");
  faults.set("a COMMIT", "reset").set("b", fault);
  expect(await outcome(db.transaction((tx) => tx.execute("DELETE FROM foo")))).toBe(code);
});

test("the client retries a write on the next node if the first can't reach the leader", async () => {
  const { db, faults, outcome } = await client("http://a,http://b");
  faults.set("a", "unreached");
  expect(await outcome(db.execute("DELETE FROM foo"))).toBe("done");
});

test("the client fails with UNAVAILABLE while no node is reachable, and recovers afterwards", async () => {
  const { db, faults, outcome } = await client("http://a");
  faults.set("a", "refused");
  expect(await outcome(db.execute("DELETE FROM foo"))).toBe("UNAVAILABLE");
  faults.clear();
  expect(await outcome(db.execute("DELETE FROM foo"))).toBe("done");
});

test.for([
  ["http://a", ["http://a", "http://b"], "done"],
  ["http://a", ["http://inner", "http://b"], "UNAVAILABLE"],
  ["http://a/quolite", ["http://a", "http://b"], "UNAVAILABLE"],
  ["https://a", ["https://a", "http://b"], "UNAVAILABLE"],
  ["http://a", ["http://a", "http://localhost:4001"], "UNAVAILABLE"],
] as const)(
  "a client of %s fails over only to discovered members that it can trust: with the members %j, a query ends as %s",
  async ([url, members, code]) => {
    const { db, faults, outcome } = await client(url, members);
    faults.set("a", "refused");
    expect(await outcome(db.query("SELECT 2"))).toBe(code);
  },
);

test("the client numbers its writes under one idempotency key, and switches to a new key after OUTCOME_UNKNOWN", async () => {
  const { db, time, faults, keys } = await client("http://a");
  await db.execute("DELETE FROM foo");
  faults.set("a", "reset");
  const failed = db.execute("DELETE FROM foo").catch((error) => error);
  await time.pass(60_000);
  const [{ code, key }, slot] = [await failed, keys[0]?.[0]];
  expect([code, ...new Set(keys.splice(0).map(String))]).toEqual(["OUTCOME_UNKNOWN", `${slot},0`, `${slot},1`]);
  faults.clear();
  await db.execute("DELETE FROM bar");
  await db.execute("DELETE FROM foo", { key });
  expect(keys).toEqual([
    [expect.not.stringContaining(`${slot}`), 60_000_000],
    [slot?.replace(/0$/, "1"), 1],
  ]);
});

test("a write whose idempotency key is rejected as stale ends as OUTCOME_UNKNOWN, and gets no new key", async () => {
  const { db, faults, keys } = await client("http://a,http://b");
  faults.set("a", "stale key");
  const error = await db.execute("DELETE FROM foo").catch((reason) => reason);
  expect([error.code, error.key]).toEqual(["OUTCOME_UNKNOWN", ...keys.map((once) => once.join("#"))]);
});

test("concurrent writes share one request for the log position in their idempotency keys, and a later write refetches it", async () => {
  const { db, time, keys, tickets } = await client("http://a");
  await Promise.all([1, 2].map(() => db.execute("DELETE FROM foo")));
  tickets.current = `${"b".repeat(22)}0`;
  await time.pass(250);
  await db.execute("DELETE FROM foo");
  expect([tickets.asked.length, keys.map(([key]) => key.at(-2))]).toEqual([2, ["a", "a", "b"]]);
});

test("the client sends no write, and fails with UNAVAILABLE, if no leader supplies the log position for its idempotency key", async () => {
  const { db, time, seen, tickets, outcome } = await client("http://a");
  tickets.faults.set("a", "no leader");
  await time.pass(250);
  expect([await outcome(db.execute("DELETE FROM foo")), seen]).toEqual(["UNAVAILABLE", []]);
});

test.for(["refused", "no leader", 401] as const)(
  "a write's outcome stays unknown if its retry with the same key fails with %s",
  async (fault) => {
    const { db, time, faults } = await client("http://a");
    const errorOf = async (key?: string) =>
      (await Promise.all([db.execute("DELETE FROM foo", { key }).catch((error) => error), time.pass(60_000)]))[0];
    faults.set("a", "reset");
    const { key } = await errorOf();
    faults.set("a", fault);
    expect(await errorOf(key)).toMatchObject({ code: "OUTCOME_UNKNOWN", key });
  },
);

test("the client never retries a possibly applied write without its key on a node that refuses the key", async () => {
  const { db, faults, seen, keyless, outcome } = await client("http://a,http://b,http://c");
  faults.set("a", "reset");
  keyless.add("b");
  expect(await outcome(db.execute("DELETE FROM foo"))).toBe("done");
  expect(seen).toEqual(["a DELETE FROM foo", "c DELETE FROM foo"]);
});

test("the client omits an automatic idempotency key that a node refuses, and rejects explicit keys", async () => {
  const { db, seen, keys, keyless, outcome } = await client("http://a");
  keyless.add("a");
  for (const _ of [1, 2]) await db.execute("DELETE FROM foo");
  expect(await outcome(db.exec("DELETE FROM foo", { key: "own" }))).toBe("IDEMPOTENCY_UNSUPPORTED");
  await db.execute("DELETE FROM foo");
  expect([seen.length, keys.map(([, seq]) => seq)]).toEqual([3, [0, 1, undefined, 60_000_000]]);
});

test("the client doesn't resend an in-flight write without an idempotency key when its node goes down", async () => {
  const { db, faults, seen, keyless, outcome } = await client("http://a,http://b");
  keyless.add("a");
  faults.set("a DELETE FROM foo", "silent").set("a", "refused");
  expect(await outcome(db.execute("DELETE FROM foo"))).toBe("OUTCOME_UNKNOWN");
  expect(seen).toEqual(["a DELETE FROM foo"]);
});

test.for([
  [200, "OUTCOME_UNKNOWN"],
  [403, "UNAUTHORIZED"],
  [413, "FAILED"],
  [503, "OUTCOME_UNKNOWN"],
  [524, "OUTCOME_UNKNOWN"],
] as const)(
  "an import that gets the status %s from a proxy fails with %s, and isn't retried",
  async ([status, code]) => {
    const { db, faults, seen, outcome } = await client("http://a,http://b");
    faults.set("a /db/import", status);
    expect(await outcome(db.import("foo", "a\n1\n"))).toBe(code);
    expect(seen).toEqual(["a /db/import"]);
  },
);

test("an aborted import cancels its source stream, and doesn't block close()", async () => {
  const { db, outcome } = await client("http://a");
  const [stop, cancelled] = [new AbortController(), Promise.withResolvers<void>()];
  const call = db.import("foo", new ReadableStream({ cancel: cancelled.resolve }), { signal: stop.signal });
  stop.abort({ code: "own" });
  expect(await outcome(call)).toBe("own");
  await Promise.all([cancelled.promise, db.close()]);
});

test("the client never mistakes a path or part of a password for the host that gets its credentials", async () => {
  const { db, seen } = await client("http://a");
  await db.fetch("localhost:4001/db/load", { method: "POST", body: "" });
  expect(seen).toEqual(["a /4001/db/load"]);
  for (const sign of "/?#") await expect(client(`http://ada:1${sign}secret@a`)).rejects.toThrow(/^(?!.*secret).*%2F/);
});

test("aborting the signal of db.fetch also closes the response body", async () => {
  const { db, streams } = await client("http://a");
  const stop = new AbortController();
  await db.fetch("/db/changes", { signal: stop.signal });
  stop.abort();
  expect(streams).toMatchObject([{ isOpen: false }]);
});

test.for([
  ["moves to the next node when its node hangs", "a", "silent", false, "b 7"],
  ["moves to the next node when its node is partitioned from the cluster", "a SELECT 1", "no leader", true, "b 7"],
  ["reconnects to the next node when heartbeats stop", "none", "silent", false, "b 7"],
  ["stays on an idle node that sends heartbeats", "none", "silent", true, "a null"],
] as const)("the client's change stream %s", async ([, where, fault, hasHeartbeats, expected]) => {
  const { db, time, faults, streams } = await client("http://a,http://b");
  const loop = drain(db.changes());
  await time.pass(1);
  faults.set(where, fault);
  for (let beats = 0; beats < 4; beats++) {
    await time.pass(15_000);
    if (hasHeartbeats) streams.find(({ isOpen }) => isOpen)?.send({ type: "position", id: "7" });
  }
  expect(streams.filter(({ isOpen }) => isOpen).map(({ at }) => at)).toEqual([expected]);
  await Promise.all([db.close(), loop]);
  expect(streams.filter(({ isOpen }) => isOpen)).toEqual([]);
});

test("a live query fails if its table was dropped while it was disconnected", async () => {
  const { db, time, faults, streams, outcome } = await client("http://a");
  const loop = drain(db.live("SELECT * FROM foo"));
  await time.pass(1);
  faults.set("a /db/watch", 400).set("a EXPLAIN SELECT * FROM foo", "no table");
  streams[0]?.end();
  expect(await outcome(loop)).toBe("SQLITE_UNKNOWN");
});

test("a live query leaves out leading semicolons, which EXPLAIN would refuse", async () => {
  const { db, time, faults, streams } = await client("http://a");
  faults.set("a EXPLAIN ; SELECT 2", "no table");
  const loop = drain(db.live("; SELECT 2"));
  await time.pass(1);
  expect(streams).toHaveLength(1);
  await Promise.all([db.close(), loop]);
});

test("the calls of the outbox, which the types declare, fail with UNSUPPORTED", async () => {
  const { db } = await client("http://a");
  await expect(db.outbox.add(["DELETE FROM t"])).rejects.toMatchObject({ code: "UNSUPPORTED" });
  await expect(Array.fromAsync(db.outbox.list())).rejects.toMatchObject({ code: "UNSUPPORTED" });
  await expect(db.database("shop").outbox.status()).rejects.toMatchObject({ code: "UNSUPPORTED" });
});

test("a live query that is too long for a URL fails with an error that names -http-header-max", async () => {
  const { db, faults } = await client("http://a");
  faults.set("a /db/watch", 431);
  await expect(drain(db.live("SELECT 2"))).rejects.toThrow("-http-header-max");
});

test("db.changes rejects a table name that contains a comma", async () => {
  const { db, outcome } = await client("http://a");
  expect(await outcome(drain(db.changes({ tables: ["a,b"] })))).toBe("ARGS_INVALID");
});

test("a write that waits too long for the writer says so, even if the last node tried is down", async () => {
  const { db, faults, outcome } = await client("http://a,http://b");
  faults.set("a", "timed out enqueuing operation").set("b", "refused");
  const write = db.execute("DELETE FROM foo");
  expect(await outcome(write)).toBe("UNAVAILABLE");
  await expect(write).rejects.toThrow(/^the write waited too long for other writes, and was not applied: http:..a: /);
});

test("a write after a pause needs no request for a lasting ticket, until that is a minute old", async () => {
  const { db, time, tickets } = await client("http://a", [], true);
  const askedAfter = async (pauseMs: number) => {
    await time.pass(pauseMs);
    tickets.asked.length = 0;
    await db.execute("DELETE FROM foo");
    return tickets.asked.length;
  };
  expect([await askedAfter(5_000), await askedAfter(4_000), await askedAfter(60_000)]).toEqual([0, 0, 1]);
});

test.for([
  ["PRAGMA table_info(foo)", 0],
  ["PRAGMA user_version", 0],
  ["PRAGMA user_version = 2", 1],
  ["PRAGMA incremental_vacuum", 1],
] as const)("`%s` is sent with %i idempotency keys", async ([sql, count]) => {
  const { db, keys } = await client("http://a");
  await db.execute(sql);
  expect(keys.length).toBe(count);
});
