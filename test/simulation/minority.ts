import type { RaftSafety } from "./checks/raft-safety.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";
import type { Machine } from "./machine.ts";

/** A condition that holds until its end. */
export interface Disturbance {
  isOver: boolean;
}

const timeoutMs = 2_000;
/** A node may look for a leader after its timeout, a leader has its lease, and disks may be slow. */
const answerMsMax = timeoutMs + 8_000;
const waitMsMax = 60_000;

/**
 * Sends a write to a node that is cut off from all others. Unless it is the only voter, it must refuse in time. The
 * write changes nothing.
 */
export async function askMinority(
  sim: Simulation,
  safety: RaftSafety,
  machine: Machine,
  isolation: Disturbance,
): Promise<void> {
  const { name, node, faults } = machine;
  const isMinority = (): boolean => safety.membersOf(name).filter(({ voter }) => voter).length > 1;
  if (!isMinority()) return;
  const { processName } = node;
  const askedMs = sim.nowMs;
  const reply = await node.request({
    method: "POST",
    target: `/db/execute?timeout=${timeoutMs}ms`,
    headers: { "content-type": "application/json" },
    body: new TextEncoder().encode(JSON.stringify([["DELETE FROM limbo"]])),
    waitMsMax,
  });
  if (reply.type === "refused" || isolation.isOver || processName !== node.processName || !isMinority()) return;
  const text = reply.type === "answer" ? new TextDecoder().decode(reply.body) : "nothing";
  const isDone = reply.type === "answer" && reply.status === 200 && !text.includes('"error"');
  if (isDone) sim.fail(new Violation("a minority carries no write out", `${name}, alone, answers ${text}`));
  const tookMs = sim.nowMs - askedMs;
  if (tookMs > answerMsMax + 3 * faults.pauseMostMs)
    sim.fail(new Violation("a minority refuses in time", `${name}, alone, took ${Math.round(tookMs)} ms: ${text}`));
  sim.coverage.hit("write refused by a minority");
}
