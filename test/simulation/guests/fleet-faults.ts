import { present } from "../../../src/core/base/mod.ts";
import type { Rng } from "../../support/rng.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import type { Fleet } from "./fleet.ts";

/** What can go wrong with the machines and links of a fleet, whatever its devices are doing. */
export class FleetFaults {
  readonly #fleet: Fleet;
  readonly #rng: Rng;
  readonly #busyFiles: readonly string[];

  constructor(fleet: Fleet, rng: Rng, busyFiles: readonly string[]) {
    this.#fleet = fleet;
    this.#rng = rng;
    this.#busyFiles = busyFiles;
  }

  pause(msMax: number): Promise<void> {
    return this.#fleet.sim.sleep(10 + this.#rng.wait(msMax));
  }

  /** The device's calls still reach the hub. */
  blockAnswers(device: SimulatedNode): void {
    for (const { name } of this.#fleet.hubs) this.#fleet.network.block(name, device.name);
  }

  disconnect(device: SimulatedNode): void {
    this.blockAnswers(device);
    for (const { name } of this.#fleet.hubs) this.#fleet.network.block(device.name, name);
  }

  /** Ends a process and starts it again, if possible amid its next accesses to a file with this word in its path. */
  async interrupt(node: SimulatedNode, file: string = this.#rng.shuffled(this.#busyFiles)[0] ?? ""): Promise<void> {
    const { disk } = node;
    const { faults } = present(node.process, "the node runs");
    faults.stopLosesPower = this.#rng.chance(0.7);
    disk.onChange = (what) => {
      if (what.includes(file)) faults.callsUntilStop ??= this.#rng.below(file === "" ? 60 : 8);
    };
    for (let left = 15; left > 0 && node.isUp; left--) await this.#fleet.sim.sleep(200);
    disk.onChange = () => undefined;
    if (node.isUp) node.powerOff();
    await this.pause(2000);
    node.start();
  }

  async restart(node: SimulatedNode): Promise<void> {
    await this.#fleet.stopCleanly(node);
    node.start();
  }

  async cutPower(): Promise<void> {
    for (let left = 5; left > 0; left--) {
      const node = this.#rng.pick(this.#fleet.guests);
      await this.pause(2000);
      if (this.#rng.chance(0.8)) await this.interrupt(node);
      else await this.restart(node);
    }
  }

  async crashHub(): Promise<void> {
    const fleet = this.#fleet;
    for (let left = 3; left > 0; left--) {
      await fleet.reachLeader(fleet.hubs);
      await this.pause(2000);
      await this.interrupt(this.#rng.pick([fleet.leader, fleet.leader, this.#rng.pick(fleet.hubs)]), ".log");
    }
  }

  async failOver(): Promise<void> {
    const { network, hubs, sim } = this.#fleet;
    for (let left = 3; left > 0; left--) {
      await this.pause(3000);
      const { leader } = this.#fleet;
      const node = this.#rng.pick([leader, leader, this.#rng.pick(hubs)]);
      // The others may still store what it sends, but it never learns of that.
      for (const { name } of hubs) network.block(name, node.name);
      if (this.#rng.chance(0.3)) for (const { name } of hubs) network.block(node.name, name);
      if (this.#rng.chance(0.5)) network.cutOne();
      await sim.sleep(this.#rng.within(100, 3000));
      if (this.#rng.chance(0.5)) node.powerOff();
      await this.pause(3000);
      network.heal();
      if (!node.isUp) node.start();
    }
  }

  async loseAnswers(): Promise<void> {
    const { network, guests, sim } = this.#fleet;
    for (let left = 3; left > 0; left--) {
      const device = this.#rng.pick(guests);
      await sim.sleep(this.#rng.within(500, 3000));
      this.blockAnswers(device);
      await sim.sleep(this.#rng.within(500, 2000));
      if (this.#rng.chance(0.5)) await this.interrupt(device);
      else network.forgetConnections(device.name);
      network.heal();
    }
  }

  /** Takes images of the hub's disks, and returns a function that starts the hub from them. */
  imageHub(): () => void {
    const images = new Map(this.#fleet.hubs.map((hub) => [hub, hub.disk.clone()]));
    return () => {
      for (const hub of images.keys()) hub.powerOff();
      for (const [hub, image] of images) {
        hub.restore(image);
        hub.start();
      }
    };
  }
}
