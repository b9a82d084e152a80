import type { WorkloadContext } from "../workload/workload-context.ts";
import { mayLackChanges } from "./rows-reader.ts";

interface Item {
  readonly index: number;
  readonly row?: number;
  readonly more?: boolean;
  readonly events: readonly unknown[];
  readonly reset?: readonly { readonly reason: string }[];
}

/** Flag of the nodes that send changes to the receiver. */
export const webhookFlag = `-cdc-config=${JSON.stringify({
  endpoint: "http://hooks/",
  max_batch_delay: "20ms",
  high_watermark_interval: "200ms",
  transmit_timeout: "2s",
  transmit_min_backoff: "50ms",
})}`;

/** The receiver of `-cdc-config`. Checks that items come in order, and come again only as they were. */
export class WebhookReceiver {
  readonly #context: WorkloadContext;
  /** Changes of each entry, as far as they have come. */
  readonly #entries = new Map<number, { readonly events: unknown[]; isWhole: boolean }>();
  #highest = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  /** Handles a request, before it is answered. */
  received(body: Uint8Array): void {
    const { payload }: { payload: readonly Item[] } = JSON.parse(new TextDecoder().decode(body));
    this.#context.sim.coverage.hit("webhook called");
    for (const item of payload) this.#take(item);
  }

  /**
   * Checks that nothing is missing of what clients of streams have seen. `lostBefore`: nodes have told that earlier changes
   * are lost.
   */
  judge(streamed: ReadonlyMap<number, string>, lostBefore: number): void {
    const excusedBefore = mayLackChanges(this.#context.sim) ? lostBefore : 0;
    const [first = Number.POSITIVE_INFINITY] = this.#entries.keys();
    for (const [index, text] of streamed) {
      const received = this.#entries.get(index);
      if (index < first || (index < excusedBefore && received?.isWhole !== true)) continue;
      const events = JSON.parse(text).filter(({ op }: { op: string }) => op !== "SCHEMA");
      // These streams have only the default database.
      const own = JSON.stringify((received?.events ?? []).filter((event) => !Object.hasOwn(Object(event), "database")));
      this.#context.check(own === JSON.stringify(events), "the webhook gets every change", `entry ${index}: ${own}`);
    }
  }

  #take({ index, row = 0, more = false, events, reset = [] }: Item): void {
    // These stand for no entry, and another leader may put them elsewhere.
    if (reset.some(({ reason }) => reason === "cluster" || reason === "gap")) return;
    const known = this.#entries.get(index);
    if (known === undefined) {
      const place = `entry ${index}, row ${row}, after entry ${this.#highest}`;
      this.#context.check(index > this.#highest && row === 0, "the webhook keeps the order", place);
      this.#highest = index;
      this.#entries.set(index, { events: [...events], isWhole: !more });
    } else if (known.isWhole || row === 0) this.#context.sim.coverage.hit("webhook called again");
    else {
      known.events.push(...events);
      known.isWhole = !more;
    }
  }
}
