import { present } from "../../../src/core/base/mod.ts";
import type { Inspector } from "../checks/inspector.ts";
import { QueryHistory } from "../checks/query-history.ts";
import { RaftSafety } from "../checks/raft-safety.ts";
import { RowCopies } from "../checks/row-copies.ts";
import { watchNodes } from "../harness/node-watch.ts";
import { lan, SimulatedNetwork } from "../harness/simulated-network.ts";
import { SimulatedNode } from "../harness/simulated-node.ts";
import { SimulatedStore } from "../harness/simulated-store.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import { SlowLine } from "../harness/slow-line.ts";
import { type EdgeOptions, edgeNode } from "./edge-options.ts";

/** The device's NAT forgets a connection that is idle for this long. */
const natIdleMs = 120_000;
const waitMsMax = 900_000;
const deviceFlags = {
  voter: [],
  replica: ["-raft-non-voter"],
} as const;
/** What a node logs when it gives up a connection or a snapshot. The file of a load may rightly give way to a snapshot, which reuses its pages. */
const givingUp = /no sign of life|no hello|i\/o timeout| missed: /;

/** Hubs and one device, with the links between them. Raft's safety properties are checked at every step. */
export class EdgeCluster {
  readonly sim: Simulation;
  readonly options: EdgeOptions;
  readonly network: SimulatedNetwork;
  readonly safety: RaftSafety;
  readonly hubs: readonly SimulatedNode[];
  readonly device: SimulatedNode;
  /** The lines of all logs that say that something was given up. */
  readonly givenUp: string[] = [];
  /** Bytes of log after each node's last checkpoint. */
  readonly logBytes = new Map<string, number>();
  readonly checkpointIndexes = new Map<string, number>();
  requests = 0;
  #trustsDisks = true;
  readonly #lines: SlowLine[] = [];
  readonly #copies: RowCopies;

  constructor(sim: Simulation, { sqlite, hasher }: Inspector, options: EdgeOptions) {
    this.sim = sim;
    this.options = options;
    this.network = new SimulatedNetwork(sim, lan);
    this.#copies = new RowCopies(sqlite, sim, new QueryHistory(sqlite, []));
    this.safety = new RaftSafety(sim, hasher, this.#copies);
    const store = new SimulatedStore(sim, { delayMs: 0, refusedChance: 0, lostChance: 0 });
    this.hubs = Array.from({ length: options.hubs }, (_, at) => this.#addNode(`n${at + 1}`, store));
    this.device = this.#addNode("device", store);
    const join = "-join=n1:4002";
    for (const hub of this.hubs.slice(1)) hub.moreFlags = [join];
    this.device.moreFlags = [join, ...deviceFlags[options.device]];
    for (const { name } of options.isSpread ? this.nodes : [this.device]) {
      const site = { up: new SlowLine(options.up), down: new SlowLine(options.down), natIdleMs };
      this.#lines.push(site.up, site.down);
      this.network.sites.set(name, site);
    }
    const contactsMs = new Map<string, number | null>();
    watchNodes((node, event, effects) => {
      const name = present(sim.running, "a node's machine runs in a thread").name.replace("/main", "");
      this.safety.stepped(name, node, event, effects);
      this.logBytes.set(name, node.logBytes);
      this.checkpointIndexes.set(name, node.checkpointIndex);
      if (event.type === "peer-sending" && node.leaderContactMs !== contactsMs.get(name))
        sim.fail(new Violation("a partial message makes no data fresh", `on ${name}`));
      contactsMs.set(name, node.leaderContactMs);
    });
  }

  get nodes(): readonly SimulatedNode[] {
    return [...this.hubs, this.device];
  }

  get leader(): SimulatedNode {
    const leader = this.nodes.find(({ name }) => name === this.safety.leader);
    if (leader === undefined) throw new Violation("a slow link causes no election", "there is no leader");
    return leader;
  }

  /** The device, unless it leads. */
  get follower(): SimulatedNode {
    return present(
      this.nodes.findLast((node) => node !== this.leader),
      "there are two nodes",
    );
  }

  /** Bytes on all slow links so far. */
  get sentBytes(): number {
    return this.#lines.reduce((sum, line) => sum + line.sentBytes, 0);
  }

  /** Sends a request, which must succeed, and returns the response. */
  async post(
    node: SimulatedNode,
    target: string,
    content: readonly unknown[] | Uint8Array<ArrayBuffer>,
  ): Promise<string> {
    this.requests++;
    const isFile = content instanceof Uint8Array;
    const body = isFile ? content : new TextEncoder().encode(JSON.stringify(content));
    const headers = { "content-type": isFile ? "application/octet-stream" : "application/json" };
    const reply = await node.request({ method: "POST", target, headers, body, waitMsMax });
    const text = reply.type === "answer" ? new TextDecoder().decode(reply.body) : reply.type;
    if (reply.type === "answer" && reply.status < 300 && !text.includes('"error"')) return text;
    throw new Violation("requests succeed on a slow link", `${target} at ${node.name}: ${text.slice(0, 300)}`);
  }

  async write(sql: string): Promise<void> {
    await this.post(this.leader, "/db/execute", [sql]);
  }

  async until(property: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.sim.nowMs + waitMsMax;
    while (!(await holds())) {
      if (this.sim.nowMs > endMs) throw new Violation(property, `not after ${waitMsMax} ms`);
      await this.sim.sleep(100);
    }
  }

  /** Waits until there is a leader, and all running nodes have what is committed now. */
  converged(): Promise<void> {
    const { safety } = this;
    const { commitIndex } = safety;
    const hasAll = ({ name, isUp, hasOpened }: SimulatedNode): boolean =>
      !isUp || (hasOpened && safety.commitIndexOf(name) >= commitIndex);
    return this.until(
      "all nodes have everything that is committed",
      () => safety.leader !== null && this.nodes.every(hasAll),
    );
  }

  /** Stops checking Raft's properties, which assume that disks keep what they have synced. */
  distrustDisks(): void {
    watchNodes(null);
    this.#trustsDisks = false;
  }

  close(): void {
    watchNodes(null);
    for (const node of this.nodes) if (node.isUp) node.kill();
    this.#copies.close();
  }

  #addNode(name: string, store: SimulatedStore): SimulatedNode {
    const { sim, safety } = this;
    const node: SimulatedNode = new SimulatedNode(sim, this.network, store, edgeNode(name), {
      exited: (_code, words) => sim.fail(new Violation("a node stops only for a reason", `${name}: ${words}`)),
      stopped: () => undefined,
      changing: () => undefined,
      faulted: () => undefined,
      ended: () => safety.ended(name),
      written: (path, bytes, position) =>
        this.#trustsDisks &&
        safety.written(name, path, bytes, position, (from, length) => node.disk.part(path, from, length)),
      synced: (path) => this.#trustsDisks && safety.synced(name, path),
      engineOutput: (message) => this.#trustsDisks && safety.engineOutput(name, message),
      logged: (line) => {
        if (givingUp.test(line)) this.givenUp.push(`${name}: ${line}`);
      },
    });
    return node;
  }
}
