import type { ClusterNode, NodeEffect, NodeEvent } from "../../../src/core/consensus/node/mod.ts";
import { Violation } from "../harness/simulation.ts";

/** Longer than any lease by any clock. The longest has 30 ticks. */
const silentTicksMax = 80;

type Fail = (violation: Violation) => never;

/** The open promises of one process. */
class Debts {
  /** The index that each read must see, by its request. */
  readonly reads = new Map<number, number>();
  /** The earliest allowed time of the last contact with the leader, for reads with `freshness`. */
  readonly fresh = new Map<number, number>();
  /** Time of the last contact with the leader, by its own clock. */
  leaderHeardMs = Number.NEGATIVE_INFINITY;
  /** The end of the log after the engine's work for a job ID. */
  readonly ends = new Map<number, number>();
  /** The committed index when a node was to get its vote, by the node's ID. */
  readonly joins = new Map<string, number>();
  /** Its own time. */
  ticks = 0;
  /** Time of the last contact with each voter since it became leader. Null if it is no leader. */
  heard: Map<string, number> | null = null;
  voters: readonly string[] = [];
}

/** The state of the cluster when a node takes a step. */
export interface StepContext {
  /** The highest index that any node knew as committed before the step. */
  readonly committedIndex: number;
  /** Returns the last entry on a node's disk. */
  durableIndexOf(name: string): number;
}

/**
 * Checks promises that Raft's properties do not cover, at every step. Reads see everything that was committed when they
 * were sent (thesis §6.4). Results leave only after their entries are committed. A new voter has caught up before it
 * counts (thesis §4.2.1). A leader without answers from a majority steps down (thesis §6.2).
 */
