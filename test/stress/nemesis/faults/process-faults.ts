import type { Member } from "../member.ts";
import { type Choice, choose, type Fault, type Nemesis, namesOf } from "./fault.ts";

const stopLimitMs = 60_000;

/** Makes a fault of the chosen members' processes. */
const befalling = (
  name: string,
  choice: Choice,
  weight: number,
  act: (nemesis: Nemesis, chosen: readonly Member[]) => Promise<void>,
): Fault => ({
  name: choice === "one" ? name : `${name} ${choice}`,
  lane: "process",
  weight,
  run: async (nemesis, begun) => {
    const chosen = await choose(nemesis, choice);
    if (chosen === null) return;
    await nemesis.claiming(chosen, async () => {
      begun(namesOf(chosen));
      await act(nemesis, chosen);
    });
  },
});

/** SIGKILL, and a restart after a while. */
const kill = (choice: Choice, weight: number): Fault =>
  befalling("kill", choice, weight, async (nemesis, chosen) => {
    await Promise.all(chosen.map((member) => member.kill()));
    await nemesis.hold(0, 6_000);
    for (const member of chosen) restart(nemesis, member);
    // Sometimes again during the recovery.
    if (nemesis.rng.chance(0.2)) {
      await nemesis.hold(50, 1_500);
      await Promise.all(chosen.map((member) => member.kill()));
      for (const member of chosen) restart(nemesis, member);
    }
  });

/** SIGSTOP, and SIGCONT after a while. */
const pause = (choice: Choice, weight: number): Fault =>
  befalling("pause", choice, weight, async (nemesis, chosen) => {
    for (const member of chosen) member.pause();
    await nemesis.hold(200, 8_000);
    for (const member of chosen) member.resume();
  });

/** SIGTERM, which must stop the process in order, and a restart at once or after a while. */
const restartInOrder = (choice: Choice, weight: number): Fault =>
  befalling("restart", choice, weight, async (nemesis, chosen) => {
    await Promise.all(chosen.map((member) => stopInOrder(nemesis, member)));
    if (nemesis.rng.chance(0.5)) await nemesis.hold(0, 4_000);
    for (const member of chosen) restart(nemesis, member);
  });

const rollingRestart: Fault = {
  name: "rolling restart",
  lane: "process",
  weight: 0.5,
  run: async (nemesis, begun) => {
    begun("all");
    for (const member of nemesis.shuffle(nemesis.cluster.residents)) {
      if (nemesis.isOver || member.isClaimed || !member.isUp) continue;
      await nemesis.claiming([member], async () => {
        await stopInOrder(nemesis, member);
        restart(nemesis, member);
        await nemesis.hold(1_500, 3_000);
      });
    }
  },
};

/** Stops a member by SIGTERM. Reports an error if that takes too long or goes wrong. */
export async function stopInOrder(nemesis: Pick<Nemesis, "check">, member: Member): Promise<void> {
  const exit = await member.stop(stopLimitMs);
  // A node that is still looking for its cluster logs that it is in none.
  if (exit !== null && /clustering failure: (?:join operation|boot) canceled\s*$/.test(exit.output)) return;
  // A visitor can't remove itself if another fault has cut it off from the leader, or has removed it first.
  if (exit?.code === 1 && /failed to remove this node from cluster before shutdown: .*\s*$/.test(exit.output)) return;
  if (exit === null) {
    nemesis.check("a node stops when told to", false, `${member.id} was still there after ${stopLimitMs} ms`);
    await member.kill();
  } else if (exit.code !== 0 && (exit.signal !== "SIGTERM" || exit.output !== ""))
    // A process that does not handle signals yet is no fault.
    nemesis.check("a node stops in order", false, `${member.id} gave ${exit.code ?? exit.signal}: ${exit.output}`);
}

/** Restarts a member with its data. */
export function restart({ cluster }: Pick<Nemesis, "cluster">, member: Member): void {
  if (member.isWanted) member.start(cluster.startFlags(member));
}

export const processFaults: readonly Fault[] = [
  kill("one", 3),
  kill("leader", 3),
  kill("majority", 1),
  kill("all", 1),
  pause("one", 2),
  pause("leader", 2),
  pause("majority", 0.7),
  restartInOrder("one", 1),
  restartInOrder("leader", 1.5),
  restartInOrder("all", 0.7),
  rollingRestart,
];
