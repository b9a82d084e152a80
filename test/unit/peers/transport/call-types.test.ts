import { describe, expect, test } from "vitest";
import { term } from "../../../../src/core/base/mod.ts";
import type { CallResult } from "../../../../src/core/peers/transport/call-types.ts";
import { Loopback } from "./loopback.ts";
import {
  bytesOf,
  meta,
  nodesOf,
  sizeOf,
  source,
  TestNode,
  textOf,
  timeoutNow,
  watched,
  withTimeout,
} from "./network-harness.ts";

describe("RPCs between nodes", () => {
  test("RPCs between nodes return values, errors and bodies of any size", async () => {
    const harness = new Loopback();
    harness.pieceBytesMax = 700;
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers = {
      "node-meta": ({ from, authorization }) => ({
        type: "answered",
        value: { ...meta, version: `${from.id} ${from.address} ${authorization}` },
        body: null,
      }),
      "read-index": () => ({ type: "failed", error: { type: "not-leader", leader: { id: a.id, address: a.address } } }),
      remove: () => ({ type: "unanswered", reason: "who knows", code: "forgotten" }),
      load: async ({ body }) => ({ type: "answered", value: {}, body: bytesOf(`got ${await sizeOf(body)}`) }),
      stepdown: () => {
        throw new Error("broken");
      },
    };
    const { network } = a;
    const results = await Promise.all([
      network.call("b:4002", "node-meta", {}, { ...withTimeout, authorization: "Basic x" }),
      network.call("b:4002", "read-index", { term: term(1) }, withTimeout),
      network.call("b:4002", "remove", { id: "x" }, withTimeout),
      network.call("b:4002", "join", { id: a.id, address: "a", voter: true }, withTimeout),
      network.call("b:4002", "stepdown", { target: null, wait: true }, withTimeout),
      ...[0, 5, 262_144, 262_145, 3_000_000].map((size) =>
        network.call("b:4002", "load", {}, { ...withTimeout, body: new Uint8Array(size) }),
      ),
      harness.run(3000),
    ]);
    expect(results.slice(0, 5)).toEqual([
      { type: "answered", value: { ...meta, version: "a a:4002 Basic x" }, body: null },
      { type: "failed", error: { type: "not-leader", leader: { id: "a", address: "a:4002" } } },
      { type: "unanswered", reason: "who knows", code: "forgotten" },
      { type: "failed", error: { type: "not-open" } },
      { type: "unanswered", reason: "broken" },
    ]);
    const texts = results
      .slice(5, 10)
      .map((result) =>
        result?.type === "answered" && result.body instanceof Uint8Array ? textOf(result.body) : result,
      );
    expect(texts).toEqual(["got 0", "got 5", "got 262144", "got 262145", "got 3000000"]);
    expect(b.log).toEqual(["call stepdown of node a failed: broken"]);
    expect([a.network.stats.callClients, b.network.stats.inbound]).toEqual([1, 1]);
  });

  test("a thousand concurrent RPCs share one connection, and a slow one blocks no other", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers.remove = async ({ id, args }: { id?: string; args: { id: string } }) => {
      if (args.id === "0") await new Promise<void>((resolve) => harness.later(1000, resolve));
      return { type: "answered", value: {}, body: bytesOf(`${args.id}${id ?? ""}`) };
    };
    const seen = Array.from({ length: 1000 }, (_, nth) =>
      watched(a.network.call("b:4002", "remove", { id: `${nth}` }, withTimeout)),
    );
    await harness.run(50);
    expect(seen.filter(({ value }) => value === null).length).toBe(1);
    await harness.run(1000);
    const texts = seen.map(({ value }) =>
      value?.type === "answered" && value.body instanceof Uint8Array ? textOf(value.body) : "",
    );
    expect(texts).toEqual(Array.from({ length: 1000 }, (_, nth) => `${nth}`));
    expect(a.network.stats.callClients).toBe(1);
    await harness.run(61_000);
    expect([a.network.stats.callClients, b.network.stats.inbound]).toEqual([0, 0]);
  });

  test.each([true, false])(
    "an RPC reply's buffers are freed after sending only if the handler gives up ownership of them (owned: %s)",
    async (isOwned) => {
      const harness = new Loopback();
      const [a, b] = await nodesOf(harness, "a", "b");
      if (a === undefined || b === undefined) throw new Error("two nodes");
      // Each chunk takes several frames, and together they exceed the credit.
      const chunks = Array.from({ length: 20 }, () => new Uint8Array(600_000));
      b.answers.load = () => ({ type: "answered", value: {}, body: ReadableStream.from(chunks), isOwned });
      const reply = a.network.call("b:4002", "load", {}, withTimeout);
      const size = reply.then((result) => (result.type === "answered" ? sizeOf(result.body) : -1));
      await harness.run(3000);
      expect(await size).toBe(12_000_000);
      expect(chunks.map(({ buffer }) => buffer.detached)).toEqual(chunks.map(() => isOwned));
    },
  );

  test("RPC bodies stream in both directions with backpressure", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const given = source(1000, 10_000);
    const answered = source(1000, 10_000);
    const readers: ReadableStreamDefaultReader<Uint8Array>[] = [];
    b.answers.load = ({ body }) => {
      if (body instanceof ReadableStream) readers.push(body.getReader());
      return new Promise(() => {});
    };
    b.answers.backup = () => ({ type: "answered", value: {}, body: answered.stream });
    const load = watched(a.network.call("b:4002", "load", {}, { ...withTimeout, body: given.stream }));
    const options = { format: "sql", vacuum: false, tables: [], noleader: false } as const;
    const backup = watched(a.network.call("b:4002", "backup", options, withTimeout));
    await harness.run(1000);
    expect(await readers[0]?.read()).toMatchObject({ done: false });
    // The sender may read one window ahead, and a few chunks more.
    expect(given.taken).toBeLessThan(110);
    expect(answered.taken).toBeLessThan(110);
    expect(load.value).toBe(null);
    if (backup.value?.type !== "answered" || !(backup.value.body instanceof ReadableStream))
      throw new Error("a stream");
    // Reading the body takes longer than the call's timeout, which no longer counts.
    const size = watched(sizeOf(backup.value.body));
    await harness.run(10_000);
    expect(size.value).toBe(10_000_000);
    // The load has timed out meanwhile, and the other node knows.
    expect(load.value).toMatchObject({ type: "unanswered" });
    await expect(readers[0]?.read()).rejects.toThrow("cancelled");
    expect(given.cancelled).toBe(true);
  });

  test("an RPC response may begin while the request body is still streaming", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers.load = ({ body }) => ({ type: "answered", value: {}, body });
    const [result] = await Promise.all([
      a.network.call("b:4002", "load", {}, { ...withTimeout, body: source(500, 10_000).stream }),
      harness.run(100),
    ]);
    if (result.type !== "answered") throw new Error(result.type);
    const size = watched(sizeOf(result.body));
    await harness.run(1000);
    expect(size.value).toBe(5_000_000);
    await harness.run(61_000);
    expect([a.network.stats.callClients, b.network.stats.inbound]).toEqual([0, 0]);
  });

  test("an RPC stream's error reaches its reader, and cancelling the stream cancels its source", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const broken = new ReadableStream<Uint8Array>({
      pull(controller) {
        controller.error(new Error("client gone"));
      },
    });
    b.answers.load = async ({ body }) => {
      if (!(body instanceof ReadableStream)) throw new Error("a stream");
      const why = await body
        .getReader()
        .read()
        .catch((error: Error) => error.message);
      return { type: "failed", error: { type: "refused", message: `${why}` } };
    };
    const load = watched(a.network.call("b:4002", "load", {}, { ...withTimeout, body: broken }));
    await harness.run(50);
    expect(load.value).toEqual({ type: "failed", error: { type: "refused", message: "client gone" } });

    const answered = source(1000, 10_000);
    b.answers.backup = () => ({ type: "answered", value: {}, body: answered.stream });
    const options = { format: "sql", vacuum: false, tables: [], noleader: false } as const;
    const backup = await Promise.all([a.network.call("b:4002", "backup", options, withTimeout), harness.run(50)]);
    if (backup[0].type !== "answered" || !(backup[0].body instanceof ReadableStream)) throw new Error("a stream");
    await Promise.all([backup[0].body.cancel(), harness.run(50)]);
    expect(answered.cancelled).toBe(true);

    // The response arrives before the body was read, so the rest is not sent.
    b.answers.load = () => ({ type: "failed", error: { type: "unauthorized" } });
    const given = source(1000, 10_000);
    const refused = watched(a.network.call("b:4002", "load", {}, { ...withTimeout, body: given.stream }));
    await harness.run(50);
    expect(refused.value).toEqual({ type: "failed", error: { type: "unauthorized" } });
    expect(given.cancelled).toBe(true);
  });

  test("an RPC that can't connect is reported as unsent", async () => {
    const harness = new Loopback();
    const [a] = await nodesOf(harness, "a");
    if (a === undefined) throw new Error("a node");
    const outcome = async (address: string, timeoutMs: number): Promise<CallResult<"node-meta"> | null> => {
      const result = watched(a.network.call(address, "node-meta", {}, { timeoutMs }));
      await harness.run(40_000);
      return result.value;
    };
    expect(await outcome("b:4002", 5000)).toEqual({
      type: "unsent",
      reason: "dial tcp b:4002: connect: connection refused",
      fault: "no-listener",
    });
    expect(await outcome("nowhere", 5000)).toEqual({
      type: "unsent",
      reason: "dial tcp: address nowhere: missing or invalid port",
    });
    expect(await outcome("b:4002", 0)).toEqual({ type: "unsent", reason: "dial tcp b:4002: i/o timeout" });
    harness.conduct.silent = true;
    expect(await outcome("b:4002", 1000)).toEqual({ type: "unsent", reason: "dial tcp b:4002: i/o timeout" });
    expect(a.network.stats.callClients).toBe(0);
  });

  test("an RPC that may have been received is reported as unanswered, and is never resent", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers["node-meta"] = () => new Promise(() => {});
    const cut = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(50);
    harness.pairs[0]?.cut();
    await harness.run(50);
    expect(cut.value).toEqual({ type: "unanswered", reason: "connection reset by peer" });
    const late = watched(a.network.call("b:4002", "node-meta", {}, { timeoutMs: 1000 }));
    await harness.run(999);
    expect(late.value).toBe(null);
    await harness.run(10);
    expect(late.value).toEqual({ type: "unanswered", reason: "read tcp b:4002: i/o timeout" });
    const stop = new AbortController();
    const given = watched(a.network.call("b:4002", "node-meta", {}, { timeoutMs: 1000, signal: stop.signal }));
    await harness.run(50);
    stop.abort();
    await harness.run(50);
    expect(given.value).toEqual({ type: "unanswered", reason: "cancelled" });
    expect(b.calls.length).toBe(3);
  });

  test("the called node can lengthen an RPC's timeout but not shorten it, and a lost connection still ends the wait", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers.remove = (call) => new Promise(() => call.extend(Number(call.args.id)));
    const calls = ["10", "3000", "1e15"].map((id) =>
      watched(a.network.call("b:4002", "remove", { id }, { timeoutMs: 1000 })),
    );
    const endedAfter = async (ms: number) => {
      await harness.run(ms);
      return calls.map(({ value }) => value !== null);
    };
    expect(await endedAfter(990)).toEqual([false, false, false]);
    expect(await endedAfter(2000)).toEqual([true, false, false]);
    expect(await endedAfter(100)).toEqual([true, true, false]);
    harness.pairs[0]?.cut();
    expect(await endedAfter(50)).toEqual([true, true, true]);
  });

  test("a relay passes on a lengthened timeout", async () => {
    const harness = new Loopback();
    const [a, b, c] = await nodesOf(harness, "a", "b", "c");
    if (a === undefined || b === undefined || c === undefined) throw new Error("three nodes");
    c.answers.remove = (call) => new Promise(() => call.extend(3000));
    b.answers.remove = ({ args, extend }) =>
      new Promise(() => b.network.call("c:4002", "remove", args, { timeoutMs: 1000, extended: extend }));
    const call = watched(a.network.call("b:4002", "remove", { id: "x" }, { timeoutMs: 1000 }));
    await harness.run(2900);
    expect(call.value).toBeNull();
    await harness.run(300);
    expect(call.value).toMatchObject({ type: "unanswered" });
  });

  test("an RPC written to an already closed connection is sent over a new one", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers["node-meta"] = () => ({ type: "answered", value: meta, body: null });
    const first = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(50);
    const second = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    // Nothing has been written to the socket in this event loop tick.
    harness.pairs[0]?.cut();
    await harness.run(50);
    expect([first.value?.type, second.value?.type, b.calls.length]).toEqual(["answered", "answered", 2]);
  });

  test("an RPC that a stopping peer hadn't accepted is resent on a new connection, or reported as unsent", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers["node-meta"] = () => new Promise(() => {});
    const taken = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(50);
    harness.conduct.latencyMs = 10;
    const late = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    const streamed = watched(a.network.call("b:4002", "load", {}, { ...withTimeout, body: source(10, 10).stream }));
    await harness.run(5);
    b.network.close();
    const next = new TestNode(harness, "b");
    next.answers["node-meta"] = () => ({ type: "answered", value: meta, body: null });
    await next.network.listen();
    await harness.run(200);
    expect(taken.value).toMatchObject({ type: "unanswered" });
    expect([late.value?.type, streamed.value?.type]).toEqual(["answered", "unsent"]);
    expect([b.calls, next.calls]).toEqual([["node-meta"], ["node-meta"]]);
    const again = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(5);
    next.network.close();
    await harness.run(200);
    const reason = "dial tcp b:4002: connect: connection refused";
    expect(again.value).toEqual({ type: "unsent", reason, fault: "no-listener" });
  });

  test("an RPC handler's abort signal fires when the caller times out", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const signals: AbortSignal[] = [];
    b.answers["node-meta"] = ({ signal, deadlineMs }) => {
      expect(deadlineMs).toBe(harness.nowMs + withTimeout.timeoutMs - 3);
      signals.push(signal);
      return new Promise(() => {});
    };
    watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(4000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await harness.run(2000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  });

  test("both ends of an RPC detect a silent connection, and close it", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers["node-meta"] = () => new Promise(() => {});
    const result = watched(a.network.call("b:4002", "node-meta", {}, { timeoutMs: 1_000_000 }));
    await harness.run(60_000);
    expect([result.value, b.network.stats.inbound]).toEqual([null, 1]);
    harness.conduct.silent = true;
    await harness.run(15_000);
    expect(result.value).toEqual({ type: "unanswered", reason: "no sign of life for 10 s" });
    expect(b.network.stats.inbound).toBe(0);
  });

  test("closing the peer network fails pending RPCs, and closes every connection", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.answers["node-meta"] = () => new Promise(() => {});
    const sent = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    a.network.send(timeoutNow(a, b), null);
    await harness.run(50);
    a.network.close();
    const after = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    a.network.send(timeoutNow(a, b), null);
    await harness.run(50);
    expect(sent.value).toEqual({ type: "unanswered", reason: "the node is stopping" });
    expect(after.value).toEqual({ type: "unsent", reason: "the node is stopping" });
    expect(b.network.stats.inbound).toBe(0);
    expect(harness.pairs.length).toBe(0);
  });
});
