import type { ClusterNode, ClusterState, NodeEvent } from "../../consensus/node/mod.ts";
import { isOnlyVoter } from "../../consensus/raft/mod.ts";
import { DamageError, failureText, type Timers } from "../../ports/mod.ts";
import type { RequestEffects } from "../../requests/node/mod.ts";
import type { StorageThreads } from "../../storage/threads/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";
import type { NodeTimers } from "./node-timers.ts";

/**
 * Delay before an open node starts the threads that it has not needed yet. Starting them takes as much CPU time as the rest of startup,
 * which a short-lived node can thus avoid.
 */
const restAfterMs = 2_000;

/** The parts of a node that are started or stopped with it. */
interface LifeCycleParts {
  readonly node: ClusterNode;
  readonly cluster: ClusterState;
  readonly threads: StorageThreads;
  readonly snapshots: SnapshotServer;
  readonly nodeTimers: NodeTimers;
  readonly timers: Timers;
  /** The space that the node reserves for getting out of a full disk, or null. */
  readonly reserveBytes: number | null;
  /** Whether all threads must start before the node opens. */
  readonly startsAllFirst: boolean;
  /** Returns null if the assembly of the node has failed before it attached them. */
  requests(): Pick<RequestEffects, "cancelAll" | "failAll"> | null;
  dispatch(event: NodeEvent): void;
  /** Returns a report of damage with the advice that fits this node. */
  explain(damage: string): string;
  startReaders(): void;
}

/** It is `data-folder` if the node never accepted requests. */
export type FailureType = "data-folder" | "internal" | "superseded";

interface LifeCycleEvents {
  /** The node accepts requests. */
  opened(): void;
  /** The node cannot continue, and must not be used afterwards. */
  failed(reason: string, type: FailureType, isDamage: boolean): void;
}

/** Opens, stops and fails a node. */
export class LifeCycle {
  readonly #parts: LifeCycleParts;
  readonly #events: LifeCycleEvents;
  #state: "opening" | "open" | "stopping" | "stopped" | "failed" = "opening";
  /** Resolves `stop`. */
  #stopped: (() => void) | null = null;

  constructor(parts: LifeCycleParts, events: LifeCycleEvents) {
    this.#parts = parts;
    this.#events = events;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** Whether the node has stopped or failed. */
  get isOver(): boolean {
    return this.#state === "stopped" || this.#state === "failed";
  }

  /** Opens the node if it can serve requests. Called after the recovery and after each commit. */
  tryOpen(): void {
    if (this.#state !== "opening" || !this.#canServe) return;
    this.#state = "open";
    const { threads, timers, reserveBytes, startsAllFirst } = this.#parts;
    threads.opened();
    if (reserveBytes !== null) threads.makeReserve(reserveBytes);
    if (startsAllFirst) this.#startRest();
    else timers.after(restAfterMs, () => this.guard(() => this.#startRest()));
    this.#events.opened();
    if (this.#stopped !== null) this.#beginStopping();
  }

  #startRest(): void {
    if (this.#state !== "open") return;
    this.#parts.threads.startBackground();
    this.#parts.startReaders();
  }

  /** A sole voter can't serve until it has elected itself and committed its log. */
  get #canServe(): boolean {
    const { cluster, node } = this.#parts;
    if (!isOnlyVoter(cluster.configuration, cluster.id)) return true;
    return cluster.role === "leader" && node.commitIndex === node.lastIndex;
  }

  /**
   * Cancels all requests. Resolves once everything is synced and closed, or after a failure. If the engine doesn't respond, fails
   * after 10 s and leaves the log as a crash would.
   */
  stop(): Promise<void> {
    return new Promise((resolve) => {
      if (this.isOver) return resolve();
      this.#stopped = resolve;
      // The engine cannot be interrupted during recovery, so a node that is opening stops as soon as it is open.
      if (this.#state === "open") this.guard(() => this.#beginStopping());
    });
  }

  #beginStopping(): void {
    const { requests, snapshots, threads, timers, nodeTimers, dispatch } = this.#parts;
    this.#state = "stopping";
    requests()?.cancelAll();
    snapshots.close();
    threads.checkEngine(timers, (reason) => this.fail(reason));
    dispatch({ type: "stop" });
    nodeTimers.startChecks();
  }

  /** Ends the threads. Called once the engine thread has closed the log. */
  close(): void {
    this.#state = "stopped";
    this.#parts.nodeTimers.stop();
    this.#parts.threads.terminate();
    this.#stopped?.();
  }

  fail(cause: string, type: "internal" | "superseded" = "internal", isDamage = false): void {
    if (this.isOver) return;
    const reason = isDamage ? this.#parts.explain(cause) : cause;
    const inOpening = this.#state === "opening";
    this.#state = "failed";
    this.#parts.nodeTimers.stop();
    const [headline = ""] = reason.split("\n");
    this.#parts.requests()?.failAll(headline);
    this.#parts.snapshots.close();
    this.#events.failed(reason, inOpening ? "data-folder" : type, isDamage);
    this.#stopped?.();
  }

  /** Fails the node on an exception, because stopping is safer than continuing with possibly corrupt state. */
  readonly failWith = (error: unknown): void => this.fail(failureText(error), "internal", error instanceof DamageError);

  /** Calls `run`. An exception fails the node. */
  guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.failWith(error);
    }
  }
}
