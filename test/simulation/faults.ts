import { createHasher } from "../../src/core/base/mod.ts";
import { decodeSlots, SlotKind } from "../../src/core/storage/log/mod.ts";
import type { Rng } from "../support/rng.ts";
import type { SimulatedNode } from "./harness/simulated-node.ts";
import type { Suspension } from "./harness/simulated-process.ts";
import type { Simulation } from "./harness/simulation.ts";
import type { LoadPhases } from "./load-phases.ts";
import type { FaultRates } from "./swarm.ts";
import { type TargetedFaultStep, targetedFaults } from "./targeted-faults.ts";

/** The reason for which a node may refuse its files. */
export const rotReason = "of bit rot";

const hasher = await createHasher();
const slotBytes = 4096;
/** Most slots hold no more bytes. */
const slotUsedBytes = 200;
/** Every slot of the hard state holds at least so many. */
const hardStateUsedBytes = 40;
/** Mean time between the end of a targeted fault and the next one. */
const targetedFaultMs = 500;
const targetedHangMs = 2_000;
/** Mean times between two hangs of a disk. Null means never. */
const hangMeansMs = [null, null, null, 10_000, 40_000] as const;

/** The faults of one machine, and the restarts of its node. */
export class Faults {
  readonly #sim: Simulation;
  readonly #loadPhases: LoadPhases;
  readonly #node: SimulatedNode;
  readonly #rates: FaultRates;
  readonly #rng: Rng;
  /** The longest pause of a thread so far. */
  pauseMostMs = 0;
  readonly suspensions: Suspension[] = [];
  /** Set when the main thread waits for a hung disk, which pauses the whole node. */
  isFrozen = false;
  /** Set once a thread has waited for a hung disk. */
  #hasHung = false;
  /** The longest time for which pauses have piled up in the engine thread. */
  #engineBusyMostMs = 0;
  #isOver = false;
  #stopsAtCommit = false;
  /** The remaining steps of the current targeted fault. */
  #targetedFault: readonly TargetedFaultStep[] = [];
  /** Whether an operator is handling the machine. Its node is not restarted then. */
  isHeld = false;
  /** Reasons for which the node may stop by itself or refuse to start. */
  readonly #excuses = new Set<string>();
  #rotten: { readonly path: string; readonly position: number; readonly bits: number; readonly byte: number }[] = [];

  constructor(sim: Simulation, loadPhases: LoadPhases, node: SimulatedNode, rates: FaultRates) {
    this.#sim = sim;
    this.#loadPhases = loadPhases;
    this.#node = node;
    this.#rates = rates;
    this.#rng = sim.rng(`faults ${node.name}`);
  }

