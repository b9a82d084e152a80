import { type LogIndex, messageOf, type Term } from "../base/mod.ts";
import { delay } from "../ports/mod.ts";
import type { PlainObject, RowChanges, SettingsService } from "../service/mod.ts";
import { UnreportedTables } from "./unreported-tables.ts";
import { WebhookBatches, type WebhookStart } from "./webhook-batches.ts";
import type { WebhookPlan } from "./webhook-plan.ts";
import { logModule, type WebhookCounters, type WebhookPorts, WebhookSender } from "./webhook-sender.ts";

interface WebhookNode {
  readonly id: string;
  readonly rowChanges: RowChanges;
  readonly settings: SettingsService;
  readonly commitIndex: LogIndex;
  /** The term in which this node is the leader, or null if it isn't. */
  readonly leadingTerm: Term | null;
  /** False until the first write or load. */
  readonly hasData: boolean;
  /** Changes with each recovery, which may have lost changes that the receiver has. */
  readonly era: number;
  /** Interval between calls of `keepCapturing`. */
  readonly renewMs: number;
  /** Confirms leadership with a majority. Afterwards the node has everything committed before the call. */
  confirmLeadership(): Promise<boolean>;
  /** Calls `changed` whenever the leader may have changed. Returns a function that unsubscribes. */
  onLeaderChange(changed: () => void): () => void;
}

/** Retry delay after a failure within the cluster, as opposed to at the receiver. */
const retryMs = 1_000;

/** Maximum duration of one wait, after which it is restarted. */
const idleMsMax = 3_600_000;

/** Delivers every row change to one receiver, in order and at least once, while this node is the leader. */
export class Webhook {
  readonly #plan: WebhookPlan;
  readonly #node: WebhookNode;
  readonly #ports: WebhookPorts & { readonly unreported: UnreportedTables };
  readonly #counters: WebhookCounters;
  readonly #sender: WebhookSender;
  /** The two stages of shutdown: the first signal prevents new batches, and the second cancels all calls. */
  readonly #finishing = new AbortController();
  readonly #closing = new AbortController();
  /** Null while this node is not sending. */
  #batches: WebhookBatches | null = null;
  #running: Promise<void> = Promise.resolve();
  /** Whether the cluster has refused to record changes. */
  #isRefused = false;
  /** Number of times that changes were missing. */
  gaps = 0;

  constructor(plan: WebhookPlan, node: WebhookNode, ports: WebhookPorts, counters: WebhookCounters) {
    this.#plan = plan;
    this.#node = node;
    this.#ports = { ...ports, unreported: new UnreportedTables(ports) };
    this.#counters = counters;
    this.#sender = new WebhookSender(plan.endpoint, plan.retries, ports, counters);
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Waits up to `limitMs` for the last response, saves the position, and stops. */
  async finish(limitMs: number): Promise<void> {
    this.#finishing.abort();
    const cancel = this.#ports.timers.after(limitMs, () => this.#closing.abort());
    await this.#running;
    cancel();
  }

  /** True while this node is the leader but recording has not started. Writes made now are never delivered. */
  get isBeginning(): boolean {
    return this.#node.leadingTerm !== null && this.#node.settings.current.capture === null && !this.#isRefused;
  }

  /** Number of entries after the acknowledged position, or null if another node is sending. */
  get lagEntries(): number | null {
    return this.#batches && this.#node.commitIndex - this.#batches.doneIndex;
  }

  /** The `cdc` section of `/status`. */
  get status(): PlainObject {
    const { id, settings } = this.#node;
    const { serviceId, endpoint } = this.#plan;
    const length = this.lagEntries ?? 0;
    const { fault } = this.#sender;
    return {
      fifo: { has_next: length > 0, length },
      highwater_mark: this.#batches?.confirmedIndex ?? settings.current.webhook?.through ?? 0,
      is_leader: this.#node.leadingTerm !== null,
      ...(fault === null ? {} : { last_error: fault }),
      node_id: id,
      ...(serviceId === "" ? {} : { service_id: serviceId }),
      sink: endpoint.name,
    };
  }

  async #run(): Promise<void> {
    const finishing = this.#finishing.signal;
    while (!finishing.aborted) {
      const deposed = new AbortController();
      const term = this.#node.leadingTerm;
      const unsubscribe = this.#node.onLeaderChange(() => {
        if (this.#node.leadingTerm !== term) deposed.abort();
      });
      if (term === null) await delay(this.#ports.timers, idleMsMax, AbortSignal.any([deposed.signal, finishing]));
      else await this.#lead(term, AbortSignal.any([deposed.signal, this.#closing.signal]));
      unsubscribe();
    }
  }

