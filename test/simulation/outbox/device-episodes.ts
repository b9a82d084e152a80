/** Episodes in which a device's own disk is at fault. Each begins with devices that have sent all that they can. */
import { present } from "../../../src/core/base/mod.ts";
import type { Fleet } from "../guests/fleet.ts";
import type { FleetFaults } from "../guests/fleet-faults.ts";
import { filesIn } from "../guests/tenant.ts";
import type { Till } from "./till.ts";

const blockBytes = 4096;

export interface DeviceStage {
  readonly fleet: Fleet;
  readonly faults: FleetFaults;
  addForAWhile(): Promise<void>;
  setGates(isOpen: boolean): Promise<void>;
  compare(): Promise<unknown>;
}

const statusOf = async (till: Till) => present(await till.status(), "a running device reports its outbox");

/** The last block of the newest file is zeroed after a power cut. The ledger then misses any write that was not reported. */
export async function damageLastBlock({ fleet, faults, addForAWhile }: DeviceStage, till: Till): Promise<void> {
  const { node } = till;
  await fleet.stopCleanly(node);
  faults.disconnect(node);
  node.start();
  await addForAWhile();
  node.powerOff();
  const path = filesIn(node.disk, `${node.dir}/outbox`).findLast((one) => one.endsWith(".pending"));
  if (path !== undefined) {
    const bytes = node.disk.bytes(path);
    node.disk.put(path, bytes.fill(0, Math.floor((bytes.length - 1) / blockBytes) * blockBytes));
  }
  node.start();
  fleet.network.heal();
  await fleet.until("a damaged outbox drains", async () => (await till.status())?.pending === 0);
  await till.forgetDamaged();
}

/** The copy or another program takes each byte that becomes free. */
export async function drainWithoutRoom({ fleet, faults, addForAWhile }: DeviceStage, till: Till): Promise<void> {
  const { disk } = till.node;
  faults.disconnect(till.node);
  await addForAWhile();
  disk.roomBytes = disk.usedBytes();
  fleet.network.heal();
  await fleet.until("an outbox drains on a full disk", async () => {
    disk.roomBytes = disk.usedBytes();
    return (await till.status())?.pending === 0;
  });
  disk.roomBytes = Number.POSITIVE_INFINITY;
}

/** The rejected writes are resent and applied. Then the device is restored, and resends them again before its copy can tell. */
export async function resendFromImage(stage: DeviceStage, till: Till): Promise<void> {
  const { fleet, faults } = stage;
  const { node } = till;
  await stage.setGates(false);
  await stage.addForAWhile();
  await stage.compare();
  const { rejected_count: rejectedCount } = await statusOf(till);
  const image = till.image();
  await stage.setGates(true);
  await till.resendAll();
  await stage.compare();
  node.powerOff();
  till.restore(image);
  faults.disconnect(node);
  node.start();
  await fleet.until(
    "an image has its rejected writes",
    async () => (await till.status())?.rejected_count === rejectedCount,
  );
  await till.resendAll();
  fleet.network.heal();
}
