import { strict as assert } from "node:assert";
import { createHash } from "node:crypto";
import type { Peers, PeerTls } from "../../../src/core/ports/mod.ts";
import { connected, dial, type End, Gate, later, until } from "./peer-ends.ts";
import { probedInMs, showsTimers } from "./silence-probes.ts";
import type { Cases } from "./verdicts.ts";

const mebibyte = 1024 * 1024;

/** Bytes that differ from those at any distance of a power of two. */
const period = Uint8Array.from({ length: 251 * 256 }, (_, i) => (i * 7 + (i >> 8)) % 251);
const bytesOfPattern = new Uint8Array(Buffer.alloc(4 * mebibyte, period));

/** Returns a copy of the pattern. Computing it each time can take seconds, since Bun may not optimise a long loop. */
const pattern = (length: number, seed: number): Uint8Array<ArrayBuffer> =>
  bytesOfPattern.slice(seed % mebibyte, (seed % mebibyte) + length);

/** Sends all data back. Stops receiving while too much of it is unsent. */
function echo(end: End): void {
  end.take = (bytes) => {
    end.socket.send(bytes);
    if (end.socket.unsentBytes > mebibyte) end.socket.pause(true);
  };
  end.onDrained = () => end.socket.pause(false);
}

/** Returns the cases that apply to connections with and without TLS. */
export const streamCases = (peers: Peers, tls: PeerTls | null): Cases => ({
  "both ends of a peer connection send TCP keepalive probes after 15 s of inactivity": async () => {
    if (!showsTimers) return;
    const gate = await Gate.open(peers, tls);
    const [, accepted] = await connected(peers, gate, tls);
    const dialled = Number(accepted.socket.remoteAddress.split(":").at(-1));
    const isProbed = (from: number, to: number): boolean => (probedInMs(from, to) ?? Infinity) <= 15_000;
    await until(() => isProbed(gate.port, dialled) && isProbed(dialled, gate.port));
    gate.close();
  },
  "a peer connection echoes 100 MiB intact while both sides pause and resume": async () => {
    const gate = await Gate.open(peers, tls, "127.0.0.1", echo);
    const [end] = await connected(peers, gate, tls);
    const [sent, got] = [createHash("sha256"), createHash("sha256")];
    const total = 100 * mebibyte;
    let [pauses, nextPause] = [0, 10 * mebibyte];
    end.take = (bytes) => {
      got.update(bytes);
      if (end.receivedBytes < nextPause) return;
      nextPause += 10 * mebibyte;
      pauses++;
      end.socket.pause(true);
      setTimeout(() => end.socket.pause(false), 20);
    };
    let drained = (): void => undefined;
    end.onDrained = () => drained();
    for (let at = 0, size = 100_000; at < total; at += size) {
      size = Math.min((size * 17 + 11) % 500_000, total - at) || 1;
      const bytes = pattern(size, at);
      sent.update(bytes);
      end.socket.send(bytes);
      if (end.socket.unsentBytes > 2 * mebibyte) {
        await new Promise<void>((resolve) => {
          drained = resolve;
        });
        assert.equal(end.socket.unsentBytes, 0);
      }
    }
    await until(() => end.receivedBytes >= total || end.isClosed);
    assert.equal(end.receivedBytes, total);
    assert.equal(got.digest("hex"), sent.digest("hex"));
    assert.ok(pauses >= 9);
    gate.close();
  },
  "many small sends on a peer connection arrive in order, however they are chunked": async () => {
    const gate = await Gate.open(peers, tls);
    const [end, other] = await connected(peers, gate, tls);
    const parts = Array.from({ length: 20_000 }, (_, i) => `${i},`.repeat(1 + (i % 7)));
    for (const [i, part] of parts.entries()) {
      end.say(part);
      if (i % 1000 === 0) await later(0);
    }
    const all = parts.join("");
    await until(() => other.receivedBytes >= all.length);
    assert.ok(other.text === all);
    assert.ok(other.chunks.every((chunk) => Object.getPrototypeOf(chunk) === Uint8Array.prototype));
    gate.close();
  },
  "a peer connection reports its unsent bytes while the receiver is paused, and drains afterwards": async () => {
    const gate = await Gate.open(peers, tls);
    const [end, other] = await connected(peers, gate, tls);
    other.take = () => undefined;
    for (let round = 1; round <= 2; round++) {
      other.socket.pause(true);
      await later(50);
      const before = other.receivedBytes;
      // The system's own buffers may grow to 36 MB.
      for (let i = 0; i < 96; i++) end.socket.send(new Uint8Array(mebibyte));
      await later(300);
      assert.ok(other.receivedBytes - before < mebibyte, `received ${other.receivedBytes - before} while paused`);
      assert.ok(end.socket.unsentBytes > 40 * mebibyte, `unsent ${end.socket.unsentBytes}`);
      assert.equal(end.drains, round - 1);
      other.socket.pause(false);
      await until(() => other.receivedBytes === round * 96 * mebibyte);
      await until(() => end.drains === round);
      assert.equal(end.socket.unsentBytes, 0);
    }
    gate.close();
  },
  "pausing a peer connection from its receive callback stops further delivery": async () => {
    const gate = await Gate.open(peers, tls);
    const [end, other] = await connected(peers, gate, tls);
    other.take = () => other.socket.pause(true);
    for (let i = 0; i < 32; i++) end.socket.send(new Uint8Array(mebibyte));
    await until(() => other.receivedBytes > 0);
    await later(200);
    const stopped = other.receivedBytes;
    assert.ok(stopped < mebibyte, `${stopped}`);
    other.take = () => undefined;
    other.socket.pause(false);
    await until(() => other.receivedBytes === 32 * mebibyte);
    gate.close();
  },
  "a peer listener serves 300 concurrent connections": async () => {
    const gate = await Gate.open(peers, tls, "127.0.0.1", echo);
    const ends = Array.from({ length: 300 }, () => dial(peers, gate.port, tls, { timeoutMs: 100_000 }));
    for (const [i, end] of ends.entries()) {
      await until(() => end.opens > 0 || end.isClosed);
      assert.deepEqual(end.reasons, []);
      end.say(`number ${i}`);
    }
    for (const [i, end] of ends.entries()) {
      await until(() => end.receivedBytes >= `number ${i}`.length);
      assert.equal(end.text, `number ${i}`);
    }
    for (const end of ends) end.socket.close();
    await until(() => gate.ends.every((end) => end.isClosed) && ends.every((end) => end.isClosed));
    assert.equal(gate.ends.length, 300);
    gate.close();
  },
  "closing a peer connection notifies each side once, and no events follow": async () => {
    const gate = await Gate.open(peers, tls);
    for (const closing of [0, 1] as const) {
      const pair = await connected(peers, gate, tls);
      for (const end of pair) end.say("hello");
      await until(() => pair.every((end) => end.receivedBytes === 5));
      pair[closing].socket.close();
      assert.equal(pair[closing].reasons.length, 0, "not from within close");
      pair[closing].socket.close();
      pair[closing].say("ignored");
      await until(() => pair.every((end) => end.isClosed));
      for (const end of pair) end.say("ignored too");
      await later(30);
      for (const end of pair) {
        assert.deepEqual(end.reasons, [null]);
        assert.equal(end.late, 0);
        assert.equal(end.text, "hello");
        assert.equal(end.socket.unsentBytes, 0);
      }
    }
    gate.close();
  },
  "bytes sent on a peer connection arrive before its close event": async () => {
    const gate = await Gate.open(peers, tls);
    const [end, other] = await connected(peers, gate, tls);
    const bytes = pattern(3 * mebibyte, 5);
    end.socket.send(bytes.slice());
    await until(() => end.socket.unsentBytes === 0);
    end.socket.close();
    await other.reason();
    assert.deepEqual(other.reasons, [null]);
    assert.ok(Buffer.compare(Buffer.concat(other.chunks), bytes) === 0);
    gate.close();
  },
  "bytes sent before a peer connection opens are buffered, and delivered in order": async () => {
    const gate = await Gate.open(peers, tls);
    const end = dial(peers, gate.port, tls);
    end.say("one ");
    end.say("two ");
    assert.equal(end.socket.unsentBytes, 8);
    await until(() => end.opens > 0);
    end.say("three");
    const other = await gate.end(0);
    await until(() => other.receivedBytes === 13);
    assert.equal(other.text, "one two three");
    gate.close();
  },
  "closing a peer connection while it is being dialled emits one close event and no open event": async () => {
    const gate = await Gate.open(peers, tls);
    const end = dial(peers, gate.port, tls);
    end.socket.close();
    assert.equal(await end.reason(), null);
    const late = dial(peers, gate.port, tls);
    await until(() => gate.ends.length > 0 || late.opens > 0);
    late.socket.close();
    await late.reason();
    await later(50);
    assert.deepEqual([end.opens, end.late, end.reasons.length, late.reasons.length], [0, 0, 1, 1]);
    gate.close();
  },
  "a closed peer listener refuses new connections, and its existing connections keep working": async () => {
    const gate = await Gate.open(peers, tls);
    const [end, other] = await connected(peers, gate, tls);
    gate.listener.close();
    await later(20);
    const refused = dial(peers, gate.port, tls);
    assert.equal(await refused.reason(), `dial tcp 127.0.0.1:${gate.port}: connect: connection refused`);
    end.say("still");
    await until(() => other.receivedBytes === 5);
    other.say("here");
    await until(() => end.receivedBytes === 4);
    gate.close();
  },
  "each end of a peer connection reports the other's address": async () => {
    const gate = await Gate.open(peers, tls);
    const [end, other] = await connected(peers, gate, tls);
    assert.equal(end.socket.remoteAddress, `127.0.0.1:${gate.port}`);
    assert.match(other.socket.remoteAddress, /^127\.0\.0\.1:\d+$/);
    gate.close();
  },
});