  /** Sends batches until this node shuts down, or until the signal aborts because it has lost the leadership. */
  async #lead(term: Term, signal: AbortSignal): Promise<void> {
    const failed = new AbortController();
    const going = AbortSignal.any([signal, this.#finishing.signal, failed.signal]);
    const { plan, node, ports } = { plan: this.#plan, node: this.#node, ports: this.#ports };
    try {
      const start = await this.#begin(going);
      if (start === null) return;
      this.#say(`sending changes after entry ${start.after} to ${plan.endpoint.name}`);
      const batches = new WebhookBatches(plan, node.id, start, node.rowChanges, ports, (oldest) => {
        this.gaps++;
        this.#say(`the changes before entry ${oldest} are lost: no node has them any more`);
      });
      this.#batches = batches;
      await Promise.all([this.#send(batches, going, signal), this.#saveRegularly(batches, term, going)]);
      if (!signal.aborted) await this.#save(batches, term);
    } catch (error) {
      failed.abort();
      this.#say(`failed to send changes: ${messageOf(error)}`);
      await delay(ports.timers, retryMs, signal);
    } finally {
      this.#batches = null;
    }
  }

  /** Waits until changes are recorded, and returns where to resume, or null if the signal aborts. */
  async #begin(signal: AbortSignal): Promise<WebhookStart | null> {
    const { settings } = this.#node;
    for (let told = ""; !signal.aborted;) {
      const isLeader = await this.#node.confirmLeadership();
      const saved = settings.current.webhook;
      // Data that precedes the first delivery may be a restored backup, of which the receiver mirrors a later state.
      const isUnrelated = saved === null ? this.#node.hasData : !this.#isOfThisEra(saved);
      const capture = isLeader ? await settings.keepCapturing() : told;
      if (typeof capture !== "string") return { after: saved?.through ?? capture.since, isUnrelated };
      if (capture !== told) this.#say(`changes can't be sent yet: ${capture}`);
      told = capture;
      this.#isRefused = told !== "";
      await delay(this.#ports.timers, retryMs, signal);
    }
    return null;
  }

  async #send(batches: WebhookBatches, going: AbortSignal, signal: AbortSignal): Promise<void> {
    for (let isDone = true; isDone;) {
      const batch = await batches.next(going);
      if (batch === null) return;
      this.#counters.batcher_writes++;
      this.#counters.batcher_events_write += batch.events;
      isDone = await this.#sender.send(batch, going, signal);
      if (isDone) batches.confirm();
    }
  }

  async #saveRegularly(batches: WebhookBatches, term: Term, signal: AbortSignal): Promise<void> {
    const { clock, timers } = this.#ports;
    let renewedMs = clock.monotonicMs();
    for (;;) {
      await delay(timers, this.#plan.savePositionMs, signal);
      if (signal.aborted) return;
      await this.#save(batches, term);
      if (clock.monotonicMs() - renewedMs < this.#node.renewMs) continue;
      renewedMs = clock.monotonicMs();
      await this.#node.settings.keepCapturing();
    }
  }

  #isOfThisEra({ era = 0 }: { readonly era?: number }): boolean {
    return era === this.#node.era;
  }

  async #save({ confirmedIndex: through, maySave }: WebhookBatches, term: Term): Promise<void> {
    const { settings, era } = this.#node;
    const saved = settings.current.webhook;
    if (!maySave || (saved?.through === through && this.#isOfThisEra(saved))) return;
    await settings.saveWebhook({ through, era, timeMs: this.#ports.clock.nowMs() }, term);
  }

  #say(text: string): void {
    this.#ports.log.log(logModule, text);
  }
}
