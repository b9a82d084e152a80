import { beforeEach, expect, test, vi } from "vitest";
import { garbage, planMemory } from "../../../src/core/base/mod.ts";
import {
  answerRequest,
  type ConnectionInfo,
  type HttpApp,
  type HttpRequest,
  type HttpResponse,
} from "../../../src/core/ports/mod.ts";
import { MemoryGuard } from "../../../src/core/server/memory-guard.ts";
import { watchCollections } from "../../support/collected.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";
import { VirtualTime } from "../cdc/virtual-time.ts";

/** Its body may have any length, so it counts as large. */
const request: HttpRequest = {
  method: "POST",
  url: "http://localhost/",
  headers: { get: () => null },
  body: null,
  arrayBuffer: async () => new ArrayBuffer(0),
};
const connection: ConnectionInfo = { isClosed: () => false, remoteAddress: "" };
const refused = expect.objectContaining({ status: 503 });
/** The fast path's answer to a request that it leaves to `fetch`, where it waits. */
const mustWait = null;

let time: VirtualTime;
let files: FaultyFiles;
let garbageKb: number;
/** Time that a collection takes, and that all have taken. */
let collectionMs: number;
let collectingMs: number;
/** Number of times that the other threads were asked to collect their garbage. */
let collectedInThreads: number;
let finish: (answer: HttpResponse) => void;
let app: HttpApp;

const use = (kb: number): void => files.put("/proc/self/status", Buffer.from(`VmRSS:\t9 kB\nRssAnon:\t  ${kb} kB\n`));
const send = () => app.fastPath(request, connection);
const upload = async (authorization: string) =>
  answerRequest(app, new Request(request.url, { method: "POST", headers: { authorization } }), connection);

beforeEach(() => {
  time = new VirtualTime();
  files = new FaultyFiles();
  garbageKb = 0;
  collectionMs = 0;
  collectingMs = 0;
  collectedInThreads = 0;
  const clock = { nowMs: () => time.nowMs(), monotonicMs: () => time.monotonicMs() + collectingMs };
  watchCollections().mockImplementation((which) => {
    if (which === "other threads" || which === "everything") collectedInThreads++;
    else {
      collectingMs += collectionMs;
      use(900 - garbageKb);
    }
  });
  app = new MemoryGuard({ clock, timers: time, files }, 1000 * 1024).around({
    fastPath: () =>
      new Promise((resolve) => {
        finish = resolve;
      }),
    fetch: () => new Response(),
  });
});

test("under memory pressure, a node admits one request at a time, and rejects others with 503", async () => {
  use(900);
  const first = send();
  const fetchLarge = () => app.fetch(new Request(request.url, { method: "POST" }), connection);
  const waiting = fetchLarge();
  expect(send()).toEqual(refused);
  expect((await fetchLarge()).status).toBe(503);
  await time.pass(5_100);
  expect((await waiting).status).toBe(503);
  finish({ status: 200, headers: {}, body: null });
  expect(await first).toMatchObject({ status: 200 });
  await Promise.resolve();
  expect(send()).toBeInstanceOf(Promise);
});

test.each([
  [850, 256],
  [900, 64],
])("with %i of 1000 kB of memory in use, %i requests of a burst may wait, and the rest get 503", (usedKb, count) => {
  garbageKb = 900 - usedKb;
  use(usedKb);
  send();
  const answers = Array.from({ length: 900 }, () => app.fastPath({ ...request, method: "GET" }, connection));
  expect(answers).toEqual([...Array(count).fill(null), ...Array(900 - count).fill(refused)]);
});

test("requests that have finished waiting for memory free their slots in the wait queue", async () => {
  use(900);
  send();
  for (let round = 0; round < 300; round++) {
    // As in the HTTP server, the fast path sees the request both before and after it has become a `Request`.
    expect(app.fastPath({ ...request, method: "GET" }, connection)).toBeNull();
    const waiting = answerRequest(app, new Request(request.url), connection);
    finish({ status: 200, headers: {}, body: null });
    expect((await waiting).status).toBe(200);
    send();
  }
});

