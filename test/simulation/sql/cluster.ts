import { present } from "../../../src/core/base/mod.ts";
import {
  ClientDatabase,
  type Database,
  HeldLeases,
  linearizable,
  TransactionQueue,
} from "../../../src/core/client/mod.ts";
import { NodeTransport } from "../../../src/core/library/node-transport.ts";
import type { Timers } from "../../../src/core/ports/mod.ts";
import type { NodeServer } from "../../../src/core/server/mod.ts";
import { adminToken, clusterKey } from "../../support/cluster-key.ts";
import type { Rng } from "../../support/rng.ts";
import { edgeNode } from "../edge/edge-options.ts";
import { watchServers } from "../harness/server-watch.ts";
import type { HttpReply, HttpRequest } from "../harness/simulated-http.ts";
import { lan, SimulatedNetwork } from "../harness/simulated-network.ts";
import { type NodeOptions, SimulatedNode } from "../harness/simulated-node.ts";
import { SimulatedStore } from "../harness/simulated-store.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import type { Feature } from "./step.ts";
import "./without-tls.ts";

const quietMs = 30;
const keyFile = "cluster.key";
const featureFlags: Partial<Record<Feature, readonly string[]>> = {
  // With a time limit, statements look at the clock, where their threads can pause.
  "parallel transactions": ["-tx-parallel", "-db-timeout=1m"],
  "foreign keys": ["-fk"],
  "table rules": [`-cluster-key=${keyFile}`],
  maintenance: ["-auto-vacuum-int=24h"],
  "serving threads": ["-http-threads=2"],
  "little memory": [`-memory-max=${200 * 1024 * 1024}`],
  "frequent checkpoints": ["-raft-snap=10", "-raft-snap-int=50ms"],
};

export const flagsFor = (features: readonly Feature[]): string[] => [
  ...["-tx-idle-max=1h", "-tx-age-max=1h", "-write-queue-timeout=2ms"],
  ...features.flatMap((feature) => featureFlags[feature] ?? []),
];

function optionsOf(name: string, features: readonly Feature[]): NodeOptions {
  const healthy = edgeNode(name);
  const sizes = {
    ...healthy.sizes,
    ...(features.includes("write lease") && { leaseAfterWrites: 1 }),
    ...(features.includes("long writes") && { longWrites: { yieldAfterMs: 0, pieceBytes: 8192 } }),
  };
  return { ...healthy, sizes, flags: [...healthy.flags, ...flagsFor(features)] };
}

/** A body that is not bytes is sent as JSON. */
export type Call = Partial<Omit<HttpRequest, "target" | "body">> & { readonly body?: unknown };

export const textOf = (reply: HttpReply): string =>
  reply.type === "refused" ? "" : Buffer.from(reply.body).toString();

/** One or two healthy voters. Nothing goes wrong here unless a step asks for it, so every request has a known outcome. */
export class Cluster {
  readonly nodes: readonly [SimulatedNode, ...SimulatedNode[]];
  /** What clients and the operator have done, in order. */
  readonly script: string[] = [];
  readonly #sim: Simulation;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #servers = new Map<string, NodeServer>();
  #lastWriteMs = 0;

