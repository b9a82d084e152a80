import { type LogIndex, logIndex, type NodeId, type RequestId, type Term } from "../../../src/core/base/mod.ts";
import {
  type Admission,
  type Configuration,
  type ConfigurationChange,
  type Member,
  type Message,
  Raft,
  type RaftInput,
  type RaftOptions,
  type RaftOutput,
  type ReadRequester,
  type Snapshot,
} from "../../../src/core/consensus/raft/mod.ts";
import { type ChainOf, ModelEngine } from "./model-engine.ts";
import { type ModelEntry, type ModelLog, summaryOf } from "./model-log.ts";

/** A message in transit, with the bodies of its entries. */
export interface Letter {
  readonly message: Message;
  readonly bodies: readonly ModelEntry[];
  /** The sender's data dataDirId, and the receiver's as the sender knows it. Absent if both are current. */
  readonly dataDirIds?: { readonly from: string; readonly to: string | undefined };
}

/** The network, the checks and the trace around a node. */
export interface NodeHarness {
  readonly chainOf: ChainOf;
  post(letter: Letter): void;
  /** Called for each output before it is carried out. */
  output(node: SimulatedNode, output: RaftOutput): void;
  /** The engine of `node` has written this entry. */
  entry(node: SimulatedNode, entry: ModelEntry): void;
  /** The engine has done everything before the news that `index` is committed. */
  committed(node: SimulatedNode, index: LogIndex, wasLeader: boolean): void;
}

const isFromLeader = (input: RaftInput): boolean =>
  input.type === "receive" && (input.message.type === "append-entries" || input.message.type === "install-snapshot");

/** One server: Raft with a host and a model of the engine. */
export class SimulatedNode {
  readonly id: NodeId;
  readonly engine: ModelEngine;
  readonly #options: RaftOptions;
  readonly #sim: NodeHarness;
  /** Null while the process is down. */
  #raft: Raft | null = null;
  #admission: Admission = "closed";
  #fetching: { readonly from: NodeId; readonly snapshot: Snapshot } | null = null;
  /** Members and joining nodes, as this node knows them. */
  #known: readonly Member[] = [];
  /** The contents of lost disks. */
  readonly #lost: ModelLog[] = [];

  constructor(options: RaftOptions, configuration: Configuration, sim: NodeHarness) {
    this.id = options.id;
    this.#options = options;
    this.#sim = sim;
    this.engine = new ModelEngine(configuration, sim.chainOf, (entry) => sim.entry(this, entry));
  }

  get raft(): Raft | null {
    return this.#raft;
  }

  /** Number of the current disk. */
  get dataDirId(): string {
    return `${this.#lost.length}`;
  }

  /** Returns the content of that disk, also if it is lost. */
  diskOf({ dataDirId }: Pick<Member, "dataDirId">): ModelLog {
    return this.#lost[Number(dataDirId ?? this.dataDirId)] ?? this.engine.durable;
  }

  get admission(): Admission {
    return this.#admission;
  }

  get fetching(): Snapshot | null {
    return this.#fetching?.snapshot ?? null;
  }

  /** `forcedIndex` is where the log ended when its configuration was forced, if it was. */
  start(entropy: number, forcedIndex?: number): void {
    this.#raft = new Raft(this.#options);
    const { log, hardState } = this.engine;
    const isForced = log.base.index === forcedIndex;
    this.step({ type: "start", hardState, log: summaryOf(log), commitIndex: log.base.index, entropy, isForced });
  }

  crash(choose: (count: number) => number): void {
    this.#raft = null;
    this.#admission = "closed";
    this.#fetching = null;
    this.engine.crash(choose);
  }

  /** Replaces the disk while the node is down. */
  wipe(): void {
    this.#lost.push(this.engine.durable);
    this.engine.wipe();
    this.#known = [];
  }

  step(input: RaftInput): void {
    const raft = this.#raft;
    if (raft === null) return;
    const wasLeader = input.type !== "start" && raft.role === "leader";
    for (const output of raft.step(input)) {
      this.#sim.output(this, output);
      this.#carryOut(output, wasLeader && !isFromLeader(input));
    }
  }

