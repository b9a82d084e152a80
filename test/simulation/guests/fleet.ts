import { present } from "../../../src/core/base/mod.ts";
import type { ClusterNode } from "../../../src/core/consensus/node/mod.ts";
import { adminToken, clusterKey } from "../../support/cluster-key.ts";
import type { Rng } from "../../support/rng.ts";
import { check } from "../edge/edge-checks.ts";
import { edgeNode } from "../edge/edge-options.ts";
import { watchNodes } from "../harness/node-watch.ts";
import type { HttpReply, HttpRequest } from "../harness/simulated-http.ts";
import { lan, SimulatedNetwork } from "../harness/simulated-network.ts";
import { SimulatedNode } from "../harness/simulated-node.ts";
import { SimulatedStore } from "../harness/simulated-store.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import { SlowLine } from "../harness/slow-line.ts";
import { textOf } from "../sql/cluster.ts";

export const transactionIdleMs = 3_000;
export const tokenFile = "hub.token";
/** With so little memory, a node's guests share the smallest budget. */
const hubFlags = ["-cluster-key=cluster.key", `-memory-max=${200 << 20}`, `-tx-idle-max=${transactionIdleMs}ms`];

export type Nodes = readonly [SimulatedNode, ...SimulatedNode[]];
type SavedToken = Readonly<Record<"name" | "secret", string>>;
type Extras = Partial<Pick<HttpRequest, "method" | "headers">>;

export const isSuccess = (reply: HttpReply): boolean =>
  reply.type === "answer" && reply.status < 300 && !textOf(reply).includes('"error"');

/** One or three voters, and two honest guests, of which one is behind a slow link. */
export class Fleet {
  readonly sim: Simulation;
  readonly network: SimulatedNetwork;
  readonly hubs: Nodes;
  readonly guests: Nodes;
  /** The guest behind the slow link. */
  readonly far: SimulatedNode;
  requests = 0;
  /** The nodes that have begun to fetch a snapshot, once for each time. */
  readonly fetchers: string[] = [];
  readonly #store: SimulatedStore;
  readonly #stopping = new Set<string>();
  waitMsMax = 300_000;
  /** How often the far guest has lost its connection, or has failed to copy the database. */
  farLosses = 0;
  readonly #machines = new Map<string, ClusterNode>();

