import { expect, test } from "vitest";
import type { HttpConfig } from "../../../../src/core/api/http/mod.ts";
import type { WebSocketListener } from "../../../../src/core/ports/mod.ts";
import type { Reply, StatementCall } from "../../../../src/core/service/mod.ts";
import { failureOfBody } from "../../../../src/core/sql/results/mod.ts";
import { messageOf } from "../../../support/protobuf-library.ts";
import { bytesOf, FakeNode, listAuthorizer, streamOf } from "./fake-node.ts";

type Json = Record<string, unknown>;

const [clientMessage, serverMessage] = [messageOf("ClientMsg"), messageOf("ServerMsg")];

const open = { type: "open_stream", stream_id: 7 };
const close = { type: "close_stream", stream_id: 7 };
const execute = (sql: string): Json => ({ type: "execute", stream_id: 7, stmt: { sql } });
const transaction = `1.${"a".repeat(32)}.1.5`;

const ok = (baton: string | null, result = '{"type":"ok","response":{"type":"execute"}}'): Reply => ({
  type: "json",
  body: bytesOf(`{"base_url":null,"results":[${result}],"baton":${JSON.stringify(baton)}}`),
  failure: null,
  statements: 1,
});
const refused = (code: string): Reply => ({
  type: "json",
  body: bytesOf(`{"message":"why","code":"${code}"}`),
  failure: failureOfBody(bytesOf(`{"message":"why","code":"${code}"}`)),
  statements: 0,
});

/** A client on a node whose service gives these replies, one after the other. */
class Client {
  readonly received: Json[] = [];
  /** Bodies that the service got. */
  readonly bodies: Json[] = [];
  readonly node: FakeNode;
  closedWith: number | null = null;
  closeReason: string | null = null;
  /** Size of the responses that the client has not read yet. */
  unsentBytes = 0;
  /** Resolves once the node reads from the client again. */
  resumed = Promise.resolve();
  readonly listener: WebSocketListener;
  #requests = 0;

  constructor(
    replies: readonly (Reply | Promise<Reply>)[] = [],
    config: Partial<HttpConfig> = {},
    subprotocol = "hrana3",
    path = "/",
  ) {
    const left = [...replies];
    const submit = async ({ body }: StatementCall): Promise<Reply> => {
      this.bodies.push(JSON.parse(new TextDecoder().decode(body)));
      return left.shift() ?? ok("0.0.0");
    };
    this.node = new FakeNode({ submit }, config);
    const unsentBytes = (): number => this.unsentBytes;
    let resume = (): void => undefined;
    this.listener = this.node.app.webSockets.connected({
      pause: (on) => {
        if (on) ({ promise: this.resumed, resolve: resume } = Promise.withResolvers<void>());
        else resume();
      },
      terminate: () => undefined,
      url: `http://here:4001${path}`,
      remoteAddress: "127.0.0.1",
      subprotocol,
      get unsentBytes() {
        return unsentBytes();
      },
      send: (message, isText) => {
        const bytes = Buffer.from(message);
        this.received.push(isText ? JSON.parse(bytes.toString()) : serverMessage.decode(bytes));
      },
      close: (code, reason) => {
        this.closedWith ??= code;
        this.closeReason ??= reason;
      },
    });
  }

  say(message: Json | string): this {
    this.listener.received(typeof message === "string" ? message : JSON.stringify(message));
    return this;
  }

