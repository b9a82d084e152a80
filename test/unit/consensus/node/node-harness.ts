/** A node with modelled engine, background and reader threads, which carry out its effects step by step. */
import { type LogIndex, logIndex, nodeId, type RequestId, requestId, term } from "../../../../src/core/base/mod.ts";
import {
  ClusterNode,
  type NodeEffect,
  type NodeEvent,
  type ReadLevel,
} from "../../../../src/core/consensus/node/mod.ts";
import {
  type Configuration,
  configuration,
  defaultRaftOptions,
  type Message,
} from "../../../../src/core/consensus/raft/mod.ts";

export const self = nodeId("n1");

function configurationOf(ids: readonly string[]): Configuration {
  const made = configuration(ids.map((id) => ({ id: nodeId(id), address: `${id}:4002`, voter: true })));
  if (!made.ok) throw new Error(made.error);
  return made.value;
}

export interface SimulationOptions {
  readonly members?: readonly string[];
  readonly groupRequestsMax?: number;
  readonly queueRequestsMax?: number;
  readonly queueBytesMax?: number;
  readonly checkpointEntries?: number;
  readonly logBytesMax?: number;
  /** Last index in the log when the node starts. */
  readonly lastIndex?: number;
  readonly checkpointIndex?: number;
  /** Commit index when the node starts. Default: the checkpoint's index. */
  readonly commitIndex?: number;
}

type Of<Type extends NodeEffect["type"]> = Extract<NodeEffect, { type: Type }>;
type EngineWork = Of<
  | "save-hard-state"
  | "append-noop"
  | "append-configuration"
  | "run-group"
  | "install"
  | "append-settings"
  | "store"
  | "truncate"
  | "plan-checkpoint"
  | "note-checkpoint"
>;

export class NodeHarness {
  readonly node: ClusterNode;
  /** All effects so far. */
  readonly effects: NodeEffect[] = [];
  /** Jobs that the engine has not done yet, in order. */
  readonly engine: EngineWork[] = [];
  /** Number of copies that the background thread has not made yet. */
  copies = 0;
  lastIndex: number;
  commitIndex: number;
  checkpointIndex: number;
  plannedIndex = 0;
  closed = false;
  leads = false;
  readonly pins = new Map<number, number>();
  readonly readers = new Map<number, number>();
  /** Bases that readers have not confirmed yet. */
  readonly dropping = new Map<number, number>();
  readonly executedJobIds = new Set<number>();
  #lastRequest = 0;
  nowMs = 0;

  constructor(options: SimulationOptions = {}) {
    this.lastIndex = options.lastIndex ?? 0;
    this.checkpointIndex = options.checkpointIndex ?? 0;
    this.commitIndex = options.commitIndex ?? this.checkpointIndex;
    this.node = new ClusterNode({
      raft: { ...defaultRaftOptions, id: self },
      writes: {
        groupsInFlightMax: 2,
        earlyGroupRequestsMin: 20,
        groupRequestsMax: options.groupRequestsMax ?? 4,
        groupBytesMax: 1000,
        queueRequestsMax: options.queueRequestsMax ?? 20,
        queueBytesMax: options.queueBytesMax ?? 5000,
        enqueueTimeoutMs: 1000,
        outcomeWaitMsMax: 5000,
      },
      checkpoints: {
        entries: options.checkpointEntries ?? 8,
        logBytes: 0,
        logBytesMax: options.logBytesMax ?? 1_000_000,
      },
    });
    const behind = this.lastIndex - this.checkpointIndex;
    this.give({
      type: "recovered",
      hardState: { term: term(behind > 0 ? 1 : 0), votedFor: null },
      log: {
        base: { index: logIndex(this.checkpointIndex), term: term(this.checkpointIndex > 0 ? 1 : 0) },
        runs: behind > 0 ? [{ first: logIndex(this.checkpointIndex + 1), term: term(1) }] : [],
        bytes: new Array(behind).fill(100),
        configurations: [{ index: logIndex(0), configuration: configurationOf(options.members ?? [self]) }],
      },
      lastIndex: logIndex(this.lastIndex),
      checkpointIndex: logIndex(this.checkpointIndex),
      commitIndex: logIndex(this.commitIndex),
      pagesIndex: logIndex(this.lastIndex),
      logBytes: behind * 100,
      entropy: 42,
    });
  }

  /** Handles an event. Returns its effects. */
  give(event: NodeEvent): readonly NodeEffect[] {
    const effects = this.node.handle(event);
    for (const effect of effects) this.#take(effect);
    return effects;
  }

