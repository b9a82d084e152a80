import { type LogIndex, logIndex, type NodeId } from "../../../../src/core/base/mod.ts";
import {
  ClusterNode,
  type NodeEffect,
  type NodeEvent,
  type NodeOptions,
} from "../../../../src/core/consensus/node/mod.ts";
import type { Configuration, Message, Snapshot } from "../../../../src/core/consensus/raft/mod.ts";
import { type ModelEntry, rangeOfEntries } from "../../../simulation/raft/model-log.ts";
import type { Letter } from "../../../simulation/raft/simulated-node.ts";
import { ModelStorage, type StorageHarness } from "./model-storage.ts";

/** Observer of a node's effects. */
export interface HostHarness extends StorageHarness {
  nowMs(): number;
  post(letter: Letter): void;
  /** Called for each effect before it is carried out. */
  effect(host: ModelHost, effect: NodeEffect): void;
  /** Returns whether this node's snapshot can be fetched now. */
  holds(id: NodeId, snapshot: Snapshot): boolean;
}

/** One machine: a node with what `NodeHost` does, over modelled storage threads. */
export class ModelHost {
  readonly id: NodeId;
  readonly storage: ModelStorage;
  readonly #options: NodeOptions;
  readonly #harness: HostHarness;
  /** Null while the process is down. */
  #node: ClusterNode | null = null;
  #events: NodeEvent[] = [];
  #isGiving = false;
  #fetching: { readonly from: NodeId; readonly snapshot: Snapshot } | null = null;
  #planned = logIndex(0);
  #lastPin = 0;
  /** Entries that this node has made, by index and term. */
  readonly #made = new Map<string, ModelEntry>();
  readonly pins = new Map<number, LogIndex>();
  /** Index up to which reads can see. */
  readableIndex = logIndex(0);
  leads = false;
  isTicking = false;
  /** True while the process is suspended. */
  isPaused = false;
  isStopping = false;
  /** True once the node has completed its shutdown. */
  isClosed = false;
  /** True if an event has arrived in this tick of the event loop. */
  #isTurnDue = false;

  constructor(options: NodeOptions, configuration: Configuration, harness: HostHarness) {
    this.id = options.raft.id;
    this.#options = options;
    this.#harness = harness;
    this.storage = new ModelStorage(configuration, harness);
  }

  get node(): ClusterNode | null {
    return this.#node;
  }

  get isRunning(): boolean {
    return this.#node !== null && !this.isPaused;
  }

