import { basicHeader } from "../auth/mod.ts";
import { done, failed, type Outcome, type Term } from "../base/mod.ts";
import type { Webhook, WebhookPlan } from "../cdc/mod.ts";
import { type Config, readNamedFile } from "../config/mod.ts";
import type { ClusterState } from "../consensus/node/mod.ts";
import type { Metrics, Registry } from "../metrics/mod.ts";
import { delay, type Logger, type RuntimePorts, type Timers } from "../ports/mod.ts";
import type { PlainObject, SettingsService } from "../service/mod.ts";
import { ownCaller } from "../service/mod.ts";
import type { NodeServices } from "./node-services.ts";

/**
 * Detects a webhook that gets nothing because this node leads and has no `-cdc-config`. Logs a warning, and after `idleMsMax` removes the
 * webhook's position, which otherwise makes all nodes retain the changes after it.
 */
export function watchAbandonedWebhook(
  cluster: Pick<ClusterState, "role" | "term" | "watch">,
  settings: Pick<SettingsService, "current" | "saveWebhook">,
  { timers, log }: { readonly timers: Timers; readonly log: Logger },
  idleMsMax: number,
): void {
  let ledTerm: Term | null = null;
  let cancel = (): void => undefined;
  const check = (): void => {
    const term = cluster.role === "leader" ? cluster.term : null;
    if (term === ledTerm) return;
    ledTerm = term;
    cancel();
    if (term === null) return;
    if (settings.current.webhook !== null)
      log.log("cdc-service", "this node leads and has no -cdc-config, so the webhook of this cluster gets nothing");
    cancel = timers.after(idleMsMax, () => {
      if (settings.current.webhook !== null) void settings.saveWebhook(null, term);
    });
  };
  cluster.watch(check);
  check();
}

/** How long a shutdown waits for the receiver's last response. */
const finishMsMax = 2_000;
/** How long startup waits for row capture to begin. */
const beginMsMax = 10_000;
const beginPauseMs = 10;

/** The webhook of `-cdc-config`. Its code is loaded only with that flag. */
export class ChangesWebhook {
  readonly #ports: RuntimePorts;
  readonly #log: Logger;
  readonly #counters: Metrics["cdc.service"];
  readonly #registry: Registry;
  #plan: WebhookPlan | null = null;
  #webhook: Webhook | null = null;

  constructor(ports: RuntimePorts, log: Logger, counters: Metrics["cdc.service"], registry: Registry) {
    this.#ports = ports;
    this.#log = log;
    this.#counters = counters;
    this.#registry = registry;
  }

  /** Reads the configuration. An error is fatal. */
  async load({ webhook }: Config): Promise<Outcome<null>> {
    if (webhook === null) return done(null);
    const { parseWebhookPlan } = await (await import("../cdc/mod.ts")).loadWebhookPlan();
    const { files } = this.#ports;
    const plan = parseWebhookPlan(webhook, {
      read: (path) => readNamedFile(files, path),
      basicHeader,
      ignored: (member) =>
        this.#log.log("cdc-service", `unknown member ${JSON.stringify(member)} of -cdc-config is ignored`),
    });
    if (!plan.ok) return failed(`failed to create CDC Service: failed to create CDC config: ${plan.error}`);
    this.#plan = plan.value;
    return done(null);
  }

  /** True until row capture has begun. Writes made before then would never be sent. */
  get isBeginning(): boolean {
    return this.#plan !== null && this.#webhook?.isBeginning !== false;
  }

  /** Sends changes whenever this node leads. Call once it is in its cluster. Resolves when capture has begun, or after a timeout. */
  async start({ host, local, settings, renewMs, webhookIdleMsMax, closing }: NodeServices): Promise<void> {
    const { clock, timers, httpClient, process: system } = this.#ports;
    if (this.#plan === null) {
      watchAbandonedWebhook(host.cluster, settings, { timers, log: this.#log }, webhookIdleMsMax);
      return;
    }
    const { Webhook } = await import("../cdc/mod.ts");
    const { cluster, rowChanges } = host;
    const node = {
      ...{ id: cluster.id, rowChanges, settings, renewMs },
      get commitIndex() {
        return host.node.commitIndex;
      },
      get leadingTerm() {
        return host.isOpen && cluster.role === "leader" ? cluster.term : null;
      },
      get hasData() {
        return host.databaseBytes > 0;
      },
      get era() {
        return cluster.era;
      },
      confirmLeadership: async () => (await local.readIndex(null, ownCaller)).type === "index",
      onLeaderChange: (changed: () => void) => cluster.watch(changed),
    };
    const ports = { clock, timers, httpClient, log: this.#log, sendOut: system.sendOut };
    const webhook = new Webhook(this.#plan, node, ports, this.#counters);
    this.#webhook = webhook;
    webhook.start();
    const endMs = clock.monotonicMs() + beginMsMax;
    while (webhook.isBeginning && !closing.aborted && clock.monotonicMs() < endMs) await delay(timers, beginPauseMs);
    const registry = this.#registry;
    registry.gauge(
      "quolite_webhook_lag_entries",
      "On the leader: entries that the webhook's endpoint has not acknowledged",
      () => webhook.lagEntries,
    );
    registry.counter(
      "quolite_webhook_gaps_total",
      "Times that changes were discarded before the webhook delivered them",
      () => webhook.gaps,
    );
  }

  /** Waits for the receiver's last response, and saves the position if this node leads. */
  async finish(): Promise<void> {
    await this.#webhook?.finish(finishMsMax);
  }

  /** Sections of `/status`. */
  get status(): PlainObject {
    return this.#webhook === null ? {} : { cdc: this.#webhook.status };
  }
}
