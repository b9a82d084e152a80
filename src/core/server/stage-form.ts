import { loggedUserOf } from "../auth/mod.ts";
import type { NodeHost } from "../cluster/host/mod.ts";
import { delay } from "../ports/mod.ts";
import { BatchWriter } from "../requests/queue/mod.ts";
import { watchForTokens } from "./missing-key.ts";
import type { NodeServices } from "./node-services.ts";
import type { Built, Forming, NodeBase, Opened, Prepared } from "./node-stages.ts";

const restorePollMs = 50;
/** How long the application's calls wait for a damaged node's download to begin. */
const lostCopyMsMax = 10_000;

/** Begins to form or join the cluster, or to follow the hub. Returns null if the node has begun to end. */
export function form(base: NodeBase, prepared: Prepared, opened: Opened, built: Built): Forming | null {
  const { life } = base;
  const { host, services } = built;
  const { search = services.formation, outbox = null } = prepared.followHub?.(built, opened.identity) ?? {};
  // On Bun, loading SQLite later would have to wait while a client's long read is being optimized.
  if (services.tokens !== null) void host.shortReads.load(true);
  else if (!host.cluster.isGuest) failOnTokens(base, host);
  if (!life.is("running")) return null;
  prepared.joinAddresses.report?.(host.cluster, life.stopping).catch(life.breakOff);
  openQueue(base, prepared, services);
  const download = base.backups.prepare(host, services.local, life.stopping);
  const outcome: Forming["outcome"] = download.then(async (end) => {
    if (!end.ok) return { type: "failed", reason: end.error };
    const found = await search.run();
    if (found.type === "formed") await outbox?.ready();
    return found;
  });
  return { search, outbox, download, outcome };
}

function failOnTokens({ missingKey, life }: NodeBase, host: NodeHost): void {
  watchForTokens(host, () => {
    missingKey.found();
    if (missingKey.fatalError !== null) life.fail({ type: "configuration", message: missingKey.fatalError });
  });
}

function openQueue(base: NodeBase, { credentials }: Prepared, services: NodeServices): void {
  const { ports, log, backups, monitoring } = base;
  const writer = new BatchWriter(services.statementForwarder, services.leaderWatch, monitoring.metrics.http, log);
  base.queue.open({
    userOf: loggedUserOf(credentials),
    write: async (batch, signal) => {
      // With `noleader`, the queue accepts writes even while a restore is about to replace the database.
      while (backups.isRestoring && !signal.aborted) await delay(ports.timers, restorePollMs, signal);
      return writer.write(batch, signal);
    },
  });
}

/** Waits while a new copy is on its way, which ends this run. Resolves to true if none comes, since calls must not wait forever. */
export async function waitsInVainForCopy({ ports, life }: NodeBase, host: NodeHost): Promise<boolean> {
  let progressMs = host.nowMs();
  while (life.is("running") && host.nowMs() - progressMs < lostCopyMsMax) {
    if (host.downloadPercent !== null) progressMs = host.nowMs();
    await delay(ports.timers, restorePollMs, life.closing);
  }
  return life.is("running");
}
