import { connect } from "node:net";
import { describe, expect, test } from "vitest";
import { createHasher, nodeId } from "../../../src/core/base/mod.ts";
import { wireVersion } from "../../../src/core/peers/wire/hello.ts";
import {
  encodeHello,
  encodeHelloPayload,
  FrameReader,
  FrameWriter,
  frameBytesMax,
  type HeadValue,
  type Hello,
  preamble,
  unpackHead,
} from "../../../src/core/peers/wire/mod.ts";
import { eventually, later, numberOf, sharedCluster, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const hasher = await createHasher();

const frameOf = (head: HeadValue, tail: Uint8Array = new Uint8Array(0)): Uint8Array => {
  const writer = new FrameWriter(hasher);
  writer.write(head, tail);
  return Buffer.concat(writer.take());
};

const helloOf = (rest: Partial<Hello> = {}): Uint8Array =>
  frameOf(
    encodeHello({
      lane: "call",
      clusterId: null,
      from: { id: nodeId("n9"), address: "localhost:9" },
      to: null,
      ...rest,
    }),
    encodeHelloPayload(),
  );

interface Heard {
  readonly bytes: Buffer;
  readonly tookMs: number;
}

/** Sends bytes to a node's peer port, and reads until the node closes the connection, or until `isEnough`. */
function say(
  { ports }: MemberProcess,
  parts: readonly (string | Uint8Array)[],
  isEnough = (_: Buffer): boolean => false,
): Promise<Heard> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    const startedMs = performance.now();
    const socket = connect(ports.raft, "127.0.0.1", () => {
      for (const part of parts) socket.write(part);
    });
    const timer = setTimeout(() => socket.destroy(), 60_000);
    socket.on("data", (bytes: Buffer) => {
      chunks.push(bytes);
      if (isEnough(Buffer.concat(chunks))) socket.destroy();
    });
    socket.on("error", () => undefined);
    socket.on("close", () => {
      clearTimeout(timer);
      resolve({ bytes: Buffer.concat(chunks), tookMs: performance.now() - startedMs });
    });
  });
}

/** Returns the head of the first frame. */
function headOf(bytes: Buffer): unknown {
  const reader = new FrameReader(hasher, frameBytesMax);
  reader.feed(bytes);
  const frame = reader.next();
  const head = frame === null ? null : unpackHead(frame.head);
  return head?.ok === true ? head.value : null;
}

/** Returns the head of a node's reply to a hello. */
async function answerTo(node: MemberProcess, hello: Uint8Array): Promise<unknown> {
  return headOf((await say(node, [preamble, hello], (bytes) => headOf(bytes) !== null)).bytes);
}

const rng = (count: number): Uint8Array => {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count; at += 65_536) crypto.getRandomValues(bytes.subarray(at, at + 65_536));
  return bytes;
};