  #take(effect: NodeEffect): void {
    this.effects.push(effect);
    switch (effect.type) {
      case "save-hard-state":
      case "append-noop":
      case "append-configuration":
      case "run-group":
      case "install":
      case "append-settings":
      case "store":
      case "truncate":
      case "plan-checkpoint":
      case "note-checkpoint":
        this.engine.push(effect);
        break;
      case "copy-checkpoint":
        this.copies++;
        break;
      case "drop-versions":
        for (const reader of this.readers.keys()) this.dropping.set(reader, this.checkpointIndex);
        break;
      case "commit":
        this.commitIndex = effect.through;
        break;
      case "tell-role":
        this.leads = effect.role === "leader";
        break;
      case "close":
        this.closed = true;
        break;
    }
  }

  newRequest(): RequestId {
    return requestId(++this.#lastRequest);
  }

  write(bodyBytes = 10): RequestId {
    const request = this.newRequest();
    this.give({ type: "write", request, bodyBytes, nowMs: this.nowMs });
    return request;
  }

  read(level: ReadLevel, freshnessMs = 0): RequestId {
    const request = this.newRequest();
    this.give({ type: "read", request, level, freshnessMs, freshnessStrict: false, nowMs: this.nowMs });
    return request;
  }

  endTurn(): readonly NodeEffect[] {
    return this.give({ type: "turn-ended" });
  }

  /** Receives a message of another node. The bodies are the indexes of its entries, which all change the database. */
  receive(message: Message): readonly NodeEffect[] {
    const { first, bytes } = message.type === "append-entries" ? message.entries : { first: 0, bytes: [] };
    const bodies = bytes.map((_, place) => logIndex(first + place));
    return this.give({ type: "received", message, bodies, nowMs: this.nowMs });
  }

  /** Runs the engine's next job. `changes` determines whether a group leaves an entry. */
  stepEngine(changes = true, logBytes = 100): readonly NodeEffect[] {
    const work = this.engine.shift();
    if (work === undefined) return [];
    switch (work.type) {
      case "save-hard-state":
        return this.give({ type: "hard-state-saved", jobId: work.jobId });
      case "append-noop":
      case "append-configuration":
        this.lastIndex++;
        return this.give({
          type: "executed",
          jobId: work.type === "append-noop" ? null : work.jobId,
          term: work.term,
          lastIndex: logIndex(this.lastIndex),
          pagesIndex: null,
          logBytes: 64,
        });
      case "run-group":
      case "install":
      case "append-settings": {
        const isChange = changes && work.type !== "append-settings";
        if (changes) this.lastIndex++;
        this.executedJobIds.add(work.jobId);
        return this.give({
          type: "executed",
          jobId: work.jobId,
          term: work.term,
          lastIndex: logIndex(this.lastIndex),
          pagesIndex: isChange ? logIndex(this.lastIndex) : null,
          logBytes: changes ? logBytes : 0,
        });
      }
      case "store": {
        const { jobId, truncateFrom, from, bodies } = work;
        if (truncateFrom !== null) this.lastIndex = truncateFrom - 1;
        if (from !== this.lastIndex + 1) throw new Error(`entries from ${from} on, after ${this.lastIndex}`);
        const pagesIndexes = (bodies as readonly LogIndex[]).filter((index) => index >= from);
        this.lastIndex += pagesIndexes.length;
        return this.give({ type: "stored", jobId, pagesIndexes, logBytes: 100 * pagesIndexes.length });
      }
      case "truncate":
        this.lastIndex = Math.min(this.lastIndex, work.from - 1);
        return this.give({ type: "truncated", jobId: work.jobId, lastIndex: logIndex(this.lastIndex) });
      case "plan-checkpoint":
        this.plannedIndex = work.upTo;
        return this.give({ type: "checkpoint-planned", index: work.upTo });
      case "note-checkpoint":
        this.checkpointIndex = work.through;
        return this.give({ type: "checkpoint-noted", index: work.through, logStart: work.through });
    }
  }

  stepKeeper(works = true): readonly NodeEffect[] {
    if (this.copies === 0) return [];
    this.copies--;
    return this.give(works ? { type: "checkpoint-copied" } : { type: "checkpoint-failed", reason: "disk full" });
  }

  /** Carries out everything that is pending. */
  settle(): void {
    while (this.engine.length + this.copies > 0) {
      this.stepEngine();
      this.stepKeeper();
    }
  }

  /** Returns all effects of one type so far. */
  all<Type extends NodeEffect["type"]>(type: Type): readonly Of<Type>[] {
    return this.effects.filter((effect): effect is Of<Type> => effect.type === type);
  }
}
