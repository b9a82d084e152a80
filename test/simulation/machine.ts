import type { Rng } from "../support/rng.ts";
import type { Inspector, StoredDatabase } from "./checks/inspector.ts";
import type { RaftSafety } from "./checks/raft-safety.ts";
import { checkSalvage } from "./checks/salvage-check.ts";
import { Faults, rotReason } from "./faults.ts";
import type { SimulatedNetwork } from "./harness/simulated-network.ts";
import { type NodeOptions, SimulatedNode } from "./harness/simulated-node.ts";
import type { SimulatedStore } from "./harness/simulated-store.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";
import type { LoadPhases } from "./load-phases.ts";
import type { FaultRates } from "./swarm.ts";

/** Objects that all machines share. */
export interface MachineSite {
  readonly sim: Simulation;
  readonly network: SimulatedNetwork;
  readonly store: SimulatedStore;
  readonly loadPhases: LoadPhases;
  readonly inspector: Inspector;
  readonly safety: RaftSafety;
  /** Returns SQL that gives 0 in every database. */
  audits(): readonly string[];
}

/** A node's output if it could not join its cluster. */
const joinFailure = /clustering failure: |failed to join cluster/;

/** Probability that the disk of an ended process is salvaged. */
const salvageChance = 0.1;

/** A machine with its faults and the restarts of its node. */
export class Machine {
  readonly node: SimulatedNode;
  readonly faults: Faults;
  readonly #site: MachineSite;
  readonly #cardRng: Rng;
  /** The database after its last clean stop. Null after another end. */
  stored: StoredDatabase | null = null;
  /** Whether its disk and its engine are checked against Raft's rules, which a recovery or a restore sets aside. */
  isWatched = true;

  constructor(site: MachineSite, options: NodeOptions, rates: FaultRates) {
    const { sim, network, store } = site;
    const safety = (): RaftSafety | null => (this.isWatched ? site.safety : null);
    const { name } = options;
    this.#site = site;
    this.#cardRng = sim.rng(`card of ${name}`);
    this.node = new SimulatedNode(sim, network, store, options, {
      exited: (code, words) => this.#exited(code, words),
      stopped: () => this.faults.restartLater(),
      ended: () => {
        safety()?.ended(name);
        this.#checkSalvage();
      },
      changing: (what, isInline) => this.faults.changing(what, isInline),
      faulted: (what) => {
        sim.coverage.hit("I/O error");
        this.faults.excuse(`I/O error: ${what}`);
      },
      written: (path, bytes, position) =>
        safety()?.written(name, path, bytes, position, (from, length) => this.node.disk.part(path, from, length)),
      synced: (path) => safety()?.synced(name, path),
      engineOutput: (message) => safety()?.engineOutput(name, message),
    });
    this.faults = new Faults(sim, site.loadPhases, this.node, rates);
  }

  get name(): string {
    return this.node.name;
  }

  /** Replaces the disk. The node forgets everything that it has promised. */
  wipe(): void {
    this.node.wipe();
    this.#site.safety.wiped(this.name);
    this.#site.sim.coverage.hit("disk replaced");
  }

  #exited(code: number, words: string): void {
    const { sim } = this.#site;
    if (code === 0) {
      if (this.node.hasOpened) this.#checkDir();
      sim.coverage.hit(this.node.hasOpened ? "clean stop" : "stop before the start was over");
      this.faults.restartLater();
      return;
    }
    if (joinFailure.test(words)) {
      sim.coverage.hit("gave up joining");
      // All others have been removed, so there is no node to join.
      if (words.includes("the only node in a single-node cluster")) this.node.moreFlags = [];
      this.faults.restartLater();
      return;
    }
    const excuse =
      this.faults.takeExcuse() ??
      (this.faults.mayHaveStalled && words.includes("the disk hangs") ? "the engine stalled during the stop" : null);
    if (excuse === null) {
      sim.fail(new Violation("a node stops only for a reason", `${this.name}: ${words}`));
      return;
    }
    sim.line("sim", `that is because ${excuse}`);
    // After an I/O error the content of the disk is unknown.
    if (excuse.startsWith("I/O error")) this.node.powerOff();
    if (excuse === rotReason) sim.coverage.hit("bit rot refused");
    this.faults.restartLater();
  }

  #checkSalvage(): void {
    const { inspector, sim } = this.#site;
    if (!this.#cardRng.chance(salvageChance)) return;
    try {
      checkSalvage(sim, inspector, this.node.disk, this.node.dir, this.#cardRng.random);
    } catch (error) {
      sim.fail(error);
    }
  }

  #checkDir(): void {
    const { inspector, sim } = this.#site;
    const { disk, dir } = this.node;
    try {
      this.stored = inspector.checkDir(disk, dir, this.#site.audits(), !this.faults.hasExcuse);
    } catch (error) {
      sim.fail(error);
    }
  }
}
