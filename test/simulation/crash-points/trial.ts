/**
 * Runs a procedure once, and may crash its node at one file operation. The node is then started again, as a supervisor would do, and an
 * interrupted `repair` is repeated. A client reads the node's own copy all the while.
 */
import { present } from "../../../src/core/base/mod.ts";
import { decodeHardState, decodeSlots, type HardState, SlotKind } from "../../../src/core/storage/log/mod.ts";
import type { Inspector } from "../checks/inspector.ts";
import { check } from "../edge/edge-checks.ts";
import { Violation } from "../harness/simulation.ts";
import type { Trace } from "../harness/trace.ts";
import type { Finding } from "./crash-job.ts";
import { type Procedure, salesSql, states, subjectName } from "./procedures.ts";
import { type Disk, type Disks, type Host, Site } from "./site.ts";

export interface Crash {
  readonly kind: "kill" | "power cut";
  /** Called before each file operation that changes the disk, with its number from 1. */
  strikes(nth: number, paths: () => readonly string[]): boolean;
}

export interface TrialResult {
  /** The operation that the crash has interrupted, and the disks that it has left. */
  readonly crashed: { readonly operation: string; readonly disks: Disks } | null;
  readonly violations: readonly Finding[];
}

const hardStatePath = "data/hard-state";
/** Files that exist only during a procedure. */
const unfinished =
  /^data\/(?:raft\/(?:superseded|damaged|set-aside|peers\.json)$|replacement$|patch\.tmp$|image-\d+\.patch$|damaged\/)/;
/** Lets the node finish its work in the background, where a crash can strike too. */
const settleMs = 1_500;
const readPauseMs = 5;

export class Trial {
  readonly #procedure: Procedure;
  readonly #inspector: Inspector;
  readonly #site: Site;
  readonly #subject: Host;
  readonly #diskBefore: Disk;
  readonly #violations = new Map<string, Finding>();
  #operationCount = 0;
  #crashed: TrialResult["crashed"] = null;
  /** The newest term and vote that the node has synced. */
  #promised: HardState | null = null;
  #served: string | null = null;

  constructor(procedure: Procedure, disks: Disks, inspector: Inspector, seed: number, trace: Trace) {
    this.#procedure = procedure;
    this.#inspector = inspector;
    this.#site = new Site(seed, trace, disks);
    this.#subject = this.#site.host(subjectName);
    this.#diskBefore = this.#subject.disk;
  }

