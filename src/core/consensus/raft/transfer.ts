/** Leadership transfer (thesis §3.10). */
import { done, failed, type NodeId, type Outcome, type RequestId } from "../../base/mod.ts";
import { memberOf } from "../metadata/mod.ts";
import type { Refusal } from "./interface.ts";
import type { Leader, Server, Transfer } from "./state.ts";

/** Starts a transfer to `target`, or to the most up-to-date voter if null. No writes are admitted until the transfer ends. */
export function requestTransfer(server: Server, request: RequestId, target: NodeId | null): void {
  const leader = server.role;
  const chosen = leader.name === "leader" ? chooseTarget(server, leader, target) : failed("not leader" as const);
  if (!chosen.ok) server.refuse(request, chosen.error);
  if (!chosen.ok || leader.name !== "leader") return;
  const deadlineTick = server.nowTick + server.options.transferTicks;
  leader.transfer = { request, target: chosen.value, deadlineTick, sentTick: null };
  advanceTransfer(server, leader);
}

function chooseTarget(server: Server, leader: Leader, target: NodeId | null): Outcome<NodeId, Refusal> {
  if (leader.transfer !== null) return failed("leadership transfer in progress");
  if (target === null) {
    const best = bestVoter(server, leader);
    return best === null ? failed("no other voter") : done(best);
  }
  if (target === server.id) return failed("already leader");
  const member = memberOf(server.configuration, target);
  if (member === undefined) return failed("unknown target");
  return member.voter ? done(target) : failed("target is not a voter");
}

/** Sends TimeoutNow once the target's log has caught up with the leader's. */
export function advanceTransfer(server: Server, leader: Leader): void {
  const { transfer } = leader;
  if (transfer === null || transfer.sentTick !== null) return;
  if ((leader.progress.get(transfer.target)?.matchIndex ?? 0) < server.log.lastIndex) return;
  transfer.sentTick = server.nowTick;
  server.send(transfer.target, { type: "timeout-now" });
}

/** Resends TimeoutNow. After the timeout the transfer fails, and this server remains leader. */
export function tickTransfer(server: Server, leader: Leader): void {
  const { transfer } = leader;
  if (transfer === null) return;
  const { target, request, deadlineTick, sentTick } = transfer;
  if (server.nowTick >= deadlineTick) {
    leader.transfer = null;
    server.refuse(request, "leadership transfer timeout");
  } else if (sentTick !== null && server.nowTick - sentTick >= server.options.heartbeatTicks) {
    transfer.sentTick = server.nowTick;
    server.send(target, { type: "timeout-now" });
  }
}

/** Waits for the next leader, because the target may lose its election. */
export function awaitTransferTarget(server: Server, { request, target }: Transfer): void {
  server.transferTarget = { request, target, deadlineTick: server.nowTick + server.options.transferTicks };
}

/** Completes or fails a transfer, now that the next leader is known. */
export function resolveTransfer(server: Server, leader: NodeId): void {
  const { transferTarget } = server;
  if (transferTarget === null) return;
  server.transferTarget = null;
  if (leader === transferTarget.target) server.outbox.push({ type: "completed", request: transferTarget.request });
  else server.refuse(transferTarget.request, "leadership lost");
}

/** Reports `undecided` after the timeout, because the target may be leading a partition that this server can't reach. */
export function tickTransferTarget(server: Server): void {
  const { transferTarget } = server;
  if (transferTarget === null || server.nowTick < transferTarget.deadlineTick) return;
  server.transferTarget = null;
  server.outbox.push({ type: "undecided", request: transferTarget.request });
}

/** Returns the voter with the highest matchIndex among those that responded recently, or null if there is none. */
export function bestVoter(server: Server, leader: Leader): NodeId | null {
  let best: NodeId | null = null;
  let bestMatch = -1;
  for (const voter of server.voters) {
    const progress = leader.progress.get(voter);
    if (progress === undefined || server.nowTick - progress.contactTick > server.options.leaderLeaseTicks) continue;
    if (progress.matchIndex > bestMatch) {
      best = voter;
      bestMatch = progress.matchIndex;
    }
  }
  return best;
}
