import type { Database } from "../../../src/core/client/mod.ts";
import { adminToken } from "../../support/cluster-key.ts";
import type { Rng } from "../../support/rng.ts";
import type { Coverage } from "../harness/coverage.ts";
import type { HttpReply, HttpRequest } from "../harness/simulated-http.ts";
import { Violation } from "../harness/simulation.ts";
import type { Feature } from "./step.ts";

export const keyFile = "cluster.key";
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

/** A body that is not bytes is sent as JSON. */
export type Call = Partial<Omit<HttpRequest, "target" | "body">> & { readonly body?: unknown };

export const textOf = (reply: HttpReply): string =>
  reply.type === "refused" ? "" : Buffer.from(reply.body).toString();

interface ClusterNode {
  readonly isUp: boolean;
}

/** One or two healthy voters, simulated or real. Nothing goes wrong unless a step asks for it, so every request has a known outcome. */
export abstract class Cluster<Node extends ClusterNode = ClusterNode> {
  abstract readonly nodes: readonly [Node, ...Node[]];
  abstract readonly coverage: Coverage;
  /** What clients and the operator have done, in order. */
  readonly script: string[] = [];
  /** The administrator's token, if the nodes need one. */
  protected readonly token: string | undefined;
  #guest: Node | null = null;

  constructor(features: readonly Feature[]) {
    this.token = features.includes("table rules") ? adminToken : undefined;
  }

  abstract nameOf(node: Node): string;
  /** Starts a node, and waits until the cluster is ready. */
  abstract start(node: Node): Promise<void>;
  abstract kill(node: Node): void | Promise<void>;
  abstract sleep(delayMs: number): Promise<void>;
  /** Runs an application that uses the library with this node. */
  abstract withLibrary<T>(node: Node, application: (db: Database) => Promise<T>): Promise<T>;
  /** Runs `work` while other things can happen in the middle of the worker threads' statements. */
  abstract withSlowThreads(pauseMs: number, work: () => Promise<unknown>): Promise<void>;
  /** Starts a guest of all databases. */
  protected abstract launchGuest(secret: string): Promise<Node>;
  protected abstract exchange(node: Node, request: HttpRequest): Promise<HttpReply>;

  protected get nodesAndGuest(): readonly Node[] {
    return this.#guest === null ? this.nodes : [...this.nodes, this.#guest];
  }

  /** Returns the cluster's guest, which the first call starts. The nodes need a cluster key for that. */
  async guest(rng: Rng): Promise<Node> {
    if (this.#guest !== null) return this.#guest;
    const body = { perms: ["replicate", "query", "execute"] };
    const { secret } = await this.json<{ secret: string }>(rng, "/tokens/till", { body });
    this.#guest = await this.launchGuest(secret);
    return this.#guest;
  }

  note(line: string): void {
    this.script.push(line);
  }

  /** Waits until every running node reaches a leader. */
  async ready(): Promise<void> {
    for (const node of this.nodes.filter(({ isUp }) => isUp)) {
      const ask = () => this.#request(node, "/db/query?level=strong", { body: ["SELECT 1"] });
      while (!textOf(await ask()).includes('"values"')) await this.sleep(100);
    }
  }

  send(node: Node, target: string, call: Call = {}): Promise<HttpReply> {
    const { method = "POST", body, headers } = call;
    const shown = body instanceof Uint8Array ? `(${body.length} bytes)` : JSON.stringify(body);
    this.note([method, this.nameOf(node) + target, JSON.stringify(headers), shown].filter(Boolean).join(" "));
    return this.#request(node, target, call);
  }

  /** Sends a request to any node, and returns the body of the response, whose status must be a success. */
  async fetch(rng: Rng, target: string, call: Call = {}): Promise<Buffer<ArrayBuffer>> {
    const reply = await this.send(rng.pick(this.nodes), target, call);
    // A load reports a statement's error in its status too.
    const failsStatement = target.startsWith("/db/load") && /^\{"results":\[\{"error":/.test(textOf(reply));
    if (reply.type === "answer" && (failsStatement ? reply.status === 400 : reply.status < 300))
      return Buffer.from(reply.body);
    throw new Violation("a healthy cluster serves every request", `${target}: ${reply.type} ${textOf(reply)}`);
  }

  async json<Body>(rng: Rng, target: string, call: Call = {}): Promise<Body> {
    return JSON.parse(`${await this.fetch(rng, target, call)}`);
  }

  #request(node: Node, target: string, { body, headers, ...rest }: Call): Promise<HttpReply> {
    const bytes = new Uint8Array(body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body) ?? ""));
    const defaults = { method: "POST", waitMsMax: 60_000, ...(body !== undefined && { body: bytes }) } as const;
    const credentials =
      this.token === undefined || node === this.#guest ? {} : { authorization: `Bearer ${this.token}` };
    return this.exchange(node, { ...defaults, ...rest, target, headers: { ...credentials, ...headers } });
  }
}
