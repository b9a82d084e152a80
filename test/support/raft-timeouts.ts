/** Returns flags for nodes that wait this long for a sign of life of each other. */
export const raftTimeouts = (time: string): readonly string[] =>
  ["heartbeat", "election", "leader-lease"].flatMap((name) => [`-raft-${name}-timeout`, time]);

/**
 * For clusters whose leader is to stay until it ends. By default, half a second of silence ends its term, and a busy machine may
 * pause a node for longer. The end of a leader's process is noticed at once, whatever the flags are.
 */
export const longRaftTimeouts = raftTimeouts("10s");
