import { present } from "../../../src/core/base/mod.ts";
import {
  ClientDatabase,
  type Database,
  HeldLeases,
  linearizable,
  TransactionQueue,
} from "../../../src/core/client/mod.ts";
import { withOutbox } from "../../../src/core/library/library-outbox.ts";
import { NodeTransport } from "../../../src/core/library/node-transport.ts";
import type { Timers } from "../../../src/core/ports/mod.ts";
import type { NodeServer } from "../../../src/core/server/mod.ts";
import { watchServers } from "./server-watch.ts";
import type { SimulatedNode } from "./simulated-node.ts";
import type { SimulatedProcess } from "./simulated-process.ts";
import type { Simulation } from "./simulation.ts";
import type { Thread } from "./thread.ts";

/** Runs applications on the main threads of nodes, as if these were embedded in them. */
export class Embedded {
  readonly #sim: Simulation;
  readonly #servers = new WeakMap<Thread, NodeServer>();

  /** It knows only the nodes that start from now on. */
  constructor(sim: Simulation) {
    this.#sim = sim;
    watchServers((server) => this.#servers.set(present(sim.running, "a node starts in a thread"), server));
  }

  hasStarted({ process }: SimulatedNode): boolean {
    return process !== null && this.#serverOf(process) !== undefined;
  }

  /** The application stays on the node's thread by waiting with the node's timers. If the process ends first, this never resolves. */
  async run<T>(node: SimulatedNode, application: (db: Database, timers: Timers) => Promise<T>): Promise<T> {
    const process = present(node.process, "the node runs");
    const { ports } = process;
    const server = present(this.#serverOf(process), "the node has started");
    const embedded = {
      current: server,
      ended: server.ended,
      restarting: () => null,
      stop: () => server.stop(),
    };
    const transport = new NodeTransport(embedded, () => {}, { ...ports, log: { log: () => {} } }, linearizable);
    const queue = new TransactionQueue(ports.timers, { openMax: 256, lockMsMax: 5000 });
    const db = withOutbox(new ClientDatabase(transport, queue, new HeldLeases(ports)), (call) =>
      transport.outbox(call),
    );
    const result = await new Promise<T>((resolve) => ports.timers.soon(() => resolve(application(db, ports.timers))));
    // This leaves the node's thread.
    await this.#sim.sleep(0);
    return result;
  }

  close(): void {
    watchServers(null);
  }

  #serverOf({ threads }: SimulatedProcess): NodeServer | undefined {
    return threads.flatMap((thread) => this.#servers.get(thread) ?? [])[0];
  }
}
