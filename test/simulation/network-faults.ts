import { present } from "../../src/core/base/mod.ts";
import type { Rng } from "../support/rng.ts";
import type { RaftSafety } from "./checks/raft-safety.ts";
import type { FrameFaultRates } from "./harness/frame-faults.ts";
import type { SimulatedNetwork } from "./harness/simulated-network.ts";
import type { Simulation } from "./harness/simulation.ts";
import type { LoadPhases } from "./load-phases.ts";
import type { Machine } from "./machine.ts";
import { askMinority, type Disturbance } from "./minority.ts";

/** Mean time between two disturbances of a kind. Null if this seed has none. */
export interface NetworkFaultRates {
  /** The network is split into two halves. */
  readonly splitMs: number | null;
  /** One node, preferably the leader, is cut off. */
  readonly isolationMs: number | null;
  /** Messages are lost in one direction between two nodes. */
  readonly oneWayMs: number | null;
  /** Two nodes can't reach each other, and all others reach both. */
  readonly rupturesMs: number | null;
  readonly slowMs: number | null;
  /** Everything between two nodes waits and then arrives at once. */
  readonly burstMs: number | null;
  readonly cutMs: number | null;
  readonly frames: FrameFaultRates | null;
  /** Longest duration of a disturbance. */
  readonly lastsMs: number;
  /** Faults of several nodes at once. */
  readonly leaderMs: number | null;
  readonly majorityMs: number | null;
  readonly allMs: number | null;
}

/** Faults of the network and of several machines at once. */
export class NetworkFaults {
  readonly #sim: Simulation;
  readonly #loadPhases: LoadPhases;
  readonly #network: SimulatedNetwork;
  readonly #machines: readonly Machine[];
  readonly #safety: RaftSafety;
  readonly #rates: NetworkFaultRates;
  readonly #rng: Rng;
  readonly #leaderAlone: (name: string) => void;
  #isOver = false;
  readonly #disturbances: Disturbance[] = [];

  /** Calls `leaderAlone` with a leader that has just been cut off. */
  constructor(
    sim: Simulation,
    loadPhases: LoadPhases,
    network: SimulatedNetwork,
    machines: readonly Machine[],
    safety: RaftSafety,
    rates: NetworkFaultRates,
    leaderAlone: (name: string) => void,
  ) {
    this.#leaderAlone = leaderAlone;
    this.#sim = sim;
    this.#loadPhases = loadPhases;
    this.#network = network;
    this.#machines = machines;
    this.#safety = safety;
    this.#rates = rates;
    this.#rng = sim.rng("weather");
    if (rates.frames !== null) network.loseMessages(rates.frames);
  }

