import { type LogIndex, messageOf, type Term } from "../base/mod.ts";
import { delay } from "../ports/mod.ts";
import type { PlainObject, RowChanges, SettingsService } from "../service/mod.ts";
import { WebhookBatches } from "./webhook-batches.ts";
import type { WebhookPlan } from "./webhook-plan.ts";
import { logModule, type WebhookCounters, type WebhookPorts, WebhookSender } from "./webhook-sender.ts";

/** The node whose changes are sent. */
export interface WebhookNode {
  readonly id: string;
  readonly rowChanges: RowChanges;
  readonly settings: SettingsService;
  readonly commitIndex: LogIndex;
  /** The term in which this node leads. Null: it does not. */
  readonly leadingTerm: Term | null;
  /** Interval between calls of `keepCapturing`. */
  readonly renewMs: number;
  /** Asks a majority whether this node leads. Afterwards the node has everything that was committed before. */
  confirmLeadership(): Promise<boolean>;
  /** Calls `changed` whenever another node may lead. Returns the function that ends this. */
  onLeaderChange(changed: () => void): () => void;
}

/** Pause after a failure of this cluster. */
const retryMs = 1_000;

/** Time after which a wait begins anew. */
const idleMsMax = 3_600_000;

/** Sends every change of a row to one receiver while this node leads, at least once and in order. */
export class Webhook {
  readonly #plan: WebhookPlan;
  readonly #node: WebhookNode;
  readonly #ports: WebhookPorts;
  readonly #counters: WebhookCounters;
  readonly #sender: WebhookSender;
  /** Aborted when no further batch may begin, and when all calls have to end. */
  readonly #finishing = new AbortController();
  readonly #closing = new AbortController();
  /** Null: this node does not send. */
  #batches: WebhookBatches | null = null;
  #running: Promise<void> = Promise.resolve();
  /** Whether the cluster has refused to record changes. */
  #isRefused = false;
  /** Number of times that changes were missing. */
  gaps = 0;

  constructor(plan: WebhookPlan, node: WebhookNode, ports: WebhookPorts, counters: WebhookCounters) {
    this.#plan = plan;
    this.#node = node;
    this.#ports = ports;
    this.#counters = counters;
    this.#sender = new WebhookSender(plan.endpoint, plan.retries, ports, counters);
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Waits for the answer to the last request, saves the position and ends. Takes `limitMs` at most. */
  async finish(limitMs: number): Promise<void> {
    this.#finishing.abort();
    const cancel = this.#ports.timers.after(limitMs, () => this.#closing.abort());
    await this.#running;
    cancel();
  }

  /** True while this node leads and changes are not recorded yet. What is written now is never sent. */
  get isBeginning(): boolean {
    return this.#node.leadingTerm !== null && this.#node.settings.current.capture === null && !this.#isRefused;
  }

  /** Entries behind the confirmed position. Null: another node sends. */
  get lagEntries(): number | null {
    return this.#batches && this.#node.commitIndex - this.#batches.doneIndex;
  }

  /** `cdc` of `/status`. */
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

  /** Sends until this node has to finish, or the signal aborts because it no longer leads. */
  async #lead(term: Term, signal: AbortSignal): Promise<void> {
    const failed = new AbortController();
    const going = AbortSignal.any([signal, this.#finishing.signal, failed.signal]);
    const { plan, node, ports } = { plan: this.#plan, node: this.#node, ports: this.#ports };
    try {
      const after = await this.#begin(going);
      if (after === null) return;
      this.#say(`sending changes after entry ${after} to ${plan.endpoint.name}`);
      const batches = new WebhookBatches(plan, node.id, after, node.rowChanges, ports, (oldest) => {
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

  /** Returns the entry after which to go on, once changes are recorded. Null: the signal has aborted. */
  async #begin(signal: AbortSignal): Promise<LogIndex | null> {
    const { settings } = this.#node;
    for (let told = ""; !signal.aborted; ) {
      const capture = (await this.#node.confirmLeadership()) ? await settings.keepCapturing() : told;
      if (typeof capture !== "string") return settings.current.webhook?.through ?? capture.since;
      if (capture !== told) this.#say(`changes can't be sent yet: ${capture}`);
      told = capture;
      this.#isRefused = told !== "";
      await delay(this.#ports.timers, retryMs, signal);
    }
    return null;
  }

  async #send(batches: WebhookBatches, going: AbortSignal, signal: AbortSignal): Promise<void> {
    for (let isDone = true; isDone; ) {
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

  async #save({ confirmedIndex: through }: WebhookBatches, term: Term): Promise<void> {
    const { settings } = this.#node;
    if (settings.current.webhook?.through === through) return;
    await settings.saveWebhook({ through, timeMs: this.#ports.clock.nowMs() }, term);
  }

  #say(text: string): void {
    this.#ports.log.log(logModule, text);
  }
}
