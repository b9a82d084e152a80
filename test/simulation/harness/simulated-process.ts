import { runQuolite } from "../../../src/core/cli/mod.ts";
import type { NodeSizes } from "../../../src/core/cluster/host/mod.ts";
import { type Clock, type Process, type RuntimePorts, SftpError } from "../../../src/core/ports/mod.ts";
import type { EngineData, FromEngine } from "../../../src/core/storage/work/mod.ts";
import type { FaultyFiles } from "../../support/faulty-files.ts";
import type { Rng } from "../../support/rng.ts";
import { SimulatedCompression } from "../../support/simulated-compression.ts";
import { type DiskTempo, type FileEvents, type FileFaults, ProcessFiles } from "./process-files.ts";
import { timeAfter } from "./scheduler.ts";
import { type NetworkTempo, SimulatedHttp } from "./simulated-http.ts";
import type { PeerPlace, SimulatedNetwork } from "./simulated-network.ts";
import type { SimulatedStore } from "./simulated-store.ts";
import { MessageDelays, SimulatedWorkers, type ThreadHarness } from "./simulated-workers.ts";
import type { Simulation } from "./simulation.ts";
import { Thread } from "./thread.ts";
import type { ThreadPauses } from "./thread-pauses.ts";
import { borrowSqlite, releaseSqlite } from "./wasm.ts";

const noDns = () => Promise.reject(new Error("there is no DNS here"));

/** Settings that all processes of a node share. */
export interface ProcessOptions {
  readonly name: string;
  readonly commandLine: readonly string[];
  readonly sizes: NodeSizes;
  readonly disk: FaultyFiles;
  readonly diskTempo: DiskTempo;
  readonly networkTempo: NetworkTempo;
  /** The network between the machines. This one has its node's name there. */
  readonly network: SimulatedNetwork;
  /** The only other service. */
  readonly store: SimulatedStore;
  readonly messages: ConstructorParameters<typeof MessageDelays>[1];
  /** Time that a look at the clock takes. So time passes in long statements. */
  readonly clockMs: number;
  readonly threadPauses: ThreadPauses;
  /** Speed of its clocks, including the one for timers. */
  readonly clockRate: number;
  /** Returns the wall-clock time at the start of the simulation. */
  wallStartMs(): number;
}

/** A time during which a machine's monotonic clock stands still. A laptop's wall clock keeps running, and a virtual machine's doesn't. */
export interface Suspension {
  readonly fromMs: number;
  readonly toMs: number;
  readonly wallClock: "running" | "frozen";
}

/** Events of a process. */
export interface ProcessEvents {
  output(text: string): void;
  exited(code: number): void;
  changing(thread: string, what: string): void;
  written(path: string, bytes: Uint8Array, position: number): void;
  synced(path: string): void;
  engineOutput(message: FromEngine): void;
  faulted(what: string): void;
  /** The process had to end in the middle of a call. */
  stopped(what: string, losesPower: boolean): void;
}

/** One run of a node's program, from its start to any kind of end. */
export class SimulatedProcess {
  readonly http: SimulatedHttp;
  /** The main thread's ports. */
  readonly ports: RuntimePorts;
  /** How long a worker thread pauses whenever it looks at the clock. Others then run in the middle of its statements. */
  clockPauseMs = 0;
  /** Pause of the next serving thread that sends a message. */
  servingPauseMs = 0;
  /** Times during which its clocks stand still, in order. */
  readonly #freezes: Suspension[] = [];
  readonly faults: FileFaults = {
    callsUntilFault: null,
    callsUntilStop: null,
    stopsAtSyncs: false,
    stopLosesPower: true,
    slowness: 1,
    hangsUntilMs: 0,
    judge: null,
  };
  /** Called when a thread begins a sync that hangs for `ms`. */
  onHang: (thread: Thread, ms: number) => void = () => {};
  readonly #hanging = new Set<Thread>();
  /** The engine's count of its disk accesses, which the main thread reads. */
  #diskCalls: Int32Array = new Int32Array(1);
  readonly threads: Thread[] = [];
  readonly #signals: ((signal: "SIGINT" | "SIGTERM") => void)[] = [];
  readonly #main: Thread;
  readonly #sim: Simulation;
  readonly #network: SimulatedNetwork;
  readonly #place: PeerPlace;
  /** For the main thread. The others have their own. */
  readonly #wasm = borrowSqlite();
  #isOver = false;

