import { connect, createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { createHasher, nodeId } from "../../src/core/base/mod.ts";
import { encodeHello, FrameWriter, preamble } from "../../src/core/peers/wire/mod.ts";
import { openRoad, PeerProxies } from "../stress/nemesis/peer-proxy.ts";
import { freePort } from "../support/free-port.ts";
import { Rng } from "../support/rng.ts";

const hasher = await createHasher();

/** Returns the first bytes of a connection from `from`. */
function hello(from: string): Uint8Array {
  const writer = new FrameWriter(hasher);
  writer.write(encodeHello({ lane: "raft", clusterId: null, from: { id: nodeId(from), address: "a:1" }, to: null }));
  return Buffer.concat([preamble, ...writer.take()]);
}

/** Starts a server that replies to everything with "heard", and a proxy in front of it. */
async function harness() {
  const heard: Buffer[] = [];
  const target = await freePort();
  const port = await freePort();
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (bytes: Buffer) => {
      heard.push(bytes);
      socket.write("heard");
    });
  });
  await new Promise<void>((resolve) => server.listen(target, "127.0.0.1", resolve));
  const proxies = new PeerProxies(hasher, new Rng(1, "test"));
  await proxies.listen("n2", port, target);
  onTestFinished(() => {
    proxies.close();
    server.close();
  });
  const dial = (): Client => new Client(connect(port, "127.0.0.1"));
  return { proxies, dial, bytes: () => Buffer.concat(heard) };
}

class Client {
  readonly socket: Socket;
  output = "";
  isClosed = false;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on("data", (bytes: Buffer) => {
      this.output += bytes.toString();
    });
    socket.on("error", () => {});
    socket.on("close", () => {
      this.isClosed = true;
    });
  }
}

const blocked = { ...openRoad, isBlocked: true };
const soon = { interval: 5 };
const aWhile = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 60));

describe("the fault-injecting peer proxy", () => {
  test("the peer proxy forwards bytes unchanged, even when they arrive one at a time", async () => {
    const { dial, bytes } = await harness();
    const client = dial();
    const all = Buffer.concat([hello("n1"), Buffer.from("and more")]);
    for (const byte of all) client.socket.write(Uint8Array.of(byte));
    await expect.poll(() => bytes().equals(all), soon).toBe(true);
    await expect.poll(() => client.output, soon).toMatch(/^heard/);
  });

  test("the peer proxy identifies a partitioned node by its hello, and holds its bytes until the partition heals", async () => {
    const { proxies, dial, bytes } = await harness();
    proxies.setRoad("n1", "n2", blocked);
    const cut = dial();
    cut.socket.write(hello("n1"));
    const other = dial();
    other.socket.write(hello("n3"));
    await expect.poll(() => other.output, soon).toBe("heard");
    await aWhile();
    expect(bytes()).toEqual(Buffer.from(hello("n3")));
    proxies.heal(false);
    await expect.poll(() => cut.output, soon).toBe("heard");
  });

  test("a one-way partition in the peer proxy delivers requests but blocks responses", async () => {
    const { proxies, dial, bytes } = await harness();
    proxies.setRoad("n2", "n1", blocked);
    const client = dial();
    client.socket.write(hello("n1"));
    await expect.poll(() => bytes().length, soon).toBe(hello("n1").length);
    await aWhile();
    expect(client.output).toBe("");
    proxies.heal(true);
    await expect.poll(() => client.isClosed, soon).toBe(true);
  });

  test("the peer proxy can delay traffic and drop connections", async () => {
    const { proxies, dial } = await harness();
    proxies.setRoad("n1", "n2", { ...openRoad, delayMs: 80 });
    const slow = dial();
    const startedMs = performance.now();
    slow.socket.write(hello("n1"));
    await expect.poll(() => slow.output, soon).toBe("heard");
    expect(performance.now() - startedMs).toBeGreaterThan(75);
    proxies.setRoad("n1", "n2", { ...openRoad, breakChance: 1 });
    slow.socket.write("more");
    await expect.poll(() => slow.isClosed, soon).toBe(true);
  });
});
