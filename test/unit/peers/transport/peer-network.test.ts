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

describe("raft's messages", () => {
  test("the first ones wait for the link, and all come in order", async () => {
    const world = new Loopback();
    world.pieceBytesMax = 50;
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    for (let nth = 1; nth <= 40; nth++) a.network.send(timeoutNow(a, b, nth), null);
    await world.run(100);
    for (let nth = 41; nth <= 400; nth++) a.network.send(timeoutNow(a, b, nth), null);
    await world.run(100);
    expect(b.messages.map((message) => message.term)).toEqual(Array.from({ length: 400 }, (_, nth) => nth + 1));
    expect([a.network.stats.links, b.network.stats.links, b.network.stats.inbound]).toEqual([1, 0, 1]);
  });

  test("entries come with their bytes, alone in their buffer", async () => {
    const world = new Loopback();
    world.pieceBytesMax = 30_000;
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const sizes = [1, 200, 500_000, 3, 64, 70_000];
    a.network.send(timeoutNow(a, b), null);
    await world.run(20);
    for (const [nth, size] of sizes.entries())
      a.network.send(...entries(a, b, nth + 1, new Uint8Array(size).fill(nth)));
    await world.run(200);
    const batches = b.batches.slice(1);
    expect(batches.map((batch) => batch?.bytes.length)).toEqual(sizes);
    expect(batches.map((batch) => batch?.bytes.buffer.byteLength)).toEqual(sizes);
    expect(batches.every((batch, nth) => batch?.bytes.every((byte) => byte === nth))).toBe(true);
  });

  test("entries that wait for the link arrive although the sender has freed them", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const bytes = Uint8Array.of(1, 2, 3);
    a.network.send(...entries(a, b, 1, bytes));
    freeBytes(bytes);
    await world.run(100);
    expect(b.batches.map((batch) => batch?.bytes)).toEqual([Uint8Array.of(1, 2, 3)]);
  });

  test("what is sent in one turn leaves as one", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await world.run(20);
    let sends = 0;
    const socket = world.pairs[0]?.dialler;
    if (socket === undefined) throw new Error("a connection");
    const send = socket.send.bind(socket);
    socket.send = (bytes) => {
      sends++;
      send(bytes);
    };
    for (let nth = 0; nth < 100; nth++) a.network.send(timeoutNow(a, b, nth), null);
    await world.run(20);
    expect([sends, b.messages.length]).toEqual([1, 101]);
  });

  test("a link that broke is made anew, and not too often", async () => {
    const world = new Loopback();
    const a = new TestNode(world, "a");
    const b = new TestNode(world, "b");
    a.network.setMembers([a, b]);
    let dials = 0;
    world.listen("b:4002", () => {
      dials++;
      return { received: () => {}, drained: () => {}, closed: () => {} };
    });
    for (let atMs = 0; atMs < 10_000; atMs += 100) {
      world.pairs[0]?.cut();
      a.network.send(timeoutNow(a, b), null);
      await world.run(100);
    }
    expect(dials).toBeGreaterThan(8);
    expect(dials).toBeLessThan(20);
    await b.network.listen();
    a.network.send(timeoutNow(a, b, 99), null);
    await world.run(1200);
    expect(b.messages.at(-1)?.term).toBe(99);
  });

  test("a link that always breaks as it is open isn't made without end", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    let breaks = 0;
    for (let atMs = 0; atMs < 10_000; atMs += 5) {
      if (b.network.stats.inbound > 0) {
        breaks++;
        world.pairs[0]?.cut();
      }
      a.network.send(timeoutNow(a, b), null);
      await world.run(5);
    }
    expect(breaks).toBeGreaterThan(8);
    expect(breaks).toBeLessThan(40);
  });

  test("a link that was lost tells at once whether anybody is still there", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await world.run(2000);
    world.pairs[0]?.cut();
    await world.run(30);
    expect([a.gone, b.network.stats.inbound]).toEqual([[], 1]);
    await world.run(2000);
    b.network.close();
    await world.run(30);
    expect(a.gone).toEqual(["b"]);
    await world.run(10_000);
    expect(a.gone).toEqual(["b"]);
  });

  test("what waited too long isn't sent any more", async () => {
    const world = new Loopback();
    const a = new TestNode(world, "a");
    const b = new TestNode(world, "b");
    a.network.setMembers([a, b]);
    a.network.send(timeoutNow(a, b, 1), null);
    await world.run(5000);
    await b.network.listen();
    await world.run(5000);
    expect(b.messages).toEqual([]);
    expect(a.network.stats.dropped).toBe(1);
    a.network.send(timeoutNow(a, b, 2), null);
    await world.run(100);
    expect(b.messages.map(({ term }) => term)).toEqual([2]);
  });

  test("a link on which nothing moves ends", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await world.run(100);
    world.conduct.silent = true;
    for (let nth = 0; nth < 80; nth++) {
      a.network.send(timeoutNow(a, b), null);
      await world.run(100);
    }
    expect(a.log.some((line) => line.includes("no sign of life for 5 s"))).toBe(true);
    world.conduct.silent = false;
    for (let nth = 0; nth < 60; nth++) {
      a.network.send(timeoutNow(a, b, 5), null);
      await world.run(100);
    }
    expect(b.messages.at(-1)?.term).toBe(5);
    // The new link has replaced the old one.
    expect(b.network.stats.inbound).toBe(1);
  });

  test("a busy link and one that is idle stay", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    for (let nth = 0; nth < 300; nth++) {
      a.network.send(timeoutNow(a, b), null);
      await world.run(100);
    }
    await world.run(60_000);
    a.network.send(timeoutNow(a, b), null);
    await world.run(1000);
    expect([b.messages.length, a.log.length, b.log.length]).toEqual([301, 0, 0]);
  });

  test("too much unsent is dropped", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await world.run(100);
    world.conduct.stalled = true;
    for (let nth = 1; nth <= 40; nth++) {
      a.network.send(...entries(a, b, nth, new Uint8Array(1024 * 1024)));
      await world.run(1);
    }
    expect(a.network.stats.dropped).toBeGreaterThan(20);
    world.conduct.stalled = false;
    await world.run(100);
    expect(b.messages.length).toBe(41 - a.network.stats.dropped);
  });

  test("a heartbeat passes entries that the link can't take, and dials nobody who isn't there", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const [message] = entries(a, b, 1, new Uint8Array(0));
    if (message.type !== "append-entries") throw new Error("a heartbeat");
    a.network.sendAhead(message);
    await world.run(50);
    expect([b.calls, a.network.stats.callClients]).toEqual([[], 0]);
    a.network.send(timeoutNow(a, b), null);
    await world.run(20);
    const link = world.pairs[0]?.dialler;
    if (link === undefined) throw new Error("a connection");
    link.send = () => {};
    a.network.send(...entries(a, b, 1, new Uint8Array(1000)));
    a.network.sendAhead(message);
    await world.run(50);
    expect([b.calls, b.messages.length]).toEqual([["heartbeat"], 1]);
  });

  test("one that is no member is answered at the address of its hello", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.network.setMembers([]);
    b.network.send(timeoutNow(b, a), null);
    await world.run(10);
    expect([a.messages.length, b.network.stats.dropped]).toEqual([0, 1]);
    a.network.send(timeoutNow(a, b), null);
    await world.run(10);
    b.network.send(timeoutNow(b, a), null);
    await world.run(10);
    expect([a.messages.length, b.network.stats.links]).toEqual([1, 1]);
    await world.run(61_000);
    expect(b.network.stats.links).toBe(0);
  });

  test("links to those who are no members any more end", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send(timeoutNow(a, b), null);
    await world.run(10);
    expect(b.network.stats.inbound).toBe(1);
    a.network.setMembers([a]);
    await world.run(10);
    expect([a.network.stats.links, b.network.stats.inbound]).toEqual([0, 0]);
  });
});

