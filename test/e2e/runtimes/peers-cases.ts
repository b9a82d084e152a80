import { strict as assert } from "node:assert";
import { spawn } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import type { Peers } from "../../../src/core/ports/mod.ts";
import { commandFor } from "../../support/server-process.ts";
import { connected, dial, Gate, later, until } from "./peer-ends.ts";
import { streamCases } from "./peers-stream-cases.ts";
import { hasIpv6 } from "./system-addresses.ts";
import type { Cases } from "./verdicts.ts";

/** Opens a socket without the port. */
async function plainly(port: number): Promise<Socket> {
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => undefined);
  await new Promise<void>((resolve) => socket.once("connect", resolve));
  return socket;
}

export const peersCases = (peers: Peers): Cases => ({
  ...streamCases(peers, null),
  'dialling a peer port that has no listener reports "connection refused"': async () => {
    const end = dial(peers, 1, null);
    assert.equal(await end.reason(), "dial tcp 127.0.0.1:1: connect: connection refused");
    assert.deepEqual([end.opens, end.late, end.fault], [0, 0, "no-listener"]);
    const overIpv6 = (await dial(peers, 1, null, { host: "[::1]" }).reason()) ?? "";
    assert.match(overIpv6, hasIpv6 ? /^dial tcp \[::1\]:1: connect: connection refused$/ : /^dial tcp \[::1\]:1: /);
    const byName = dial(peers, 1, null, { host: "localhost" });
    assert.equal(await byName.reason(), "dial tcp 127.0.0.1:1: connect: connection refused");
  },
  "dialling an unknown host or an invalid port fails with the reason": async () => {
    const end = dial(peers, 4002, null, { host: "nohost.invalid" });
    // The machine may have no reachable name server.
    const why = /lookup nohost\.invalid: (?:no such host|server misbehaving)$/;
    assert.match((await end.reason()) ?? "", why);
    assert.match((await dial(peers, 70_000, null).reason()) ?? "", /^dial tcp 127\.0\.0\.1:70000: /);
    await assert.rejects(peers.resolve("nohost.invalid"), { message: why });
  },
  "peers.resolve looks up a host name, and returns an IP address unchanged": async () => {
    assert.equal((await peers.resolve("localhost"))[0], "127.0.0.1");
    assert.deepEqual(await peers.resolve("10.1.2.3"), ["10.1.2.3"]);
    assert.deepEqual(await peers.resolve("[fe80::1]"), ["fe80::1"]);
  },
  "dialling an unresponsive peer times out without leaking sockets": async () => {
    const [program = "", ...args] = commandFor("node", "test/e2e/runtimes/deaf-listener.ts");
    const listener = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
    try {
      const port = await new Promise<number>((resolve) => {
        listener.stdout.once("data", (bytes: Buffer) => resolve(Number(bytes.toString())));
      });
      const startMs = performance.now();
      const ends = Array.from({ length: 6 }, () => dial(peers, port, null, { timeoutMs: 400 }));
      await until(() => ends.some((end) => end.isClosed));
      assert.ok(performance.now() - startMs > 395);
      const waiting = ends.filter((end) => end.isClosed);
      for (const { reasons } of waiting) assert.deepEqual(reasons, [`dial tcp 127.0.0.1:${port}: i/o timeout`]);
      // Nodes repeatedly dial a member that has vanished.
      const openFiles = (): number => (existsSync("/proc/self/fd") ? readdirSync("/proc/self/fd").length : 0);
      const before = openFiles();
      for (let i = 0; i < 20; i++) await dial(peers, port, null, { timeoutMs: 20 }).reason();
      await until(() => openFiles() < before + 5);
    } finally {
      listener.kill("SIGKILL");
    }
  },
  'listening for peers on a port that is in use fails with "address already in use"': async () => {
    const gate = await Gate.open(peers, null);
    const again = peers.listen({ host: "127.0.0.1", port: gate.port, tls: null }, () => assert.fail(), assert.fail);
    await assert.rejects(again, { message: `listen tcp 127.0.0.1:${gate.port}: bind: address already in use` });
    gate.close();
  },
  "a peer listener on an empty host, 0.0.0.0 or [::] accepts IPv4 connections": async () => {
    for (const host of ["", "0.0.0.0", "[::]"]) {
      const gate = await Gate.open(peers, null, host);
      for (const to of ["127.0.0.1", "localhost"]) {
        const end = dial(peers, gate.port, null, { host: to });
        await until(() => end.opens > 0 || end.isClosed);
        assert.deepEqual(end.reasons, []);
      }
      assert.match((await gate.end(1)).socket.remoteAddress, /^127\.0\.0\.1:\d+$/);
      gate.close();
    }
  },
  "a peer connection delivers its last bytes and closes cleanly when the remote side half-closes": async () => {
    const gate = await Gate.open(peers, null);
    const socket = await plainly(gate.port);
    const end = await gate.end(0);
    socket.end("last words");
    assert.equal(await end.reason(), null);
    assert.equal(end.text, "last words");
    gate.close();
  },
  'a peer connection reports "connection reset by peer" after a TCP reset': async () => {
    const gate = await Gate.open(peers, null);
    const socket = await plainly(gate.port);
    const end = await gate.end(0);
    socket.resetAndDestroy();
    const remote = end.socket.remoteAddress;
    assert.equal(await end.reason(), `read tcp 127.0.0.1:${gate.port}->${remote}: read: connection reset by peer`);
    gate.close();
  },
  "a peer connection that is reset with unsent data closes once, and drops its send buffer": async () => {
    let accepted: Socket | null = null;
    const server = createServer((socket) => {
      accepted = socket.pause().on("error", () => undefined);
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = server.address();
    const end = dial(peers, typeof address === "object" && address !== null ? address.port : 0, null);
    await until(() => end.opens > 0 && accepted !== null);
    // More than the system's own buffers take.
    for (let i = 0; i < 64; i++) end.socket.send(new Uint8Array(1024 * 1024));
    await later(50);
    (accepted as Socket | null)?.resetAndDestroy();
    assert.match((await end.reason()) ?? "", /connection reset by peer$|broken pipe$/);
    assert.deepEqual([end.reasons.length, end.drains, end.socket.unsentBytes], [1, 0, 0]);
    server.close();
  },
  "peer connections disable Nagle's algorithm, so that small sends are not delayed": async () => {
    // Each message and each reply is two sends. With Nagle's algorithm, the second waits about 40 ms for an acknowledgement.
    const gate = await Gate.open(peers, null, "127.0.0.1", (end) => {
      end.take = () => {
        if (end.receivedBytes % 2 === 1) return;
        end.say("x");
        setTimeout(() => end.say("y"));
      };
    });
    const [end] = await connected(peers, gate, null);
    const roundsMs: number[] = [];
    for (let i = 1; i <= 41; i++) {
      const startMs = performance.now();
      end.say("x");
      await later(0);
      end.say("y");
      await until(() => end.receivedBytes === 2 * i);
      roundsMs.push(performance.now() - startMs);
    }
    // The system acknowledges at once in the beginning. Later one quick round is enough, since a busy machine has slow ones.
    const quickestMs = Math.min(...roundsMs.slice(10));
    assert.ok(quickestMs < 30, `${quickestMs} ms`);
    gate.close();
  },
});
