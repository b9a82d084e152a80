/** A real cluster of child processes on this machine. Each node can be started, stopped, killed, paused and wiped. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "./free-port.ts";
import { pauseBetweenPolls } from "./polling.ts";
import { type RuntimeName, type ServerPorts, ServerProcess } from "./server-process.ts";

const agreementTimeoutMs = 60_000;
const pollMs = 25;

const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** A node's report about itself and its cluster. */
export interface NodeView {
  readonly state: string;
  readonly term: number;
  readonly commitIndex: number;
  readonly leader: string;
  readonly leaderAddress: string;
  readonly members: readonly { readonly id: string; readonly addr: string; readonly suffrage: string }[];
}

export interface MemberOptions {
  readonly id: string;
  readonly runtime: RuntimeName;
  /** Directory that contains the node's data directory. */
  readonly tempDir: string;
  /** Flags for every start. */
  readonly flags?: readonly string[];
  readonly ports?: ServerPorts;
  /** Program for the runtime `compiled`; by default `dist/quolite`. */
  readonly binary?: string | undefined;
  /** See `ServerOptions`. */
  readonly under?: readonly string[];
}

/** One node with its data directory and its ports, running or not. */
export class MemberProcess {
  readonly id: string;
  readonly runtime: RuntimeName;
  readonly dir: string;
  ports: ServerPorts;
  /** See `ServerOptions`. A change counts from the next start on. */
  checkout: string | undefined;
  readonly #flags: readonly string[];
  readonly #binary: string | undefined;
  readonly #under: readonly string[];
  #server: ServerProcess | null = null;
  #isPaused = false;

  private constructor({ id, runtime, tempDir, flags = [], binary, under = [] }: MemberOptions, ports: ServerPorts) {
    this.id = id;
    this.runtime = runtime;
    this.dir = join(tempDir, id);
    this.#flags = flags;
    this.#binary = binary;
    this.#under = under;
    this.ports = ports;
  }

  static async create(options: MemberOptions): Promise<MemberProcess> {
    return new MemberProcess(options, options.ports ?? { http: await freePort(), raft: await freePort() });
  }

  get url(): string {
    return `http://127.0.0.1:${this.ports.http}`;
  }

  get httpAddress(): string {
    return `localhost:${this.ports.http}`;
  }

  get raftAddress(): string {
    return `localhost:${this.ports.raft}`;
  }

