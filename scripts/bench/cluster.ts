/** The measured cluster, and a single node beside it. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { ClusterProcess, type MemberProcess } from "../../test/support/cluster-process.ts";
import type { Load } from "./load.ts";
import type { NamedLoad } from "./loads.ts";
import { Bench, type BenchContext, type Driven, measure, type Result } from "./node.ts";

/** The node that clients send their requests to. */
export type Place = "leader" | "follower";

export const placesWith = (nodes: number): readonly Place[] => (nodes === 1 ? ["leader"] : ["leader", "follower"]);

const agreementMs = 60_000;
const lookMs = 20;

/** Returns the bytes that the nodes have sent to each other since their start. */
export async function sentByAll(nodes: readonly MemberProcess[]): Promise<number> {
  const sent = nodes.map(async ({ url }) => Number(await (await fetch(`${url}/status?key=mux.num_bytes_tx`)).text()));
  return (await Promise.all(sent)).reduce((total, bytes) => total + bytes, 0);
}

/** Waits until a node has all that its leader had when the waiting began. */
export async function caughtUp({ id, url }: MemberProcess): Promise<void> {
  const endMs = performance.now() + agreementMs;
  while (performance.now() < endMs) {
    try {
      const response = await fetch(`${url}/readyz?sync&timeout=10s`);
      await response.arrayBuffer();
      if (response.ok) return;
    } catch {
      // The node does not listen yet.
    }
    await new Promise((resolve) => setTimeout(resolve, lookMs));
  }
  throw new Error(`${id} has not caught up within ${agreementMs / 1000} s`);
}

/** The running processes and their data. A process starts when a row first needs it. */
export class ClusterBench {
  readonly context: BenchContext;
  readonly nodes: number;
  #alone: Bench;
  readonly #aloneResults = new Map<string, Result>();
  #cluster: ClusterProcess | null = null;
  #home = "";
  #clusters = 0;
  readonly #prepared = new Set<string>();

  constructor(context: BenchContext, nodes: number) {
    this.context = context;
    this.nodes = nodes;
    this.#alone = new Bench(context);
  }

  async cluster(): Promise<ClusterProcess> {
    this.#cluster ??= await this.#form();
    return this.#cluster;
  }

  /** Returns an empty cluster. Ends everything that ran before, so that it takes no CPU time. */
  async freshCluster(): Promise<ClusterProcess> {
    await this.end();
    return this.cluster();
  }

  async #form(): Promise<ClusterProcess> {
    const { runtime, folder, flags, binary, under } = this.context;
    this.#home = join(folder, `cluster-${this.#clusters++}`);
    const runtimes = Array.from({ length: this.nodes }, () => runtime);
    return ClusterProcess.form({ runtimes, home: this.#home, flags, binary, under });
  }

  /** The single node. */
  get alone(): Bench {
    return this.#alone;
  }

  async member(place: Place): Promise<MemberProcess> {
    const cluster = await this.cluster();
    if (place === "leader") return cluster.leader();
    const [follower] = await cluster.followers();
    if (follower === undefined) throw new Error("the cluster has no follower");
    return follower;
  }

  /** Runs one load through one place, and compares it with the single node's result in this run. */
  async run({ name, run }: NamedLoad, place: Place): Promise<Result> {
    const alone = this.#aloneResults.get(name) ?? (await run(this.#alone, name));
    this.#aloneResults.set(name, alone);
    return { ...(await this.runBare({ name, run }, place)), oneNode: alone.value };
  }

  /** Runs one load through one place. */
  runBare({ name, run }: NamedLoad, place: Place): Promise<Result> {
    return run(this.nodes === 1 ? this.#alone : this.#through(place), place === "leader" ? name : `${name}-${place}`);
  }

  #through(place: Place): Driven {
    return {
      context: this.context,
      url: async () => (await this.member(place)).url,
      prepare: async (name, work) => {
        const { url } = await this.member(place);
        if (!this.#prepared.has(name)) {
          await work(url);
          await Promise.all((await this.cluster()).nodes.map(caughtUp));
        }
        this.#prepared.add(name);
        return url;
      },
      load: (name, load, perRequest) => this.#load(place, name, load, perRequest),
    };
  }

  async #load(place: Place, name: string, load: Omit<Load, "seconds">, perRequest = 1): Promise<Result> {
    const { nodes } = await this.cluster();
    const node = await this.member(place);
    const { folder, seconds } = this.context;
    const subject = {
      url: node.url,
      servers: nodes.map(({ server }) => server),
      folder,
      sentBytes: () => sentByAll(nodes),
    };
    const result = await measure(subject, name, { ...load, seconds }, perRequest);
    if ((await this.member(place)) === node) return result;
    return { ...result, note: [result.note, "another leader meanwhile"].filter(Boolean).join("; ") };
  }

  /** Ends everything that this bench started, and deletes the cluster's data. */
  async end(): Promise<void> {
    await Promise.all([this.#alone.end(), this.#cluster?.end()]);
    if (this.#cluster !== null) rmSync(this.#home, { recursive: true, force: true });
    this.#cluster = null;
    this.#alone = new Bench(this.context);
    this.#prepared.clear();
  }
}
