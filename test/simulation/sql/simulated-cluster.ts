import type { Database } from "../../../src/core/client/mod.ts";
import type { NodeSizes } from "../../../src/core/cluster/host/mod.ts";
import type { Timers } from "../../../src/core/ports/mod.ts";
import { clusterKey } from "../../support/cluster-key.ts";
import { edgeNode } from "../edge/edge-options.ts";
import type { Coverage } from "../harness/coverage.ts";
import { Embedded } from "../harness/embedded.ts";
import type { HttpReply, HttpRequest } from "../harness/simulated-http.ts";
import { lan, SimulatedNetwork } from "../harness/simulated-network.ts";
import { type NodeOptions, SimulatedNode } from "../harness/simulated-node.ts";
import { SimulatedStore } from "../harness/simulated-store.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import { Cluster, flagsFor, keyFile } from "./cluster.ts";
import type { Feature } from "./step.ts";
import "./without-tls.ts";

const quietMs = 30;

function optionsOf(name: string, features: readonly Feature[], ownSizes: Partial<NodeSizes>): NodeOptions {
  const healthy = edgeNode(name);
  const sizes = {
    ...healthy.sizes,
    ...(features.includes("write lease") && { leaseAfterWrites: 1 }),
    ...(features.includes("long writes") && { longWrites: { yieldAfterMs: 0, pieceBytes: 8192 } }),
    ...ownSizes,
  };
  return { ...healthy, sizes, flags: [...healthy.flags, ...flagsFor(features)] };
}

export class SimulatedCluster extends Cluster<SimulatedNode> {
  readonly nodes: readonly [SimulatedNode, ...SimulatedNode[]];
  readonly coverage: Coverage;
  readonly sim: Simulation;
  readonly network: SimulatedNetwork;
  readonly #embedded: Embedded;
  readonly #nodeNamed: (name: string, options: NodeOptions) => SimulatedNode;
  #lastWriteMs = 0;

  constructor(sim: Simulation, features: readonly Feature[], sizes: Partial<NodeSizes> = {}) {
    super(features);
    this.sim = sim;
    this.coverage = sim.coverage;
    this.#embedded = new Embedded(sim);
    this.network = new SimulatedNetwork(sim, lan);
    const store = new SimulatedStore(sim, { delayMs: 0, refusedChance: 0, lostChance: 0 });
    const ignore = () => undefined;
    this.#nodeNamed = (name, options) =>
      new SimulatedNode(sim, this.network, store, options, {
        ...{ stopped: ignore, changing: ignore, faulted: ignore, ended: ignore },
        ...{ synced: ignore, engineOutput: ignore },
        written: () => {
          this.#lastWriteMs = sim.nowMs;
        },
        exited: (_code, words) => sim.fail(new Violation("a node stops only for a reason", `${name}: ${words}`)),
      });
    const voter = (name: string) => this.#nodeNamed(name, optionsOf(name, features, sizes));
    this.nodes = [voter("n1"), ...(features.includes("followers") ? [voter("n2")] : [])];
    for (const node of this.nodes) node.disk.put(keyFile, Buffer.from(clusterKey));
    for (const node of this.nodes.slice(1)) node.moreFlags = ["-join=n1:4002"];
  }

  nameOf(node: SimulatedNode): string {
    return node.name;
  }

  override note(line: string): void {
    super.note(line);
    this.sim.line("client", line);
  }

  async start(node: SimulatedNode): Promise<void> {
    node.start();
    while (!this.#embedded.hasStarted(node)) await this.sim.sleep(20);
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

  withLibrary<T>(node: SimulatedNode, application: (db: Database, timers: Timers) => Promise<T>): Promise<T> {
    return this.#embedded.run(node, application);
  }

  /** Runs `work` while worker threads pause at each look at the clock, so that other things happen in the middle of their statements. */
  async withSlowThreads(pauseMs: number, work: () => Promise<unknown>): Promise<void> {
    const processes = this.nodes.flatMap(({ process }) => process ?? []);
    for (const process of processes) process.clockPauseMs = pauseMs;
    await work();
    for (const process of processes) process.clockPauseMs = 0;
  }

  close(): void {
    this.#embedded.close();
    for (const node of this.nodesAndGuest) if (node.isUp) node.kill();
  }

  protected async launchGuest(secret: string): Promise<SimulatedNode> {
    const guest = this.#nodeNamed("till", edgeNode("till"));
    guest.disk.put("hub.token", Buffer.from(secret));
    guest.moreFlags = [
      `-hub=wss://${this.nodes.at(-1)?.name}:4001`,
      "-hub-token=hub.token",
      "-http-addr=localhost:4001",
    ];
    await this.start(guest);
    return guest;
  }

  protected exchange(node: SimulatedNode, request: HttpRequest): Promise<HttpReply> {
    return node.request(request);
  }
}
