import type { RaftSafety } from "./checks/raft-safety.ts";
import type { Machine } from "./machine.ts";
import { Client, type WorkloadContext } from "./workload/workload-context.ts";

/** Time within which a healthy majority must commit again. */
const resumeMsMax = 15_000;
/** Longer than a node takes to report its disk, and than a leader waits for a sync that its followers have finished. */
const noticeMs = 6_500;
/** Longer than a leader ever waits for its disk. */
const statementMs = 11_000;
/** Too short for a leader to step down by itself. */
const transferMs = 4_500;
/** Time within which a leader gives way if each of its syncs takes seconds. Its checkpoints don't count toward the limit. */
const slowMsMax = 90_000;
/** Longer than a leader puts up with a disk that is slower than the others. */
const slowMs = 25_000;
const pollMs = 250;
/** Enough small writes in a row for a node to take the write lease. */
const leaseWrites = 12;
/** Heartbeats make virtual time expensive, so a seed runs one scenario at most. */
const scenarios = [null, null, null, null, "leader", "leader", "transfer", "follower", "all", "statement"] as const;
/** For the seeds in which no disk hangs. */
const slowScenarios = [null, null, null, null, null, "slow leader", "slow leader", "all slow"] as const;

/**
 * Makes disks of a calm cluster hang or crawl, and checks that the leadership moves if that helps, and only then. Returns false if the cluster
 * is not calm yet. With `isAfterSmallWrites`, all disks hang when a node is most likely to have the write lease.
 */
export async function hangDisks(
  context: WorkloadContext,
  safety: RaftSafety,
  machines: readonly Machine[],
  hasConverged: () => boolean,
  isAfterSmallWrites = false,
): Promise<boolean> {
  const rng = context.sim.rng("hung disks");
  const scenario = isAfterSmallWrites ? "all" : (rng.pick(scenarios) ?? rng.pick(slowScenarios));
  if (scenario === null) return true;
  const leader = machines.find(({ name }) => name === safety.leader);
  const isBusy = machines.some(({ node, faults }) => node.isStopping || faults.isHanging);
  if (leader === undefined || isBusy || !hasConverged()) return false;
  const voters = safety.membersOf(leader.name).filter(({ voter }) => voter);
  const others = machines.filter((machine) => machine !== leader && voters.some(({ id }) => id === machine.name));
  // A small write is fit for the write lease, and a large one often needs a new segment before it can be replicated.
  // A slow disk delays only the first sync of a job here, so that must be the entry's.
  const isSmall = isAfterSmallWrites || scenario === "slow leader" || rng.chance(0.5);
  const cluster = new HungCluster(context, safety, leader, isSmall ? 10 : 70_000);
  for (let left = isSmall ? leaseWrites : 0; left > 0; left--) await cluster.write(leader);
  if (safety.leader !== leader.name) return false;
  for (const { faults } of machines) faults.isFrozen = false;
  const follower = others[rng.below(others.length)];
  if (scenario === "statement") await cluster.runLongStatement();
  else if (scenario === "all") await cluster.hangWithoutSuccessor(machines);
  else if (scenario === "all slow") await cluster.slowDownAll(machines, rng.pick([1_500, 3_500]));
  else if (follower === undefined || others.length < 2) await cluster.hangWithoutSuccessor([leader]);
  else if (scenario === "leader") await cluster.hangLeader(follower);
  else if (scenario === "slow leader") await cluster.slowDownLeader(follower, rng.pick([2_000, 3_500, 4_500]));
  else if (scenario === "transfer") await cluster.transfer(rng.pick([leader, follower]));
  else await cluster.hangFollower(follower);
  // Late heartbeats could have other causes, so this checks for the cause instead of the election.
  const frozen = [leader, ...others].find(({ faults }) => faults.isFrozen);
  context.check(
    others.length === 0 || frozen === undefined,
    "a voter's main thread never waits for a sync",
    `${frozen?.name}`,
  );
  while (machines.some(({ faults }) => faults.isHanging)) await context.sim.sleep(pollMs);
  return true;
}

class HungCluster {
  readonly #context: WorkloadContext;
  readonly #safety: RaftSafety;
  readonly #leader: Machine;
  readonly #client: Client;
  readonly #body: Uint8Array<ArrayBuffer>;

  constructor(context: WorkloadContext, safety: RaftSafety, leader: Machine, writeBytes: number) {
    this.#context = context;
    this.#safety = safety;
    this.#leader = leader;
    this.#client = new Client(context, 0);
    const statements = [`INSERT INTO limbo VALUES(randomblob(${writeBytes}))`, "DELETE FROM limbo"];
    this.#body = new TextEncoder().encode(JSON.stringify(statements));
  }

  async hangLeader(follower: Machine): Promise<void> {
    const { sim } = this.#context;
    const leader = this.#leader;
    const sinceMs = sim.nowMs;
    leader.faults.hang(resumeMsMax + pollMs);
    await this.#expectProgress(follower, resumeMsMax);
    await sim.sleep(Math.max(0, sinceMs + noticeMs - sim.nowMs));
    await this.#expectReason(leader, sinceMs);
    sim.coverage.hit("leader with a hung disk replaced");
  }

