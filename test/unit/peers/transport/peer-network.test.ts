import { describe, expect, test } from "vitest";
import { freeBytes, logIndex, nodeId } from "../../../../src/core/base/mod.ts";
import type { Message } from "../../../../src/core/consensus/raft/mod.ts";
import type { PeerSocketEvents } from "../../../../src/core/ports/mod.ts";
import { Loopback } from "./loopback.ts";
import {
  bytesOf,
  entries,
  meta,
  nodesOf,
  sizeOf,
  source,
  TestNode,
  timeoutNow,
  watched,
  withTimeout,
} from "./network-harness.ts";

describe("Raft messages", () => {
  test("Raft messages are queued until the peer connection opens, and arrive in order", async () => {
    const harness = new Loopback();
    harness.pieceBytesMax = 50;
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    for (let nth = 1; nth <= 40; nth++) a.network.send(timeoutNow(a, b, nth), null);
    await harness.run(100);
    for (let nth = 41; nth <= 400; nth++) a.network.send(timeoutNow(a, b, nth), null);
    await harness.run(100);
    expect(b.messages.map((message) => message.term)).toEqual(Array.from({ length: 400 }, (_, nth) => nth + 1));
    expect([a.network.stats.links, b.network.stats.links, b.network.stats.inbound]).toEqual([1, 0, 1]);
  });

  test("each batch of log entries arrives from a peer intact, in a buffer of its own", async () => {
    const harness = new Loopback();
    harness.pieceBytesMax = 30_000;
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const sizes = [1, 200, 500_000, 3, 64, 70_000];
    a.network.send(timeoutNow(a, b), null);
    await harness.run(20);
    for (const [nth, size] of sizes.entries())
      a.network.send(...entries(a, b, nth + 1, new Uint8Array(size).fill(nth)));
    await harness.run(200);
    const batches = b.batches.slice(1);
    expect(batches.map((batch) => batch?.bytes.length)).toEqual(sizes);
    expect(batches.map((batch) => batch?.bytes.buffer.byteLength)).toEqual(sizes);
    expect(batches.every((batch, nth) => batch?.bytes.every((byte) => byte === nth))).toBe(true);
  });

  test("log entries queued for a connecting peer arrive even if the sender has freed their buffer", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const bytes = Uint8Array.of(1, 2, 3);
    a.network.send(...entries(a, b, 1, bytes));
    freeBytes(bytes);
    await harness.run(100);
    expect(b.batches.map((batch) => batch?.bytes)).toEqual([Uint8Array.of(1, 2, 3)]);
  });

  test("Raft messages sent in one event loop tick are coalesced into one socket write", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await harness.run(20);
    let sends = 0;
    const socket = harness.pairs[0]?.dialler;
    if (socket === undefined) throw new Error("a connection");
    const send = socket.send.bind(socket);
    socket.send = (bytes) => {
      sends++;
      send(bytes);
    };
    for (let nth = 0; nth < 100; nth++) a.network.send(timeoutNow(a, b, nth), null);
    await harness.run(20);
    expect([sends, b.messages.length]).toEqual([1, 101]);
  });

  test("a node reconnects to a peer with backoff after the connection drops", async () => {
    const harness = new Loopback();
    const a = new TestNode(harness, "a");
    const b = new TestNode(harness, "b");
    a.network.setMembers([a, b]);
    let dials = 0;
    harness.listen("b:4002", () => {
      dials++;
      return { received: () => {}, drained: () => {}, closed: () => {} };
    });
    for (let atMs = 0; atMs < 10_000; atMs += 100) {
      harness.pairs[0]?.cut();
      a.network.send(timeoutNow(a, b), null);
      await harness.run(100);
    }
    expect(dials).toBeGreaterThan(8);
    expect(dials).toBeLessThan(20);
    await b.network.listen();
    a.network.send(timeoutNow(a, b, 99), null);
    await harness.run(1200);
    expect(b.messages.at(-1)?.term).toBe(99);
  });

  test("a node backs off from a peer whose connection drops as soon as it opens", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    let breaks = 0;
    for (let atMs = 0; atMs < 10_000; atMs += 5) {
      if (b.network.stats.inbound > 0) {
        breaks++;
        harness.pairs[0]?.cut();
      }
      a.network.send(timeoutNow(a, b), null);
      await harness.run(5);
    }
    expect(breaks).toBeGreaterThan(8);
    expect(breaks).toBeLessThan(40);
  });

  test("a node redials a lost peer immediately, and reports it as stopped once if nothing listens", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await harness.run(2000);
    harness.pairs[0]?.cut();
    await harness.run(30);
    expect([a.gone, b.network.stats.inbound]).toEqual([[], 1]);
    await harness.run(2000);
    b.network.close();
    await harness.run(30);
    expect(a.gone).toEqual(["b"]);
    await harness.run(10_000);
    expect(a.gone).toEqual(["b"]);
  });

  test("a Raft message that waited too long for a connection is dropped", async () => {
    const harness = new Loopback();
    const a = new TestNode(harness, "a");
    const b = new TestNode(harness, "b");
    a.network.setMembers([a, b]);
    a.network.send(timeoutNow(a, b, 1), null);
    await harness.run(5000);
    await b.network.listen();
    await harness.run(5000);
    expect(b.messages).toEqual([]);
    expect(a.network.stats.dropped).toBe(1);
    a.network.send(timeoutNow(a, b, 2), null);
    await harness.run(100);
    expect(b.messages.map(({ term }) => term)).toEqual([2]);
  });

  test("a peer connection that is silent for 5 s is closed and replaced", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await harness.run(100);
    harness.conduct.silent = true;
    for (let nth = 0; nth < 80; nth++) {
      a.network.send(timeoutNow(a, b), null);
      await harness.run(100);
    }
    expect(a.log.some((line) => line.includes("no sign of life for 5 s"))).toBe(true);
    harness.conduct.silent = false;
    for (let nth = 0; nth < 60; nth++) {
      a.network.send(timeoutNow(a, b, 5), null);
      await harness.run(100);
    }
    expect(b.messages.at(-1)?.term).toBe(5);
    // The new link has replaced the old one.
    expect(b.network.stats.inbound).toBe(1);
  });

  test("a healthy peer connection stays open, whether it is busy or idle", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    for (let nth = 0; nth < 300; nth++) {
      a.network.send(timeoutNow(a, b), null);
      await harness.run(100);
    }
    await harness.run(60_000);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(1000);
    expect([b.messages.length, a.log.length, b.log.length]).toEqual([301, 0, 0]);
  });

  test("Raft messages are dropped when a stalled connection's send buffer is full", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await harness.run(100);
    harness.conduct.stalled = true;
    for (let nth = 1; nth <= 40; nth++) {
      a.network.send(...entries(a, b, nth, new Uint8Array(1024 * 1024)));
      await harness.run(1);
    }
    expect(a.network.stats.dropped).toBeGreaterThan(20);
    harness.conduct.stalled = false;
    await harness.run(100);
    expect(b.messages.length).toBe(41 - a.network.stats.dropped);
  });

  test("a heartbeat bypasses a Raft connection that is blocked by entries, but never dials an unconnected peer", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const [message] = entries(a, b, 1, new Uint8Array(0));
    if (message.type !== "append-entries") throw new Error("a heartbeat");
    a.network.sendAhead(message);
    await harness.run(50);
    expect([b.calls, a.network.stats.callClients]).toEqual([[], 0]);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(20);
    const link = harness.pairs[0]?.dialler;
    if (link === undefined) throw new Error("a connection");
    link.send = () => {};
    a.network.send(...entries(a, b, 1, new Uint8Array(1000)));
    a.network.sendAhead(message);
    await harness.run(50);
    expect([b.calls, b.messages.length]).toEqual([["heartbeat"], 1]);
  });

  test("a node replies to a non-member at the address from its handshake", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.network.setMembers([]);
    b.network.send(timeoutNow(b, a), null);
    await harness.run(10);
    expect([a.messages.length, b.network.stats.dropped]).toEqual([0, 1]);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(10);
    b.network.send(timeoutNow(b, a), null);
    await harness.run(10);
    expect([a.messages.length, b.network.stats.links]).toEqual([1, 1]);
    await harness.run(61_000);
    expect(b.network.stats.links).toBe(0);
  });

  test("a node closes its connection to a peer that is removed from the cluster", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await harness.run(10);
    expect(b.network.stats.inbound).toBe(1);
    a.network.setMembers([a]);
    await harness.run(10);
    expect([a.network.stats.links, b.network.stats.inbound]).toEqual([0, 0]);
  });
});

