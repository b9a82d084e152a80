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
import { clusterKey } from "../../support/cluster-key.ts";
import { edgeNode } from "../edge/edge-options.ts";
import type { Coverage } from "../harness/coverage.ts";
import { watchServers } from "../harness/server-watch.ts";
import type { HttpReply, HttpRequest } from "../harness/simulated-http.ts";
import { lan, SimulatedNetwork } from "../harness/simulated-network.ts";
import { type NodeOptions, SimulatedNode } from "../harness/simulated-node.ts";
import { SimulatedStore } from "../harness/simulated-store.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import { Cluster, flagsFor, keyFile } from "./cluster.ts";
import type { Feature } from "./step.ts";
import "./without-tls.ts";

const quietMs = 30;

function optionsOf(name: string, features: readonly Feature[]): NodeOptions {
  const healthy = edgeNode(name);
  const sizes = {
    ...healthy.sizes,
    ...(features.includes("write lease") && { leaseAfterWrites: 1 }),
    ...(features.includes("long writes") && { longWrites: { yieldAfterMs: 0, pieceBytes: 8192 } }),
  };
  return { ...healthy, sizes, flags: [...healthy.flags, ...flagsFor(features)] };
}

export class SimulatedCluster extends Cluster<SimulatedNode> {
  readonly nodes: readonly [SimulatedNode, ...SimulatedNode[]];
  readonly coverage: Coverage;
  readonly sim: Simulation;
  readonly #servers = new Map<string, NodeServer>();
  #lastWriteMs = 0;

  constructor(sim: Simulation, features: readonly Feature[]) {
    super(features);
    this.sim = sim;
    this.coverage = sim.coverage;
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

  nameOf(node: SimulatedNode): string {
    return node.name;
  }

  override note(line: string): void {
    super.note(line);
    this.sim.line("client", line);
  }

  async start(node: SimulatedNode): Promise<void> {
    this.#servers.delete(`${node.name}/main`);
    node.start();
    while (!this.#servers.has(`${node.name}/main`)) await this.sim.sleep(20);
    await this.ready();
  }

  kill(node: SimulatedNode): void {
    node.kill();
  }

  sleep(delayMs: number): Promise<void> {
    return this.sim.sleep(delayMs);
  }

  /** Waits for the end of writes in the background, such as the sweeps of named databases, with which a transaction could conflict. */
  async quiet(): Promise<void> {
    do await this.sim.sleep(quietMs);
    while (this.sim.nowMs - this.#lastWriteMs < quietMs);
  }

  /** Runs an application on the main thread of a node, as if that were embedded in it. It stays there by waiting with the node's timers. */
  async withLibrary<T>(node: SimulatedNode, application: (db: Database, timers: Timers) => Promise<T>): Promise<T> {
    const { name, process } = node;
    const { ports } = present(process, "the node runs");
    const server = present(this.#servers.get(`${name}/main`), "the node has started");
    const embedded = { current: server, ended: server.ended, restarting: () => null, stop: () => server.stop() };
    const transport = new NodeTransport(embedded, () => {}, { ...ports, log: { log: () => {} } }, linearizable);
    const queue = new TransactionQueue(ports.timers, { openMax: 256, lockMsMax: 5000 });
    const db = new ClientDatabase(transport, queue, new HeldLeases(ports));
    const result = await new Promise<T>((resolve) => ports.timers.soon(() => resolve(application(db, ports.timers))));
    // This leaves the node's thread.
    await this.sim.sleep(0);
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

  protected exchange(node: SimulatedNode, request: HttpRequest): Promise<HttpReply> {
    return node.request(request);
  }
}