  constructor(sim: Simulation, rng: Rng) {
    this.sim = sim;
    this.#store = new SimulatedStore(sim, { delayMs: 0, refusedChance: 0, lostChance: 0 });
    this.network = new SimulatedNetwork(sim, { ...lan, bufferBytes: 256 << 10, splitChance: 0.05 });
    const flags = [...hubFlags, `-http-threads=${rng.pick([0, 0, 2])}`];
    const joiners = rng.chance(0.8) ? ["n2", "n3"] : [];
    this.hubs = [this.#add("n1", flags), ...joiners.map((name) => this.#add(name, [...flags, "-join=n1:4002"]))];
    for (const hub of this.hubs) hub.disk.put("cluster.key", Buffer.from(clusterKey));
    const guest = (name: string): SimulatedNode =>
      this.#add(name, [
        `-hub=wss://${rng.pick(this.hubs).name}:4001`,
        `-hub-token=${tokenFile}`,
        "-http-addr=localhost:4001",
      ]);
    const near = guest("near");
    this.far = guest("far");
    this.guests = [near, this.far];
    const line = {
      bytesPerMs: rng.pick([32, 250]),
      latencyMs: rng.pick([20, 300]),
      bufferBytes: 65_536,
      pieceBytes: 16_384,
    };
    this.network.sites.set("far", { up: new SlowLine(line), down: new SlowLine(line), natIdleMs: 120_000 });
    watchNodes((node, _event, effects) => {
      const { name } = present(sim.running, "a node's machine runs in a thread");
      this.#machines.set(name, node);
      if (effects.some(({ type }) => type === "fetch-snapshot")) this.fetchers.push(name);
    });
  }

  machineOf({ name }: SimulatedNode): ClusterNode {
    return present(this.#machines.get(`${name}/main`), "the node has started");
  }

  get leader(): SimulatedNode {
    return this.hubs.find((hub) => hub.isUp && this.machineOf(hub).raftStatus.role === "leader") ?? this.hubs[0];
  }

  get term(): number {
    return Math.max(...this.hubs.map((hub) => this.machineOf(hub).raftStatus.hardState.term));
  }

  /** Content other than bytes is sent as JSON. Null sends no body. */
  send(node: SimulatedNode, target: string, content: object | null, extras: Extras = {}): Promise<HttpReply> {
    this.requests++;
    const body = new Uint8Array(content instanceof Uint8Array ? content : Buffer.from(JSON.stringify(content)));
    const headers = { ...(this.hubs.includes(node) && { authorization: `Bearer ${adminToken}` }), ...extras.headers };
    const usual = content === null ? ({ method: "GET" } as const) : ({ method: "POST", body } as const);
    return node.request({ ...usual, ...extras, target, headers, waitMsMax: this.waitMsMax });
  }

  /** Like `send`, for a request that must succeed. */
  async fetch(...request: Parameters<Fleet["send"]>): Promise<string> {
    const reply = await this.send(...request);
    const [{ name }, target] = request;
    check(isSuccess(reply), "a healthy hub serves every request", `${name}${target}: ${textOf(reply).slice(0, 300)}`);
    return textOf(reply);
  }

  /** Returns the first value of a query's result. */
  async value(node: SimulatedNode, sql: string, level = "none"): Promise<unknown> {
    return JSON.parse(await this.fetch(node, `/db/query?level=${level}`, [sql])).results[0].values[0][0];
  }

  async createToken(name: string, terms: object = {}): Promise<string> {
    const perms = ["replicate", "query", "execute"];
    return JSON.parse(await this.fetch(this.leader, `/tokens/${name}`, { perms, ...terms })).secret;
  }

  /** Creates a token, and saves its secret where the device looks for it. */
  async giveToken(device: SimulatedNode, name: string, terms: object = {}): Promise<void> {
    this.saveToken(device, { name, secret: await this.createToken(name, terms) });
  }

  saveToken({ disk }: SimulatedNode, token: SavedToken): void {
    disk.put(tokenFile, Buffer.from(JSON.stringify(token)));
    disk.setModified(tokenFile, this.sim.nowMs);
  }

  tokenOf({ disk }: SimulatedNode): SavedToken {
    return JSON.parse(Buffer.from(disk.bytes(tokenFile)).toString());
  }

  /** Sends the leader a request that must succeed. */
  atHub(target: string, content: object | null, method?: "DELETE" | "PATCH"): Promise<string> {
    return this.fetch(this.leader, target, content, method === undefined ? {} : { method });
  }

  async startHubs(): Promise<void> {
    for (const hub of this.hubs) {
      hub.start();
      await this.reachLeader([hub]);
    }
  }

  /** `choice` is empty for all databases, or `db=NAME`. */
  async backUp(choice: string): Promise<Uint8Array> {
    const reply = await this.send(this.leader, `/db/backup?${choice}`, null);
    check(reply.type === "answer" && reply.status === 200, "a healthy hub serves every request", "a backup");
    return reply.type === "answer" ? reply.body : new Uint8Array(0);
  }

  untilRefusing(device: SimulatedNode): Promise<void> {
    return this.until("a device refuses a token for another database", async () =>
      textOf(await this.send(device, "/db/query?level=none", ["SELECT 1"])).includes("for another database"),
    );
  }

  async until(property: string, holds: () => Promise<boolean>): Promise<void> {
    const { waitMsMax } = this;
    const endMs = this.sim.nowMs + waitMsMax;
    while (!(await holds())) {
      check(this.sim.nowMs < endMs, property, `not after ${waitMsMax} ms`);
      await this.sim.sleep(500);
    }
  }

  async reachLeader(nodes: readonly SimulatedNode[]): Promise<void> {
    for (const node of nodes)
      await this.until(`${node.name} reaches a leader`, async () =>
        isSuccess(await this.send(node, "/db/query?level=linearizable", ["SELECT 1"])),
      );
  }

  async stopCleanly(node: SimulatedNode): Promise<void> {
    this.#stopping.add(node.name);
    node.terminate();
    await this.until(`${node.name} stops`, async () => !node.isUp);
    this.#stopping.delete(node.name);
  }

  /** Runs each step again and again until `work` is done. */
  async during(work: () => Promise<void>, steps: readonly (() => Promise<void>)[]): Promise<void> {
    let isOver = false;
    const loops = steps.map(async (step) => {
      while (!isOver) await step();
    });
    await Promise.race([work(), ...loops]);
    isOver = true;
    await Promise.all(loops);
  }

  close(): void {
    watchNodes(null);
    for (const node of [...this.hubs, ...this.guests]) if (node.isUp) node.kill();
  }

  #add(name: string, flags: readonly string[]): SimulatedNode {
    const { sim } = this;
    const ignore = (): void => undefined;
    const node = new SimulatedNode(sim, this.network, this.#store, edgeNode(name), {
      ...{ stopped: ignore, changing: ignore, faulted: ignore, ended: ignore },
      ...{ written: ignore, synced: ignore, engineOutput: ignore },
      exited: (code, words) => {
        if (code !== 0 || !this.#stopping.has(name)) sim.fail(new Violation("no node stops", `${name}: ${words}`));
      },
      logged: (line) => {
        if (name === "far" && /no connection to the hub|no pages came/.test(line)) this.farLosses++;
        if (/call \S+ of node \S+ failed/.test(line)) sim.fail(new Violation("no call throws", `${name}: ${line}`));
      },
    });
    node.moreFlags = flags;
    return node;
  }
}