export class PromiseKeeping {
  readonly #nodes = new Map<string, Debts>();
  readonly #fail: Fail;
  /** The highest index that any node knew as committed while it was in a term, by that term. */
  readonly #committedInTerm = new Map<number, number>();

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  /** Handles an empty disk. The node that was to get a vote no longer exists. */
  wiped(name: string): void {
    this.#nodes.delete(name);
    for (const { joins } of this.#nodes.values()) joins.delete(name);
  }

  /** Checks a step before its effects. `commitIndex` is the last readable index after it. */
  stepped(
    name: string,
    node: ClusterNode,
    event: NodeEvent,
    effects: readonly NodeEffect[],
    context: StepContext,
  ): void {
    const debts = this.#debtsOf(name, event);
    this.#asked(debts, node, event, context);
    if (event.type === "received") {
      const { message, nowMs } = event;
      debts.heard?.set(message.from, debts.ticks);
      const isLeader = message.type === "append-entries" || message.type === "install-snapshot";
      if (isLeader && message.term === node.raftStatus.hardState.term) debts.leaderHeardMs = nowMs;
    }
    for (const effect of effects) this.#kept(name, debts, node, effect, context);
    if (event.type === "tick") this.#ticked(name, debts);
  }

  #ticked(name: string, debts: Debts): void {
    const { heard, voters } = debts;
    const now = ++debts.ticks;
    if (heard === null) return;
    const answering = voters.filter((voter) => voter === name || now - (heard.get(voter) ?? now) <= silentTicksMax);
    if (answering.length * 2 <= voters.length)
      this.#broken(
        "a leader whom nobody answers steps down",
        `${name} leads, and for ${silentTicksMax} ticks of ${voters.join(" ")} it has only heard ${answering.join(" ")}`,
      );
  }

  #debtsOf(name: string, event: NodeEvent): Debts {
    const known = this.#nodes.get(name);
    if (known !== undefined && event.type !== "recovered") return known;
    const debts = new Debts();
    this.#nodes.set(name, debts);
    return debts;
  }

  #asked({ reads, fresh, ends, joins }: Debts, node: ClusterNode, event: NodeEvent, context: StepContext): void {
    const { committedIndex } = context;
    switch (event.type) {
      case "read":
        if (event.level === "linearizable" || event.level === "strong") reads.set(event.request, committedIndex);
        if (event.level === "none" && event.freshnessMs > 0) fresh.set(event.request, event.nowMs - event.freshnessMs);
        break;
      case "read-index": {
        // A majority of this leader and a requester in its term needs no heartbeats (`formsMajority`). The requester's read began
        // before a later term, whose commits it need not see, even those of older entries. Any other read sees all that was committed
        // when the leader was asked.
        const { term } = node.raftStatus.hardState;
        reads.set(event.request, event.requester?.term === term ? this.#committedThrough(term) : committedIndex);
        break;
      }
      case "read-at":
        reads.set(event.request, event.index);
        break;
      case "executed":
        if (event.jobId !== null) ends.set(event.jobId, event.lastIndex);
        break;
      case "change":
        // A repeated request counts from the first one.
        if (event.change.type === "put" && event.change.member.voter && !joins.has(event.change.member.id))
          joins.set(event.change.member.id, node.commitIndex);
        break;
    }
  }

  #committedThrough(lastTerm: number): number {
    return Math.max(0, ...[...this.#committedInTerm].map(([term, index]) => (term <= lastTerm ? index : 0)));
  }

  #kept(name: string, debts: Debts, node: ClusterNode, effect: NodeEffect, context: StepContext): void {
    const { reads, ends, joins } = debts;
    switch (effect.type) {
      case "commit": {
        const { term } = node.raftStatus.hardState;
        this.#committedInTerm.set(term, Math.max(effect.through, this.#committedInTerm.get(term) ?? 0));
        break;
      }
      case "run-read":
        this.#sees(name, reads.get(effect.request) ?? 0, node.commitIndex);
        this.#isFresh(name, debts, effect.request);
        reads.delete(effect.request);
        break;
      case "tell-index":
        this.#sees(name, reads.get(effect.request) ?? 0, effect.index);
        reads.delete(effect.request);
        break;
      case "release": {
        const end = ends.get(effect.jobId) ?? 0;
        ends.delete(effect.jobId);
        if (end > node.commitIndex)
          this.#broken(
            "results leave after their entries are committed",
            `${name} answers for what ends at entry ${end}; committed are ${node.commitIndex}`,
          );
        break;
      }
      case "tell-role":
        if (effect.role !== "leader") debts.heard = null;
        else debts.heard ??= new Map(debts.voters.map((voter) => [voter, debts.ticks]));
        break;
      case "tell-configuration": {
        const before = debts.voters;
        debts.voters = effect.latest.configuration.members.filter(({ voter }) => voter).map(({ id }) => id);
        for (const id of debts.voters) if (debts.heard?.has(id) === false) debts.heard.set(id, debts.ticks);
        for (const { id, voter } of effect.latest.configuration.members) {
          // A voter may repeat its request if the first answer was lost. It already has its vote.
          const least = voter && !before.includes(id) ? joins.get(id) : undefined;
          joins.delete(id);
          const has = context.durableIndexOf(id);
          if (least !== undefined && has < least)
            this.#broken(
              "a new voter has caught up before it counts",
              `${id} gets its vote from ${name} with ${has} entries; ${least} were committed when it came`,
            );
        }
        break;
      }
    }
  }

  #isFresh(name: string, { fresh, heard, leaderHeardMs }: Debts, request: number): void {
    const sinceMs = fresh.get(request);
    fresh.delete(request);
    if (sinceMs === undefined || heard !== null || leaderHeardMs >= sinceMs) return;
    this.#broken(
      "a read with freshness is only done where the leader was heard in time",
      `${name} reads, and heard its leader at ${leaderHeardMs} by its clock, not since ${sinceMs}`,
    );
  }

  #sees(name: string, least: number, index: number): void {
    if (index < least)
      this.#broken(
        "a read sees what was committed when it was asked for",
        `${name} lets one see entry ${index}; ${least} was committed`,
      );
  }

  #broken(property: string, message: string): never {
    this.#fail(new Violation(property, message));
  }
}
