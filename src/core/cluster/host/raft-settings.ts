import type { NodeId } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import { defaultRaftOptions, type RaftOptions } from "../../consensus/raft/mod.ts";
import { diskStallMs } from "../replication/mod.ts";

/** Raft's options in ticks, and the length of a tick. */
export interface RaftSettings {
  readonly options: RaftOptions;
  readonly tickMs: number;
}

const tickMsMax = 50;
/** Minimum number of ticks in the leader lease, which is the shortest timeout. */
const leaseTicksMin = 5;
/** A shorter tick would keep an idle node busy. */
const commitMsMin = 5;
/** Must stay below `idleMaxMs` in `call-client.ts`, so that the connection for out-of-band heartbeats stays open. */
const keepAliveMs = 10_000;
/** An idle guest hears from its hub only once in `followMsMax`, and may miss two of those messages. */
const guestLeaderTimeoutMs = 30_000;

/** Converts the flags' durations to Raft ticks. */
export function raftSettings(config: Config, id: NodeId): RaftSettings {
  const leasePartMs = Math.floor(config.leaderLeaseTimeoutMs / leaseTicksMin);
  const commitMs = Math.max(commitMsMin, config.commitTimeoutMs);
  const tickMs = Math.max(1, Math.min(tickMsMax, leasePartMs, Math.floor(commitMs)));
  const ticks = (timeMs: number): number => Math.max(1, Math.ceil(timeMs / tickMs));
  const leaderLeaseTicks = Math.max(2, ticks(config.leaderLeaseTimeoutMs));
  const electionTimeoutTicks = Math.max(leaderLeaseTicks, ticks(config.heartbeatTimeoutMs));
  const candidateTimeoutTicks = Math.max(electionTimeoutTicks, ticks(config.electionTimeoutMs));
  const heartbeatTicks = Math.max(1, Math.min(leaderLeaseTicks - 1, Math.floor(electionTimeoutTicks / 10)));
  const options: RaftOptions = {
    ...defaultRaftOptions,
    id,
    electionTimeoutTicks,
    candidateTimeoutTicks,
    leaderLeaseTicks,
    heartbeatTicks,
    commitTicks: ticks(commitMs),
    transferTicks: candidateTimeoutTicks,
    diskStallTicks: Math.max(electionTimeoutTicks, ticks(diskStallMs)),
    keepAliveTicks: ticks(keepAliveMs),
    leaderTimeoutTicksMin: config.hub === null ? 1 : ticks(guestLeaderTimeoutMs),
  };
  return { options, tickMs };
}