  async hangFollower(follower: Machine): Promise<void> {
    const sinceMs = this.#context.sim.nowMs;
    follower.faults.hang(noticeMs + 4 * pollMs);
    await this.#keepingLeader(noticeMs, () => this.#expectProgress(this.#leader, noticeMs));
    await this.#expectReason(follower, sinceMs);
  }

  /** Hangs so many disks that no other voter could do better than the leader. */
  async hangWithoutSuccessor(machines: readonly Machine[]): Promise<void> {
    for (const { faults } of machines) faults.hang(noticeMs);
    await this.#keepingLeader(noticeMs, () => this.write(this.#leader));
    this.#context.sim.coverage.hit("leader with a hung disk has no successor");
  }

  async slowDownLeader(follower: Machine, syncMs: number): Promise<void> {
    const { sim } = this.#context;
    const { name } = this.#leader;
    await this.#writeSlowly([this.#leader], syncMs, follower, slowMsMax, () => this.#safety.isLeader(name));
    this.#context.check(!this.#safety.isLeader(name), "a leader with a slow disk gives way", `${name} still leads`);
    await this.#expectProgress(follower, resumeMsMax);
    sim.coverage.hit("leader with a slow disk replaced");
  }

  async slowDownAll(machines: readonly Machine[], syncMs: number): Promise<void> {
    await this.#keepingLeader(0, () => this.#writeSlowly(machines, syncMs, this.#leader, slowMs, () => true));
  }

  /** Keeps writing for up to `ms`, while the disks finish their syncs only once in `syncMs`. */
  async #writeSlowly(
    slow: readonly Machine[],
    syncMs: number,
    through: Machine,
    ms: number,
    goesOn: () => boolean,
  ): Promise<void> {
    const { sim } = this.#context;
    const endMs = sim.nowMs + ms;
    const isOn = (): boolean => sim.nowMs < endMs && goesOn();
    const crawl = async (): Promise<void> => {
      while (isOn()) {
        for (const { faults } of slow) faults.hang(syncMs);
        await sim.sleep(syncMs);
      }
    };
    const write = async (): Promise<void> => {
      while (isOn()) if (!(await this.write(through))) await sim.sleep(pollMs);
    };
    await Promise.all([crawl(), write()]);
  }

  /** To the other threads, a paused engine looks like one that runs a statement, and it takes no real time. */
  async runLongStatement(): Promise<void> {
    this.#leader.node.process?.threads.find(({ name }) => name.endsWith("/engine1"))?.pause(statementMs);
    await this.#keepingLeader(statementMs, () => this.write(this.#leader));
  }

  async transfer(asked: Machine): Promise<void> {
    const { sim } = this.#context;
    const { faults, name } = this.#leader;
    faults.hang(transferMs);
    const writing = this.write(asked);
    await sim.sleep(pollMs);
    // The successor's first election can fail on a stale connection, and the next one may come after the hang.
    while (faults.isHanging && this.#safety.isLeader(name)) {
      await this.#client.send({ method: "POST", target: "/leader", waitMsMax: pollMs }, asked.name);
      await sim.sleep(pollMs);
    }
    this.#context.check(faults.isHanging, "a transfer does not wait for a hung disk", `${name} has waited`);
    sim.coverage.hit("leadership transferred from a hung disk");
    await Promise.all([writing, this.#expectProgress(asked, resumeMsMax)]);
  }

  /** Returns whether a transaction that leaves no rows was committed. */
  async write({ name }: Machine): Promise<boolean> {
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", target: "/db/execute?transaction", headers, body: this.#body } as const;
    return this.#client.judge(await this.#client.send({ ...request, waitMsMax: 30_000 }, name)).outcome === "done";
  }

  async #expectProgress(through: Machine, msMax: number): Promise<void> {
    const { sim } = this.#context;
    const endMs = sim.nowMs + msMax;
    while (!(await this.write(through)) && sim.nowMs < endMs) await sim.sleep(pollMs);
    const standing = this.#safety.describe(through.name);
    this.#context.check(sim.nowMs < endMs, "a healthy majority makes progress", `no write in ${msMax} ms: ${standing}`);
  }

  /** Checks `/readyz` of a node whose disk has hung since `sinceMs`. */
  async #expectReason({ name, faults }: Machine, sinceMs: number): Promise<void> {
    if (!faults.isHanging) return;
    const reply = await this.#client.send({ method: "GET", target: "/readyz", waitMsMax: 5_000 }, name);
    const text = reply.type === "answer" ? `${reply.status} ${new TextDecoder().decode(reply.body)}` : reply.type;
    const message = `${name} says after ${Math.round(this.#context.sim.nowMs - sinceMs)} ms: ${text}`;
    this.#context.check(/^503 .*disk stalled/s.test(text), "a node with a hung disk says so", message);
  }

  /** Runs `work`, and checks that no leader hands over within `ms`. Late heartbeats may still cause ordinary elections. */
  async #keepingLeader(ms: number, work: () => Promise<unknown>): Promise<void> {
    const { sim } = this.#context;
    const handOvers = (): number => sim.coverage.count("heir told to stand for election");
    const before = handOvers();
    await Promise.all([work(), sim.sleep(ms)]);
    this.#context.check(handOvers() === before, "a leader stays unless another would do better", this.#leader.name);
  }
}
