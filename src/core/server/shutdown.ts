/**
 * The three ways in which a node ends. All close it from the outside in: first the clients' port, then the write queue, then the host and
 * the peers' port. Each of them may find the assembly unfinished, and closes only what `Stages` holds.
 *
 * - A **stop** lets requests finish, ships the last changes, leaves the cluster if so configured, and closes the log.
 * - A **restart** gives requests a moment on the old data, closes the log, and stays in the cluster.
 * - A **failure** only sends the responses that are ready. It leaves the log as a crash would.
 */
import { messageOf } from "../base/mod.ts";
import type { FormationOutcome } from "../cluster/membership/mod.ts";
import { delay } from "../ports/mod.ts";
import type { Built, NodeBase } from "./node-stages.ts";

interface GracePeriods {
  /** For requests in flight and open transactions. */
  readonly requestsMs: number;
  /** The part of `requestsMs` in which busy clients can still connect, so that load balancers have time to notice the shutdown. */
  readonly noticeMs: number;
  /** For flushing the write queue. It follows `requestsMs`, except in a restart, where both begin together. */
  readonly queueMs: number;
}

const gracePeriods = {
  stop: { requestsMs: 8_000, noticeMs: 2_000, queueMs: 5_000 },
  /** Requests wait for a leader that will never come, so there is no point in draining them. */
  stopWithoutCluster: { requestsMs: 200, noticeMs: 0, queueMs: 0 },
  /** The node has not found its cluster, but only because it has lost its copy. It still is a member. */
  stopWithoutCopy: { requestsMs: 200, noticeMs: 2_000, queueMs: 5_000 },
  restart: { requestsMs: 2_000, noticeMs: 0, queueMs: 2_000 },
  failure: { requestsMs: 200, noticeMs: 0, queueMs: 0 },
} as const satisfies Record<string, GracePeriods>;

/** How long a stop waits for a transaction that began after it. */
const lateWriterMsMax = 1_000;
const requestsPollMs = 20;

export interface StopPlan {
  readonly grace: GracePeriods;
  /** Why the node is in no cluster, or null if it is in one. */
  readonly clusterFault: string | null;
}

/** `hasLostCopy` excuses a failed formation. */
export function planStop(formation: FormationOutcome, hasLostCopy: boolean): StopPlan {
  if (formation.type === "formed") return { grace: gracePeriods.stop, clusterFault: null };
  if (hasLostCopy) return { grace: gracePeriods.stopWithoutCopy, clusterFault: null };
  return { grace: gracePeriods.stopWithoutCluster, clusterFault: `clustering failure: ${formation.reason}` };
}

/** The first half of a stop, which ends with the host. Resolves to what has gone wrong in the cluster, or to null. */
export async function drainAndStop(base: NodeBase, { grace, clusterFault }: StopPlan): Promise<string | null> {
  const { queue } = base;
  const { clock } = base.ports;
  const { listening, built } = base.stages;
  let fault = clusterFault;
  if (fault !== null) base.say(fault);
  queue.flush();
  const endMs = clock.monotonicMs() + grace.requestsMs;
  await base.service.stopping();
  const leftMs = Math.max(0, endMs - clock.monotonicMs());
  await listening?.closeClients({ graceMs: leftMs, noticeMs: grace.noticeMs });
  // Transactions that began in the meantime may have lost their clients, and would block the queue's writes.
  await built?.services.local.transactions.end(lateWriterMsMax);
  await queue.close(grace.queueMs);
  await base.stages.forming?.outbox?.close();
  if (clusterFault === null && built?.host.isOpen === true) {
    [fault] = await Promise.all([base.backups.finishShipping(), base.webhook.finish()]);
    const left = await built.services.leave.leave();
    if (left !== null) {
      fault = `failed to remove this node from cluster before shutdown: ${left}`;
      base.say(fault);
    }
  }
  await built?.host.stop();
  return fault;
}

/** The second half of a stop, for a host that has closed cleanly. */
export async function finishStop({ stages, monitoring, backups, profiles }: NodeBase): Promise<void> {
  stages.prepared?.network.close();
  await monitoring.stopPush();
  await backups.ended();
  await profiles.finish();
}

/** Stops the host for a restart that began at the monotonic time `sinceMs`. `closeAtOnce` closes the rest. */
export async function drainForRestart(base: NodeBase, { host, services }: Built, sinceMs: number): Promise<void> {
  const { clock, timers } = base.ports;
  const { requestsMs, noticeMs, queueMs } = gracePeriods.restart;
  base.queue.flush();
  await base.service.stopping();
  await base.stages.listening?.closeClients({ graceMs: requestsMs, noticeMs });
  await base.queue.close(Math.max(0, sinceMs + queueMs - clock.monotonicMs()));
  await base.stages.forming?.outbox?.close();
  while (services.requests.inFlight > 0 && clock.monotonicMs() < sinceMs + requestsMs)
    await delay(timers, requestsPollMs);
  await host.stop();
}

/** Closes everything but the host, whose threads end with the node's ports. Never rejects. */
export async function closeAtOnce(base: NodeBase): Promise<void> {
  const { prepared, listening } = base.stages;
  const { requestsMs, noticeMs, queueMs } = gracePeriods.failure;
  try {
    await listening?.closeClients({ graceMs: requestsMs, noticeMs });
    await base.queue.close(queueMs);
    prepared?.network.close();
    base.monitoring.cancelPush();
    base.profiles.cancel();
  } catch (error) {
    base.say(`failed to shut down cleanly: ${messageOf(error)}`);
  }
}
