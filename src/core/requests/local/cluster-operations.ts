import { type NodeId, nodeId, type Term } from "../../base/mod.ts";
import type { NodeEvent } from "../../consensus/node/mod.ts";
import { type Configuration, type ConfigurationChange, changed } from "../../consensus/raft/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import type { StepdownCall } from "../../service/mod.ts";
import type { SettingsChange } from "../../storage/log/mod.ts";
import { type ChangeResult, membersOutcome, stepdownError, stepdownOutcome, type WaitLimit } from "./cluster-change.ts";
import { askNode, type EventTask } from "./event-task.ts";
import type { RequestContext } from "./request-context.ts";
import type { SessionRunner } from "./session-runner.ts";
import { type ClusterOutcome, clusterOutcome, settingsError } from "./task-outcomes.ts";

/** Retry interval of a membership change that is blocked by another. */
const pauseMs = 50;

/** Changes the cluster's members, leader and settings through this node. Never forwards. */
export class ClusterOperations {
  readonly #host: RequestContext;
  readonly #timers: Timers;
  readonly #transactions: Pick<SessionRunner, "drain">;

  constructor(host: RequestContext, timers: Timers, transactions: Pick<SessionRunner, "drain">) {
    this.#host = host;
    this.#timers = timers;
    this.#transactions = transactions;
  }

  /**
   * Changes the membership if this node leads, waiting for any change in progress. `errorOf` may refuse the resulting members. It is asked
   * before each attempt, because the change that was waited for has altered them.
   */
  async change(
    change: ConfigurationChange,
    { deadlineMs, signal }: WaitLimit,
    errorOf: (after: Configuration) => string | null,
  ): Promise<ChangeResult> {
    for (;;) {
      const after = changed(this.#host.cluster.configuration, change);
      const reason = after.ok ? errorOf(after.value) : null;
      if (reason !== null) return { type: "refused", reason };
      const outcome = membersOutcome(
        await askNode(this.#host, null, ({ id }) => ({ type: "change", request: id, change }), clusterOutcome),
      );
      if (outcome !== "later") return outcome;
      if (this.#host.nowMs() + pauseMs >= deadlineMs || signal.aborted)
        return { type: "refused", reason: "configuration change in progress" };
      await delay(this.#timers, pauseMs);
    }
  }

  remove(id: NodeId, limit: WaitLimit): Promise<ChangeResult> {
    return this.change({ type: "remove", id }, limit, () => null);
  }

  /**
   * Changes the cluster settings if this node leads `term`, and returns the error message or null. Turning row capture on waits until no
   * transaction holds the write lock, because that transaction's COMMIT would lack its row changes.
   */
  async changeSettings(change: SettingsChange, term: Term): Promise<string | null> {
    const lockRequest = change.capture === true ? await this.#host.writeLock.acquired() : null;
    const question = (task: EventTask): NodeEvent => {
      task.change = change;
      return { type: "change-settings", request: task.id, term };
    };
    const fault = await askNode(this.#host, null, question, settingsError);
    lockRequest?.leave();
    return fault;
  }

  /**
   * Transfers leadership if this node leads. Without `wait`, reports only errors that are known immediately. `writerMsMax` is the grace
   * period for a transaction that holds the write lock.
   */
  async stepDown({ target, wait }: Pick<StepdownCall, "target" | "wait">, writerMsMax?: number): Promise<ChangeResult> {
    const { cluster } = this.#host;
    if (cluster.role !== "leader") return { type: "not-leader" };
    // Validate here, because Raft may see the transfer only after a group of writes, which is too late without `wait`.
    const fault = stepdownError(cluster, target);
    if (fault !== null) return { type: "refused", reason: fault };
    const to = target === null ? null : nodeId(target);
    const question = ({ id }: EventTask): NodeEvent => ({ type: "transfer", request: id, target: to });
    const transfer = () => askNode(this.#host, null, question, (event) => stepdownOutcome(clusterOutcome(event), wait));
    const outcome = this.#transactions.drain(transfer, writerMsMax);
    return wait ? outcome : Promise.race([outcome, { type: "done" } as const]);
  }

  /** Makes this empty node one of the initial members of a new cluster. */
  async bootstrap(clusterId: string, configuration: Configuration): Promise<ClusterOutcome> {
    const { node, cluster } = this.#host;
    // Term 1 is allowed, because the node may have crashed between saving the term and its first entry.
    const isNew = node.lastIndex === 0 && node.raftStatus.hardState.term <= 1;
    if (!isNew || cluster.configuration.members.length > 0)
      return { type: "declined", reason: "bootstrap only works on new clusters" };
    this.#host.found(clusterId);
    return askNode(this.#host, null, ({ id }) => ({ type: "bootstrap", request: id, configuration }), clusterOutcome);
  }
}
