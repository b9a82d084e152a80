import type { RaftSafety } from "./checks/raft-safety.ts";
import type { Machine } from "./machine.ts";
import { Client, type WorkloadContext } from "./workload/workload-context.ts";

/** A transaction that leaves no rows, and makes the database larger by 64 KiB. */
const growth = [
  [
    "INSERT INTO limbo SELECT zeroblob(freelist_count * page_size + 65536) FROM pragma_freelist_count, pragma_page_size",
  ],
  ["DELETE FROM limbo"],
] as const;
/** A node notices a full disk when it needs the next segment of its log, which is after so many writes at the latest. */
const writesMax = 20;
const pauseMs = 1_000;
/** Number of refused writes that takes longer than the pause between two attempts to hand over. */
const refusalsMax = 15;
/** Size of a disk that is nearly full, as a multiple of its content. */
const tightShare = 1.2;
/** Time in which a leader that commits learns the room of its followers. */
const noticeMs = 3_000;
const squeezeMs = 20;

/**
 * Fills the disks of a calm cluster of three voters or more. First all are full: no leader may hand over. Then only the
 * leader's is: the database must grow again. Then only the followers' are: a write must still get its answer.
 */
export async function fillLeader(
  context: WorkloadContext,
  safety: RaftSafety,
  machines: readonly Machine[],
): Promise<void> {
  const { sim } = context;
  const client = new Client(context, 0);
  const isRefused = async (): Promise<boolean> => {
    const reply = await client.statements("execute", growth, "transaction");
    return reply.outcome === "refused" && reply.reason.includes("the disk is full");
  };
  /** Returns false if the write was accepted in time. */
  const staysRefused = async (): Promise<boolean> => {
    for (let left = refusalsMax; left > 0; left--) {
      await sim.sleep(pauseMs);
      if (!(await isRefused())) return false;
    }
    return true;
  };
  let tight = machines;
  // Another program takes the room that checkpoints free.
  const squeeze = (): void => {
    for (const machine of machines) {
      const { disk } = machine.node;
      disk.roomBytes = tight.includes(machine) ? Math.ceil(disk.usedBytes() * tightShare) : Number.POSITIVE_INFINITY;
    }
    if (tight.length > 0) sim.after(squeezeMs, squeeze);
  };
  for (const { faults } of machines) faults.excuse("the disk was full");
  squeeze();
  sim.line("sim", "all disks are nearly full");
  sim.coverage.hit("disks nearly full");
  const fillFollowers = async (): Promise<void> => {
    const roomy = safety.leader;
    tight = machines.filter(({ name }) => name !== roomy);
    sim.line("sim", `only the disk of ${roomy} has room`);
    // The leader asks again only after a commit.
    await sim.sleep(pauseMs);
    await client.statements("execute", [["DELETE FROM limbo"]]);
    await sim.sleep(noticeMs);
    const isStopped = await isRefused();
    if (isStopped) sim.coverage.hit("growth stopped for the followers' disks");
  };
  const transfers = (): number => sim.coverage.count("heir told to stand for election");
  let isFull = false;
  for (let left = writesMax; left > 0 && !isFull; left--) isFull = await isRefused();
  const before = transfers();
  if (isFull && (await staysRefused())) {
    context.check(transfers() === before, "leadership stays while all disks are full", `now ${safety.leader} leads`);
    sim.coverage.hit("all disks full");
    const full = safety.leader;
    tight = machines.filter(({ name }) => name === full);
    sim.line("sim", `all disks but that of ${full} have room`);
    context.check(!(await staysRefused()), "a leader with a full disk hands over", `${safety.leader} refuses to grow`);
    if (transfers() > before) sim.coverage.hit("leader with a full disk hands over");
  }
  await fillFollowers();
  tight = [];
  squeeze();
}
