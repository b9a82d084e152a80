/**
 * The three ways in which a node ends. All close it from the outside in: first the clients' port, then the write queue, then the host and
 * the peers' port. `node-life.ts` has the rules for which way is taken.
 *
 * - A **stop** lets requests finish, ships the last changes, leaves the cluster if so configured, and closes the log.
 * - A **restart** gives requests a moment on the old data, closes the log, and stays in the cluster. It then ends like a failure.
 * - A **failure** only sends the responses that are ready. It leaves the log as a crash would.
 *
 * A stop or a failure can arrive at any time. Up to `build`, both wait for the assembly, which may yet open a port or take the lock, and
 * then close what `Stages` holds. A stop also waits for `form`, which it interrupts, because the outcome decides whether requests are worth
 * draining.
 */
import { done, failed, messageOf, unreachable } from "../base/mod.ts";
import type { FormationOutcome } from "../cluster/membership/mod.ts";
import { delay, unlessAborted, withTimeLimit } from "../ports/mod.ts";
import type { EndPhase, NodeExit, NodeFailure } from "./node-life.ts";
import type { NodeBase } from "./node-stages.ts";

interface GracePeriods {
  /** For requests in flight and open transactions. */
  readonly requestsMs: number;
  /** The part of `requestsMs` in which busy clients can still connect, so that load balancers have time to notice the shutdown. */
  readonly noticeMs: number;
  /** For flushing the write queue afterwards. */
  readonly queueMs: number;
  /** For the requests and the queue together. */
  readonly totalMs: number;
}

const noLimit = Number.POSITIVE_INFINITY;

const gracePeriods = {
  stop: { requestsMs: 8_000, noticeMs: 2_000, queueMs: 5_000, totalMs: noLimit },
  /** Requests wait for a leader that will never come, so there is no point in draining them. */
  stopWithoutCluster: { requestsMs: 200, noticeMs: 0, queueMs: 0, totalMs: noLimit },
  /** The node has not found its cluster, but only because it has lost its copy. It still is a member. */
  stopWithoutCopy: { requestsMs: 200, noticeMs: 2_000, queueMs: 5_000, totalMs: noLimit },
  restart: { requestsMs: 2_000, noticeMs: 0, queueMs: 2_000, totalMs: 2_000 },
} as const satisfies Record<string, GracePeriods>;

/** How long a failed node tries to send the responses that are ready. */
const lastResponsesMs = 200;
/** How long a node that drains waits for a transaction that began meanwhile. */
const lateWriterMsMax = 1_000;
/** How long a node that drains tries to record when it has last seen its guests. */
const sightingsMsMax = 1_000;
const requestsPollMs = 20;

interface StopPlan {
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

export class Shutdown {
  readonly #base: NodeBase;
  readonly #ended = Promise.withResolvers<NodeExit>();
  readonly #unlocked = Promise.withResolvers<void>();
  /** Settles once the node has stopped or failed, and has released its sockets, files, threads and timers. */
  readonly ended: Promise<NodeExit> = this.#ended.promise;
  /** Settles once another run can open the data directory. A busy thread can delay that beyond `ended`. */
  readonly unlocked: Promise<void> = this.#unlocked.promise;

  constructor(base: NodeBase) {
    this.#base = base;
  }

  /** Does the work of a phase, which ends by entering the next one. `assembled` settles once no stage up to `build` is running. */
  async run(phase: EndPhase, assembled: Promise<unknown>): Promise<void> {
    switch (phase.type) {
      case "stopping":
        await assembled;
        return this.#stop(
          phase.formation === null ? await this.#planRequestedStop() : planStop(phase.formation, false),
        );
      case "restarting":
        return this.#restart();
      case "failing":
        this.#base.say(phase.failure.message);
        if (this.#base.stages.built === undefined) await assembled;
        return this.#fail(phase.failure);
      case "closed":
        return this.#release(phase.exit);
      default:
        return unreachable(phase);
    }
  }

  async #planRequestedStop(): Promise<StopPlan> {
    const { forming, built } = this.#base.stages;
    const formation = (await forming?.outcome) ?? { type: "formed" };
    return planStop(formation, built?.host.copy.isLost === true);
  }