test("the memory guard collects garbage before it rejects a request", () => {
  use(900);
  garbageKb = 200;
  send();
  expect(send()).toBeInstanceOf(Promise);
  expect(collectedInThreads).toBe(0);
});

test("under memory pressure, a node collects garbage before its only request, and admits it even if little is freed", () => {
  use(900);
  garbageKb = 50;
  expect(send()).toBeInstanceOf(Promise);
  expect(collectedInThreads).toBe(1);
});

test("the memory guard collects garbage while a request runs, even if no other request arrives", async () => {
  use(700);
  send();
  use(900);
  await time.pass(20);
  expect(collectedInThreads).toBe(1);
});

test("the memory guard collects garbage in worker threads if the main thread's collection frees too little", async () => {
  use(900);
  garbageKb = 50;
  send();
  expect(send()).toBe(mustWait);
  expect(collectedInThreads).toBe(1);
  use(700);
  await time.pass(10);
  expect(send()).toBeInstanceOf(Promise);
});

test("a node collects garbage again without the usual pause if its critically high memory usage keeps growing", async () => {
  use(900);
  send();
  await time.pass(20);
  expect(collectedInThreads).toBe(1);
  use(4_000);
  await time.pass(40);
  expect(collectedInThreads).toBe(2);
});

test("the memory guard discards compiled code when memory stays full, at most every ten seconds", async () => {
  const discards = (): number => vi.mocked(garbage.collect).mock.calls.filter(([one]) => one === "everything").length;
  garbageKb = 50;
  use(900);
  send();
  expect(discards()).toBe(0);
  await time.pass(9_000);
  expect(discards()).toBe(1);
  await time.pass(2_000);
  expect(discards()).toBe(2);
});

test("the memory guard backs off from slow garbage collections that free too little", async () => {
  collectionMs = 400;
  for (let passedMs = 0; passedMs < 10_000; passedMs += 20) {
    use(900);
    send();
    await time.pass(20);
  }
  expect(collectingMs).toBeLessThan(3_000);
  // Collections in other threads block no request.
  expect(collectedInThreads).toBeGreaterThan(15);
});

test("the memory guard admits requests once memory is available again, or if usage can't be measured", async () => {
  send();
  expect(send()).toBeInstanceOf(Promise);
  use(900);
  await time.pass(1_000);
  expect(send()).toBe(mustWait);
  use(700);
  await time.pass(1_000);
  expect(send()).toBeInstanceOf(Promise);
});

test("under memory pressure, a small request waits for memory or for another to finish, and gets 503 after 5 s", async () => {
  use(900);
  send();
  const get = { ...request, method: "GET" };
  expect(app.fastPath(get, connection)).toBeNull();
  const statuses: number[] = [];
  const ask = async (): Promise<void> => {
    const { status } = await app.fetch(new Request(request.url), connection);
    statuses.push(status);
  };
  ask();
  await time.pass(500);
  expect(statuses).toEqual([]);
  use(700);
  await time.pass(100);
  expect(statuses).toEqual([200]);
  use(900);
  await time.pass(100);
  ask();
  await time.pass(4_000);
  expect(statuses).toEqual([200]);
  await time.pass(1_100);
  expect(statuses).toEqual([200, 503]);
  ask();
  finish({ status: 200, headers: {}, body: null });
  await time.pass(100);
  expect(statuses).toEqual([200, 503, 200]);
});

test("requests that wait for memory start in arrival order, the first as soon as a running one finishes", async () => {
  use(900);
  send();
  const begun: string[] = [];
  const ask = async (name: string): Promise<void> => {
    await app.fetch(new Request(request.url), connection);
    begun.push(name);
  };
  ask("first");
  await time.pass(50);
  use(700);
  ask("second");
  await time.pass(0);
  expect(begun).toEqual([]);
  expect(app.fastPath({ ...request, method: "GET" }, connection)).toBeNull();
  finish({ status: 200, headers: {}, body: null });
  await time.pass(0);
  expect(begun).toEqual(["first"]);
  await time.pass(10);
  expect(begun).toEqual(["first", "second"]);
});

