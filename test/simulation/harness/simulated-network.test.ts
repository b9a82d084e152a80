import { expect, test } from "vitest";
import type { PeerSocket, PeerSocketEvents } from "../../../src/core/ports/mod.ts";
import { type LinkTempo, SimulatedNetwork } from "./simulated-network.ts";
import { Simulation } from "./simulation.ts";
import { Thread } from "./thread.ts";
import { Trace } from "./trace.ts";

const tempo: LinkTempo = { delayMs: 5, bytesPerMs: 1000, bufferBytes: 4096, givesUpMs: 3_000, splitChance: 0.3 };

/** Two machines with a process each. `n2` listens on 4002 and keeps what it receives. */
class Pair {
  readonly sim = new Simulation(1, new Trace());
  readonly network: SimulatedNetwork;
  readonly places: readonly { readonly host: string; readonly main: Thread }[];
  readonly accepted: { readonly socket: PeerSocket; readonly heard: string[]; text(): string }[] = [];

  constructor() {
    this.network = new SimulatedNetwork(this.sim, tempo);
    this.places = ["n1", "n2"].map((host) => {
      this.network.addHost(host);
      return { host, main: new Thread(this.sim, `${host}/main`, (error) => this.sim.fail(error)) };
    });
  }

  peers(number: 0 | 1) {
    const place = this.places[number];
    if (place === undefined) throw new Error("two places");
    return this.network.peersOf(place);
  }

  listen(): void {
    const accept = (socket: PeerSocket): PeerSocketEvents => {
      const { heard, events } = listener();
      this.accepted.push({ socket, heard, text: () => heard.join("") });
      return events;
    };
    void this.peers(1).listen({ host: "n2", port: 4002, tls: null }, accept, () => {});
  }

  dial(host = "n2", port = 4002, timeoutMs = 1_000) {
    const { heard, events } = listener();
    const socket = this.peers(0).dial({ host, port, timeoutMs, tls: null }, events);
    return { socket, heard, text: () => heard.join("") };
  }

  pass(ms: number): Promise<boolean> {
    return this.sim.run(() => false, this.sim.nowMs + ms);
  }
}

function listener() {
  const heard: string[] = [];
  const events = {
    opened: () => void heard.push("<opened>"),
    received: (bytes: Uint8Array) => void heard.push(new TextDecoder().decode(bytes)),
    drained: () => void heard.push("<drained>"),
    closed: (reason: string | null) => void heard.push(`<closed ${reason}>`),
  };
  return { heard, events };
}

const bytes = (text: string): Uint8Array<ArrayBuffer> => new Uint8Array(new TextEncoder().encode(text));

async function connected(pair: Pair) {
  pair.listen();
  await pair.pass(1);
  const dialled = pair.dial();
  await pair.pass(30);
  const [accepted] = pair.accepted;
  if (accepted === undefined) throw new Error("nobody has accepted");
  return { dialled, accepted };
}

test("the simulated network delivers bytes in order in both directions", async () => {
  const pair = new Pair();
  const { dialled, accepted } = await connected(pair);
  for (let number = 0; number < 50; number++) dialled.socket.send(bytes(`${number},`));
  accepted.socket.send(bytes("hello"));
  await pair.pass(500);
  expect(accepted.text()).toBe(Array.from({ length: 50 }, (_, number) => `${number},`).join(""));
  expect(dialled.text()).toBe("<opened>hello");
  dialled.socket.close();
  await pair.pass(100);
  expect(accepted.heard.at(-1)).toBe("<closed null>");
  expect(dialled.heard.at(-1)).toBe("<closed null>");
});

test("a simulated dial fails for a closed port, an unknown host and a blocked link", async () => {
  const pair = new Pair();
  const refused = pair.dial();
  const unknown = pair.dial("n9");
  await pair.pass(100);
  expect(refused.text()).toBe("<closed dial tcp n2:4002: connect: connection refused>");
  expect(unknown.text()).toBe("<closed dial tcp: lookup n9: no such host>");
  pair.network.block("n2", "n1");
  const silent = pair.dial();
  await pair.pass(900);
  expect(silent.text()).toBe("");
  await pair.pass(200);
  expect(silent.text()).toBe("<closed dial tcp n2:4002: i/o timeout>");
});