describe("admission of peers", () => {
  test("nodes of different clusters reject each other's Raft messages and RPCs", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.clusterId = "another";
    a.network.send(timeoutNow(a, b), null);
    const result = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(1500);
    const reason = "b:4002 belongs to another cluster";
    expect(result.value).toEqual({ type: "unsent", reason, fault: "other-cluster" });
    expect(b.messages).toEqual([]);
    expect(a.log).toEqual(["can't reach node b at b:4002: b:4002 belongs to another cluster"]);
    a.clusterId = null;
    b.answers["node-meta"] = () => ({ type: "answered", value: meta, body: null });
    const again = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(50);
    expect(again.value?.type).toBe("answered");
    // The node has joined another cluster since.
    a.clusterId = "another";
    b.clusterId = "cluster";
    const third = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await harness.run(50);
    expect(third.value?.type).toBe("answered");
  });

  test("a node sends nothing to a member whose data directory ID differs from the configured one", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    for (const node of [a, b]) node.dataDirId = "1";
    const know = (node: TestNode, { id, address }: TestNode, dataDirId: string) =>
      node.network.setMembers([{ id, address, dataDirId }]);
    know(a, b, "1");
    know(b, a, "1");
    a.network.send(timeoutNow(a, b), null);
    b.network.send(timeoutNow(b, a), null);
    await harness.run(100);
    expect([a.messages.length, b.messages.length]).toEqual([1, 1]);
    // The data directory ID was different, or unknown, when the connection was made.
    b.dataDirId = "2";
    a.network.send(timeoutNow(a, b), null);
    await harness.run(3_000);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(3_000);
    expect(b.messages.length).toBe(1);
    expect(a.log).toContain(
      "can't reach node b at b:4002: b:4002 has a different data directory than the member with its ID",
    );
    know(a, b, "2");
    expect(a.network.stats.inbound).toBe(0);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(100);
    expect(b.messages.length).toBe(2);
  });

  test("a node that doesn't yet know that a member was replaced sends it only Raft responses", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.dataDirId = "1";
    b.dataDirId = "new";
    a.network.setMembers([{ id: b.id, address: b.address, dataDirId: "old" }]);
    b.network.setMembers([{ id: a.id, address: a.address, dataDirId: "1" }]);
    b.network.send(timeoutNow(b, a), null);
    await harness.run(100);
    expect(a.messages.length).toBe(1);
    const { from, to, term } = timeoutNow(a, b);
    a.network.send({ from, to, term, type: "request-vote-response", voteGranted: true }, null);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(3_000);
    expect(b.messages.map(({ type }) => type)).toEqual(["request-vote-response"]);
  });

  describe("a member whose new address a node doesn't know yet", () => {
    const appended = (a: TestNode, b: TestNode, round: number): Message => {
      const { from, to, term } = timeoutNow(a, b);
      const index = logIndex(1);
      const told = { success: true, prevLogIndex: index, matchIndex: index, hintIndex: index, hintTerm: term, round };
      return { from, to, term, type: "append-entries-response", ...told };
    };

    async function moved() {
      const harness = new Loopback();
      const [a, b] = await nodesOf(harness, "a", "b");
      if (a === undefined || b === undefined) throw new Error("two nodes");
      a.network.setMembers([{ id: b.id, address: "old:4002" }]);
      b.network.send(timeoutNow(b, a), null);
      await harness.run(100);
      expect(a.messages.length).toBe(1);
      const sendVote = async (): Promise<void> => {
        const { from, to, term } = timeoutNow(a, b);
        a.network.send({ from, to, term, type: "request-vote-response", voteGranted: true }, null);
        await harness.run(3_000);
      };
      return { harness, a, b, sendVote, received: () => b.messages.map(({ type }) => type) };
    }

    test("a leader at an unknown new address gets AppendEntries responses, but no votes", async () => {
      const { harness, a, b, sendVote, received } = await moved();
      await sendVote();
      a.network.send(appended(a, b, 1), null);
      await harness.run(100);
      expect(received()).toEqual(["append-entries-response"]);
    });

    test("Raft responses go to a member's configured address if it is reachable, even if it advertises another", async () => {
      const harness = new Loopback();
      const [a, b] = await nodesOf(harness, "a", "b");
      if (a === undefined || b === undefined) throw new Error("two nodes");
      const elsewhere = new TestNode(harness, "b", { address: "a:9" });
      b.network.close();
      await elsewhere.network.listen();
      elsewhere.network.setMembers([a]);
      elsewhere.network.send(timeoutNow(b, a), null);
      await harness.run(100);
      for (let round = 1; round <= 2; round++) {
        a.network.send(appended(a, b, round), null);
        await harness.run(3_000);
      }
      expect(elsewhere.messages.map(({ type }) => type)).toContain("append-entries-response");
      expect(a.network.addressOf(b.id)).toBe("b:4002");
      expect(a.gone).toEqual([]);
    });

    test("a member's announced new address is used for all messages until its configured address changes", async () => {
      const { a, b, sendVote, received } = await moved();
      a.network.memberMoved(b.id, b.address);
      await sendVote();
      expect(received()).toEqual(["request-vote-response"]);
      a.network.setMembers([{ id: b.id, address: "old:4002" }]);
      await sendVote();
      expect(received()).toHaveLength(2);
      a.network.setMembers([{ id: b.id, address: "older:4002" }]);
      await sendVote();
      a.network.setMembers([{ id: b.id, address: "old:4002" }]);
      await sendVote();
      expect(received()).toHaveLength(2);
    });
  });

  test("no Raft message is sent to an address whose node has an unexpected ID", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.setMembers([{ id: nodeId("c"), address: "b:4002" }]);
    a.network.send({ ...timeoutNow(a, b), to: nodeId("c") }, null);
    await harness.run(100);
    expect(b.messages).toEqual([]);
    expect(a.log[0]).toMatch(/b:4002 is node b, not c$/);
  });

  test("a node accepts Raft messages only from peers with its cluster ID, which a joining node learns on contact", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.clusterId = null;
    b.network.send(timeoutNow(b, a), null);
    await harness.run(1_500);
    expect([a.messages, b.log]).toEqual([
      [],
      ["can't reach node a at a:4002: a:4002 accepts only members of its cluster"],
    ]);
    const pages = { index: logIndex(1), term: 1 };
    a.answers["snapshot-describe"] = ({ authorization }) => ({
      type: "failed",
      error: { type: "refused", message: String(authorization) },
    });
    const describe = () => watched(b.network.call("a:4002", "snapshot-describe", pages, withTimeout));
    const before = describe();
    a.network.send(timeoutNow(a, b), null);
    await harness.run(100);
    b.network.send(timeoutNow(b, a), null);
    const after = describe();
    await harness.run(1_500);
    expect([a.messages.length, b.messages.length]).toEqual([1, 1]);
    const refused = (message: string) => ({ type: "failed", error: { type: "refused", message } });
    expect([before.value, after.value]).toEqual([refused("null"), refused("Cluster cluster")]);
  });

  test("a node logs the ID mismatch when its own address is configured under another node ID", async () => {
    const harness = new Loopback();
    const [a] = await nodesOf(harness, "a");
    if (a === undefined) throw new Error("a node");
    a.network.setMembers([{ id: nodeId("z"), address: "a:4002" }]);
    a.network.send({ ...timeoutNow(a, a), to: nodeId("z") }, null);
    await harness.run(100);
    expect(a.log[0]).toMatch(/a:4002 is node a, not z$/);
  });

  test("an RPC to an HTTP or TLS server fails with an error that names the protocol", async () => {
    for (const [answer, reason] of [
      [bytesOf("HTTP/1.1 400 Bad Request\r\n\r\n"), /^web:80 appears to be serving HTTP when it should be Raft$/],
      [new Uint8Array([0x15, 3, 3, 0, 2, 2, 70]), /^web:80 expects TLS: .*-cluster-key/],
    ] as const) {
      const harness = new Loopback();
      harness.pieceBytesMax = 3;
      const [a] = await nodesOf(harness, "a");
      harness.listen("web:80", (socket) => ({
        received: () => socket.send(answer.slice()),
        drained: () => {},
        closed: () => {},
      }));
      const result = watched(a?.network.call("web:80", "node-meta", {}, withTimeout) ?? Promise.reject());
      await harness.run(100);
      expect(result.value).toEqual({
        type: "unsent",
        reason: expect.stringMatching(reason),
        fault: "other-protocol",
      });
    }
  });

  test("the Raft port closes connections that speak another protocol, without responding", async () => {
    const harness = new Loopback();
    const [a] = await nodesOf(harness, "a");
    for (const words of [
      bytesOf("GET /status HTTP/1.1\r\n\r\n"),
      bytesOf("QUOLITE/2"),
      new Uint8Array(5000),
      bytesOf("QUOLITE/1\r\n\r\n0123456789abcdef"),
    ]) {
      const heard = { bytes: 0, closed: 0 };
      const events: PeerSocketEvents & { opened(): void } = {
        opened: () => socket.send(words),
        received: (bytes) => {
          heard.bytes += bytes.length;
        },
        drained: () => {},
        closed: () => {
          heard.closed++;
        },
      };
      const socket = harness.peers().dial({ host: "a", port: 4002, timeoutMs: 1000, tls: null }, events);
      await harness.run(100);
      expect(heard).toEqual({ bytes: 0, closed: 1 });
    }
    expect([a?.network.stats.inbound, a?.network.stats.refused]).toEqual([0, 4]);
  });

  test("the Raft port drops connections without a handshake after ten seconds, or earlier to admit a real peer", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const silent = { opened: () => {}, received: () => {}, drained: () => {}, closed: () => {} };
    for (let nth = 0; nth < 600; nth++)
      harness.peers().dial({ host: "b", port: 4002, timeoutMs: 1000, tls: null }, silent);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(100);
    expect([b.network.stats.inbound, b.messages.length]).toEqual([512, 1]);
    await harness.run(10_000);
    expect(b.network.stats.inbound).toBe(1);
  });

  test("a Raft message with a wrong sender ID, or garbage, closes only that connection", async () => {
    const harness = new Loopback();
    const [a, b] = await nodesOf(harness, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send({ ...timeoutNow(a, b), from: nodeId("z") }, null);
    await harness.run(100);
    expect(b.messages).toEqual([]);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(100);
    expect(b.messages.length).toBe(1);
    harness.pairs[0]?.dialler.send(new Uint8Array(100).fill(255));
    await harness.run(100);
    expect([b.network.stats.malformed, b.network.stats.inbound]).toEqual([2, 0]);
    a.network.send(timeoutNow(a, b), null);
    await harness.run(100);
    expect(b.messages.length).toBe(2);
  });
});