  constructor(sim: Simulation, features: readonly Feature[]) {
    this.#sim = sim;
    this.#headers = features.includes("table rules") ? { authorization: `Bearer ${adminToken}` } : {};
    const network = new SimulatedNetwork(sim, lan);
    const store = new SimulatedStore(sim, { delayMs: 0, refusedChance: 0, lostChance: 0 });
    const ignore = () => undefined;
    const nodeNamed = (name: string) =>
      new SimulatedNode(sim, network, store, optionsOf(name, features), {
        ...{ stopped: ignore, changing: ignore, faulted: ignore, ended: ignore },
        ...{ synced: ignore, engineOutput: ignore },
        written: () => {
          this.#lastWriteMs = sim.nowMs;
        },
        exited: (_code, words) => sim.fail(new Violation("a node stops only for a reason", `${name}: ${words}`)),
      });
    this.nodes = [nodeNamed("n1"), ...(features.includes("followers") ? [nodeNamed("n2")] : [])];
    for (const node of this.nodes) node.disk.put(keyFile, Buffer.from(clusterKey));
    for (const node of this.nodes.slice(1)) node.moreFlags = ["-join=n1:4002"];
    watchServers((server) => this.#servers.set(present(sim.running, "a node starts in a thread").name, server));
  }

  note(line: string): void {
    this.script.push(line);
    this.#sim.line("client", line);
  }

  async start(node: SimulatedNode): Promise<void> {
    this.#servers.delete(`${node.name}/main`);
    node.start();
    while (!this.#servers.has(`${node.name}/main`)) await this.#sim.sleep(20);
    await this.ready();
  }

  /** Waits until every running node reaches a leader. */
  async ready(): Promise<void> {
    for (const node of this.nodes.filter(({ isUp }) => isUp)) {
      const ask = () => this.#request(node, "/db/query?level=strong", { body: ["SELECT 1"] });
      while (!textOf(await ask()).includes('"values"')) await this.#sim.sleep(100);
    }
  }

  /** Waits for the end of writes in the background, such as the sweeps of named databases, with which a transaction could conflict. */
  async quiet(): Promise<void> {
    do await this.#sim.sleep(quietMs);
    while (this.#sim.nowMs - this.#lastWriteMs < quietMs);
  }

  send(node: SimulatedNode, target: string, call: Call = {}): Promise<HttpReply> {
    const { method = "POST", body, headers } = call;
    const shown = body instanceof Uint8Array ? `(${body.length} bytes)` : JSON.stringify(body);
    this.note([method, node.name + target, JSON.stringify(headers), shown].filter(Boolean).join(" "));
    return this.#request(node, target, call);
  }

  /** Sends a request to any node, and returns the body of the response, whose status must be a success. */
  async fetch(rng: Rng, target: string, call: Call = {}): Promise<Buffer<ArrayBuffer>> {
    const reply = await this.send(rng.pick(this.nodes), target, call);
    if (reply.type === "answer" && reply.status < 300) return Buffer.from(reply.body);
    throw new Violation("a healthy cluster serves every request", `${target}: ${reply.type} ${textOf(reply)}`);
  }

  async json<Body>(rng: Rng, target: string, call: Call = {}): Promise<Body> {
    return JSON.parse(`${await this.fetch(rng, target, call)}`);
  }

  /** Runs an application on the main thread of a node, as if that were embedded in it. It stays there by waiting with the node's timers. */
  async embedded<T>(node: SimulatedNode, application: (db: Database, timers: Timers) => Promise<T>): Promise<T> {
    const { name, process } = node;
    const { ports } = present(process, "the node runs");
    const server = present(this.#servers.get(`${name}/main`), "the node has started");
    const embedded = { current: server, ended: server.ended, restarting: () => null, stop: () => server.stop() };
    const transport = new NodeTransport(embedded, () => {}, { ...ports, log: { log: () => {} } }, linearizable);
    const queue = new TransactionQueue(ports.timers, { openMax: 256, lockMsMax: 5000 });
    const db = new ClientDatabase(transport, queue, new HeldLeases(ports));
    const result = await new Promise<T>((resolve) => ports.timers.soon(() => resolve(application(db, ports.timers))));
    // This leaves the node's thread.
    await this.#sim.sleep(0);
    return result;
  }

  /** Runs `work` while worker threads pause at each look at the clock, so that other things happen in the middle of their statements. */
  async withSlowThreads(pauseMs: number, work: () => Promise<unknown>): Promise<void> {
    const processes = this.nodes.flatMap(({ process }) => process ?? []);
    for (const process of processes) process.clockPauseMs = pauseMs;
    await work();
    for (const process of processes) process.clockPauseMs = 0;
  }

  close(): void {
    watchServers(null);
    for (const node of this.nodes) if (node.isUp) node.kill();
  }

  #request(node: SimulatedNode, target: string, { body, headers, ...rest }: Call): Promise<HttpReply> {
    const bytes = new Uint8Array(body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body) ?? ""));
    const defaults = { method: "POST", waitMsMax: 60_000, ...(body !== undefined && { body: bytes }) } as const;
    return node.request({ ...defaults, ...rest, target, headers: { ...this.#headers, ...headers } });
  }
}
