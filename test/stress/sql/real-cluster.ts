import { writeFileSync } from "node:fs";
import { Agent, request as httpRequest } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../../src/runtime/web/client.ts";
import { Coverage } from "../../simulation/harness/coverage.ts";
import type { HttpReply, HttpRequest } from "../../simulation/harness/simulated-http.ts";
import { Cluster, flagsFor, keyFile } from "../../simulation/sql/cluster.ts";
import type { Feature } from "../../simulation/sql/step.ts";
import { clusterKey } from "../../support/cluster-key.ts";
import { type MemberOptions, MemberProcess } from "../../support/cluster-process.ts";
import { raftTimeouts } from "../../support/raft-timeouts.ts";

type Nodes = readonly [MemberProcess, ...MemberProcess[]];
type Site = Pick<MemberOptions, "runtime" | "binary" | "tempDir">;

/** The comparison's cluster, as processes of the executable. The library's paths use `quolite/client`. */
export class RealCluster extends Cluster<MemberProcess> {
  readonly nodes: Nodes;
  readonly coverage = new Coverage();
  readonly #site: Site;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #clients = new Map<MemberProcess, Database>();

  static async create(features: readonly Feature[], tempDir: string, binary: string | undefined): Promise<RealCluster> {
    const key = join(tempDir, keyFile);
    writeFileSync(key, clusterKey, { mode: 0o600 });
    // A busy machine must cause no election, and no wait for a lock may time out.
    const common = [...flagsFor(features).map((flag) => flag.replace(keyFile, key)), ...raftTimeouts("5s")];
    const site = { runtime: "compiled", binary, tempDir } as const;
    const member = (id: string, flags: readonly string[]): Promise<MemberProcess> =>
      MemberProcess.create({ ...site, id, flags: [...common, ...flags] });
    const first = await member("n1", []);
    const others = features.includes("followers") ? [await member("n2", ["-join", first.raftAddress])] : [];
    return new RealCluster(features, [first, ...others], site);
  }

  private constructor(features: readonly Feature[], nodes: Nodes, site: Site) {
    super(features);
    this.nodes = nodes;
    this.#site = site;
  }

  nameOf(node: MemberProcess): string {
    return node.id;
  }

  async start(node: MemberProcess): Promise<void> {
    await node.launch();
    await this.ready();
  }

  async kill(node: MemberProcess): Promise<void> {
    await this.#clients.get(node)?.close();
    this.#clients.delete(node);
    await node.kill();
    // Its idle connections must not be used again.
    this.#agent.destroy();
  }

  sleep(delayMs: number): Promise<void> {
    return sleep(delayMs);
  }

  async withLibrary<T>(node: MemberProcess, application: (db: Database) => Promise<T>): Promise<T> {
    const db = this.#clients.get(node) ?? (await open({ url: node.url, auth: this.token }));
    this.#clients.set(node, db);
    return application(db);
  }

  /** Real threads need no help to overlap. */
  async withSlowThreads(_pauseMs: number, work: () => Promise<unknown>): Promise<void> {
    await work();
  }

  async close(): Promise<void> {
    for (const node of this.nodesAndGuest) await this.kill(node);
  }

  protected async launchGuest(secret: string): Promise<MemberProcess> {
    const token = join(this.#site.tempDir, "hub.token");
    writeFileSync(token, secret, { mode: 0o600 });
    const flags = [`-hub=${this.nodes.at(-1)?.url}`, `-hub-token=${token}`];
    const guest = await MemberProcess.create({ ...this.#site, id: "till", flags });
    await guest.launch();
    return guest;
  }

  protected exchange(node: MemberProcess, request: HttpRequest): Promise<HttpReply> {
    const { method, target, headers, body, waitMsMax, received } = request;
    const chunks: Uint8Array[] = [];
    const bodySoFar = (): Uint8Array<ArrayBuffer> => new Uint8Array(Buffer.concat(chunks));
    return new Promise((resolve) => {
      const options = { method, headers, agent: this.#agent, timeout: waitMsMax };
      const sent = httpRequest(node.url + target, options, (response) => {
        const status = response.statusCode ?? 0;
        response.on("data", (chunk: Uint8Array) => {
          chunks.push(chunk);
          received?.(chunk);
        });
        response.on("end", () => resolve({ type: "answer", status, body: bodySoFar(), servedBy: null }));
        response.on("error", () => resolve({ type: "broken", heard: status, body: bodySoFar() }));
      });
      sent.on("timeout", () => sent.destroy());
      sent.on("error", () => resolve({ type: "broken", heard: null, body: bodySoFar() }));
      sent.end(body instanceof Uint8Array ? body : Buffer.concat(body ?? []));
    });
  }
}