test("the simulated network delivers held bytes once a blocked link heals", async () => {
  const pair = new Pair();
  const { dialled, accepted } = await connected(pair);
  pair.network.block("n1", "n2");
  for (const text of ["a", "b", "c"]) dialled.socket.send(bytes(text));
  await pair.pass(1_000);
  expect(accepted.text()).toBe("");
  pair.network.heal();
  dialled.socket.send(bytes("d"));
  await pair.pass(1_500);
  expect(accepted.text()).toBe("abcd");
});

test("a simulated connection on a blocked link times out for the sender, without notifying the receiver", async () => {
  const pair = new Pair();
  const { dialled, accepted } = await connected(pair);
  pair.network.block("n1", "n2");
  dialled.socket.send(bytes("a"));
  await pair.pass(4_000);
  expect(dialled.heard.at(-1)).toBe("<closed read: connection timed out>");
  expect(accepted.text()).toBe("");
});

test("a paused receiver applies backpressure to the sender in the simulated network", async () => {
  const pair = new Pair();
  const { dialled, accepted } = await connected(pair);
  accepted.socket.pause(true);
  for (let piece = 0; piece < 10; piece++) dialled.socket.send(bytes("x".repeat(1_000)));
  await pair.pass(1_000);
  expect(dialled.socket.unsentBytes).toBe(10_000 - tempo.bufferBytes);
  expect(accepted.text()).toBe("");
  accepted.socket.pause(false);
  await pair.pass(1_000);
  expect(dialled.socket.unsentBytes).toBe(0);
  expect(dialled.text()).toBe("<opened><drained>");
  expect(accepted.text()).toHaveLength(10_000);
});

test("a simulated host without power stays silent, and resets its old connections when it is back", async () => {
  const pair = new Pair();
  const { dialled } = await connected(pair);
  const [, second] = pair.places;
  if (second === undefined) throw new Error("two places");
  const end = (losesPower: boolean): void => {
    if (losesPower) pair.network.darken("n2");
    second.main.end();
    pair.network.ended(second, losesPower);
  };
  end(true);
  dialled.socket.send(bytes("a"));
  const waiting = pair.dial();
  await pair.pass(900);
  expect(dialled.text()).toBe("<opened>");
  expect(waiting.text()).toBe("");
  pair.network.lighten("n2");
  await pair.pass(100);
  expect(dialled.heard.at(-1)).toBe("<closed read: connection reset by peer>");
});

test("cutting a simulated connection resets both ends, and delivers at most a prefix of the bytes in flight", async () => {
  const pair = new Pair();
  const { dialled, accepted } = await connected(pair);
  dialled.socket.send(bytes("0123456789"));
  expect(pair.network.cutOne()).toBe(true);
  await pair.pass(500);
  expect(dialled.heard.at(-1)).toBe("<closed read: connection reset by peer>");
  expect(accepted.heard.at(-1)).toBe("<closed read: connection reset by peer>");
  expect("0123456789".startsWith(accepted.text().replace(/<.*/, ""))).toBe(true);
});

test("a simulated guest reaches a hub with backpressure, until the hub's server closes", async () => {
  const { network, places, sim } = new Pair();
  const [device, hub] = places;
  if (device === undefined || hub === undefined) throw new Error("two places");
  const accepted = listener();
  const dialled = listener();
  const close = network.listenForGuests(hub, 4001, () => accepted.events);
  const options = { url: "wss://n2:4001/prefix", authorities: null, timeoutMs: 1_000 };
  network
    .dialHubOf(device)(options, dialled.events)
    .send(bytes("x".repeat(10_000)));
  await sim.run(() => false, 200);
  close();
  await sim.run(() => false, 400);
  expect(accepted.heard.join("")).toBe(`${"x".repeat(10_000)}<closed null>`);
  expect(dialled.heard).toEqual(["<opened>", "<drained>", "<closed null>"]);
});
