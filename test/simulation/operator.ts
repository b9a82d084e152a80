import { present } from "../../src/core/base/mod.ts";
import type { Rng } from "../support/rng.ts";
import type { RaftSafety } from "./checks/raft-safety.ts";
import type { HttpReply, HttpRequest } from "./harness/simulated-http.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";
import type { LoadPhases } from "./load-phases.ts";
import type { Machine } from "./machine.ts";
import type { Topology } from "./swarm.ts";

/** Mean time between two actions of a kind. Null if this seed has none. */
export interface OperatorRates {
  /** Removes a node from the cluster and adds it again. */
  readonly replaceMs: number | null;
  /** Asks the leader to transfer its leadership. */
  readonly transferMs: number | null;
  readonly joinIntervalMs: number;
  /**
   * Probability that a removed node returns with an empty disk. Half of it is the probability that a member loses its
   * disk.
   */
  readonly wipeChance: number;
  /** Probability that a node is promoted or demoted instead of replaced, and that a replaced one returns in the other role. */
  readonly turnChance: number;
}

const waitMsMax = 20_000;
/** A node that has started and is still no member after this time is restarted. */
const joinMsMax = 10_000;
/** Probability that the operator moves a node instead of replacing it. Clusters of two voters are rare, and a case of their own. */
const moveChance = 0.3;
const moveOfTwoChance = 0.9;
/** Probability that a voter misses a move after the faults, because its engine pauses for `missMs`. */
const missChance = 0.3;
const missMs = 10_000;
/** Requests of a node from before its end are done after this time. */
const lateJoinMs = 1_000;
/** A node that was removed earlier after its start may take this for the reason why it should join. */
const settledMs = 5_000;

/** Forms the cluster and changes it during the faults. */
export class Operator {
  readonly #sim: Simulation;
  readonly #loadPhases: LoadPhases;
  readonly #machines: readonly Machine[];
  readonly #safety: RaftSafety;
  readonly #topology: Topology;
  readonly #rates: OperatorRates;
  readonly #rng: Rng;
  readonly #diskRng: Rng;
  readonly #moveRng: Rng;
  readonly #roleRng: Rng;
  /** Nodes that have a vote or will have one. */
  readonly #voters: Set<Machine>;
  /** Nodes that keep the flags of their former role. */
  readonly #withOldFlags = new Set<Machine>();
  /** Nodes that are not in the cluster at the moment. */
  readonly #outside = new Set<Machine>();
  #isOver = false;
  #busy = 0;

  constructor(
    sim: Simulation,
    loadPhases: LoadPhases,
    machines: readonly Machine[],
    safety: RaftSafety,
    topology: Topology,
    rates: OperatorRates,
  ) {
    this.#sim = sim;
    this.#loadPhases = loadPhases;
    this.#machines = machines;
    this.#safety = safety;
    this.#topology = topology;
    this.#rates = rates;
    this.#rng = sim.rng("operator");
    this.#diskRng = sim.rng("disks");
    this.#moveRng = sim.rng("moves");
    this.#roleRng = sim.rng("roles");
    this.#voters = new Set(machines.slice(0, topology.voters));
  }