  start(): void {
    const rng = this.#rng;
    const { splitMs, isolationMs, oneWayMs, rupturesMs, slowMs, burstMs, cutMs } = this.#rates;
    const names = this.#machines.map(({ name }) => name);
    this.#every(splitMs, () => {
      const side = new Set(names.filter(() => rng.chance(0.5)));
      const others = names.filter((name) => !side.has(name));
      const [pairs, back] = [pairsOf([...side], others), pairsOf(others, [...side])];
      if (pairs.length === 0) return;
      this.#block([...pairs, ...back], "network split", `network: ${[...side].join(" ")} | ${others.join(" ")}`);
    });
    this.#every(isolationMs, () => {
      const name = rng.chance(0.6) ? (this.#safety.leader ?? this.#someone()) : this.#someone();
      const isolation = this.#isolate(name);
      const alone = this.#machines.find((machine) => machine.name === name);
      if (alone !== undefined) void askMinority(this.#sim, this.#safety, alone, isolation);
      if (name === this.#safety.leader) this.#leaderAlone(name);
    });
    this.#every(oneWayMs, () => {
      const name = rng.chance(0.5) ? (this.#safety.leader ?? this.#someone()) : this.#someone();
      const others = names.filter((other) => other !== name && rng.chance(0.7));
      const isOut = rng.chance(0.5);
      const pairs = isOut ? pairsOf([name], others) : pairsOf(others, [name]);
      if (pairs.length > 0)
        this.#block(pairs, "link one-way", `network: ${isOut ? "from" : "to"} ${name} nothing gets through`);
    });
    this.#every(rupturesMs, () => {
      const [one, other] = this.#two();
      this.#block(
        [
          [one, other],
          [other, one],
        ],
        "link broken",
        `network: nothing between ${one} and ${other}`,
      );
    });
    this.#every(slowMs, () => {
      const [one, other] = this.#two();
      const link = this.#network.link(one, other);
      link.slowness = rng.pick([10, 100]);
      this.#hit("link slow");
      this.#later(() => {
        link.slowness = 1;
      });
    });
    this.#every(burstMs, () => {
      const [one, other] = this.#two();
      this.#network.link(one, other).heldUntilMs = this.#sim.nowMs + rng.random() * rng.pick([50, 500, 3_000]);
      this.#hit("messages in a burst");
    });
    this.#every(cutMs, () => {
      if (this.#network.cutOne()) this.#hit("connection cut");
    });
    this.#startDisasters();
  }

  /** Adds that many crashes and cut links to the first seconds of a cluster. */
  disturbForming(count: number): void {
    const rng = this.#rng;
    const span = rng.pick([100, 1_000, 5_000]);
    for (let nth = 0; nth < count; nth++)
      this.#sim.after(rng.random() * span, () => {
        if (this.#isOver) return;
        this.#hit("disaster while the cluster forms");
        if (this.#machines.length > 1 && rng.chance(0.4)) {
          const [one, other] = this.#two();
          this.#network.block(one, other);
          this.#sim.after(rng.random() * span, () => this.#network.unblock(one, other));
        } else this.#stop(this.#rng.shuffled(this.#machines).slice(0, 1));
      });
  }

  /** Cuts the leader off at a delicate moment, if this seed cuts off any node. */
  isolateLeader(): void {
    const { leader } = this.#safety;
    if (leader !== null && this.#rates.isolationMs !== null && !this.#isOver) this.#isolate(leader);
  }

  /** Cuts a node off from all others for a given time, whatever faults the seed has. */
  isolateFor(name: string, ms: number): void {
    if (!this.#isOver) this.#isolate(name, ms);
  }

  /** Ends all disturbances. */
  end(): void {
    this.#isOver = true;
    for (const disturbance of this.#disturbances) disturbance.isOver = true;
    this.#network.frameFaults = null;
    this.#network.heal();
  }

  #isolate(name: string, lastsMs?: number): Disturbance {
    const others = this.#machines.map((machine) => machine.name).filter((other) => other !== name);
    const pairs = [...pairsOf([name], others), ...pairsOf(others, [name])];
    return this.#block(pairs, "node isolated", `network: ${name} is alone`, lastsMs);
  }

  #startDisasters(): void {
    const { leaderMs, majorityMs, allMs } = this.#rates;
    const machines = this.#machines;
    this.#every(leaderMs, () => {
      const leader = machines.find(({ name }) => name === this.#safety.leader);
      if (leader === undefined || !leader.node.isUp) return;
      this.#hit("leader killed");
      this.#stop([leader]);
    });
    this.#every(majorityMs, () => {
      const most = Math.floor(machines.length / 2) + 1;
      this.#hit("majority killed");
      this.#stop(this.#rng.shuffled(machines).slice(0, most));
    });
    this.#every(allMs, () => {
      this.#hit("all killed");
      this.#stop(machines);
    });
  }

  #stop(machines: readonly Machine[]): void {
    for (const { node, faults } of machines) {
      if (!node.isUp) continue;
      if (this.#rng.chance(0.5)) node.kill();
      else node.powerOff();
      faults.restartLater();
    }
  }

  #block(pairs: readonly (readonly [string, string])[], name: string, text: string, lastsMs?: number): Disturbance {
    const disturbance = { isOver: false };
    this.#disturbances.push(disturbance);
    this.#hit(name);
    this.#sim.line("sim", text);
    for (const [from, to] of pairs) this.#network.block(from, to);
    this.#later(() => {
      this.#sim.line("sim", `network: no more: ${text.replace("network: ", "")}`);
      for (const [from, to] of pairs) this.#network.unblock(from, to);
      disturbance.isOver = true;
    }, lastsMs);
    return disturbance;
  }

  #later(run: () => void, afterMs = this.#rng.random() * this.#rates.lastsMs): void {
    this.#sim.after(afterMs, () => {
      if (!this.#isOver) run();
    });
  }

  #someone(): string {
    return present(this.#machines[this.#rng.below(this.#machines.length)], "there are machines").name;
  }

  #two(): readonly [string, string] {
    const [one, other] = this.#rng.shuffled(this.#machines);
    return [present(one, "there are two").name, present(other, "there are two").name];
  }

  #every(meanMs: number | null, run: () => void): void {
    if (meanMs === null || this.#machines.length < 2) return;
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

const pairsOf = (from: readonly string[], to: readonly string[]): readonly (readonly [string, string])[] =>
  from.flatMap((one) => to.map((other) => [one, other] as const));