  /** The node's process. Throws if it was never started. */
  get server(): ServerProcess {
    if (this.#server === null) throw new Error(`${this.id} was not started`);
    return this.#server;
  }

  /** Whether there is a process that is not paused. */
  get isUp(): boolean {
    return this.#server !== null && !this.#server.isOver && !this.#isPaused;
  }

  /** Starts the node without waiting. */
  async launch(flags: readonly string[] = []): Promise<ServerProcess> {
    const { runtime, checkout, dir, ports } = this;
    const under = this.#under;
    const all = ["-node-id", this.id, ...this.#flags, ...flags];
    const binary = this.#binary === undefined ? {} : { binary: this.#binary };
    this.#server = await ServerProcess.launch({ runtime, checkout, dir, ports, flags: all, under, ...binary });
    this.#isPaused = false;
    return this.#server;
  }

  /** Starts the node and waits until it knows a leader that answers. */
  async start(flags: readonly string[] = [], timeoutMs = 60_000): Promise<void> {
    const server = await this.launch(flags);
    try {
      await server.ready("/readyz", timeoutMs);
    } catch (error) {
      if (!server.isOver || !server.output.includes("address already in use")) throw error;
      // Another program had the port for a moment.
      await pause(1_000);
      await (await this.launch(flags)).ready("/readyz", timeoutMs);
    }
  }

  /** Stops the node in order and returns its exit code. */
  async stop(): Promise<number | null> {
    return this.server.end("SIGTERM");
  }

  async kill(): Promise<void> {
    await this.#server?.end("SIGKILL");
  }

  pause(): void {
    this.server.signal("SIGSTOP");
    this.#isPaused = true;
  }

  resume(): void {
    this.server.signal("SIGCONT");
    this.#isPaused = false;
  }

  /** Deletes the node's data. The node must not run. */
  wipe(): void {
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** Returns null if the node does not answer or its store is not open yet. */
  async view(timeoutMs = 20_000): Promise<NodeView | null> {
    try {
      const response = await fetch(`${this.url}/status`, { signal: AbortSignal.timeout(timeoutMs) });
      const { store } = JSON.parse(await response.text());
      if (store.raft === undefined) return null;
      const { state, term, commit_index: commitIndex } = store.raft;
      const { node_id: leader, addr: leaderAddress } = store.leader;
      return { state, term, commitIndex, leader, leaderAddress, members: store.nodes };
    } catch {
      return null;
    }
  }
}

export interface ClusterOptions {
  /** One runtime for each node. */
  readonly runtimes: readonly RuntimeName[];
  /** Directory that contains the data directories. */
  readonly tempDir: string;
  /** Flags for every start of every node. */
  readonly flags?: readonly string[];
  /** Program for all nodes with the runtime `compiled`. */
  readonly binary?: string | undefined;
  /** See `ServerOptions`. */
  readonly under?: readonly string[];
}

/** Nodes `n1`, `n2`, … that are to form one cluster. */
export class ClusterProcess {
  readonly nodes: MemberProcess[] = [];
  /** Directory that contains the data directories. */
  readonly tempDir: string;
  readonly #flags: readonly string[];
  readonly #binary: string | undefined;
  readonly #under: readonly string[];

  private constructor({ tempDir, flags = [], binary, under = [] }: ClusterOptions) {
    this.tempDir = tempDir;
    this.#flags = flags;
    this.#binary = binary;
    this.#under = under;
  }

  /** Creates nodes without starting them. */
  static async create(options: ClusterOptions): Promise<ClusterProcess> {
    const cluster = new ClusterProcess(options);
    for (const runtime of options.runtimes) await cluster.add(runtime);
    return cluster;
  }

  /** Starts a cluster. The first node founds it, and the others join at the same time. */
  static async form(options: ClusterOptions): Promise<ClusterProcess> {
    const cluster = await ClusterProcess.create(options);
    try {
      await cluster.formUp();
    } catch (error) {
      await cluster.end();
      throw error;
    }
    return cluster;
  }

  async formUp(): Promise<void> {
    const [first, ...others] = this.nodes;
    if (first === undefined) return;
    await first.start();
    await Promise.all(others.map((node) => node.start(["-join", first.raftAddress])));
  }

  /** Adds a node that does not run yet and is in no cluster. */
  async add(runtime: RuntimeName, flags: readonly string[] = []): Promise<MemberProcess> {
    const node = await MemberProcess.create({
      id: `n${this.nodes.length + 1}`,
      runtime,
      tempDir: this.tempDir,
      flags: [...this.#flags, ...flags],
      binary: this.#binary,
      under: this.#under,
    });
    this.nodes.push(node);
    return node;
  }

  get up(): readonly MemberProcess[] {
    return this.nodes.filter(({ isUp }) => isUp);
  }

  /** Returns the leader once all running nodes agree on it. Throws if they don't. `among` returns the nodes to ask. */
  async leader(among: () => readonly MemberProcess[] = () => this.up): Promise<MemberProcess> {
    const sinceMs = performance.now();
    let views: readonly (NodeView | null)[] = [];
    while (performance.now() < sinceMs + agreementTimeoutMs) {
      const asked = among();
      views = await Promise.all(asked.map((node) => node.view(2_000)));
      const name = views[0]?.leader ?? "";
      const index = asked.findIndex(({ id }) => id === name);
      const leader = asked[index];
      if (leader !== undefined && views[index]?.state === "Leader" && views.every((view) => view?.leader === name))
        return leader;
      await pauseBetweenPolls(sinceMs, pollMs);
    }
    throw new Error(`no leader that all agree about: ${JSON.stringify(views)}\n${this.output}`);
  }

  /** Returns a node by its number, beginning with 1. Throws if there is none. */
  node(number: number): MemberProcess {
    const node = this.nodes[number - 1];
    if (node === undefined) throw new Error(`there is no node n${number}`);
    return node;
  }

  /** Returns a running node that is not the leader. Throws if there is none. */
  async follower(): Promise<MemberProcess> {
    const [follower] = await this.followers();
    if (follower === undefined) throw new Error("there is no follower");
    return follower;
  }

  /** Returns the running nodes that are not the leader. */
  async followers(): Promise<readonly MemberProcess[]> {
    const leader = await this.leader();
    return this.up.filter((node) => node !== leader);
  }

  /** The last log lines of all nodes. */
  get output(): string {
    return this.nodes.map((node) => `--- ${node.id}\n${node.isUp ? node.server.output : "(down)"}`).join("\n");
  }

  /** Kills all running nodes. */
  async end(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
  }
}