test("requests that wait for memory are admitted round-robin by user", async () => {
  use(900);
  send();
  const begun: string[] = [];
  for (const authorization of ["greedy", "greedy", "greedy", "modest"]) {
    const answer = app.fetch(new Request(request.url, { headers: { authorization } }), connection);
    Promise.resolve(answer).then(() => begun.push(authorization));
  }
  use(700);
  await time.pass(50);
  expect(begun).toEqual(["greedy", "modest", "greedy", "greedy"]);
});

test("a large request gets its turn while busy clients keep the memory full", async () => {
  use(900);
  const begun: string[] = [];
  let runningMax = 0;
  let running = 0;
  const fetch = async ({ method }: HttpRequest): Promise<Response> => {
    begun.push(method);
    runningMax = Math.max(runningMax, ++running);
    await new Promise<void>((resolve) => time.after(10, resolve));
    running--;
    return new Response();
  };
  app = new MemoryGuard({ clock: time, timers: time, files }, 1000 * 1024).around({ fastPath: () => null, fetch });
  const keepBusy = async (): Promise<void> => {
    for (let sent = 0; sent < 10; sent++) await answerRequest(app, new Request(request.url), connection);
  };
  for (let client = 0; client < 4; client++) keepBusy();
  const load = upload("tenant");
  await time.pass(1_000);
  expect((await load).status).toBe(200);
  expect([begun.indexOf("POST"), begun.length, runningMax]).toEqual([1, 41, 1]);
});

test("one large request of each of four users may wait for memory, and further ones get 503 at once", async () => {
  use(900);
  send();
  const refusedUsers: string[] = [];
  for (const user of ["a", "a", "b", "c", "d", "e"])
    upload(user).then(({ status }) => status === 503 && refusedUsers.push(user));
  await time.pass(100);
  expect(refusedUsers).toEqual(["a", "e"]);
  await time.pass(5_000);
  expect(refusedUsers).toEqual(["a", "e", "a", "b", "c", "d"]);
});

test("a WebSocket that stalls in the middle of a long message is closed once memory is critical", async () => {
  const listener = { received: () => undefined, leave: () => undefined, closed: () => undefined };
  const guard = new MemoryGuard({ clock: time, timers: time, files }, 1000 * 1024);
  const sockets = guard.aroundSockets({ messageBytesMax: 1e6, subprotocolFor: () => "", connected: () => listener });
  const ended: string[] = [];
  const peer = { url: "", remoteAddress: "", subprotocol: "", unsentBytes: 0, send: () => 0, close: () => 0 };
  const connect = (name: string) => sockets.connected({ ...peer, terminate: () => void ended.push(name) });
  use(700);
  const [stalled, complete, short] = [connect("stalled"), connect("complete"), connect("short")];
  stalled.receiving?.(500_000);
  complete.receiving?.(500_000);
  complete.received("");
  use(900);
  await time.pass(20);
  short.receiving?.(100);
  expect(ended).toEqual(["stalled"]);
});

test("an idle WebSocket that leaves its responses unread is closed once memory is critical", async () => {
  const guard = new MemoryGuard({ clock: time, timers: time, files }, 1000 * 1024);
  const sockets = guard.aroundSockets({
    messageBytesMax: 1e6,
    subprotocolFor: () => "",
    connected: (peer) => {
      peer.send("response");
      return { received: () => undefined, leave: () => undefined, closed: () => undefined };
    },
  });
  const ended: string[] = [];
  const connect = (url: string, unsentBytes: number) => {
    const terminate = () => void ended.push(url);
    const peer = { url, remoteAddress: "", subprotocol: "", unsentBytes, send: () => 0, close: () => 0, terminate };
    sockets.connected(peer);
    return peer;
  };
  use(700);
  connect("unread", 500_000);
  connect("read later", 500_000).unsentBytes = 0;
  use(900);
  await time.pass(20);
  connect("modest", 100);
  expect(ended).toEqual(["unread"]);
});