  start(): void {
    this.#node = new ClusterNode(this.#options);
    this.isTicking = true;
    const recovered = this.storage.recover(this.#harness.rng.word());
    this.readableIndex = recovered.commitIndex;
    this.give(recovered);
  }

  /** Ends the process, by a crash or after a shutdown. */
  crash(): void {
    this.#node = null;
    this.#events = [];
    this.#fetching = null;
    this.#made.clear();
    this.pins.clear();
    this.leads = false;
    this.isPaused = false;
    this.isStopping = false;
    this.isClosed = false;
    this.#isTurnDue = false;
    this.storage.crash();
  }

  /** Handles one event and all of its effects before the next event. */
  give(event: NodeEvent): void {
    if (this.#node === null) return;
    this.#events.push(event);
    if (event.type === "write" || event.type === "read") this.#isTurnDue = true;
    if (this.#isGiving) return;
    this.#isGiving = true;
    try {
      for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift())
        for (const effect of this.#node.handle(next)) {
          this.#harness.effect(this, effect);
          this.#do(effect);
        }
    } finally {
      this.#isGiving = false;
    }
  }

  get isTurnDue(): boolean {
    return this.#isTurnDue || this.#node?.isDelayingGroup === true;
  }

  endTurn(): void {
    this.#isTurnDue = false;
    this.give({ type: "turn-ended" });
    if (this.#node?.isDelayingGroup) this.give({ type: "group-delay-passed" });
  }

  lookAfter(): void {
    if (this.#node?.isBusy) this.give({ type: "time-passed", nowMs: this.#harness.nowMs() });
  }

  receive({ message, bodies }: Letter): void {
    this.give({ type: "received", message, bodies, nowMs: this.#harness.nowMs() });
  }

  /** Passes on the storage's next report. Returns false if there is none. */
  report(): boolean {
    const report = this.storage.takeReport();
    if (report === null) return false;
    if (report.type === "logged") {
      const { entries } = this.storage.log;
      for (const entry of entries.filter(({ index }) => index >= report.first)) this.#made.set(keyOf(entry), entry);
    }
    if (report.type === "checkpoint-planned") this.#planned = report.index ?? this.#planned;
    this.give(report);
    return true;
  }

  /** Completes the fetch of an image, if possible, or cancels it. */
  finishFetch(arrives: boolean): boolean {
    const fetch = this.#fetching;
    if (fetch === null) return false;
    this.#fetching = null;
    const { from, snapshot } = fetch;
    const type = arrives && this.#harness.holds(from, snapshot) ? "snapshot-fetched" : "snapshot-missed";
    this.give({ type, snapshot });
    return true;
  }

  /** Pins the latest snapshot. */
  pin(at: LogIndex): void {
    if (this.#node?.canPin(at) !== true) return;
    const pin = ++this.#lastPin;
    this.pins.set(pin, at);
    this.give({ type: "pinned", pin, at });
  }

  unpin(pin: number): void {
    if (this.pins.delete(pin)) this.give({ type: "unpinned", pin });
  }

  #do(effect: NodeEffect): void {
    switch (effect.type) {
      case "save-hard-state":
      case "append-noop":
      case "append-configuration":
      case "share-entries":
      case "run-group":
      case "install":
      case "append-settings":
      case "plan-checkpoint":
      case "note-checkpoint":
        this.storage.push(effect);
        break;
      case "store":
      case "truncate":
      case "restore":
        this.#made.clear();
        this.storage.push(effect);
        break;
      case "copy-checkpoint":
        this.storage.copy(this.#planned);
        break;
      case "send":
      case "send-ahead":
        this.#send(effect.message);
        break;
      case "fetch-snapshot":
        this.#fetching = effect;
        break;
      case "commit":
        this.readableIndex = effect.through;
        break;
      case "run-read":
        this.#isTurnDue = true;
        break;
      case "tell-role":
        this.leads = effect.role === "leader";
        this.isTicking = effect.ticking;
        break;
      case "close":
        this.isClosed = true;
        break;
    }
  }

  /** Sends a message with its entries. Offers of unreadable snapshots are dropped. */
  #send(message: Message): void {
    if (message.type === "install-snapshot") {
      if (this.#node?.canPin(message.snapshot.index) === true) this.#harness.post({ message, bodies: [] });
      else this.#events.push({ type: "snapshot-unsent", to: message.to });
      return;
    }
    if (message.type !== "append-entries") {
      this.#harness.post({ message, bodies: [] });
      return;
    }
    const { first, runs, bytes } = message.entries;
    // Sometimes only a part of the entries is available at once. Raft then retries.
    const { rng } = this.#harness;
    const count = bytes.length > 1 && rng.chance(1, 30) ? 1 + rng.below(bytes.length) : bytes.length;
    const bodies: ModelEntry[] = [];
    for (let index = first; index < first + count; index = logIndex(index + 1)) {
      const of = runs.findLast((run) => run.first <= index)?.term;
      if (of === undefined) return;
      const entry = this.#made.get(keyOf({ index, term: of })) ?? this.storage.find(index, of);
      if (entry === null) return;
      bodies.push(entry);
    }
    const entries = count === 0 ? message.entries : rangeOfEntries(first, bodies);
    this.#harness.post({ message: { ...message, entries }, bodies });
  }
}

const keyOf = ({ index, term }: Pick<ModelEntry, "index" | "term">): string => `${index}/${term}`;