describe("who is let in", () => {
  test("nodes of different clusters aren't, on either lane", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.clusterId = "another";
    a.network.send(timeoutNow(a, b), null);
    const result = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await world.run(1500);
    const reason = "b:4002 belongs to another cluster";
    expect(result.value).toEqual({ type: "unsent", reason, fault: "other-cluster" });
    expect(b.messages).toEqual([]);
    expect(a.log).toEqual(["can't reach node b at b:4002: b:4002 belongs to another cluster"]);
    a.clusterId = null;
    b.answers["node-meta"] = () => ({ type: "answered", value: meta, body: null });
    const again = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await world.run(50);
    expect(again.value?.type).toBe("answered");
    // The node has joined another cluster since.
    a.clusterId = "another";
    b.clusterId = "cluster";
    const third = watched(a.network.call("b:4002", "node-meta", {}, withTimeout));
    await world.run(50);
    expect(third.value?.type).toBe("answered");
  });

  test("a member with a different data directory is sent nothing, and what it says counts no more", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    for (const node of [a, b]) node.folder = "1";
    const know = (node: TestNode, { id, address }: TestNode, folder: string) =>
      node.network.setMembers([{ id, address, folder }]);
    know(a, b, "1");
    know(b, a, "1");
    a.network.send(timeoutNow(a, b), null);
    b.network.send(timeoutNow(b, a), null);
    await world.run(100);
    expect([a.messages.length, b.messages.length]).toEqual([1, 1]);
    // The data folder was another one, or unknown, when the connection was made.
    b.folder = "2";
    a.network.send(timeoutNow(a, b), null);
    await world.run(3_000);
    a.network.send(timeoutNow(a, b), null);
    await world.run(3_000);
    expect(b.messages.length).toBe(1);
    expect(a.log).toContain(
      "can't reach node b at b:4002: b:4002 has a different data directory than the member with its ID",
    );
    know(a, b, "2");
    expect(a.network.stats.inbound).toBe(0);
    a.network.send(timeoutNow(a, b), null);
    await world.run(100);
    expect(b.messages.length).toBe(2);
  });

  test("a member that was replaced unbeknown to a node gets its answers from it, and nothing else", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.folder = "1";
    b.folder = "new";
    a.network.setMembers([{ id: b.id, address: b.address, folder: "old" }]);
    b.network.setMembers([{ id: a.id, address: a.address, folder: "1" }]);
    b.network.send(timeoutNow(b, a), null);
    await world.run(100);
    expect(a.messages.length).toBe(1);
    const { from, to, term } = timeoutNow(a, b);
    a.network.send({ from, to, term, type: "request-vote-response", voteGranted: true }, null);
    a.network.send(timeoutNow(a, b), null);
    await world.run(3_000);
    expect(b.messages.map(({ type }) => type)).toEqual(["request-vote-response"]);
  });

  describe("a member that has moved unbeknown to a node", () => {
    const appended = (a: TestNode, b: TestNode, round: number): Message => {
      const { from, to, term } = timeoutNow(a, b);
      const index = logIndex(1);
      const told = { success: true, prevLogIndex: index, matchIndex: index, hintIndex: index, hintTerm: term, round };
      return { from, to, term, type: "append-entries-response", ...told };
    };

    async function moved() {
      const world = new Loopback();
      const [a, b] = await nodesOf(world, "a", "b");
      if (a === undefined || b === undefined) throw new Error("two nodes");
      a.network.setMembers([{ id: b.id, address: "old:4002" }]);
      b.network.send(timeoutNow(b, a), null);
      await world.run(100);
      expect(a.messages.length).toBe(1);
      const sendVote = async (): Promise<void> => {
        const { from, to, term } = timeoutNow(a, b);
        a.network.send({ from, to, term, type: "request-vote-response", voteGranted: true }, null);
        await world.run(3_000);
      };
      return { world, a, b, sendVote, received: () => b.messages.map(({ type }) => type) };
    }

    test("gets answers to what it sends as the leader, and no vote", async () => {
      const { world, a, b, sendVote, received } = await moved();
      await sendVote();
      a.network.send(appended(a, b, 1), null);
      await world.run(100);
      expect(received()).toEqual(["append-entries-response"]);
    });

    test("gets its answers where the members know it, if they can reach it there", async () => {
      const world = new Loopback();
      const [a, b] = await nodesOf(world, "a", "b");
      if (a === undefined || b === undefined) throw new Error("two nodes");
      const elsewhere = new TestNode(world, "b", { address: "a:9" });
      b.network.close();
      await elsewhere.network.listen();
      elsewhere.network.setMembers([a]);
      elsewhere.network.send(timeoutNow(b, a), null);
      await world.run(100);
      for (let round = 1; round <= 2; round++) {
        a.network.send(appended(a, b, round), null);
        await world.run(3_000);
      }
      expect(elsewhere.messages.map(({ type }) => type)).toContain("append-entries-response");
      expect(a.network.addressOf(b.id)).toBe("b:4002");
      expect(a.gone).toEqual([]);
    });

    test("gets everything once its new address is known, until the members have another one", async () => {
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

  test("a node that is somebody else than its address says isn't sent anything", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.setMembers([{ id: nodeId("c"), address: "b:4002" }]);
    a.network.send({ ...timeoutNow(a, b), to: nodeId("c") }, null);
    await world.run(100);
    expect(b.messages).toEqual([]);
    expect(a.log[0]).toMatch(/b:4002 is node b, not c$/);
  });

  test("Raft's messages are for those who know the cluster; a node that is being taken in hears of it first", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    b.clusterId = null;
    b.network.send(timeoutNow(b, a), null);
    await world.run(1_500);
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
    await world.run(100);
    b.network.send(timeoutNow(b, a), null);
    const after = describe();
    await world.run(1_500);
    expect([a.messages.length, b.messages.length]).toEqual([1, 1]);
    const refused = (message: string) => ({ type: "failed", error: { type: "refused", message } });
    expect([before.value, after.value]).toEqual([refused("null"), refused("Cluster cluster")]);
  });

  test("a node that is listed at its own address under another name finds itself out", async () => {
    const world = new Loopback();
    const [a] = await nodesOf(world, "a");
    if (a === undefined) throw new Error("a node");
    a.network.setMembers([{ id: nodeId("z"), address: "a:4002" }]);
    a.network.send({ ...timeoutNow(a, a), to: nodeId("z") }, null);
    await world.run(100);
    expect(a.log[0]).toMatch(/a:4002 is node a, not z$/);
  });

  test("HTTP and TLS servers are told from nodes", async () => {
    for (const [answer, reason] of [
      [bytesOf("HTTP/1.1 400 Bad Request\r\n\r\n"), /^web:80 appears to be serving HTTP when it should be Raft$/],
      [new Uint8Array([0x15, 3, 3, 0, 2, 2, 70]), /^web:80 expects TLS: .*-cluster-key/],
    ] as const) {
      const world = new Loopback();
      world.pieceBytesMax = 3;
      const [a] = await nodesOf(world, "a");
      world.listen("web:80", (socket) => ({
        received: () => socket.send(answer.slice()),
        drained: () => {},
        closed: () => {},
      }));
      const result = watched(a?.network.call("web:80", "node-meta", {}, withTimeout) ?? Promise.reject());
      await world.run(100);
      expect(result.value).toEqual({
        type: "unsent",
        reason: expect.stringMatching(reason),
        fault: "other-protocol",
      });
    }
  });

  test("strangers get no answer, and are gone", async () => {
    const world = new Loopback();
    const [a] = await nodesOf(world, "a");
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
      const socket = world.peers().dial({ host: "a", port: 4002, timeoutMs: 1000, tls: null }, events);
      await world.run(100);
      expect(heard).toEqual({ bytes: 0, closed: 1 });
    }
    expect([a?.network.stats.inbound, a?.network.stats.refused]).toEqual([0, 4]);
  });

  test("who says nothing has ten seconds; and when there are too many, who has been silent longest goes", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    const silent = { opened: () => {}, received: () => {}, drained: () => {}, closed: () => {} };
    for (let nth = 0; nth < 600; nth++)
      world.peers().dial({ host: "b", port: 4002, timeoutMs: 1000, tls: null }, silent);
    a.network.send(timeoutNow(a, b), null);
    await world.run(100);
    expect([b.network.stats.inbound, b.messages.length]).toEqual([512, 1]);
    await world.run(10_000);
    expect(b.network.stats.inbound).toBe(1);
  });

  test("a message in another's name, and garbage, end the connection and nothing else", async () => {
    const world = new Loopback();
    const [a, b] = await nodesOf(world, "a", "b");
    if (a === undefined || b === undefined) throw new Error("two nodes");
    a.network.send({ ...timeoutNow(a, b), from: nodeId("z") }, null);
    await world.run(100);
    expect(b.messages).toEqual([]);
    a.network.send(timeoutNow(a, b), null);
    await world.run(100);
    expect(b.messages.length).toBe(1);
    world.pairs[0]?.dialler.send(new Uint8Array(100).fill(255));
    await world.run(100);
    expect([b.network.stats.malformed, b.network.stats.inbound]).toEqual([2, 0]);
    a.network.send(timeoutNow(a, b), null);
    await world.run(100);
    expect(b.messages.length).toBe(2);
  });
});

test("the same seed gives the same run", async () => {
  const run = async (): Promise<unknown> => {
    const world = new Loopback(7);
    world.pieceBytesMax = 100;
    const nodes = await nodesOf(world, "a", "b", "c");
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
            .then((result) => seen.push([world.nowMs, from.id, to.id, result.type]));
        }
      }
      if (world.prng.chance(1, 4)) world.pairs[world.prng.below(world.pairs.length)]?.cut();
      await world.run(7);
    }
    await world.run(5000);
    return [seen, nodes.map((node) => [node.messages, node.log, node.network.stats])];
  };
  const first = await run();
  expect(await run()).toEqual(first);
});