test("a WebSocket that buffers much incoming data is dropped only when memory is critical", () => {
  const listener = { received: () => undefined, leave: () => undefined, closed: () => undefined };
  const sockets = { messageBytesMax: 1e6, subprotocolFor: () => "", connected: () => listener };
  const peer = { url: "", remoteAddress: "", subprotocol: "", unsentBytes: 0, send: () => 0, close: () => 0 };
  const mayReceive = (usedKb: number, bytes: number, others = 0): boolean | undefined => {
    use(usedKb);
    const guard = new MemoryGuard({ clock: time, timers: time, files }, 1000 * 1024);
    for (let other = 0; other < others; other++)
      guard.aroundSockets(sockets).connected({ ...peer, terminate: () => 0 });
    return guard
      .aroundSockets(sockets)
      .connected({ ...peer, terminate: () => 0 })
      .receiving?.(bytes);
  };
  expect([mayReceive(700, 500_000), mayReceive(900, 1_000), mayReceive(900, 500_000)]).toEqual([true, true, false]);
  expect([mayReceive(900, 10_000, 50), mayReceive(900, 10_000, 500)]).toEqual([true, false]);
});

test("a WebSocket that sends a burst while memory is critical is closed before all its messages run", () => {
  const taken = (usedKb: number) => {
    use(usedKb);
    const seen = { messages: 0, isEnded: false };
    const listener = { received: () => void seen.messages++, leave: () => undefined, closed: () => undefined };
    const peer = { url: "", remoteAddress: "", subprotocol: "", unsentBytes: 0, send: () => 0, close: () => 0 };
    const socket = new MemoryGuard({ clock: time, timers: time, files }, 1000 * 1024)
      .aroundSockets({ messageBytesMax: 1e6, subprotocolFor: () => "", connected: () => listener })
      .connected({ ...peer, terminate: () => Object.assign(seen, { isEnded: true }) });
    for (let sent = 0; sent < 60; sent++) socket.received("{}");
    return seen;
  };
  expect([taken(700), taken(900)]).toEqual([
    { messages: 60, isEnded: false },
    { messages: 16, isEnded: true },
  ]);
});

test("the memory guard is active in a 512 MiB container, but not on a large machine with that -memory-max", () => {
  const guardWith = (systemBytes: number) => {
    const { guardedBytes } = planMemory(systemBytes, 2 ** 29);
    return guardedBytes === null ? null : new MemoryGuard({ clock: time, timers: time, files }, guardedBytes);
  };
  expect(guardWith(2 ** 33)).toBeNull();
  const guarded = guardWith(2 ** 29)?.around({ fetch: () => new Response(), fastPath: () => new Promise(() => {}) });
  watchCollections().mockImplementation(() => use(450_000));
  use(450_000);
  expect(guarded?.fastPath(request, connection)).toBeInstanceOf(Promise);
  expect(guarded?.fastPath(request, connection)).toBe(mustWait);
});

test("guests with a backlog are closed only once memory is critical, and one download goes on", async () => {
  const guard = new MemoryGuard({ clock: time, timers: time, files }, 1000 * 1024);
  const accept = guard.aroundGuests(() => ({ received: () => 0, drained: () => 0, closed: () => 0 }));
  const ended: string[] = [];
  const connect = (remoteAddress: string, unsentBytes: number) =>
    accept({ remoteAddress, unsentBytes, send: () => 0, pause: () => 0, close: () => ended.push(remoteAddress) });
  connect("first", 2_000_000);
  connect("second", 2_000_000);
  connect("gone", 2_000_000).closed(null);
  const idle = connect("idle", 100);
  use(700);
  idle.received(new Uint8Array(1));
  expect(ended).toEqual([]);
  use(900);
  await time.pass(20);
  idle.received(new Uint8Array(1));
  expect(ended).toEqual(["second"]);
});
