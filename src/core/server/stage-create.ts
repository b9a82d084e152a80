import { stopOnDamage, withKnownVoters } from "../cluster/copy/mod.ts";
import { deviceService } from "../edge/device/mod.ts";
import { QueuedWrites } from "../requests/queue/mod.ts";
import { Backups } from "./backups.ts";
import { CallerThreads } from "./caller-threads.ts";
import { ChangesWebhook } from "./changes-webhook.ts";
import { ClientService } from "./handlers/mod.ts";
import { MissingKey } from "./missing-key.ts";
import { Monitoring, Profiles } from "./monitoring/mod.ts";
import type { NodeLife } from "./node-life.ts";
import type { NodeServices } from "./node-services.ts";
import type { NodeBase, NodeServerOptions, Stages } from "./node-stages.ts";
import { OwnedPorts } from "./owned-ports.ts";

/** Creates the parts that answer for a node from its first moment on. Nothing is started or opened yet. */
export function create(options: NodeServerOptions, life: NodeLife, stages: Readonly<Stages>): NodeBase {
  const { ports: runtime, log, sizes = null, closedPorts = [] } = options;
  const config = withKnownVoters(runtime.files, options.config);
  const startedMs = runtime.clock.nowMs();
  const startedMonotonicMs = runtime.clock.monotonicMs();
  const { process: system } = runtime;
  const threads = options.threads ?? (system.mayLackFiles === true ? "atStart" : "soon");
  const owned = new OwnedPorts(
    threads === "callerThread" ? { ...runtime, workers: new CallerThreads(runtime) } : runtime,
  );
  const { ports } = owned;
  const missingKey = new MissingKey(config, log, closedPorts.length < 2);
  const profiles = new Profiles(ports, config);
  const monitoring = new Monitoring(ports, config, log, startedMs, {
    open: () => openNodeOf(stages),
    collect: () => stages.listening?.clients?.threads?.measure(),
  });
  const { metrics, registry } = monitoring;
  const backups = new Backups(ports, log, metrics, registry);
  const webhook = new ChangesWebhook(ports, log, metrics["cdc.service"], registry);
  const queue = new QueuedWrites(config, startedMs, ports, metrics, log);
  const parts = { config, startedMonotonicMs, monitoring, profiles, backups, webhook, queue };
  const service = new ClientService(
    {
      ...parts,
      process: system,
      clock: ports.clock,
      startedMs,
      boundAddress: () => stages.listening?.clients?.boundAddress ?? "",
      hasClusterKey: () => (stages.prepared?.keys ?? null) !== null,
      httpThreads: () => stages.listening?.clients?.threads?.count ?? 0,
      discovery: () => stages.prepared?.joinAddresses.status() ?? null,
    },
    // Open connections outlive a failure for a moment, and must not reach secured data meanwhile.
    () => (missingKey.fatalError === null ? (stages.built?.services ?? null) : null),
    () => stages.forming?.outbox ?? null,
  );
  const holdsOneDatabase = (): boolean => stages.built?.host.copy.scope.type === "one-database";
  return {
    ...parts,
    ports,
    log,
    sizes,
    closedPorts,
    threads,
    damagePolicy: options.damagePolicy ?? stopOnDamage,
    askHubToken: options.askHubToken ?? null,
    life,
    stages,
    owned,
    missingKey,
    service,
    served: config.hub === null ? service : deviceService(service, holdsOneDatabase),
    say: (text) => log.log(system.program, text),
  };
}

/** Returns the node while its host accepts requests, and null before and after. */
export const openNodeOf = ({ built }: Readonly<Stages>): NodeServices | null =>
  built?.host.isOpen === true ? built.services : null;
