import { parentOf, present } from "../../../src/core/base/mod.ts";
import { adminToken, clusterKey } from "../../support/cluster-key.ts";
import { check } from "../edge/edge-checks.ts";
import { edgeNode, edgeSizes } from "../edge/edge-options.ts";
import { releaseCombinedSignals } from "../harness/combined-signals.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import { lan, SimulatedNetwork } from "../harness/simulated-network.ts";
import { type NodeEvents, SimulatedNode } from "../harness/simulated-node.ts";
import { SimulatedStore } from "../harness/simulated-store.ts";
import { Simulation, Violation } from "../harness/simulation.ts";
import type { Trace } from "../harness/trace.ts";
import { forgetSqliteUsers } from "../harness/wasm.ts";
import { textOf } from "../sql/cluster.ts";
import "../sql/without-tls.ts";

/** The files of one machine, by their paths. */
export type Disk = ReadonlyMap<string, Uint8Array>;
/** The disks of a cluster, by the names of their nodes. */
export type Disks = Readonly<Record<string, Disk>>;

const keyFile = "cluster.key";
const waitMsMax = 120_000;
const runMsMax = 1_200_000;
const pollMs = 50;
const dayMs = 86_400_000;
/** Small segments keep the saved disks small. */
const sizes = { ...edgeSizes, segmentBytes: 64 * 1024, reserveBytes: 4096 };

export const isSuccess = (reply: HttpReply): boolean =>
  reply.type === "answer" && reply.status < 300 && !textOf(reply).includes('"error"');

/** A node with its operator, who sees only its HTTP API, its exit code and its files. */
export class Host {
  readonly node: SimulatedNode;
  /** The words before the flags, such as `repair`. */
  command: readonly string[] = [];
  events: Partial<NodeEvents> = {};
  readonly #sim: Simulation;
  /** Every path that has ever had a file, because the simulated disk lists no directories. */
  readonly #paths = new Set<string>();

  constructor(sim: Simulation, network: SimulatedNetwork, name: string) {
    this.#sim = sim;
    const store = new SimulatedStore(sim, { delayMs: 0, refusedChance: 0, lostChance: 0 });
    const healthy = edgeNode(name);
    const command = (): readonly string[] => this.command;
    const options = {
      ...healthy,
      sizes,
      get flags(): readonly string[] {
        return [...command(), ...healthy.flags];
      },
    };
    const ignore = (): void => undefined;
    this.node = new SimulatedNode(sim, network, store, options, {
      ...{ faulted: ignore, ended: ignore, written: ignore, engineOutput: ignore },
      stopped: () => this.events.stopped?.(),
      synced: (path) => this.events.synced?.(path),
      changing: (what, isInline) => {
        if (/^(?:create|rename|link) /.test(what)) this.#paths.add(what.slice(what.lastIndexOf(" ") + 1));
        this.events.changing?.(what, isInline);
      },
      exited: (code, words) => {
        if (this.events.exited !== undefined) this.events.exited(code, words);
        else sim.fail(new Violation("the node starts and keeps running", `${name}: ${words.split("\n").at(-1)}`));
      },
    });
    this.put(keyFile, clusterKey);
  }

  get paths(): readonly string[] {
    return [...this.#paths].filter((path) => this.node.disk.exists(path)).sort();
  }

  hasHad(pattern: RegExp): boolean {
    return [...this.#paths].some((path) => pattern.test(path));
  }

  get disk(): Disk {
    return new Map(this.paths.map((path) => [path, this.node.disk.bytes(path)]));
  }

  put(path: string, content: string | Uint8Array): void {
    this.#paths.add(path);
    for (let dir = path; dir.includes("/"); dir = parentOf(dir)) this.node.disk.makeDir(parentOf(dir));
    this.node.disk.put(path, typeof content === "string" ? new TextEncoder().encode(content) : content);
  }

  /** Replaces all files. */
  restore(disk: Disk): void {
    this.node.wipe();
    this.put(keyFile, clusterKey);
    for (const [path, bytes] of disk) this.put(path, bytes);
  }

  start(flags: readonly string[] = []): void {
    this.node.moreFlags = isGuest(flags) ? flags : [`-cluster-key=${keyFile}`, ...flags];
    this.node.start();
  }

  send(method: "GET" | "POST" | "DELETE", target: string, content: object = {}, msMax = waitMsMax): Promise<HttpReply> {
    const headers = isGuest(this.node.moreFlags) ? {} : { authorization: `Bearer ${adminToken}` };
    const body = method === "GET" ? {} : { body: new TextEncoder().encode(JSON.stringify(content)) };
    return this.node.request({ method, target, headers, waitMsMax: msMax, ...body });
  }

  /** Like `send`, for a request that must succeed. */
  async fetch(...request: Parameters<Host["send"]>): Promise<string> {
    const reply = await this.send(...request);
    check(isSuccess(reply), "a healthy node serves every request", `${this.node.name}${request[1]}: ${textOf(reply)}`);
    return textOf(reply);
  }

  /** Returns the first value of a query in this node's own copy, or null if the node refuses the request. An SQL error is a value too. */
  async ownValue(sql: string): Promise<string | null> {
    const reply = await this.send("POST", "/db/query?level=none", [sql]);
    if (reply.type !== "answer" || reply.status !== 200) return null;
    const result = JSON.parse(textOf(reply)).results?.[0];
    return result === undefined ? null : String(result.error ?? result.values?.[0][0]);
  }

  async until(property: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.#sim.nowMs + waitMsMax;
    while (!(await holds())) {
      check(this.#sim.nowMs < endMs, property, `${this.node.name}: not after ${waitMsMax} ms`);
      await this.#sim.sleep(pollMs);
    }
  }

  reachLeader(): Promise<void> {
    return this.until("the node reaches a leader", async () =>
      isSuccess(await this.send("POST", "/db/query?level=linearizable", ["SELECT 1"])),
    );
  }
}

const isGuest = (flags: readonly string[]): boolean => flags.some((flag) => flag.startsWith("-hub="));

/** The machines of one simulation. */
export class Site {
  readonly sim: Simulation;
  readonly #network: SimulatedNetwork;
  readonly #hosts = new Map<string, Host>();

  constructor(seed: number, trace: Trace, disks: Disks = {}) {
    this.sim = new Simulation(seed, trace);
    this.#network = new SimulatedNetwork(this.sim, lan);
    for (const [name, disk] of Object.entries(disks)) {
      this.host(name).restore(disk);
      // Every simulation begins at the same time, which is before these files were written.
      this.host(name).node.shiftClock(dayMs);
    }
  }

  host(name: string): Host {
    if (!this.#hosts.has(name)) this.#hosts.set(name, new Host(this.sim, this.#network, name));
    return present(this.#hosts.get(name), "it was just added");
  }

  get disks(): Disks {
    return Object.fromEntries([...this.#hosts].map(([name, host]) => [name, host.disk]));
  }

  killAll(): void {
    for (const { node } of this.#hosts.values()) if (node.isUp) node.kill();
  }

  /** Runs the script in virtual time, and then kills all nodes. Throws the first violation. */
  async play(script: () => Promise<void>): Promise<void> {
    try {
      check(await this.sim.play(script, runMsMax), "every script ends", `not after ${runMsMax} ms`);
    } finally {
      this.killAll();
      forgetSqliteUsers();
      releaseCombinedSignals();
    }
  }
}
