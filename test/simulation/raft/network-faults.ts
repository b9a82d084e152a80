import type { NodeId, Prng } from "../../../src/core/base/mod.ts";
import { defaultRaftOptions, type RaftOptions } from "../../../src/core/consensus/raft/mod.ts";

/** The conditions of a run. Each seed draws them, so that runs differ in kind. */
export interface NetworkFaults {
  readonly servers: number;
  readonly voters: number;
  readonly lost: number;
  readonly doubled: number;
  readonly overtaking: number;
  /** Probabilities in a thousand, for each tick. */
  readonly crash: number;
  readonly restart: number;
  readonly cut: number;
  readonly heal: number;
  readonly change: number;
  readonly transfer: number;
  readonly compact: number;
  readonly diskLoss: number;
  /** Messages, disk tasks and requests between two ticks. */
  readonly eventsPerTick: number;
  /** Probability in a hundred that the disk is not synced. */
  readonly syncDelay: number;
  /** Probability in a hundred that the engine does nothing. */
  readonly workDelay: number;
  /**
   * Probability in a hundred that a new leader soon has a fault, or a voter right after a vote request. It is lower
   * after other messages.
   */
  readonly unrest: number;
  readonly amnesia: number;
  readonly electionTimeoutTicks: number;
  /** Whether clocks may run at very different speeds. */
  readonly skewed: boolean;
}

/** Draws the conditions. They and the later random numbers decide the whole run. */
export function drawNetworkFaults(rng: Prng): NetworkFaults {
  const rough = rng.chance(1, 2);
  const voters = [1, 2, 3, 3, 3, 4, 5, 5][rng.below(8)] ?? 3;
  const servers = voters + rng.below(3);
  return {
    servers,
    voters,
    lost: rough ? rng.below(30) : 0,
    doubled: rough ? rng.below(20) : 0,
    overtaking: rng.chance(1, 2) ? rng.below(60) : 0,
    crash: rng.below(rng.chance(1, 3) ? 100 : 20),
    restart: 10 + rng.below(200),
    cut: rng.below(40),
    heal: 10 + rng.below(rng.chance(1, 2) ? 30 : 150),
    change: rng.chance(2, 3) ? rng.below(100) : 0,
    transfer: rng.chance(1, 2) ? rng.below(60) : 0,
    compact: rng.chance(2, 3) ? rng.below(100) : 0,
    diskLoss: rng.chance(1, 3) ? rng.below(60) : 0,
    eventsPerTick: servers * (3 + rng.below(15)),
    syncDelay: rng.below(90),
    workDelay: rng.chance(1, 3) ? rng.below(95) : 0,
    unrest: rng.chance(1, 2) ? rng.below(100) : 0,
    amnesia: rng.chance(1, 3) ? rng.below(60) : 0,
    electionTimeoutTicks: rng.chance(1, 2) ? 10 : 4 + rng.below(4),
    skewed: rng.chance(1, 2),
  };
}

/** Draws small limits, so that they are reached. */
export function drawOptions(rng: Prng, id: NodeId, electionTimeoutTicks: number): RaftOptions {
  return {
    ...defaultRaftOptions,
    id,
    electionTimeoutTicks,
    candidateTimeoutTicks: electionTimeoutTicks,
    leaderLeaseTicks: electionTimeoutTicks,
    heartbeatTicks: 2,
    messageEntriesMax: 1 + rng.below(5),
    messageBytesMax: 1 + rng.below(60),
    windowMessagesMax: 1 + rng.below(4),
    windowBytesMax: 100,
    uncommittedBytesMax: 200,
    readsWaitingMax: 5,
    catchUpRoundsMax: 3,
    catchUpSilenceTicks: 40,
    snapshotRetryTicks: 6,
    transferTicks: 10,
  };
}
