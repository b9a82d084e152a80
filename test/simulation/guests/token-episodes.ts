/** What can happen to a device's token. The run's own checks show that no write is lost or repeated meanwhile. */
import { check } from "../edge/edge-checks.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import { textOf } from "../sql/cluster.ts";
import { type Fleet, isSuccess } from "./fleet.ts";
import type { FleetFaults } from "./fleet-faults.ts";

/** Rotates again and again while leaders fail, so that some responses are lost. The device keeps its first secret until the end. */
export async function rotateSecret(fleet: Fleet, faults: FleetFaults, device: SimulatedNode): Promise<void> {
  const old = fleet.tokenOf(device);
  const path = `/tokens/${old.name}`;
  const failing = faults.failOver();
  for (let left = 4; left > 0; left--) {
    await faults.pause(3000);
    if (fleet.leader.isUp) await fleet.send(fleet.leader, path, { rotate: "24h" }, { method: "PATCH" });
  }
  await failing;
  await fleet.reachLeader(fleet.hubs);
  const askWithOld = (hub: SimulatedNode) =>
    fleet.send(hub, "/db/query?level=none", ["SELECT 1"], { headers: { authorization: `Bearer ${old.secret}` } });
  for (const hub of fleet.hubs) {
    const reply = await askWithOld(hub);
    check(isSuccess(reply), "an old secret works during its overlap", `${hub.name}: ${textOf(reply)}`);
  }
  const { secret } = JSON.parse(await fleet.atHub(path, { rotate: "5s" }, "PATCH"));
  // A power cut has left the file empty.
  fleet.saveToken(device, { name: old.name, secret: "" });
  await faults.restart(device);
  await faults.pause(3000);
  fleet.saveToken(device, { name: old.name, secret });
  for (const hub of fleet.hubs)
    await fleet.until("an old secret ends with its overlap", async () =>
      textOf(await askWithOld(hub)).includes("unauthorized"),
    );
}

/** Switches a device off, and crashes the hub's nodes once they know. */
export async function missDevice(fleet: Fleet, faults: FleetFaults, device: SimulatedNode): Promise<void> {
  const { name } = fleet.tokenOf(device);
  const seen = async (): Promise<{ at: string; connected: boolean } | undefined> =>
    JSON.parse(await fleet.atHub("/tokens", null)).tokens.find((token: { name: string }) => token.name === name).seen;
  await fleet.reachLeader([device]);
  const presentAt = Date.parse((await seen())?.at ?? "");
  await fleet.stopCleanly(device);
  // A guest's last sign of life may be as old as a keepalive.
  const isRecorded = async (): Promise<boolean> => {
    const last = await seen();
    return last?.connected === false && Date.parse(last.at) > presentAt - 20_000;
  };
  await fleet.until("the hub notes that a device has left", isRecorded);
  await faults.crashHub();
  await fleet.reachLeader(fleet.hubs);
  check(await isRecorded(), "the hub remembers an absent device", JSON.stringify(await seen()));
  device.start();
}