  constructor(sim: Simulation, rng: Rng, options: ProcessOptions, events: ProcessEvents) {
    this.#sim = sim;
    const main = new Thread(sim, `${options.name}/main`, (error) => sim.fail(error));
    this.#main = main;
    main.whenEnded(() => releaseSqlite(this.#wasm));
    this.threads.push(main);
    this.#network = options.network;
    this.#place = { host: options.name, main };
    this.http = new SimulatedHttp(options.network, options.name, rng, options.networkTempo);
    const exit = (code: number): void => {
      if (this.#isOver) return;
      this.end();
      events.exited(code);
    };
    const fileEvents: FileEvents = {
      calling: (thread, byName) => {
        // A thread pause would last until the end of the hang, and so would any other that it interrupts.
        if (!this.#hanging.has(thread)) options.threadPauses.before(thread, byName);
      },
      hanging: (thread, untilMs) => this.#hang(thread, untilMs),
      changing: (thread, what) => events.changing(thread, what),
      written: (path, bytes, position) => events.written(path, bytes, position),
      synced: (path) => events.synced(path),
      faulted: (what) => events.faulted(what),
      stop: (what, losesPower) => {
        this.end(losesPower);
        events.stopped(what, losesPower);
      },
    };
    const files = (thread: Thread): ProcessFiles =>
      new ProcessFiles(options.disk, thread, options.diskTempo, this.faults, fileEvents, rng);
    const clock = (thread: Thread): Clock => ({
      nowMs: () => Math.floor(options.wallStartMs() + this.#look(thread, options, "wall")),
      monotonicMs: () => this.#look(thread, options, "monotonic"),
    });
    const place: ThreadHarness = {
      sim,
      main,
      delays: new MessageDelays(rng, options.messages),
      files,
      clock,
      timers: (thread) => ({
        after: (delayMs, run) => thread.at(timeAfter(sim.nowMs, delayMs / options.clockRate), run),
        soon: (run) => {
          thread.at(sim.nowMs + place.delays.next(), run);
        },
      }),
      serveHttp: (thread) => this.http.serveIn(thread),
      entropy: { fill: (into) => rng.fill(into) },
      started: (thread) => this.threads.push(thread),
      ended: (thread) => this.http.end(thread),
      posted: (role, message, thread) => {
        if (role === "serving" && this.servingPauseMs > 0) {
          thread.pause(this.servingPauseMs);
          this.servingPauseMs = 0;
        }
        if (role === "engine") events.engineOutput(message as FromEngine);
      },
    };
    const workers = new SimulatedWorkers(place);
    this.ports = {
      dns: { addresses: noDns, services: noDns },
      gunzip: () => {
        throw new Error("no simulated client sends a compressed file");
      },
      loadOutputs: () => Promise.reject(new Error("a node writes no user's files")),
      openTerminal: () => Promise.reject(new Error("a node has no terminal")),
      process: this.#process(options, events, exit),
      files: files(main),
      clock: clock(main),
      timers: place.timers(main),
      entropy: place.entropy,
      workers: {
        start: (role, data, workerEvents) => {
          if (role === "engine") this.#diskCalls = (data as EngineData).diskCalls;
          return workers.start(role, data, workerEvents);
        },
      },
      serveHttp: place.serveHttp(main),
      httpClient: options.store.clientOf(main),
      sftp: { connect: () => Promise.reject(new SftpError("disconnected", "no other services here")) },
      findAwsKeys: () => Promise.reject(new Error("no other services here")),
      peers: options.network.peersOf(this.#place),
      dialHub: options.network.dialHubOf(this.#place),
      compression: new SimulatedCompression(place.timers(main), () => sim.coverage.hit("payload decompressed")),
      profiler: {
        sampleCpu: async () => async () => "{}",
        heapSnapshot: async () => (async function* () {})(),
      },
    };
    main.at(sim.nowMs, () => {
      runQuolite(this.ports, options.sizes).catch((error: unknown) => sim.fail(error));
    });
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Ends the process at once. Its written data stays with the operating system, unless the power is lost, too. */
  end(losesPower = false): void {
    if (this.#isOver) return;
    this.#isOver = true;
    for (const thread of this.threads) thread.end();
    this.http.end(undefined, losesPower);
    this.#network.ended(this.#place, losesPower);
  }

  signal(signal: "SIGINT" | "SIGTERM"): void {
    for (const receive of this.#signals) this.#main.at(this.#sim.nowMs, () => receive(signal));
  }

  /** Stops its monotonic clock, so that the process can't measure a pause. */
  freezeClocks(ms: number, wallClock: Suspension["wallClock"]): void {
    const fromMs = Math.max(this.#sim.nowMs, this.#freezes.at(-1)?.toMs ?? 0);
    this.#freezes.push({ fromMs, toMs: fromMs + ms, wallClock });
  }

  /** A thread's work runs ahead of virtual time, so its shared memory is set back to the state in the sync until that returns. */
  #hang(thread: Thread, untilMs: number): void {
    this.onHang(thread, untilMs - thread.localMs);
    this.#hanging.add(thread);
    this.#sim.at(untilMs, () => this.#hanging.delete(thread));
    if (!thread.name.includes("/engine")) return;
    const calls = this.#diskCalls;
    const during = Atomics.load(calls, 0);
    this.#sim.at(thread.localMs, () => {
      const after = Atomics.exchange(calls, 0, during);
      this.#sim.at(untilMs, () => Atomics.store(calls, 0, after));
    });
  }

  #look(thread: Thread, { clockMs, clockRate }: ProcessOptions, clock: "wall" | "monotonic"): number {
    if (thread !== this.#main) thread.spend(clockMs);
    if (thread !== this.#main && this.clockPauseMs > 0 && !this.#sim.standStill(thread, this.clockPauseMs))
      thread.spend(this.clockPauseMs);
    const { nowMs } = this.#sim;
    let frozenMs = 0;
    for (const { fromMs, toMs, wallClock } of this.#freezes)
      if (clock === "monotonic" || wallClock === "frozen") frozenMs += Math.max(0, Math.min(nowMs, toMs) - fromMs);
    return (nowMs - frozenMs) * clockRate;
  }

  #process(options: ProcessOptions, events: ProcessEvents, exit: (code: number) => void): Process {
    const say = (text: string): void => {
      if (!this.#isOver) events.output(text);
    };
    return {
      commandLine: options.commandLine,
      program: "quolite",
      executable: "quolite",
      pid: 1,
      ppid: 0,
      hostname: options.name,
      os: "linux",
      arch: "amd64",
      runtime: "simulator",
      cpus: 2,
      machineMemoryBytes: 2 ** 33,
      runtimeBytes: 0,
      env: () => undefined,
      resolvePath: (name) => name,
      lockName: async () => () => undefined,
      lockInode: async () => () => undefined,
      lockFile: () => ({ ok: true, value: () => undefined }),
      writeOut: () => true,
      sendOut: async () => {
        if (this.#signals.length === 0) this.#sim.fail(new Error("it speaks before it can be told to stop"));
        return true;
      },
      writeError: say,
      writeLog: say,
      droppedLogLines: () => 0,
      // The simulator itself reports what a thread throws.
      onUncaught: () => undefined,
      hasErrorTerminal: () => false,
      onSignal: (receive) => {
        this.#signals.push(receive);
      },
      // The process keeps growing and is busy once in five seconds, so that the node drops its caches in the middle of the workload.
      memory: () => ({ residentBytes: Math.floor(this.#sim.nowMs) * 1e5, heapUsedBytes: 0, heapTotalBytes: 0 }),
      cpuMs: () => Math.floor(this.#sim.nowMs / 5_000) * 100,
      authorities: async () => "",
      launch: async () => ({ ok: false, error: "the simulator starts no programs" }),
      certificateExpiriesMs: () => [],
      threadUsage: () => [],
      nodeBuffer: (text) => text,
      networkInterfaces: () => [],
      loadWasm: async () => this.#wasm,
      exit: (code) => exit(code) as never,
    };
  }
}
