import { goDuration } from "../base/mod.ts";
import type { Metrics } from "../metrics/mod.ts";
import { type Clock, type Entropy, type Logger, randomInteger, type Timers } from "../ports/mod.ts";
import { optimizedBytesMin } from "../sql/request/mod.ts";

export interface OptimizedNode {
  readonly isLeader: boolean;
  /** Returns the next named databases in the order of their names, or none at the end. */
  databasesAfter(name: string): Promise<readonly { readonly name: string; readonly bytes: number }[]>;
  /** Refreshes the statistics of the default or a named database. Returns the error, or null. */
  optimize(database?: string): Promise<string | null>;
}

export interface OptimizerPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

/** A pause of this many times its duration follows each database, so that the pass takes a tenth of the writer's time. */
const pauseFactor = 9;
/** The duration may have been a wait for the lock. */
const pauseMsMax = 10_000;

/** Refreshes the planner's statistics of the large named databases, one at a time, for as long as this node leads. */
export async function optimizeTenants(
  node: OptimizedNode,
  ports: OptimizerPorts,
  store: Metrics["store"],
): Promise<void> {
  const { clock, timers, entropy, log, signal } = ports;
  const names = await largeDatabases(node);
  if (names.length === 0) return;
  // With a fixed start, frequent changes of the leader would starve the last names.
  const start = randomInteger(entropy, 4) % names.length;
  const passBeganMs = clock.monotonicMs();
  let optimized = 0;
  let lastFault = "";
  for (const name of [...names.slice(start), ...names.slice(0, start)]) {
    if (!node.isLeader || signal.aborted) break;
    const beganMs = clock.monotonicMs();
    const fault = await node.optimize(name);
    if (fault === null) optimized++;
    else {
      store.num_auto_optimizes_failed++;
      lastFault = `; the last failure was in ${name}: ${fault}`;
    }
    const pauseMs = Math.min(pauseMsMax, pauseFactor * (clock.monotonicMs() - beganMs));
    await new Promise<void>((resolve) => timers.after(pauseMs, resolve));
  }
  const took = goDuration(clock.monotonicMs() - passBeganMs);
  log.log("store", `${optimized} of ${names.length} large named databases optimized in ${took}${lastFault}`);
}

async function largeDatabases(node: OptimizedNode): Promise<readonly string[]> {
  const names: string[] = [];
  for (let after: string | undefined = ""; after !== undefined;) {
    const page = await node.databasesAfter(after);
    for (const { name, bytes } of page) if (bytes >= optimizedBytesMin) names.push(name);
    after = page.at(-1)?.name;
  }
  return names;
}