  /** Starts the faults. */
  start(): void {
    const node = this.#node;
    const rng = this.#rng;
    const { killMs, powerMs, midCallMs, terminateMs, ioErrorMs, fullDiskMs, slowDiskMs, clockMs, pauseMs, stopMs } =
      this.#rates;
    this.#every(killMs, () => {
      if (!node.isUp) return;
      node.kill();
      this.#hit("process killed");
      this.restartLater();
    });
    this.#every(powerMs, () => {
      if (!node.isUp) return;
      node.powerOff();
      this.#hit("power lost");
      this.restartLater();
    });
    this.#every(midCallMs, () => {
      this.#stopInCall(rng.pick([3, 30, 100]));
    });
    this.#every(terminateMs, () => {
      if (!node.isUp) return;
      this.#hit("process terminated");
      node.terminate();
    });
    this.#every(ioErrorMs, () => this.#failInCall(rng.pick([3, 30, 300])));
    this.#every(fullDiskMs, () => this.#fillDisk());
    this.#every(slowDiskMs, () => this.#slowDown());
    this.#every(rng.pick(hangMeansMs), () => this.hang(rng.random() * rng.pick([500, 3_000, 12_000])));
    this.#every(clockMs, () => node.shiftClock((rng.random() - 0.5) * rng.pick([100, 10_000, 10_000_000])));
    this.#every(stopMs, () => {
      if (!node.isUp) return;
      node.pause(this.#pauseOf([100, 2_000, 10_000]));
      this.#hit("process paused");
    });
    this.#every(pauseMs, () => {
      const threads = node.process?.threads ?? [];
      const thread = threads[rng.below(threads.length)];
      thread?.pause(this.#pauseOf([5, 200, 3_000]));
      if (thread?.name.includes("/engine") === true)
        this.#engineBusyMostMs = Math.max(this.#engineBusyMostMs, thread.busyMs);
      this.#hit("thread paused");
      if (thread?.name.includes("serving") !== true || thread.isDead || rng.chance(0.5)) return;
      thread.at(this.#sim.nowMs, () => {
        throw new Error("a crash");
      });
      this.#hit("serving thread crashed");
    });
    const { targetedFault } = this.#rates;
    if (targetedFault !== undefined)
      this.#every(targetedFaultMs, () => {
        if (this.#targetedFault.length === 0) this.#targetedFault = targetedFaults[targetedFault];
      });
  }

  /** Handles a call that is about to change the disk. If a targeted fault waits for this call, it is injected here. */
  changing(call: string, isInline: boolean): void {
    const [step] = this.#targetedFault;
    const faults = this.#node.process?.faults;
    if (this.#isOver || faults === undefined || step?.call.test(call) !== true) return;
    if (step.isInline === true && !isInline) return;
    this.#targetedFault = this.#targetedFault.slice(1);
    if (step.fault === "I/O error") faults.callsUntilFault = 0;
    else if (step.fault === "hang") this.hang(targetedHangMs);
    else if (step.fault !== null)
      Object.assign(faults, { callsUntilStop: 0, stopsAtSyncs: false, stopLosesPower: step.fault === "power loss" });
  }

  /** Raises the chance of a fault, because something delicate is about to happen. */
  tempt(): void {
    const rng = this.#rng;
    if (this.#isOver || !rng.chance(0.5)) return;
    const { midCallMs, ioErrorMs } = this.#rates;
    if (midCallMs !== null && rng.chance(0.5)) this.#stopInCall(30);
    else if (ioErrorMs !== null) this.#failInCall(30);
  }

  /** Pauses the next serving thread that asks the main thread something. The answer is old when it goes on. */
  stallServing(): void {
    const { process } = this.#node;
    if (process !== null) process.servingPauseMs = this.#pauseOf([400]);
  }

  /** Pauses the whole process. Returns false if it is down, or if the faults are over. */
  pause(ms: number, clocks: "running" | "frozen"): boolean {
    if (this.#isOver || !this.#node.isUp) return false;
    if (clocks === "frozen") this.suspend(ms, "frozen");
    else this.#pauseProcess(ms);
    return true;
  }

  /** Suspends the machine, even if the faults are over. */
  suspend(ms: number, wallClock: Suspension["wallClock"]): void {
    this.#pauseProcess(ms);
    this.#node.process?.freezeClocks(ms, wallClock);
    this.suspensions.push({ fromMs: this.#sim.nowMs, toMs: this.#sim.nowMs + ms, wallClock });
  }

  #pauseProcess(ms: number): void {
    this.pauseMostMs = Math.max(this.pauseMostMs, ms);
    this.#node.pause(ms);
  }

  /** Makes the syncs of the current process hang until `ms` from now. */
  hang(ms: number): void {
    const { process, name } = this.#node;
    if (process === null || process.faults.hangsUntilMs > this.#sim.nowMs) return;
    this.#sim.line(name, `disk hangs for ${Math.round(ms)} ms`);
    process.faults.hangsUntilMs = this.#sim.nowMs + ms;
    process.onHang = (thread, hungMs) => {
      this.#hit("disk hangs");
      this.#hasHung = true;
      if (!thread.name.endsWith("/main")) return;
      this.isFrozen = true;
      this.pauseMostMs = Math.max(this.pauseMostMs, hungMs);
      this.#hit("main thread hangs in a sync");
    };
  }

  /** Whether a hang or a pause may have kept the engine from answering in time when the node stopped. */
  get mayHaveStalled(): boolean {
    return this.#hasHung || Math.max(this.pauseMostMs, this.#engineBusyMostMs) >= 5_000;
  }

  /** Whether a sync that begins now would hang. */
  get isHanging(): boolean {
    return (this.#node.process?.faults.hangsUntilMs ?? 0) > this.#sim.nowMs;
  }

  /** Pauses all reader threads, so that their messages pile up while the other threads go on. */
  stallReaders(): void {
    for (const thread of this.#node.process?.threads ?? [])
      if (thread.name.includes("reader")) thread.pause(this.#pauseOf([2_000]));
  }

  /** Stops the node once it has committed another entry as leader. The answers to it are lost. */
  stopAtCommit(): void {
    this.#stopsAtCommit = this.#rates.midCallMs !== null;
  }

  /** Handles the commitment of an entry by this node as leader. */
  committed(): void {
    if (!this.#stopsAtCommit) return;
    this.#stopsAtCommit = false;
    // The node's own thread runs now.
    this.#sim.after(0, () => {
      if (this.#isOver || !this.#node.isUp) return;
      this.#hit("leader stopped between a commit and its answer");
      if (this.#rng.chance(0.5)) this.#node.kill();
      else this.#node.powerOff();
      this.restartLater();
    });
  }

  /** Ends the faults and repairs their damage. Starts the node if it is down. */
  end(): void {
    this.#isOver = true;
    this.#node.disk.roomBytes = Number.POSITIVE_INFINITY;
    const { process } = this.#node;
    if (process !== null) Object.assign(process.faults, { callsUntilFault: null, callsUntilStop: null, slowness: 1 });
  }

  get areOver(): boolean {
    return this.#isOver;
  }

  /** Only a full disk excuses a new process, too. */
  #forget(): void {
    if (!this.#node.hasOpened) this.#heal();
    // The damage was never read, or the node has found it.
    this.#rotten = [];
    this.#excuses.clear();
    if (this.#node.disk.roomBytes !== Number.POSITIVE_INFINITY) this.excuse("the disk is full");
  }

  /** Adds a reason for which the node may stop. */
  excuse(reason: string): void {
    this.#excuses.add(reason);
  }

  get hasExcuse(): boolean {
    return this.#excuses.size > 0;
  }

  /** Removes and returns the reason for a stop or a refusal, or null. */
  takeExcuse(): string | null {
    const [excuse = null] = this.#excuses;
    this.#excuses.clear();
    return excuse;
  }

  /** Starts the node after any fault. */
  restart(): void {
    this.#forget();
    this.#node.start();
  }

  restartLater(): void {
    const node = this.#node;
    if (this.isHeld) return;
    this.#sim.after(this.#rng.random() * this.#rng.pick([5, 100, 1_500]), () => {
      if (node.isUp || this.isHeld) return;
      this.#forget();
      // A dead process has already reported data that the disk may not hold yet.
      if (!this.#isOver && this.#rates.powerMs !== null && this.#rng.chance(0.2)) node.powerOff();
      if (!this.#isOver && this.#rng.chance(this.#rates.rotChance)) this.#rot();
      node.start();
      // The next fault often comes during the recovery from the last one.
      if (!this.#isOver && this.#rates.midCallMs !== null && this.#rng.chance(0.3)) this.#stopInCall(10);
    });
  }

  /** Restores the damaged bytes. The node refused its files and changed nothing, or was stopped before. */
  #heal(): void {
    const { disk } = this.#node;
    for (const { path, position, bits, byte } of this.#rotten)
      if (disk.exists(path) && disk.bytes(path)[position] === byte) disk.flip(path, position, bits);
  }

  /**
   * Damages a byte of the log or of a slot file, but not in the log's last write. A single node can't tell damage there
   * from an unfinished write. Slots have copies, so their damage is no excuse, unless it hits the second slot after a torn first save.
   */
  #rot(): void {
    const { disk, dir, name } = this.#node;
    const rng = this.#rng;
    const segments = disk.list(`${dir}/log`).filter((file) => file.endsWith(".log"));
    const { rotsHardState = false } = this.#rates;
    const isLog = !rotsHardState && rng.chance(0.5);
    const file = isLog
      ? `log/${segments[rng.below(segments.length)]}`
      : rng.pick(rotsHardState ? ["hard-state"] : ["hard-state", "hard-state", "checkpoint", "snapshot", "truncation"]);
    const path = `${dir}/${file}`;
    if (!disk.exists(path)) return;
    const settled = disk.settledBytes(path);
    if (settled === 0 && isLog) return;
    const usedBytes = rotsHardState ? hardStateUsedBytes : slotUsedBytes;
    const position = isLog ? rng.below(settled) : rng.below(4) * slotBytes + rng.below(usedBytes);
    const rotten = { path, position, bits: 1 << rng.below(8) };
    if (position >= disk.bytes(path).length) return;
    const isInSecondSlot = Math.floor(position / slotBytes) % 2 === 1;
    const isExcused = isLog || (isInSecondSlot && hasTornFirstSave(disk.bytes(path)));
    disk.flip(rotten.path, rotten.position, rotten.bits);
    this.#rotten = [{ ...rotten, byte: disk.bytes(path)[rotten.position] ?? 0 }];
    if (isExcused) this.excuse(rotReason);
    this.#hit("bit rot");
    this.#sim.line(name, `bit rot at byte ${rotten.position} of ${path}`);
  }

  #stopInCall(callsMax: number): void {
    const faults = this.#node.process?.faults;
    if (faults === undefined) return;
    faults.stopLosesPower = this.#rng.chance(0.5);
    faults.stopsAtSyncs = this.#rng.chance(0.6);
    faults.callsUntilStop = this.#rng.below(callsMax);
  }

  #failInCall(callsMax: number): void {
    const faults = this.#node.process?.faults;
    if (faults !== undefined) faults.callsUntilFault = this.#rng.below(callsMax);
  }

  #fillDisk(): void {
    const { disk } = this.#node;
    const rng = this.#rng;
    disk.copiesOnWrite = rng.pick(["never", "never", "at-write", "at-sync"]);
    disk.roomBytes = disk.usedBytes() + rng.below(rng.pick([1_000, 100_000, 1_000_000]));
    this.excuse("the disk was full");
    this.#hit("disk full");
    this.#sim.line(this.#node.name, "disk is full");
    this.#sim.after(rng.random() * 2_000, () => {
      disk.roomBytes = Number.POSITIVE_INFINITY;
      disk.copiesOnWrite = "never";
      this.#sim.line(this.#node.name, "disk has room again");
    });
  }

  #slowDown(): void {
    const { process } = this.#node;
    if (process === null) return;
    process.faults.slowness = this.#rng.pick([10, 100]);
    this.#hit("disk slow");
    this.#sim.after(this.#rng.random() * 1_000, () => {
      process.faults.slowness = 1;
    });
  }

  #pauseOf(choices: readonly [number, ...number[]]): number {
    const ms = this.#rng.random() * this.#rng.pick(choices);
    this.pauseMostMs = Math.max(this.pauseMostMs, ms);
    return ms;
  }

  #every(meanMs: number | null, run: () => void): void {
    if (meanMs === null) return;
    this.#loadPhases.after(this.#rng.wait(meanMs), () => {
      if (this.#isOver) return;
      run();
      this.#every(meanMs, run);
    });
  }

  #hit(name: string): void {
    this.#sim.coverage.hit(name);
  }
}

/** Returns whether a slot file was written, but holds no whole value. */
function hasTornFirstSave(file: Uint8Array): boolean {
  const hasValue = (kind: SlotKind): boolean => {
    const found = decodeSlots(kind, file, hasher);
    return found.ok && found.value !== null;
  };
  return file.some((byte) => byte !== 0) && !Object.values(SlotKind).some(hasValue);
}