  /** Gives up between its steps if a failure has overridden it. */
  async #stop({ grace, clusterFault }: StopPlan): Promise<void> {
    const { life, stages, monitoring, backups, profiles, say } = this.#base;
    if (!life.is("stopping")) return;
    if (clusterFault !== null) say(clusterFault);
    await this.#drain(grace);
    const fault = clusterFault ?? (await this.#leaveCluster());
    await stages.built?.host.stop();
    if (!life.is("stopping")) return;
    stages.prepared?.network.close();
    await monitoring.stopPush();
    await backups.ended();
    await profiles.finish();
    if (life.is("stopping")) life.close(fault === null ? done(null) : failed({ type: "cluster", message: fault }));
  }

  /** Ships the last changes, and leaves the cluster if so configured. Resolves to what has gone wrong, or to null. */
  async #leaveCluster(): Promise<string | null> {
    const { stages, backups, webhook, say } = this.#base;
    if (stages.built?.host.isOpen !== true) return null;
    const [shippingFault] = await Promise.all([backups.finishShipping(), webhook.finish()]);
    const refusal = await stages.built.services.leave.leave();
    if (refusal === null) return shippingFault;
    const fault = `failed to remove this node from cluster before shutdown: ${refusal}`;
    say(fault);
    return fault;
  }

  async #restart(): Promise<void> {
    const { life, stages, ports } = this.#base;
    const { built } = stages;
    const endMs = ports.clock.monotonicMs() + gracePeriods.restart.totalMs;
    await this.#drain(gracePeriods.restart);
    // An embedding application's requests come through no port, so the drain has not waited for them.
    while ((built?.services.requests.inFlight ?? 0) > 0 && ports.clock.monotonicMs() < endMs)
      await delay(ports.timers, requestsPollMs);
    await built?.host.stop();
    life.fail({ type: "superseded", message: "this node starts again with its new copy of the database" });
  }

  /** Lets the work of clients finish, and takes no more of it. */
  async #drain({ requestsMs, noticeMs, queueMs, totalMs }: GracePeriods): Promise<void> {
    const { stages, service, queue, ports } = this.#base;
    const sinceMs = ports.clock.monotonicMs();
    const leftOf = (limitMs: number): number => Math.max(0, sinceMs + limitMs - ports.clock.monotonicMs());
    queue.flush();
    await service.stopping();
    await stages.listening?.closeClients({ graceMs: leftOf(requestsMs), noticeMs });
    // Transactions that began in the meantime may have lost their clients, and would block the queue's writes.
    await stages.built?.services.requests.transactions.end(lateWriterMsMax);
    await queue.close(Math.min(queueMs, leftOf(totalMs)));
    await stages.forming?.outbox?.close();
    const saving = stages.built?.guests?.saveSightings() ?? Promise.resolve();
    await withTimeLimit(ports.timers, sightingsMsMax, (limit) => unlessAborted(limit, saving)).catch(() => undefined);
  }

  /** Closes everything but the host, whose threads end with the release. */
  async #fail(failure: NodeFailure): Promise<void> {
    const { life, stages, queue, monitoring, profiles, say } = this.#base;
    try {
      // The library continues its live queries and change streams on the next run.
      if (life.isSuperseded) stages.built?.services.subscriptions.stop();
      await stages.listening?.closeClients({ graceMs: lastResponsesMs, noticeMs: 0 });
      await queue.close(0);
      stages.prepared?.network.close();
      monitoring.cancelPush();
      profiles.cancel();
    } catch (error) {
      say(`failed to shut down cleanly: ${messageOf(error)}`);
    }
    life.close(failed(failure));
  }

  /** Unlocks the data directory only once the threads have exited, since they may still write. A busy one may outlive the node. */
  async #release(exit: NodeExit): Promise<void> {
    const { stages, owned, say } = this.#base;
    const unlock = (): void => {
      stages.opened?.unlock();
      this.#unlocked.resolve();
    };
    try {
      await owned.release(unlock);
    } catch (error) {
      say(`failed to release resources: ${messageOf(error)}`);
      unlock();
    }
    this.#ended.resolve(exit);
  }
}
