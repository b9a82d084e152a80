import type { NodeSizes } from "../../../src/core/cluster/host/mod.ts";
import type { FromEngine } from "../../../src/core/storage/work/mod.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";
import { isKnownPath } from "../../support/known-path.ts";
import type { Rng } from "../../support/rng.ts";
import type { HttpReply, HttpRequest } from "./simulated-http.ts";
import type { SimulatedNetwork } from "./simulated-network.ts";
import { type ProcessOptions, SimulatedProcess } from "./simulated-process.ts";
import type { SimulatedStore } from "./simulated-store.ts";
import { type Simulation, Violation } from "./simulation.ts";
import { ThreadPauses } from "./thread-pauses.ts";

/** A machine and the node on it. */
export interface NodeOptions
  extends Pick<ProcessOptions, "diskTempo" | "networkTempo" | "messages" | "clockMs" | "clockRate"> {
  readonly name: string;
  readonly flags: readonly string[];
  /** Further flags, which read replicas refuse. */
  readonly voterFlags: readonly string[];
  readonly sizes: NodeSizes;
  readonly sectorBytes: number;
}

/** Events for the owner of the node. */
export interface NodeEvents {
  /** The process ended by itself. `words` is the end of its log. */
  exited(code: number, words: string): void;
  /** The process was killed, or the power was lost, in the middle of a disk access. */
  stopped(): void;
  /** A call is about to change the disk. */
  changing(what: string, isInline: boolean): void;
  faulted(what: string): void;
  /** The process has ended for any reason. Called first. */
  ended(): void;
  /** A file was written, or its written data is on the disk now. */
  written(path: string, bytes: Uint8Array, position: number): void;
  synced(path: string): void;
  engineOutput(message: FromEngine): void;
  logged?(line: string): void;
}

/** Wall-clock time at the start of every simulation. */
export const wallStartMs = Date.UTC(2026, 0, 1);
const lastWordsMax = 20;
/** Lines that every process logs. */
const everyStart = /: (?:launch command|connect using|visit the|simulator,|quolite starting)/;
/** Words with which a node names the changes that its webhook will never get. */
const lostChanges = /the changes before entry (\d+) are lost/;

/** One machine: a disk that outlives its processes, and at most one process at a time. */
export class SimulatedNode {
  readonly name: string;
  readonly dir = "data";
  /** Flags in addition to its own, such as `-join`. */
  moreFlags: readonly string[] = [];
  /** Port for other nodes. A change counts from the next start on. */
  raftPort = 4002;
  readonly #sim: Simulation;
  readonly #network: SimulatedNetwork;
  readonly #store: SimulatedStore;
  readonly #rng: Rng;
  readonly #threadPauses: ThreadPauses;
  readonly #options: NodeOptions;
  readonly #events: NodeEvents;
  #disk = new FaultyFiles();
  #process: SimulatedProcess | null = null;
  #processes = 0;
  #startedMs = 0;
  #words: string[] = [];
  #clockOffsetMs = 0;
  #waitingMost = 0;
  #hasOpened = false;
  #hasInstalledSnapshot = false;
  #isStopping = false;
  /** The node has told its operator that the webhook will not get earlier changes. */
  changesLostBefore = 0;

  constructor(
    sim: Simulation,
    network: SimulatedNetwork,
    store: SimulatedStore,
    options: NodeOptions,
    events: NodeEvents,
  ) {
    this.#sim = sim;
    this.#network = network;
    this.#store = store;
    network.addHost(options.name);
    this.#options = options;
    this.#events = events;
    this.name = options.name;
    this.#rng = sim.rng(options.name);
    this.#threadPauses = new ThreadPauses(sim, options.name);
    this.#disk.sectorBytes = options.sectorBytes;
  }

  get disk(): FaultyFiles {
    return this.#disk;
  }

  get store(): SimulatedStore {
    return this.#store;
  }

  /** Name of its newest process among all that ever ran here. */
  get processName(): string {
    return `${this.name}#${this.#processes}`;
  }

  /** Time since the start of that process. */
  get ageMs(): number {
    return this.#sim.nowMs - this.#startedMs;
  }

  get raftAddress(): string {
    return `${this.name}:${this.raftPort}`;
  }

  /** Replaces the disk by an empty one. */
  wipe(): void {
    this.#sim.line(this.name, "gets an empty disk");
    this.#disk = new FaultyFiles();
    this.#disk.sectorBytes = this.#options.sectorBytes;
  }

  /** Replaces the disk by an earlier clone of it. */
  restore(image: FaultyFiles): void {
    this.#sim.line(this.name, "gets an older image of its disk");
    this.#disk = image;
    this.#disk.sectorBytes = this.#options.sectorBytes;
  }

  get process(): SimulatedProcess | null {
    return this.#process;
  }

  /** Whether the newest process has taken requests. */
  get hasOpened(): boolean {
    return this.#hasOpened;
  }

  get isUp(): boolean {
    return this.#process !== null;
  }

  /** Whether its process has received SIGTERM and still runs. */
  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** The most messages that ever waited for one of its threads, in processes that have ended. */
  get waitingMost(): number {
    return this.#waitingMost;
  }