  ask(...requests: readonly Json[]): this {
    for (const request of requests) this.say({ type: "request", request_id: this.#requests++, request });
    return this;
  }

  sendBinary(message = new Uint8Array(0)): this {
    this.listener.received(message);
    return this;
  }

  leave(): void {
    this.listener.leave();
  }

  disconnect(): void {
    this.listener.closed();
  }

  async hears(count: number): Promise<readonly Json[]> {
    await expect.poll(() => this.received.length).toBe(count);
    return this.received;
  }
}

test("a Hrana WebSocket stream keeps its baton between requests, and each response carries its request ID", async () => {
  const client = new Client([ok("0.1.1"), ok("0.2.1", '{"type":"error","error":{"code":"X"}}')]).say({ type: "hello" });
  expect(await client.ask(open, execute("a"), execute("b"), close).hears(5)).toEqual([
    { type: "hello_ok" },
    { type: "response_ok", request_id: 0, response: { type: "open_stream" } },
    { type: "response_ok", request_id: 1, response: { type: "execute" } },
    { type: "response_error", request_id: 2, error: { code: "X" } },
    { type: "response_ok", request_id: 3, response: { type: "close_stream" } },
  ]);
  expect(client.bodies).toMatchObject([
    { baton: null, requests: [{ type: "execute", stmt: { sql: "a" } }] },
    { baton: "0.1.1", requests: [{ type: "execute", stmt: { sql: "b" } }] },
  ]);
});

test.each([
  ["", { type: "sequence", stream_id: 7, sql: "a" }],
  ["hrana1", { type: "store_sql", sql_id: 1, sql: "a" }],
  ["hrana2", { type: "get_autocommit", stream_id: 7 }],
  ["hrana3", { type: "x", stream_id: 7 }],
])(
  "a Hrana WebSocket with the subprotocol %o is closed on the unsupported request %o",
  async (subprotocol, request) => {
    const client = new Client([], {}, subprotocol).say({ type: "hello" }).ask(open);
    await client.hears(2);
    expect(client.ask(request).closedWith).toBe(1008);
    expect(client.bodies).toEqual([]);
  },
);

test("a second hello closes a Hrana 1 WebSocket, but is allowed in Hrana 2", async () => {
  for (const [subprotocol, code] of [
    ["hrana1", 1008],
    ["hrana2", null],
  ] as const)
    expect(new Client([], {}, subprotocol).say({ type: "hello" }).say({ type: "hello" }).closedWith).toBe(code);
});

test("stored SQL on a Hrana WebSocket belongs to the connection, and is resolved when a request arrives", async () => {
  const byNumber = { sql_id: 3 };
  const steps = [{ stmt: byNumber }, { stmt: { sql: "b" } }];
  const client = new Client()
    .say({ type: "hello" })
    .ask(
      open,
      { type: "store_sql", sql_id: 3, sql: "a" },
      { type: "batch", stream_id: 7, batch: { steps } },
      { type: "sequence", stream_id: 7, sql_id: 3 },
      { type: "close_sql", sql_id: 3 },
      { type: "execute", stream_id: 7, stmt: byNumber },
    );
  await client.hears(7);
  expect(client.bodies).toMatchObject([
    { requests: [{ batch: { steps: [{ stmt: { sql: "a" } }, { stmt: { sql: "b" } }] } }] },
    { requests: [{ type: "sequence", sql: "a" }] },
    { requests: [{ stmt: byNumber }] },
  ]);
  client.ask({ type: "store_sql", sql_id: 4, sql: "x".repeat(300_000) });
  expect((await client.hears(8)).at(-1)).toMatchObject({ error: { code: "SQL_STORE_TOO_LARGE" } });
});

test("after a transaction times out, its Hrana WebSocket stream fails all statements until the client ends it", async () => {
  const client = new Client([ok(transaction), refused("TRANSACTION_TIMEOUT")]).say({ type: "hello" });
  client.ask(open, execute("BEGIN"), execute("a"), execute("b"), execute("COMMIT"), execute("c"));
  const codes = (await client.hears(7)).map(({ error }) => (error as Json | undefined)?.code);
  const lost = "TRANSACTION_TIMEOUT";
  expect(codes).toEqual([undefined, undefined, undefined, lost, lost, lost, undefined]);
  expect(client.bodies).toMatchObject([{ baton: null }, { baton: transaction }, { baton: null }]);
});

test("a transaction on a Hrana WebSocket is aborted when a response exceeds the memory budget", async () => {
  const long: Reply = { type: "stream", body: streamOf("x".repeat(200_000)), failure: null, statements: 1 };
  const client = new Client([ok(transaction), long], { bodiesBytesMax: 100_000 }).say({ type: "hello" });
  client.ask(open, execute("BEGIN"), execute("a"), execute("b"), execute("ROLLBACK"), execute("c"));
  const codes = (await client.hears(7)).map(({ error }) => (error as Json | undefined)?.code);
  const lost = "RESPONSE_TOO_LARGE";
  expect(codes).toEqual([undefined, undefined, undefined, lost, lost, undefined, undefined]);
  expect(client.bodies).toMatchObject([{ baton: null }, { baton: transaction }, { baton: null }]);
});

test("ROLLBACK succeeds on a Hrana WebSocket stream whose transaction was already aborted", async () => {
  const client = new Client([ok(transaction), refused("TRANSACTION_TIMEOUT"), ok(transaction), refused("SQLITE_BUSY")]);
  client.say({ type: "hello" });
  client.ask(open, execute("BEGIN"), execute("a"), execute("ROLLBACK"), execute("BEGIN"), execute("rollback;"));
  const codes = (await client.hears(7)).map(({ error }) => (error as Json | undefined)?.code);
  expect(codes).toEqual([undefined, undefined, undefined, "TRANSACTION_TIMEOUT", undefined, undefined, undefined]);
  client.ask(execute("b"));
  await client.hears(8);
  expect(client.bodies.at(-1)).toMatchObject({ baton: null });
});

test.each(["disconnect", "close the stream"])(
  "an open transaction is rolled back when Hrana WebSocket clients %s",
  async (how) => {
    const client = new Client([ok(transaction)]).say({ type: "hello" }).ask(open, execute("BEGIN"));
    await client.hears(3);
    if (how === "disconnect") client.disconnect();
    else client.ask(close);
    await expect.poll(() => client.bodies.length).toBe(2);
    expect(client.bodies[1]).toEqual({ baton: transaction, requests: [{ type: "close" }] });
  },
);

test("fetch_cursor on a Hrana WebSocket returns at most max_count entries at a time", async () => {
  const lines = ['{"baton":"0.1.1"}\n{"type":"step_begin"}\n{"ty', 'pe":"row"}\n{"type":"replication_index"}\n'];
  const client = new Client([{ type: "stream", body: streamOf(...lines), failure: null, statements: 1 }]);
  const fetch = { type: "fetch_cursor", cursor_id: 1, max_count: 1 };
  const cursor = { stream_id: 7, cursor_id: 1 };
  client
    .say({ type: "hello" })
    .ask(open, { type: "open_cursor", ...cursor, batch: { steps: [] } }, fetch, fetch, fetch);
  client.ask({ type: "close_cursor", cursor_id: 1 }, execute("a"));
  const responses = (await client.hears(8)).map(({ response }) => response);
  expect(responses.slice(3, 6)).toEqual([
    { type: "fetch_cursor", entries: [{ type: "step_begin" }], done: false },
    { type: "fetch_cursor", entries: [{ type: "row" }], done: false },
    { type: "fetch_cursor", entries: [], done: true },
  ]);
  expect(client.bodies).toMatchObject([{ baton: null, batch: { steps: [] } }, { baton: "0.1.1" }]);
});

test("opening a cursor on a Hrana WebSocket stream cancels the stream's previous cursor", async () => {
  let isCancelled = false;
  const endless = new ReadableStream<Uint8Array>({
    start: (controller) => controller.enqueue(bytesOf('{"baton":"0.1.1"}\n')),
    cancel: () => {
      isCancelled = true;
    },
  });
  const replies = [endless, streamOf('{"baton":"0.1.1"}\n{"type":"row"}\n')].map(
    (body) => ({ type: "stream", body, failure: null, statements: 1 }) as const,
  );
  const openCursor = { type: "open_cursor", stream_id: 7, batch: { steps: [] } };
  const client = new Client(replies).say({ type: "hello" });
  client.ask(open, { ...openCursor, cursor_id: 1 }, { ...openCursor, cursor_id: 2 });
  client.ask({ type: "fetch_cursor", cursor_id: 2, max_count: 5 });
  expect((await client.hears(5)).at(-1)).toMatchObject({ response: { entries: [{ type: "row" }], done: true } });
  expect([isCancelled, client.closedWith]).toEqual([true, null]);
  client.ask({ type: "fetch_cursor", cursor_id: 1, max_count: 5 });
  expect(client.closedWith).toBe(1008);
});

test("the token in a Hrana hello authorizes every request, and a second hello replaces it", async () => {
  const authorizer: HttpConfig["authorizer"] = (caller, permissions) =>
    listAuthorizer({ ...caller, authorization: caller.authorization?.replace("Bearer ", "") ?? null }, permissions);
  const stranger = new Client([], { authorizer }).say({ type: "hello" }).ask(open, execute("a"));
  expect((await stranger.hears(1))[0]).toMatchObject({
    type: "hello_error",
    error: { code: "AUTH_HTTP_HEADER_MISSING" },
  });
  expect([stranger.closedWith, stranger.closeReason, stranger.bodies]).toEqual([1008, "unauthorized", []]);
  const client = new Client([], { authorizer }).say({ type: "hello", jwt: "query" }).ask(open, execute("a"));
  await client.hears(3);
  expect(client.node.asked).toMatchObject({ kind: { endpoint: "query" } });
  client.say({ type: "hello", jwt: "query execute" }).ask(execute("a"));
  await client.hears(5);
  expect(client.node.calls[1]?.argument).toMatchObject({ kind: { endpoint: "request" } });
});

/** Binds the tokens `a`, `a2` and `b` to the database of their first letter, and refuses all others. */
const tenants: HttpConfig["authorizer"] = async ({ authorization }) => {
  const database = /^Bearer ([ab])2?$/.exec(authorization ?? "")?.[1];
  return database === undefined ? "deny" : { database };
};
const hello = (jwt: string): Json => ({ type: "hello", jwt });
const submitted = ({ node }: Client): readonly unknown[] =>
  node.calls
    .filter(({ name }) => name === "submit")
    .map(({ argument }) => (argument as StatementCall).requestOptions.options.target.database);

test("a request runs with the hello before it, and its stream keeps that database", async () => {
  const client = new Client([], { authorizer: tenants }).say(hello("a")).ask(open, execute("for a"));
  client.say(hello("a2")).ask(execute("renewed"));
  client.say(hello("b")).ask(execute("on the stream of a"), close, open, execute("for b"));
  const errors = (await client.hears(10)).filter(({ type }) => type === "response_error");
  expect(errors).toMatchObject([{ request_id: 3, error: { message: expect.stringContaining("open a new stream") } }]);
  expect(submitted(client)).toEqual(["a", "a", "b"]);
});

test("a refused hello lets the requests before it finish, and everything after it is ignored", async () => {
  const slow = Promise.withResolvers<Reply>();
  const client = new Client([slow.promise], { authorizer: tenants }).say(hello("a"));
  client.ask(open, execute("slow"), execute("queued")).say(hello("wrong")).ask(execute("ignored"));
  client.say(hello("a")).ask(execute("ignored, too"), { type: "store_sql", sql_id: 1, sql: "x" });
  await expect.poll(() => client.bodies.length).toBe(1);
  slow.resolve(ok("0.0.0"));
  await expect.poll(() => client.closedWith).toBe(1008);
  expect(client.received.map(({ type }) => type).join()).toBe(
    "hello_ok,response_ok,response_ok,response_ok,hello_error",
  );
  expect(client.bodies).toHaveLength(2);
});

test("a disconnect rolls a transaction back with the latest token for its database", async () => {
  const tokens: (string | null)[] = [];
  const authorizer: HttpConfig["authorizer"] = (caller, permissions) => {
    tokens.push(caller.authorization);
    return tenants(caller, permissions);
  };
  for (const [later, used] of [
    ["a2", "Bearer a2"],
    ["b", "Bearer a"],
  ] as const) {
    const client = new Client([ok(transaction)], { authorizer }).say(hello("a")).ask(open, execute("BEGIN"));
    await client.say(hello(later)).hears(4);
    client.disconnect();
    await expect.poll(() => submitted(client)).toEqual(["a", "a"]);
    expect(tokens.at(-1)).toBe(used);
  }
});

test("a Hrana WebSocket is closed with 1013 (try again later) while the keys to verify its token are missing", async () => {
  const client = new Client([], { authorizer: () => "keyless" }).say({ type: "hello", jwt: "a.b.c" });
  await expect.poll(() => client.closedWith).toBe(1013);
  expect(client.received).toMatchObject([
    { type: "hello_error", error: { message: expect.stringContaining("try again") } },
  ]);
});

test.each([
  ["{", 1007],
  ["[]", 1007],
  ['{"type":"request","request_id":0,"request":{"type":"open_stream"}}', 1008],
  ['{"type":"nonsense"}', 1008],
])("a Hrana WebSocket is closed when its first message is %s", (message, code) => {
  expect(new Client().say(message).closedWith).toBe(code);
});

test("a Hrana message of an unknown type closes the WebSocket with the reason 'unknown message'", () => {
  expect(new Client().say({ type: "nonsense" }).closeReason).toBe("unknown message");
});

test("a JSON Hrana WebSocket is closed on a binary message, or on a duplicate or unknown stream or cursor ID", () => {
  const binary = new Client();
  binary.sendBinary();
  expect(binary.closedWith).toBe(1003);
  const fetch = { type: "fetch_cursor", cursor_id: 1, max_count: 1 };
  for (const requests of [[open, open], [close], [execute("a")], [fetch]])
    expect(new Client().say({ type: "hello" }).ask(...requests).closedWith).toBe(1008);
});

test("an object in place of a request ID or stored SQL closes the Hrana WebSocket without crashing the node", () => {
  const object = { toString: 1 };
  const greeted = (): Client => new Client().say({ type: "hello" });
  expect(greeted().say({ type: "request", request_id: object, request: open }).closedWith).toBe(1008);
  expect(greeted().ask({ type: "store_sql", sql_id: 1, sql: object }).closedWith).toBe(1008);
});

test("a Hrana WebSocket is closed after 32,768 pending requests from a client that reads no responses", async () => {
  const client = new Client([], { bodiesBytesMax: 50_000_000 }).say({ type: "hello" }).ask(open);
  await client.hears(2);
  client.unsentBytes = 2 ** 21;
  const text = { type: "store_sql", sql_id: 1, sql: "a" };
  client.ask(...Array.from({ length: 32_768 }, () => text));
  expect(client.closedWith).toBeNull();
  expect(client.ask(text).closedWith).toBe(1008);
  expect(client.received).toHaveLength(2);
  client.disconnect();
});

test("a hrana3-protobuf WebSocket exchanges protobuf messages, and is closed on text or malformed ones", async () => {
  const client = new Client([ok("0.1.1")], {}, "hrana3-protobuf");
  const say = (message: Json): Client => client.sendBinary(new Uint8Array(clientMessage.encode(message)));
  say({ hello: {} });
  say({ request: { request_id: 1, open_stream: { stream_id: 7 } } });
  say({ request: { request_id: 2, execute: { stream_id: 7, stmt: { sql: "a" } } } });
  expect(await client.hears(3)).toEqual([
    { hello_ok: {} },
    { response_ok: { request_id: 1, open_stream: {} } },
    { response_ok: { request_id: 2, execute: {} } },
  ]);
  expect(client.bodies).toMatchObject([{ requests: [{ type: "execute", stmt: { sql: "a" } }] }]);
  expect(client.say({ type: "hello" }).closedWith).toBe(1003);
  expect(new Client([], {}, "hrana3-protobuf").sendBinary(new Uint8Array([1])).closedWith).toBe(1007);
});

test("a long protobuf message on a Hrana WebSocket is still processed before the messages that follow it", async () => {
  const client = new Client([], { bodiesBytesMax: 4_000_000 }, "hrana3-protobuf");
  const say = (message: Json): Client => client.sendBinary(new Uint8Array(clientMessage.encode(message)));
  const executeIn = (request_id: number, sql: string): Client =>
    say({ request: { request_id, execute: { stream_id: 7, stmt: { sql } } } });
  say({ hello: {} });
  say({ request: { request_id: 1, open_stream: { stream_id: 7 } } });
  executeIn(2, "a".repeat(300_000));
  executeIn(3, "b");
  await client.hears(4);
  expect(client.bodies).toMatchObject([
    { requests: [{ stmt: { sql: "a".repeat(300_000) } }] },
    { requests: [{ stmt: { sql: "b" } }] },
  ]);
  const responses = await executeIn(4, "a".repeat(5_000_000)).hears(5);
  expect(responses.at(-1)).toMatchObject({ response_error: { request_id: 4, error: { code: "UNAVAILABLE" } } });
  expect(client.closedWith).toBeNull();
});

test("a stopping node closes an idle Hrana WebSocket immediately, and a busy one after its transaction ends", async () => {
  const idle = new Client().say({ type: "hello" });
  await idle.hears(1);
  idle.leave();
  expect(idle.closedWith).toBe(1001);
  const busy = new Client([ok(transaction), ok("0.1.1")]).say({ type: "hello" }).ask(open, execute("BEGIN"));
  await busy.hears(3);
  busy.leave();
  expect(busy.closedWith).toBe(null);
  busy.ask(execute("COMMIT"));
  await expect.poll(() => busy.closedWith).toBe(1001);
  expect(busy.received.length).toBe(4);
});

test("the WebSocket handshake selects the newest offered Hrana subprotocol, and rejects foreign origins", () => {
  const choose = (headers: Record<string, string>, config: Partial<HttpConfig> = {}): string | null =>
    new FakeNode({}, config).app.webSockets.subprotocolFor(new Headers({ host: "here:4001", ...headers }));
  const offer = (names: string): Record<string, string> => ({ "sec-websocket-protocol": names });
  expect([
    choose({}),
    choose(offer("hrana1,hrana2")),
    choose(offer("x, hrana3")),
    choose(offer("x")),
    choose(offer("hrana3-protobuf")),
  ]).toEqual(["", "hrana2", "hrana3", null, "hrana3-protobuf"]);
  const guest = { ...offer("quolite-replica"), host: "hub.example.com", upgrade: "websocket" };
  expect(choose(guest)).toBe("quolite-replica");
  expect(choose({ ...guest, origin: "http://elsewhere" })).toBe(null);
  expect(choose({ origin: "http://here:4001" })).toBe("");
  expect(choose({ origin: "http://elsewhere" })).toBe(null);
  expect(choose({ origin: "http://elsewhere" }, { allowOrigin: "http://elsewhere" })).toBe("");
});

test("a write on a Hrana WebSocket whose response exceeds the memory budget reports ANSWER_TOO_LONG", async () => {
  const long: Reply = { type: "stream", body: streamOf("x".repeat(200_000)), failure: null, statements: 1 };
  const client = new Client([long], { bodiesBytesMax: 100_000 }).say({ type: "hello" });
  client.ask(open, execute("DELETE FROM t RETURNING *"));
  expect((await client.hears(3)).at(-1)).toMatchObject({ error: { code: "ANSWER_TOO_LONG" } });
});

test.each([
  ["/dev/acme/", "acme"],
  ["/proxy/dev/acme?level=none", "acme"],
  ["/?db=acme", "acme"],
  ["/other/?level=wrong", undefined],
])("a Hrana WebSocket opened at %s uses the database %s", async (path, database) => {
  const client = new Client([], {}, "hrana3", path).say({ type: "hello" });
  await client.ask(open, execute("a")).hears(3);
  expect(submitted(client)).toEqual([database]);
});

test.each(["/dev/", "/dev/Acme/", "/dev/a/b/", "/dev/acme/?level=wrong"])(
  "a Hrana WebSocket opened at the invalid URL %s gets hello_error and is closed",
  async (path) => {
    const client = new Client([], {}, "hrana3", path).say({ type: "hello" }).ask(open, execute("a"));
    await expect.poll(() => client.closedWith).toBe(1008);
    expect([client.received[0]?.type, client.node.calls]).toEqual(["hello_error", []]);
  },
);

test("a Hrana WebSocket passes on stored SQL once, instead of copying it into each batch step that references it", async () => {
  const sql = "x".repeat(200_000);
  const batch = { steps: Array.from({ length: 2_000 }, () => ({ stmt: { sql_id: 3 } })) };
  const client = new Client([ok("0.1.1"), ok("0.2.2"), ok("0.3.3")]).say({ type: "hello" });
  client.ask(open, { type: "store_sql", sql_id: 3, sql }, { type: "batch", stream_id: 7, batch }, execute("a"));
  await client.hears(5);
  expect(client.bodies).toMatchObject([
    { baton: null, requests: [{ type: "store_sql", sql_id: 3, sql }] },
    { baton: "0.1.1", requests: [{ batch }] },
    { baton: "0.2.2", requests: [{ type: "close_sql", sql_id: 3 }] },
    { baton: "0.3.3", requests: [{ stmt: { sql: "a" } }] },
  ]);
});

test("a Hrana WebSocket replaces a statement's sql_id with the stored SQL, and leaves its arguments unchanged", async () => {
  const client = new Client().say({ type: "hello" }).ask(open, { type: "store_sql", sql_id: 3, sql: 'é"' });
  const stmt = { sql_id: 3, sql: null, args: [{ type: "text", value: "v", sql_id: 3 }] };
  await client.ask({ type: "execute", stream_id: 7, stmt }).hears(4);
  expect(client.bodies).toMatchObject([{ requests: [{ stmt: { ...stmt, sql_id: null, sql: 'é"' } }] }]);
});

test("replaced stored SQL counts against the WebSocket's limit until the queued requests that use it have run", async () => {
  const { promise, resolve } = Promise.withResolvers<Reply>();
  const client = new Client([promise]).say({ type: "hello" }).ask(open, execute("slow"));
  const store = (number: number): Json => ({ type: "store_sql", sql_id: 1, sql: `${number}`.padEnd(250_000) });
  for (let number = 0; number < 30; number++)
    await client.ask(store(number), { type: "execute", stream_id: 7, stmt: { sql_id: 1 } }).resumed;
  expect((await client.hears(32)).at(-1)).toMatchObject({ error: { code: "SQL_STORE_TOO_LARGE" } });
  resolve(ok("0.0.0"));
  await client.hears(63);
  expect((await client.ask(store(30)).hears(64)).at(-1)).toMatchObject({ type: "response_ok" });
});

test("concurrent requests on many Hrana WebSocket streams wait until memory for their responses is available", async () => {
  const { promise, resolve } = Promise.withResolvers<Reply>();
  const client = new Client(Array.from({ length: 200 }, () => promise)).say({ type: "hello" });
  for (let id = 0; id < 200; id++) client.ask({ ...open, stream_id: id }, { ...execute("a"), stream_id: id });
  await client.hears(201);
  expect(client.bodies.length).toBeLessThan(30);
  resolve(ok("0.0.0"));
  await client.hears(401);
  expect(client.bodies).toHaveLength(200);
});

test("a Hrana WebSocket is closed with 1013 when a partially received message exceeds the memory budget", () => {
  const client = new Client();
  expect([client.listener.receiving?.(4_000_000), client.closedWith]).toEqual([true, null]);
  expect([client.listener.receiving?.(40_000_000), client.closedWith]).toEqual([false, 1013]);
});

test("unauthenticated WebSocket clients can't use up the memory quota of the database that their URL names", async () => {
  const tenant = new Client([], {}, "hrana3", "/dev/acme/").say({ type: "hello" });
  await tenant.hears(1);
  const peer = { remoteAddress: "127.0.0.1", subprotocol: "hrana3", unsentBytes: 0, send: () => {}, close: () => {} };
  const connect = () =>
    tenant.node.app.webSockets.connected({ terminate: () => undefined, ...peer, url: "http://here:4001/dev/acme/" });
  while (connect().receiving?.(100_000));
  expect([tenant.listener.receiving?.(500_000), tenant.closedWith]).toEqual([true, null]);
});

// A pattern that backtracks would take hours.
test("a WebSocket's subprotocol is found after millions of spaces", () => {
  const headers = new Headers({ "sec-websocket-protocol": `a${" ".repeat(4_000_000)}b , hrana2` });
  expect(new FakeNode().app.webSockets.subprotocolFor(headers)).toBe("hrana2");
});