describe("the Raft port", () => {
  const shared = sharedCluster(["node", "bun", "bun"], longRaftTimeouts);

  test("the Raft port closes connections that send malformed data, and the cluster keeps accepting writes", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    await write(leader, "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)");
    let isOver = false;
    let written = 0;
    let slowestMs = 0;
    const writer = (async () => {
      while (!isOver) {
        const startedMs = performance.now();
        await write(cluster.nodes[written % 3] ?? leader, "INSERT INTO foo(name) VALUES('fiona')");
        slowestMs = Math.max(slowestMs, performance.now() - startedMs);
        written++;
        await later(5);
      }
    })();
    const strange: readonly (readonly [string, readonly (string | Uint8Array)[]])[] = [
      ["HTTP", ["GET /status HTTP/1.1\r\nHost: localhost\r\n\r\n"]],
      ["a TLS hello", [Uint8Array.of(0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3), rng(502)]],
      ["Go's Raft", [Uint8Array.of(1)]],
      ["garbage", [rng(100_000)]],
      ["much garbage", [rng(5_000_000)]],
      ["the preamble, then garbage", [preamble, rng(10_000)]],
      ["the preamble of another version", ["QUOLITE/2\r\n\r\n"]],
      ["an oversized hello", [preamble, frameOf(["x".repeat(100_000)])]],
      ["a hello that is none", [preamble, frameOf([])]],
      ["a frame that says 4 GB", [preamble, Uint8Array.of(255, 255, 255, 255, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)]],
      ["a frame after the hello that says 4 GB", [preamble, helloOf(), Buffer.alloc(16, 255)]],
      ["a damaged frame after the hello", [preamble, helloOf(), damaged()]],
      ["a call that is none", [preamble, helloOf(), frameOf([99, "nonsense", null])]],
      ["a message that is none", [preamble, helloOf({ lane: "raft" }), frameOf([1, 2, 3])]],
      ["a message with the name of another", [preamble, helloOf({ lane: "raft" }), frameOf(["n1", "n2", 1, 0, 0])]],
    ];
    // An incomplete handshake is closed after ten seconds.
    const slow = Promise.all([preamble.subarray(0, 5), preamble].map((start) => say(leader, [start])));
    for (const [name, parts] of strange) {
      const { bytes, tookMs } = await say(cluster.nodes[written % 3] ?? leader, parts);
      expect([name, bytes.toString("latin1").startsWith("HTTP")]).toEqual([name, false]);
      if (parts.length < 3) expect([name, bytes.length]).toEqual([name, 0]);
      // A refused node gets one second to read the reason.
      expect([name, tookMs < 8_000], String(tookMs)).toEqual([name, true]);
      await later(50);
    }
    for (const { bytes, tookMs } of await slow) {
      expect(bytes.length).toBe(0);
      expect(tookMs).toBeGreaterThan(9_000);
      expect(tookMs).toBeLessThan(30_000);
    }
    isOver = true;
    await writer;
    expect(written).toBeGreaterThan(10);
    expect(slowestMs).toBeLessThan(30_000);
    expect(await cluster.leader()).toBe(leader);
    expect(await numberOf(leader, "SELECT count(*) FROM foo", "?level=strong")).toBe(written);
  });

  test("the peer handshake rejects a wrong cluster ID, node ID or protocol version, and gives the reason", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const reasonFor = async (rest: Partial<Hello>): Promise<unknown> => {
      const heard = await answerTo(leader, helloOf(rest));
      return Array.isArray(heard) ? heard.slice(1, 3) : heard;
    };
    expect(await reasonFor({ clusterId: "0123456789abcdef" })).toEqual(["refused", "belongs to another cluster"]);
    expect(await reasonFor({ to: { id: nodeId("n7") } })).toEqual(["refused", `is node ${leader.id}, not n7`]);
    expect(await reasonFor({ to: { id: nodeId(leader.id), dataDirId: "0123456789abcdef" } })).toEqual([
      "refused",
      "has a different data directory than the member with its ID",
    ]);
    expect(await reasonFor({ lane: "raft" })).toEqual(["refused", "accepts only members of its cluster"]);
    const newer = frameOf([wireVersion + 1, "call", null, "n9", "localhost:9", null, null]);
    const version = await answerTo(leader, newer);
    expect(version).toEqual([
      wireVersion,
      "refused",
      `speaks version ${wireVersion} of the protocol, not ${wireVersion + 1}`,
    ]);
  });

  test("the Raft port limits its open connections, and a member can still connect at the limit", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const sockets = Array.from({ length: 700 }, () =>
      connect(leader.ports.raft, "127.0.0.1").on("error", () => undefined),
    );
    try {
      await eventually(() => expect(sockets.filter((socket) => socket.closed).length).toBeGreaterThan(180));
      const follower = await cluster.follower();
      // A new node gets a connection although unidentified clients hold all slots.
      await follower.stop();
      await follower.start();
      await write(follower, "INSERT INTO foo(name) VALUES('fiona')");
    } finally {
      for (const socket of sockets) socket.destroy();
    }
  });
});

function damaged(): Uint8Array {
  const frame = frameOf([1, "x".repeat(100)]);
  frame[40] = (frame[40] ?? 0) ^ 1;
  return frame;
}