  start(): void {
    const sim = this.#sim;
    sim.line(this.name, [`starts at ${this.raftAddress}`, ...this.moreFlags].join(" "));
    this.#processes++;
    this.#startedMs = sim.nowMs;
    sim.coverage.hit("process started");
    this.#network.lighten(this.name);
    this.#words = [];
    this.#hasOpened = false;
    const { flags, voterFlags } = this.#options;
    const ownFlags = this.moreFlags.includes("-raft-non-voter") ? flags : [...flags, ...voterFlags];
    const process = new SimulatedProcess(
      sim,
      this.#rng,
      {
        ...this.#options,
        threadPauses: this.#threadPauses,
        commandLine: [
          ...ownFlags,
          "-without-cluster-key",
          `-raft-addr=${this.raftAddress}`,
          ...this.moreFlags,
          this.dir,
        ],
        disk: this.#disk,
        network: this.#network,
        store: this.#store,
        wallStartMs: () => wallStartMs + this.#clockOffsetMs,
      },
      {
        output: (text) => this.#output(text),
        exited: (code) => {
          sim.line(this.name, `exits with code ${code}`);
          this.#ended();
          this.#events.exited(code, this.#words.join("\n"));
        },
        changing: (thread, what) => {
          sim.detail(thread, what);
          this.#checkNewFile(what);
          const isInline = thread.endsWith("/main");
          this.#events.changing(what, isInline);
          if (isInline && /^write \S+\/log\//.test(what)) sim.coverage.hit("main thread writes to the log");
          if (this.#hasInstalledSnapshot && /^remove \S+\.rows$/.test(what))
            sim.coverage.hit("changes removed after a snapshot");
          if (/^rename \S+\.log /.test(what)) sim.coverage.hit("segment recycled");
          if (/^rename \S+spare-\d+ \S+\.log$/.test(what)) sim.coverage.hit("segment begun");
        },
        written: (path, bytes, position) => this.#events.written(path, bytes, position),
        synced: (path) => this.#events.synced(path),
        engineOutput: (message) => {
          if (message.type === "snapshot-installed") this.#hasInstalledSnapshot = true;
          this.#events.engineOutput(message);
        },
        faulted: (what) => {
          sim.line(this.name, `I/O error: ${what}`);
          this.#events.faulted(what);
        },
        stopped: (what, losesPower) => {
          sim.line(this.name, `${losesPower ? "loses power" : "is killed"} in the middle of: ${what}`);
          sim.coverage.hit(losesPower ? "power lost in a call" : "process killed in a call");
          const stage = stageOf(what);
          if (stage !== null) sim.coverage.hit(`stopped in ${stage}`);
          if (!this.#hasOpened) sim.coverage.hit("stopped in a recovery");
          this.#ended();
          if (losesPower) this.#losePower();
          this.#events.stopped();
        },
      },
    );
    this.#process = process;
  }

  /** Ends the process as SIGKILL does. Its written data stays with the operating system. */
  kill(): void {
    this.#sim.line(this.name, "is killed");
    this.#process?.end();
    this.#ended();
  }

  /** Turns the machine off. Unsynced data is lost, kept or torn. */
  powerOff(): void {
    this.#sim.line(this.name, "loses power");
    this.#process?.end(true);
    this.#ended();
    this.#losePower();
  }

  /** Pauses the process as SIGSTOP does, and continues it later. */
  pause(ms: number): void {
    this.#sim.line(this.name, `is stopped for ${Math.round(ms)} ms`);
    for (const thread of this.#process?.threads ?? []) thread.pause(ms);
  }

  /** Sends SIGTERM. */
  terminate(): void {
    this.#sim.line(this.name, "gets SIGTERM");
    this.#isStopping = this.isUp;
    this.#process?.signal("SIGTERM");
  }

  /** Changes its wall clock. */
  shiftClock(ms: number): void {
    this.#sim.line(this.name, `clock jumps by ${Math.round(ms)} ms`);
    this.#clockOffsetMs += ms;
  }

  request(request: HttpRequest): Promise<HttpReply> {
    const http = this.#process?.http;
    return http?.isListening === true ? http.request(request) : Promise.resolve({ type: "refused" });
  }

  #losePower(): void {
    this.#network.darken(this.name);
    this.#disk.crash(this.#rng.random);
  }

  #ended(): void {
    for (const { waitingMost } of this.#process?.threads ?? [])
      this.#waitingMost = Math.max(this.#waitingMost, waitingMost);
    this.#process = null;
    this.#isStopping = false;
    this.#events.ended();
  }

  #checkNewFile(change: string): void {
    const path = /^(?:create|(?:rename|link) \S+) (\S+)$/.exec(change)?.[1];
    if (path?.startsWith(`${this.dir}/`) && !isKnownPath(path.slice(this.dir.length + 1)))
      this.#sim.fail(new Violation("data-paths.ts lists every file of a data directory", `${this.name}: ${change}`));
  }

  #output(text: string): void {
    for (const line of text.split("\n")) {
      const plain = line.replace(/^\[(\w+)\] \S+ \S+ /, "$1: ");
      if (line === "" || everyStart.test(plain)) continue;
      if (plain.includes("node HTTP API available")) this.#hasOpened = true;
      if (plain.includes("unfinished write")) this.#sim.coverage.hit("torn tail cut");
      const [, lostBefore = 0] = lostChanges.exec(plain) ?? [];
      this.changesLostBefore = Math.max(this.changesLostBefore, Number(lostBefore));
      // Other nodes may connect any number of times while this one stops, which would push the reason out.
      if (!plain.startsWith("mux: ")) this.#words.push(plain);
      if (this.#words.length > lastWordsMax) this.#words.shift();
      this.#sim.line(this.name, plain);
      this.#events.logged?.(plain);
    }
  }
}

/** Returns the task during which a node changes this file. */
function stageOf(what: string): string | null {
  if (/db\.sqlite|checkpoint/.test(what)) return "a checkpoint";
  if (/^(?:write|sync) \S+\.log/.test(what)) return "the log";
  if (/spare-/.test(what)) return "the making of a segment";
  if (/image-|upload-/.test(what)) return "an upload";
  return what.includes("hard-state") ? "the hard state" : null;
}
