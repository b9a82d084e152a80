import { assert } from "../../base/mod.ts";
import type { Leader, Server } from "./state.ts";

/**
 * Checks a server's invariants after every step. Assertions throughout this module cite these numbers.
 * - I1: currentTerm never decreases, and a server votes only once per term (`Server.setHardState`).
 * - I2: base ≤ commitIndex ≤ lastIndex.
 * - I3: durableIndex ≤ lastIndex.
 * - I4: Terms in the log never decrease (`TermHistory`), and none exceeds currentTerm.
 * - I5: No committed entry is truncated or contradicted (`Server.cut`, `replication.ts`).
 * - I6: A leader's term and vote are on disk, and no message waits for them.
 * - I7: For each follower, matchIndex < nextIndex ≤ lastIndex + 1. The entry before nextIndex is in the log or is its base.
 * - I8: No follower's in-flight window exceeds its message limit.
 * - I9: A leader tracks exactly the other members and the joining server.
 * - I10: Membership changes happen one at a time, alter at most one vote, and wait for the term's first commit (`membership.ts`).
 * - I11: A leader never hears from another leader of its term (`Server.recordLeaderContact`). This is the part of Election Safety that one
 *   server can check.
 * - I12: commitIndex never decreases (`Server.commitTo`, `Server.restore`).
 * - I13: Only a leader queues reads, and at most `readsWaitingMax`.
 * - I14: The log has no gaps, and only a leader creates entries (`LogMetadata`, `raft.ts`).
 */
export function checkInvariants(server: Server): void {
  const { log, role, commitIndex } = server;
  assert(log.base.index <= commitIndex && commitIndex <= log.lastIndex, "I2: base <= commitIndex <= lastIndex");
  assert(server.durableIndex <= log.lastIndex, "I3: durableIndex <= lastIndex");
  assert(log.lastTerm <= server.currentTerm, "I4: an entry has a term above currentTerm");
  if (role.name === "leader") checkLeader(server, role);
}

function checkLeader(server: Server, leader: Leader): void {
  const { log, options } = server;
  assert(
    server.saved && server.outbox.idle && server.leader === server.id,
    "I6: the term and vote of a leader are on disk",
  );
  let followed = leader.joining === null || leader.progress.has(leader.joining.member.id);
  for (const { id } of server.configuration.members) if (id !== server.id && !leader.progress.has(id)) followed = false;
  const extra = leader.progress.size - server.configuration.members.length;
  assert(followed && extra <= 1, "I9: the leader tracks all other members and the joining server");
  for (const progress of leader.progress.values()) {
    assert(progress.matchIndex < progress.nextIndex, "I7: matchIndex < nextIndex");
    assert(progress.nextIndex <= log.nextIndex, "I7: nextIndex <= lastIndex + 1");
    assert(
      progress.state === "snapshot" || progress.nextIndex > log.base.index,
      "I7: the entry before nextIndex is in the log",
    );
    assert(progress.window.messages <= options.windowMessagesMax, "I8: windows hold at most windowMessagesMax");
  }
  assert(leader.reads.size <= options.readsWaitingMax, "I13: at most readsWaitingMax reads wait");
}
