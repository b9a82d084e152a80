import type { Member } from "../member.ts";
import { type Fault, type Nemesis, namesOf } from "./fault.ts";
import { restart, stopInOrder } from "./process-faults.ts";

const removeLimitMs = 60_000;
const joinLimitMs = 60_000;

const transfer: Fault = {
  name: "transfer",
  lane: "cluster",
  weight: 2,
  run: async (nemesis, begun) => {
    const { cluster, rng } = nemesis;
    const via = nemesis.free()[0];
    const target = nemesis.shuffle(cluster.residents)[0];
    if (via === undefined || target === undefined) return;
    const named = rng.chance(0.6);
    const wait = rng.chance(0.5) ? "?wait" : "";
    begun(`to ${named ? target.id : "anybody"} via ${via.id}`);
    await cluster.ask(via, "POST", `/leader${wait}`, JSON.stringify(named ? { id: target.id } : {}), 10_000);
  },
};

/** A checkpoint, or a backup of the whole database. */
const snapshot: Fault = {
  name: "snapshot",
  lane: "cluster",
  weight: 2,
  run: async (nemesis, begun) => {
    const { cluster, rng } = nemesis;
    const via = nemesis.free()[0];
    if (via === undefined) return;
    const [method, path] = rng.pick<readonly [method: string, path: string]>([
      ["POST", "/snapshot"],
      ["GET", "/db/backup"],
      ["GET", "/db/backup?noleader"],
    ]);
    begun(`${method} ${path} at ${via.id}`);
    await cluster.ask(via, method, path, null, 10_000);
  },
};

/** A node joins, stays for a while, and leaves by itself or is removed. */
const visit: Fault = {
  name: "visit",
  lane: "cluster",
  weight: 2,
  run: async (nemesis, begun) => {
    const { cluster, rng } = nemesis;
    const visitor = cluster.members.find((member) => !member.isWanted);
    if (visitor === undefined) return;
    visitor.isReplica = rng.chance(0.4);
    const leavesByItself = rng.chance(0.3);
    begun(`${visitor.id}${visitor.isReplica ? ", a read replica" : ""}`);
    visitor.wipe();
    visitor.isWanted = true;
    visitor.start([...cluster.joinFlags(visitor), ...(leavesByItself ? ["-raft-cluster-remove-shutdown"] : [])]);
    await joined(nemesis, visitor);
    await nemesis.hold(2_000, 15_000);
    await leave(nemesis, visitor);
  },
};

/** Removes the node and ends its process. If no other node could remove it, it stays. */
export async function leave(nemesis: Nemesis, visitor: Member): Promise<boolean> {
  const { cluster } = nemesis;
  if (!(await cluster.remove(visitor, removeLimitMs))) return false;
  visitor.isWanted = false;
  if (visitor.isRunning) {
    // A removed node may find no other node to send its own removal to.
    visitor.excuse = "stop";
    visitor.resume();
    if ((await visitor.stop(60_000)) === null) {
      nemesis.check("a node stops when told to", false, `${visitor.id}, which has been removed, did not`);
      await visitor.kill();
    }
  }
  visitor.wipe();
  return true;
}

/** A resident is removed, loses its data and joins again. */
const replace: Fault = {
  name: "replace",
  lane: "cluster",
  weight: 1.5,
  run: async (nemesis, begun) => {
    const { rng } = nemesis;
    const member = nemesis.freeResident();
    if (member === undefined || !(await isWhole(nemesis))) return;
    await nemesis.claiming([member], async () => {
      begun(member.id);
      if (rng.chance(0.7)) await member.kill();
      if (!(await replaceAnew(nemesis, member))) restart(nemesis, member);
    });
  },
};

/**
 * Replaces a member that a fault is using: by `quolite repair`, by removal and an empty directory, or by an empty directory
 * alone. It keeps its data if no other node can remove it.
 */
export async function replaceAnew(nemesis: Nemesis, member: Member): Promise<boolean> {
  const { cluster, rng } = nemesis;
  // A majority must have the same data without it.
  const isOnlyLoss = cluster.residents.every((other) => other === member || !other.isNew);
  if (isOnlyLoss && rng.chance(0.4)) {
    await member.kill(member.excuse ?? "kill");
    member.wipe();
  } else if (rng.chance(0.5)) {
    await member.kill(member.excuse ?? "kill");
    if (!(await member.repair(cluster.addressesBut(member), removeLimitMs))) return false;
  } else {
    if (!(await cluster.remove(member, removeLimitMs))) return false;
    await member.kill(member.excuse ?? "kill");
    member.wipe();
  }
  member.start(cluster.joinFlags(member));
  await joined(nemesis, member);
  return true;
}

/**
 * Returns whether the last replaced node is back. With one of three nodes missing and another one damaged, no removal
 * could succeed.
 */
export async function isWhole(nemesis: Nemesis): Promise<boolean> {
  for (const member of nemesis.cluster.residents) if (member.isNew && !(await joined(nemesis, member))) return false;
  return true;
}

/** Waits until the leader counts it as a member. Returns false after the time limit. */
export async function joined(nemesis: Nemesis, member: Member, limitMs = joinLimitMs): Promise<boolean> {
  const { cluster } = nemesis;
  const endMs = performance.now() + limitMs;
  while (performance.now() < endMs) {
    const leader = await cluster.leader();
    const state = leader === null ? null : await cluster.state(leader);
    const own = await cluster.state(member);
    if (state?.members.includes(member.id) === true && own?.members.includes(member.id) === true) {
      member.isNew = false;
      return true;
    }
    if (!member.isRunning) restart(nemesis, member);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  return false;
}

/** The disks of some nodes are full. */
const diskFull: Fault = {
  name: "disk full",
  lane: "cluster",
  weight: 1.5,
  run: async (nemesis, begun) => {
    const { cluster, rng } = nemesis;
    const chosen = nemesis.free().slice(0, rng.chance(0.7) ? 1 : 2);
    const disks = chosen.flatMap(({ id }) => cluster.disks.get(id) ?? []);
    if (disks.length === 0) return;
    await nemesis.claiming(chosen, async () => {
      begun(namesOf(chosen));
      for (const member of chosen) member.excuse = "full";
      for (const disk of disks) disk.fill();
      await nemesis.hold(2_000, 8_000);
      // Some restart while there is no room, or have ended.
      if (rng.chance(0.3)) for (const member of chosen) await member.kill("full");
      for (const member of chosen) if (!member.isRunning) startIn(nemesis, member);
      await nemesis.hold(500, 3_000);
      for (const disk of disks) disk.empty();
      await nemesis.sleep(500);
      for (const member of chosen) {
        if (!member.isRunning) restart(nemesis, member);
        member.excuse = null;
      }
    });
  },
};

function startIn(nemesis: Nemesis, member: Member): void {
  restart(nemesis, member);
  member.excuse = "full";
}

/** Stops every process in order. */
export const stopAll = async (nemesis: Nemesis): Promise<void> => {
  await Promise.all(
    nemesis.cluster.members.filter(({ isRunning }) => isRunning).map((member) => stopInOrder(nemesis, member)),
  );
};

export const clusterFaults: readonly Fault[] = [transfer, snapshot, visit, replace, diskFull];