  /** Starts all nodes for the first time. */
  form(): void {
    const rng = this.#rng;
    const { voters, formation } = this.#topology;
    const first = present(this.#machines[0], "there is a node");
    for (const machine of this.#machines) {
      const isFirst = machine === first;
      if (formation === "expect" && voters > 1 && this.#voters.has(machine)) {
        const all = [...this.#voters].map(({ node }) => node.raftAddress);
        machine.node.moreFlags = [`-bootstrap-expect=${voters}`, `-join=${all.join(",")}`];
      } else if (!isFirst) machine.node.moreFlags = this.#joinFlags(machine, this.#machines.slice(0, 1));
      const waitMs = isFirst ? 0 : rng.random() * rng.pick([0, 100, 2_000]);
      this.#sim.after(waitMs, () => machine.node.start());
    }
  }

  /** Returns whether every node is a member with the right vote and takes requests. */
  isFormed(): boolean {
    const { leader } = this.#safety;
    if (leader === null) return this.#machines.length === 1 && this.#machines.every(({ node }) => node.hasOpened);
    return (
      this.#safety.membersOf(leader).length === this.#machines.length &&
      this.#machines.every((machine) => this.#isIn(machine))
    );
  }

  /** Returns whether the leader and the node itself have it as a member with the right vote, and it takes requests. */
  #isIn(machine: Machine): boolean {
    const { leader } = this.#safety;
    const members = leader === null ? [] : this.#safety.membersOf(leader);
    return (
      machine.node.hasOpened &&
      this.#safety.membersOf(machine.name).some(({ id }) => id === machine.name) &&
      members.some(
        ({ id, voter, address }) =>
          id === machine.name && voter === this.#voters.has(machine) && address === machine.node.raftAddress,
      )
    );
  }

  /** Returns whether a node has the addresses of all. */
  #knowsAll({ name }: Machine): boolean {
    const addresses = new Set(this.#safety.membersOf(name).map(({ address }) => address));
    return this.#machines.every(({ node }) => addresses.has(node.raftAddress));
  }

  isVoter(machine: Machine): boolean {
    return this.#voters.has(machine);
  }

  start(): void {
    if (this.#machines.length < 2) return;
    const { replaceMs, transferMs } = this.#rates;
    this.#every(replaceMs, () => this.#replace());
    this.#every(transferMs, () => this.#transfer());
  }

  /** Starts no new actions, except for one that needs a calm cluster. */
  end(): void {
    this.#isOver = true;
    if (this.#rates.replaceMs === null || !this.#sim.rng("missed move").chance(missChance)) return;
    this.#busy++;
    this.#missMove()
      .catch((error) => this.#sim.fail(error))
      .finally(() => this.#busy--);
  }

  /** Whether all actions are done. */
  get isIdle(): boolean {
    return this.#busy === 0;
  }

  /** `needsVoter`: a read replica can't help. */
  #joinFlags(machine: Machine, machines: readonly Machine[], needsVoter = false): readonly string[] {
    const through = machines.filter((other) => other !== machine && (this.#rng.chance(0.7) || needsVoter));
    const addresses = (through.length > 0 ? through : machines.filter((other) => other !== machine)).map(
      ({ node }) => node.raftAddress,
    );
    const flags = [`-join=${addresses.join(",")}`, `-join-interval=${this.#rates.joinIntervalMs}ms`];
    return this.#voters.has(machine) !== this.#withOldFlags.has(machine) ? flags : [...flags, "-raft-non-voter"];
  }

  async #replace(): Promise<void> {
    const { wipeChance } = this.#rates;
    const rng = this.#rng;
    const inside = this.#machines.filter((machine) => !this.#outside.has(machine));
    const machine = inside[rng.below(inside.length)];
    const votersIn = inside.filter((one) => this.#voters.has(one)).length;
    const isOnlyVoter = machine !== undefined && this.#voters.has(machine) && votersIn < 2;
    if (machine !== undefined && !isOnlyVoter && this.#roleRng.chance(this.#rates.turnChance))
      return this.#changeRole(machine);
    if (
      machine !== undefined &&
      this.#outside.size === 0 &&
      // Two nodes that each look for the other at an old address would need `peers.json`.
      this.#knowsAll(machine) &&
      this.#moveRng.chance(this.#voters.size === 2 ? moveOfTwoChance : moveChance)
    ) {
      this.#outside.add(machine);
      await this.#move(machine);
      this.#outside.delete(machine);
      return;
    }
    if (machine === undefined || isOnlyVoter) return;
    this.#outside.add(machine);
    const others = inside.filter((one) => one !== machine);
    // The others need a majority to remove it.
    const isDisposable = !this.#voters.has(machine) || votersIn > 2;
    if (isDisposable && this.#diskRng.chance(wipeChance / 2)) await this.#loseDisk(machine);
    else await this.#takeOut(machine, others, inside);
    await this.#sim.sleep(rng.random() * rng.pick([0, 500, 5_000]));
    await this.#bringBack(machine, false);
    this.#outside.delete(machine);
  }

  /** Promotes or demotes a node, and leaves its flags as they are unless the leader asks for others. */
  async #changeRole(machine: Machine): Promise<void> {
    const { node, faults, name } = machine;
    const change = this.#voters.has(machine) ? "demote" : "promote";
    this.#sim.line("operator", `${change}s ${name}`);
    if (!this.#voters.delete(machine)) this.#voters.add(machine);
    if (!this.#withOldFlags.delete(machine)) this.#withOldFlags.add(machine);
    const body = new TextEncoder().encode(JSON.stringify({ id: name }));
    for (;;) {
      const reply = await this.#ask(this.#machines, { method: "POST", target: `/${change}?timeout=5s`, body });
      if (reply.type === "answer" && reply.status === 200) break;
      const lacksFlags = reply.type === "answer" && new TextDecoder().decode(reply.body).includes("restart it with");
      if (lacksFlags && this.#withOldFlags.delete(machine)) {
        node.moreFlags = this.#joinFlags(machine, this.#machines, true);
        if (node.isUp) node.kill();
        faults.restartLater();
      }
      await this.#sim.sleep(100 + this.#roleRng.random() * 1_000);
    }
    if (change === "promote" && node.disk.exists(`${node.dir}/raft/replica.json`))
      throw new Violation("a voter never gives up its data", `${name} is promoted, and has a replica record`);
    this.#sim.coverage.hit(`node ${change}d`);
  }

  /** Stops a node and starts it at another address, as documented. */
  async #move(machine: Machine): Promise<void> {
    const { node, faults, name } = machine;
    this.#sim.line("operator", `moves ${name}`);
    faults.isHeld = true;
    if (node.isUp && this.#moveRng.chance(0.5)) node.terminate();
    else if (node.isUp) node.kill();
    while (node.isUp) await this.#sim.sleep(50);
    node.raftPort++;
    node.moreFlags = this.#joinFlags(machine, this.#machines, true);
    await this.#bringBack(machine, true);
    this.#sim.coverage.hit(this.#voters.size === 2 ? "node of two voters moved" : "node moved");
    for (const other of this.#voters) this.#tellOfMove(other).catch((error) => this.#sim.fail(error));
  }

  /** Restarts a voter with the present addresses in `-join`, as documented, if it has missed a move and there is no leader. */
  async #tellOfMove(machine: Machine): Promise<void> {
    const { node, faults, name } = machine;
    const hasOldAddress = (): boolean =>
      this.#safety
        .membersOf(name)
        .some(({ address }) => this.#machines.every((one) => one.node.raftAddress !== address));
    // A restart can lose a move that was only in memory, so this watches until the operator's work is over.
    for (;;) {
      await this.#sim.sleep(joinMsMax);
      if (this.#isOver && this.isIdle) return;
      if (this.#hasLeader || !hasOldAddress() || faults.isHeld || !node.isUp) continue;
      const flags = this.#joinFlags(machine, this.#machines, true);
      if (flags[0] === node.moreFlags[0]) continue;
      this.#sim.line("operator", `tells ${name} the new addresses`);
      this.#sim.coverage.hit("voter told of a move that it has missed");
      node.moreFlags = flags;
      node.kill();
      faults.restartLater();
    }
  }

  get #hasLeader(): boolean {
    return this.#machines.some(({ name, node }) => node.isUp && this.#safety.isLeader(name));
  }

  /** Lets one of three voters miss the move of another, and keeps the third down until those two have a leader. */
  async #missMove(): Promise<void> {
    const sim = this.#sim;
    while (this.#busy > 1) await sim.sleep(50);
    await sim.sleep(settledMs);
    const down = this.#machines.find(({ name }) => name === this.#safety.leader);
    const [moved, late] = [...this.#voters].filter((one) => one !== down);
    const isCalm = this.isFormed() && this.#machines.every((one) => this.#knowsAll(one));
    if (!isCalm || this.#voters.size !== 3 || down === undefined || moved === undefined || late === undefined) return;
    // It answers heartbeats, but stores nothing.
    late.node.process?.threads.find(({ name }) => name.endsWith("/engine1"))?.pause(missMs);
    await this.#move(moved);
    const { name } = moved;
    while (!this.#knowsAll(moved) || this.#safety.commitIndexOf(name) < this.#safety.lastIndexOf(name))
      await sim.sleep(50);
    sim.line("operator", `stops ${down.name}, and restarts ${late.name}`);
    down.faults.isHeld = true;
    for (const { node } of [down, late]) if (node.isUp) node.kill();
    late.faults.restartLater();
    while (!late.node.hasOpened || down.node.isUp || !this.#hasLeader) await sim.sleep(50);
    down.faults.isHeld = false;
    down.faults.restartLater();
  }

  /** Deletes a member's data. The others must notice by themselves that it has forgotten its promises. */
  async #loseDisk(machine: Machine): Promise<void> {
    const { node, faults, name } = machine;
    const members = this.#machines.filter((one) => one !== machine);
    this.#sim.line("operator", `${name} loses its disk`);
    faults.isHeld = true;
    node.kill();
    while (node.isUp) await this.#sim.sleep(50);
    machine.wipe();
    const { moreFlags } = node;
    const isFounder = moreFlags.some((flag) => flag.startsWith("-bootstrap-expect"));
    // The flags of a founder name the first addresses of all.
    const findsOthers = members.some(({ node: { raftAddress } }) =>
      moreFlags.some((flag) => flag.includes(raftAddress)),
    );
    if (!isFounder || this.#diskRng.chance(0.5) || !findsOthers) node.moreFlags = this.#joinFlags(machine, members);
    this.#sim.coverage.hit("member lost its disk");
  }

  /** Removes, stops and restarts a node, as documented. */
  async #takeOut(machine: Machine, others: readonly Machine[], inside: readonly Machine[]): Promise<void> {
    const { wipeChance, turnChance } = this.#rates;
    const rng = this.#rng;
    const { node, faults, name } = machine;
    this.#sim.line("operator", `removes ${name}`);
    // A start in progress may have added it again. Its data is needed until it is removed for good.
    do {
      // It counts for the majority, so it must run.
      faults.isHeld = false;
      if (!node.isUp) faults.restartLater();
      const { processName } = node;
      const isSettled = node.ageMs >= settledMs && this.#isIn(machine);
      await this.#remove(machine, [others, inside]);
      await this.#sim.sleep(rng.random() * rng.pick([0, 500, 15_000]));
      if (isSettled && node.processName === processName) this.#checkRemoved(machine);
      faults.isHeld = true;
      if (node.isUp && rng.chance(0.5)) node.terminate();
      else if (node.isUp) node.kill();
      while (node.isUp) await this.#sim.sleep(50);
      await this.#sim.sleep(lateJoinMs);
    } while (this.#mayBeMember(machine));
    if (rng.chance(wipeChance)) machine.wipe();
    this.#withOldFlags.delete(machine);
    if (rng.chance(turnChance)) {
      if (this.#voters.delete(machine)) this.#sim.coverage.hit("voter becomes replica");
      else {
        this.#voters.add(machine);
        this.#sim.coverage.hit("replica becomes voter");
      }
    }
    node.moreFlags = this.#joinFlags(machine, others);
  }

  /** `isMember`: the node has only moved. */
  async #bringBack(machine: Machine, isMember: boolean): Promise<void> {
    const { node, faults, name } = machine;
    faults.isHeld = false;
    if (!node.isUp) faults.restart();
    // A node that finds no leader stays in the cluster of its own log until it is restarted.
    for (let waitedMs = 0; !this.#isIn(machine); waitedMs += 50) {
      if (waitedMs >= joinMsMax && node.hasOpened) {
        waitedMs = 0;
        // A join from before its end may have been carried out since. A join changes no member's role.
        if (!isMember && this.#mayBeMember(machine)) await this.#remove(machine, [this.#machines, this.#machines]);
        // A node that has lost its disk loses its role too if its join is interrupted after its removal.
        if (!isMember && this.#withOldFlags.delete(machine)) node.moreFlags = this.#joinFlags(machine, this.#machines);
        if (node.isUp) node.kill();
        node.start();
      }
      await this.#sim.sleep(50);
    }
    this.#sim.line("operator", `has ${name} back`);
    this.#sim.coverage.hit("node joined again");
  }

  async #remove({ name }: Machine, through: readonly [readonly Machine[], readonly Machine[]]): Promise<void> {
    for (;;) {
      const reply = await this.#ask(this.#rng.pick(through), {
        method: "DELETE",
        target: "/remove",
        body: new TextEncoder().encode(JSON.stringify({ id: name })),
      });
      if (reply.type === "answer" && reply.status === 200) break;
      await this.#sim.sleep(100 + this.#rng.random() * 1_000);
    }
    this.#sim.line("operator", `has removed ${name}`);
    this.#sim.coverage.hit("node removed");
  }

  /** Only a start with `-join` brings a node back. */
  #checkRemoved({ name }: Machine): void {
    const { leader } = this.#safety;
    if (leader === null) return;
    const isMember = this.#safety.membersOf(leader).some(({ id }) => id === name);
    if (isMember) this.#sim.fail(new Violation("a removed node stays removed", `${leader} has ${name} as a member`));
    this.#sim.coverage.hit("removed node stays removed");
  }

  #mayBeMember({ name }: Machine): boolean {
    const { leader } = this.#safety;
    return leader === null || this.#safety.membersOf(leader).some(({ id }) => id === name);
  }

  async #transfer(): Promise<void> {
    const rng = this.#rng;
    const target = rng.chance(0.5) ? this.#machines[rng.below(this.#machines.length)]?.name : undefined;
    const named = target === undefined ? {} : { body: new TextEncoder().encode(JSON.stringify({ id: target })) };
    const reply = await this.#ask(this.#machines, {
      method: "POST",
      target: rng.chance(0.5) ? "/leader" : "/leader?wait",
      headers: { "content-type": "application/json" },
      ...named,
    });
    if (reply.type === "answer" && reply.status === 200) this.#sim.coverage.hit("leadership transferred");
  }

  #ask(machines: readonly Machine[], request: Omit<HttpRequest, "waitMsMax">): Promise<HttpReply> {
    const machine = machines[this.#rng.below(machines.length)];
    return machine?.node.request({ waitMsMax, ...request }) ?? Promise.resolve({ type: "refused" });
  }

  #every(meanMs: number | null, run: () => Promise<void>): void {
    if (meanMs === null) return;
    this.#loadPhases.after(this.#rng.wait(meanMs), async () => {
      if (this.#isOver) return;
      this.#busy++;
      try {
        await run();
      } catch (error) {
        this.#sim.fail(error);
      }
      this.#busy--;
      this.#every(meanMs, run);
    });
  }
}
