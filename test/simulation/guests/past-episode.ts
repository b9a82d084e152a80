/** Copies of a tenant's past, made while the hub fails. Each has exactly the state of that time, or doesn't exist. */
import type { Rng } from "../../support/rng.ts";
import { check } from "../edge/edge-checks.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import { textOf } from "../sql/cluster.ts";
import { type Fleet, isSuccess } from "./fleet.ts";
import { stateSql } from "./tenant.ts";

const backupFlag = "-replicate=gs://replica/db";

interface PastStage {
  readonly fleet: Fleet;
  readonly rng: Rng;
  /** The name of a tenant that nobody writes to until `disturb` is called. */
  readonly from: string;
  /** Writes to the tenant, and causes faults. */
  disturb(): Promise<void>;
}

export async function copyThePast({ fleet, rng, from, disturb }: PastStage): Promise<void> {
  const { sim, hubs } = fleet;
  const stateOf = (name: string) => fleet.value(fleet.leader, stateSql, `linearizable&db=${name}`);
  await restartWith(fleet, (flags) => [...flags, backupFlag]);
  const then = await stateOf(from);
  await sim.sleep(30_000);
  const at = await fleet.value(fleet.leader, "SELECT strftime('%FT%TZ')");
  await sim.sleep(5_000);
  const create = (node: SimulatedNode, name: string) =>
    fleet.send(node, `/databases/${name}?from=${from}&at=${at}`, {});

  const full = rng.pick(hubs);
  full.disk.roomBytes = full.disk.usedBytes();
  await sim.sleep(15_000);
  const refused = textOf(await create(full, "past"));
  check(refused.includes("has room for"), "a copy of the past checks for room first", refused);
  full.disk.roomBytes = Number.POSITIVE_INFINITY;

  const isConfirmed = new Map<string, boolean>();
  const attempt = async (): Promise<void> => {
    const name = `past${fleet.requests}`;
    isConfirmed.set(name, isSuccess(await create(rng.pick(hubs), name)));
    await sim.sleep(1000 + rng.wait(3000));
  };
  await fleet.during(disturb, [attempt]);
  await fleet.reachLeader(hubs);
  await fleet.until("a healthy hub copies the past", async () => {
    await attempt();
    return [...isConfirmed.values()].at(-1) === true;
  });
  const { databases } = JSON.parse(await fleet.atHub("/databases?prefix=past&level=linearizable", null));
  for (const { name } of databases) {
    check((await stateOf(name)) === then, "a copy of the past has the state of that time", name);
    await fleet.atHub(`/databases/${name}`, null, "DELETE");
    isConfirmed.delete(name);
  }
  check(![...isConfirmed.values()].includes(true), "no acknowledged write is lost", "a copy of the past");
  // Other episodes put the hub back in time, which a backup would object to.
  await restartWith(fleet, (flags) => flags.filter((flag) => flag !== backupFlag));
}

async function restartWith(fleet: Fleet, change: (flags: readonly string[]) => readonly string[]): Promise<void> {
  for (const hub of fleet.hubs) {
    await fleet.stopCleanly(hub);
    hub.moreFlags = change(hub.moreFlags);
    hub.start();
    await fleet.reachLeader([hub]);
  }
}