  /** Passes the engine's next report to Raft. Returns false if there is none. */
  report(): boolean {
    const report = this.engine.takeReport();
    if (report === null) return false;
    for (const message of report.messages) this.#send(message);
    this.step(report.input);
    return true;
  }

  /**
   * Returns whether a message is lost. Connections are between data dataDirIds, so a lost dataDirId's messages are lost, too.
   */
  isLost({ message, dataDirIds }: Letter): boolean {
    if (this.#raft === null) return true;
    if (dataDirIds === undefined) return false;
    const sender = this.#known.find(({ id }) => id === message.from);
    if (dataDirIds.to !== undefined && dataDirIds.to !== this.dataDirId) return true;
    return sender?.dataDirId !== undefined && Number(dataDirIds.from) < Number(sender.dataDirId);
  }

  receive(letter: Letter): void {
    if (this.isLost(letter)) return;
    const { message, bodies } = letter;
    this.step({ type: "receive", message, bodies });
  }

  /** Runs a group of writes if this node may. */
  write(body: string): boolean {
    const raft = this.#raft;
    if (raft === null || this.#admission !== "open") return false;
    this.engine.push({ type: "run", term: raft.currentTerm, body });
    return true;
  }

  /** `requester` is the server that asked for the read index, with its term then. Null for a local read. */
  read(request: RequestId, requester: ReadRequester | null): void {
    this.step({ type: "read", request, requester });
  }

  transfer(request: RequestId, target: NodeId | null): void {
    this.step({ type: "transfer", request, target });
  }

  change(request: RequestId, change: ConfigurationChange): void {
    this.step({ type: "change", request, change });
  }

  /** Writes a checkpoint up to `index` at most, and drops the log before it. */
  compact(index: LogIndex): void {
    const status = this.#raft?.status;
    if (status === undefined) return;
    const through = Math.min(index, status.commitIndex, status.durableIndex);
    if (through > status.base.index) this.engine.push({ type: "compact", index: logIndex(through) });
  }

  /** Ends the fetch of an image, successfully or not. */
  finishFetch(arrived: boolean): void {
    const fetch = this.#fetching;
    if (fetch === null) return;
    this.#fetching = null;
    this.step({ type: arrived ? "snapshot-fetched" : "snapshot-missed", snapshot: fetch.snapshot });
  }

  #carryOut(output: RaftOutput, asLeader: boolean): void {
    switch (output.type) {
      case "save-hard-state":
      case "append-own":
      case "store":
      case "truncate":
      case "restore":
        this.engine.push(output);
        break;
      case "send":
      case "send-ahead":
        this.#send(output.message);
        break;
      case "commit": {
        const { index } = output;
        // The leader's engine has what it commits. A follower's may still have to write it.
        if (asLeader) this.#sim.committed(this, index, true);
        else this.engine.push({ type: "then", run: () => this.#sim.committed(this, index, false) });
        break;
      }
      case "configured":
        this.#known = [...output.latest.configuration.members, ...(output.joining === null ? [] : [output.joining])];
        break;
      case "admit":
        this.#admission = output.writes;
        break;
      case "fetch-snapshot":
        this.#fetching = { from: output.from, snapshot: output.snapshot };
        break;
    }
  }

  #send(message: Message): void {
    // A joining node is listed after its old entry.
    const to = this.#known.findLast(({ id }) => id === message.to)?.dataDirId;
    const dataDirIds = { from: this.dataDirId, to };
    if (message.type !== "append-entries") {
      this.#sim.post({ message, bodies: [], dataDirIds });
      return;
    }
    const { first, runs, bytes } = message.entries;
    const terms: Term[] = [];
    for (let at = 0; at < bytes.length; at++) {
      const run = runs.findLast((candidate) => candidate.first <= first + at);
      if (run !== undefined) terms.push(run.term);
    }
    const bodies = this.engine.bodiesOf(first, terms);
    if (bodies !== null) this.#sim.post({ message, bodies, dataDirIds });
  }
}
