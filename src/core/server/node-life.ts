/**
 * The phases of one run of a node:
 *
 *     new ──▶ running ──▶ stopping ─────────────────▶ closed
 *                │           └──────────┐               ▲
 *                ├──────▶ restarting ───┤               │
 *                └──────────────────────┴─▶ failing ────┘
 *
 * A stop and a restart take their time, so a failure overrides them. Nothing overrides a failure, because what goes wrong after it is
 * usually its consequence. A node that never started can be stopped too. The two signals follow from the phase, so no way to end can forget
 * to abort them. `shutdown.ts` does the work of each phase.
 */
import { assert, isError, type Outcome } from "../base/mod.ts";
import type { FormationOutcome } from "../cluster/membership/mod.ts";

/**
 * Cause of a failure.
 * - `configuration`: a file that the configuration names is missing or invalid.
 * - `address`: the node can't listen on one of its addresses.
 * - `data-folder`: the data directory is locked, corrupt or not accessible.
 * - `cluster`: the node could not join or leave its cluster.
 * - `internal`: a thread, the disk or an invariant failed while the node ran.
 * - `superseded`: the node has to discard or replace its data, and should be started again at once.
 * - `stopped`: `stop` was called during `start`.
 */
type NodeFailureType = "configuration" | "address" | "data-folder" | "cluster" | "internal" | "superseded" | "stopped";

/** Reason why a node did not start, or stopped on its own. */
export interface NodeFailure {
  readonly type: NodeFailureType;
  readonly message: string;
  /** See `HostFailure.damage`. */
  readonly damage?: string;
}

export type NodeExit = Outcome<null, NodeFailure>;

export type EndPhase =
  /** `formation` is null if the stop was asked for, and otherwise the failed search for a cluster that has caused it. */
  | { readonly type: "stopping"; readonly formation: FormationOutcome | null }
  | { readonly type: "restarting" }
  | { readonly type: "failing"; readonly failure: NodeFailure; readonly isSuperseded: boolean }
  | { readonly type: "closed"; readonly exit: NodeExit; readonly isSuperseded: boolean };

type Phase = { readonly type: "new" | "running" } | EndPhase;

const successors: Readonly<Record<Phase["type"], readonly EndPhase["type"][]>> = {
  new: ["stopping"],
  running: ["stopping", "restarting", "failing"],
  stopping: ["failing", "closed"],
  restarting: ["failing"],
  failing: ["closed"],
  closed: [],
};

interface LifeEvents {
  /** Does the work of a phase. A rejection fails the node. */
  entered(phase: EndPhase): Promise<void>;
  /** Reports an exception that came too late to be the reason for the node's end. */
  brokeLate(message: string): void;
}

/** How the parts of a node learn that it ends, and how they end it. A call that does not fit the phase has no effect. */
export class NodeLife {
  readonly #events: LifeEvents;
  readonly #stopping = new AbortController();
  readonly #closing = new AbortController();
  #phase: Phase = { type: "new" };
  /** Aborted as soon as the node begins to end. It ends the search for a cluster, and background work. */
  readonly stopping: AbortSignal = this.#stopping.signal;
  /** Aborted once the node is closed, to end all remaining waits. */
  readonly closing: AbortSignal = this.#closing.signal;

  constructor(events: LifeEvents) {
    this.#events = events;
  }

  is(type: Phase["type"]): boolean {
    return this.#phase.type === type;
  }

  /** True from the moment at which the node begins to end in order to be started again. */
  get isSuperseded(): boolean {
    const phase = this.#phase;
    return phase.type === "failing" || phase.type === "closed" ? phase.isSuperseded : phase.type === "restarting";
  }

  start(): void {
    assert(this.is("new"), "a node starts once");
    this.#phase = { type: "running" };
  }

  stop(formation: FormationOutcome | null): void {
    this.#enter({ type: "stopping", formation });
  }

  /** Ends the node as `superseded`, after a moment for the requests in flight. */
  restart(): void {
    this.#enter({ type: "restarting" });
  }

  /** Returns false if the node has failed before, or is closed. */
  fail(failure: NodeFailure): boolean {
    return this.#enter({ type: "failing", failure, isSuperseded: this.isSuperseded || failure.type === "superseded" });
  }

  /** Ends the node after an unexpected exception. */
  readonly breakOff = (error: unknown): void => {
    const failure = internalFailure(error);
    if (!this.fail(failure)) this.#events.brokeLate(failure.message);
  };

  /** Called by a stop or a failure that has closed the ports. */
  close(exit: NodeExit): void {
    this.#enter({ type: "closed", exit, isSuperseded: this.isSuperseded });
  }

  #enter(phase: EndPhase): boolean {
    if (!successors[this.#phase.type].includes(phase.type)) return false;
    this.#phase = phase;
    this.#stopping.abort();
    if (phase.type === "closed") this.#closing.abort();
    this.#events.entered(phase).catch(this.breakOff);
    return true;
  }
}

export function internalFailure(error: unknown): NodeFailure {
  return { type: "internal", message: isError(error) ? (error.stack ?? error.message) : String(error) };
}