test("the simulated peer network is deterministic for a given seed", async () => {
  const run = async (): Promise<unknown> => {
    const harness = new Loopback(7);
    harness.pieceBytesMax = 100;
    const nodes = await nodesOf(harness, "a", "b", "c");
    const seen: unknown[] = [];
    for (const node of nodes) {
      node.answers.load = async ({ body }) => ({
        type: "answered",
        value: {},
        body: new Uint8Array(await sizeOf(body)),
      });
    }
    for (let round = 0; round < 60; round++) {
      for (const from of nodes) {
        for (const to of nodes) {
          if (from === to) continue;
          from.network.send(...entries(from, to, round + 1, new Uint8Array(round * 10)));
          const body = round % 2 === 0 ? source(round, 100).stream : new Uint8Array(round * 100);
          from.network
            .call(to.address, "load", {}, { timeoutMs: 100, body })
            .then((result) => seen.push([harness.nowMs, from.id, to.id, result.type]));
        }
      }
      if (harness.prng.chance(1, 4)) harness.pairs[harness.prng.below(harness.pairs.length)]?.cut();
      await harness.run(7);
    }
    await harness.run(5000);
    return [seen, nodes.map((node) => [node.messages, node.log, node.network.stats])];
  };
  const first = await run();
  expect(await run()).toEqual(first);
});