  async run(crash: Crash | null): Promise<TrialResult> {
    this.#watchDisk(crash);
    try {
      await this.#site.play(async () => {
        await this.#goThrough();
        this.#checkFiles();
      });
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      this.#note(error.property, error.message);
    }
    return { crashed: this.#crashed, violations: [...this.#violations.values()] };
  }

  #watchDisk(crash: Crash | null): void {
    const subject = this.#subject;
    let operation = "";
    this.#checkVote("synced");
    subject.events = {
      changing: (what) => {
        this.#checkVote("written");
        this.#operationCount++;
        if (this.#crashed !== null || !crash?.strikes(this.#operationCount, () => subject.paths)) return;
        operation = what;
        const { faults } = present(subject.node.process, "it uses the disk");
        faults.callsUntilStop = 0;
        faults.stopLosesPower = crash.kind === "power cut";
      },
      synced: (path) => {
        if (path === hardStatePath) this.#checkVote("synced");
      },
      stopped: () => {
        this.#crashed = { operation, disks: this.#site.disks };
        this.#checkVote("written");
      },
    };
  }

  async #goThrough(): Promise<void> {
    const { others, needsRepair, flags } = this.#procedure;
    const subject = this.#subject;
    const { sim } = this.#site;
    for (const name of others) this.#site.host(name).start();
    for (const name of others) await this.#site.host(name).reachLeader();
    if (needsRepair) await this.#repair();
    do {
      subject.start(flags);
      void this.#keepReading();
      await subject.until("the node gets the cluster's data", () => !subject.node.isUp || this.#served === states.new);
      await sim.sleep(settleMs);
    } while (!subject.node.isUp);
    // Later operations belong to no procedure.
    subject.events = {};
    await subject.reachLeader();
    await subject.fetch("POST", "/db/execute", ["CREATE TABLE later AS SELECT 'followed' AS state"]);
    const follows = async (): Promise<boolean> => (await subject.ownValue("SELECT state FROM later")) === "followed";
    await subject.until("the node follows its leader", follows);
    const integrity = await subject.ownValue("PRAGMA integrity_check");
    check(integrity === "ok", "the new copy is intact", `${integrity}`);
  }

  async #repair(): Promise<void> {
    const subject = this.#subject;
    const { events } = subject;
    let hasEnded = false;
    subject.command = ["repair"];
    subject.events = {
      ...events,
      exited: (code, words) => {
        hasEnded = true;
        if (code !== 0 && !words.includes("nothing to repair")) this.#note("repair can be repeated", words);
      },
    };
    while (!hasEnded) {
      subject.start(this.#procedure.flags);
      await subject.until("repair ends", () => !subject.node.isUp);
    }
    subject.command = [];
    subject.events = events;
  }

  /** Reads until this process of the node ends. */
  async #keepReading(): Promise<void> {
    const { node } = this.#subject;
    const { process } = node;
    const allowed: readonly string[] = [states.new, ...this.#procedure.mayServe.map((name) => states[name])];
    this.#served = null;
    while (node.process === process) {
      const value = await this.#subject.ownValue(salesSql);
      if (value !== null && !allowed.includes(value))
        this.#note("no empty or mixed copy is served", `found "${value}"`);
      if (node.process === process) this.#served = value;
      await this.#site.sim.sleep(value === states.new ? 20 * readPauseMs : readPauseMs);
    }
  }

  #checkVote(state: "written" | "synced"): void {
    if (!this.#procedure.keepsVote) return;
    const found = this.#hardState();
    const promised = this.#promised ?? present(found, "the node has voted before");
    const isSameVote = promised.votedFor === null || found?.votedFor === promised.votedFor;
    const isKept = found !== null && (found.term > promised.term || (found.term === promised.term && isSameVote));
    if (!isKept) this.#note("term and vote are kept", `${JSON.stringify(found)} after ${JSON.stringify(promised)}`);
    if (state === "synced") this.#promised = found;
  }

  #hardState(): HardState | null {
    const { disk } = this.#subject.node;
    if (!disk.exists(hardStatePath)) return null;
    const slot = decodeSlots(SlotKind.hardState, disk.bytes(hardStatePath), this.#inspector.hasher);
    const state = slot.ok && slot.value !== null ? decodeHardState(slot.value.payload) : null;
    return state?.ok ? state.value : null;
  }

  #checkFiles(): void {
    const { savedAs, passes, needsRepair } = this.#procedure;
    const { disk } = this.#subject;
    if (!this.#subject.hasHad(passes)) this.#note("the node goes through the procedure", `it never had ${passes}`);
    const left = [...disk.keys()].filter((path) => unfinished.test(path));
    if (left.length > 0) this.#note("nothing is left over", `found ${left.join(", ")}`);
    if (needsRepair) this.#checkMovedFiles(disk);
    if (savedAs !== null) this.#checkSavedCopies([...disk].filter(([path]) => savedAs.test(path)));
  }

  #checkSavedCopies(copies: readonly (readonly [string, Uint8Array])[]): void {
    for (const [path, bytes] of copies) this.#inspector.checkFile(bytes, [], path);
    const contents = copies.map(([, bytes]) => this.#inspector.valueIn(bytes, salesSql));
    check(contents.includes(states.old), "a saved copy has the lost writes", `found [${contents.join("; ")}]`);
  }

  #checkMovedFiles(disk: Disk): void {
    const nameOf = (path: string): string => path.replace(/^data\/(?:damaged-\d+\/)?/, "");
    const moved = [...disk].filter(([path]) => path.startsWith("data/damaged-"));
    const places = new Set<string>();
    for (const [from, bytes] of this.#diskBefore) {
      const name = nameOf(from);
      if (!/^(?:db\.sqlite|checkpoint|log\/\w+\.log)$/.test(name)) continue;
      const to = moved.find(([path, own]) => nameOf(path) === name && Buffer.compare(own, bytes) === 0)?.[0];
      if (to === undefined) this.#note("repair keeps the old data", `no directory has ${name} unchanged`);
      else places.add(to.slice(0, -name.length));
    }
    if (places.size > 1) this.#note("the old data stays together", `it is split over ${[...places].join(" and ")}`);
  }

  /** Records a violation and goes on, so that it hides no other. */
  #note(property: string, message: string): void {
    this.#violations.set(`${property}: ${message}`, { property, message });
  }
}
