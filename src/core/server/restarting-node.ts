import { done } from "../base/mod.ts";
import { type DamagePolicy, firstDamagePolicy, nextDamagePolicy } from "../cluster/copy/mod.ts";
import type { NodeExit } from "./node-life.ts";
import { NodeServer } from "./node-server.ts";
import type { NodeServerOptions } from "./node-stages.ts";

/** Runs a node, and starts it again whenever its data has been superseded. */
export class RestartingNode {
  /** Settles once the node serves requests for the first time, or has ended before that. */
  readonly started: Promise<NodeExit>;
  /** Settles once the last run has ended. */
  readonly ended: Promise<NodeExit>;
  #damagePolicy: DamagePolicy = firstDamagePolicy;
  #newest: NodeServer;
  #current: NodeServer;
  /** Settles when the next run serves requests, or when there will be none. */
  #next = Promise.withResolvers<NodeExit>();
  readonly #stopCalled = Promise.withResolvers<void>();
  #state: "running" | "stopping" | "ended" = "running";

  /** `start` starts each run, and resolves when that run may get requests. */
  constructor(options: NodeServerOptions, start: (node: NodeServer) => Promise<NodeExit>) {
    this.#newest = new NodeServer({ ...options, damagePolicy: this.#damagePolicy });
    this.#current = this.#newest;
    this.started = this.#next.promise;
    this.ended = this.#run(options, start);
  }

  /** The last run that has served requests. */
  get current(): NodeServer {
    return this.#current;
  }

  /** During a restart, returns a promise for its end. Otherwise null. */
  restarting(): Promise<unknown> | null {
    return this.#current.isSuperseded && this.#state !== "ended" ? this.#next.promise : null;
  }

  stop(): Promise<NodeExit> {
    if (this.#state === "running") this.#state = "stopping";
    this.#stopCalled.resolve();
    void this.#newest.stop();
    return this.ended;
  }

  async #run(options: NodeServerOptions, start: (node: NodeServer) => Promise<NodeExit>): Promise<NodeExit> {
    const { clock } = options.ports;
    for (;;) {
      const startedMs = clock.monotonicMs();
      const node = this.#newest;
      const started = await start(node);
      if (started.ok) {
        this.#current = node;
        this.#next.resolve(started);
        this.#next = Promise.withResolvers();
      }
      const end = await node.ended;
      const isSuperseded = !end.ok && end.error.type === "superseded";
      if (isSuperseded) await Promise.race([node.unlocked, this.#stopCalled.promise]);
      if (!isSuperseded || this.#state === "stopping") {
        const hasFailedToStart = !started.ok && this.#state === "running";
        this.#state = "ended";
        this.#next.resolve(started);
        if (isSuperseded) return done(null);
        return hasFailedToStart ? started : end;
      }
      const durationMs = clock.monotonicMs() - startedMs;
      const run = { isDamage: end.error.damage !== undefined, hasLostCopy: node.hasLostCopy, durationMs };
      this.#damagePolicy = nextDamagePolicy(this.#damagePolicy, run);
      this.#newest = new NodeServer({ ...options, damagePolicy: this.#damagePolicy });
    }
  }
}
