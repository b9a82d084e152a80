/**
 * The life of a hub and two devices, as a series of episodes. A subclass supplies the devices' work, the check after each episode, and the
 * episodes that need to know about that work. The faults that any fleet must survive are played here.
 */
import { present } from "../../../src/core/base/mod.ts";
import type { Rng } from "../../support/rng.ts";
import type { Inspector } from "../checks/inspector.ts";
import { check } from "../edge/edge-checks.ts";
import type { Simulation } from "../harness/simulation.ts";
import { Thread } from "../harness/thread.ts";
import { Fleet } from "./fleet.ts";
import { FleetFaults } from "./fleet-faults.ts";
import { Liar } from "./liar.ts";
import { missDevice, rotateSecret } from "./token-episodes.ts";

const runMsMax = 3_600_000;

export type Episodes = Readonly<Record<string, () => Promise<void>>>;
type ConnectLiar = (secret: string, hears?: Liar["hears"]) => Promise<Liar>;

export abstract class FleetRun {
  protected readonly sim: Simulation;
  protected readonly rng: Rng;
  protected readonly inspector: Inspector;
  protected readonly fleet: Fleet;
  protected readonly faults: FleetFaults;
  readonly #kind: string;
  entries = 0;

  /** `busyFiles` are words in the paths of the files in whose accesses a device should lose power. The empty word matches all. */
  constructor(kind: string, sim: Simulation, inspector: Inspector, busyFiles: readonly string[] = [""]) {
    this.#kind = kind;
    this.sim = sim;
    this.rng = sim.rng(kind);
    this.inspector = inspector;
    this.fleet = new Fleet(sim, this.rng);
    this.faults = new FleetFaults(this.fleet, this.rng, busyFiles);
    this.fleet.network.addHost("liar");
    sim.forbidsThreadFailures = true;
  }

  protected abstract play(): Promise<void>;
  /** Keeps the devices working until `work` is done. */
  protected abstract whileBusy(work: () => Promise<void>): Promise<void>;
  /** Waits until the fleet is at rest, and checks it. */
  protected abstract compare(): Promise<unknown>;

  get operations(): number {
    return this.fleet.requests;
  }

  async live(): Promise<void> {
    check(await this.sim.play(() => this.play(), runMsMax), "every episode ends", `not after ${runMsMax} ms`);
  }

  close(): void {
    this.fleet.close();
  }

  /** Draws from a run's own episodes and the common faults. */
  protected draw(count: number, own: Episodes): Episodes {
    const { fleet, faults } = this;
    const common: Episodes = {
      "power cuts": () => this.whileBusy(() => faults.cutPower()),
      "hub crashes": () => this.whileBusy(() => faults.crashHub()),
      failovers: () => this.whileBusy(() => faults.failOver()),
      "lost answers": () => this.whileBusy(() => faults.loseAnswers()),
      "rotated secret": () => this.whileBusy(() => rotateSecret(fleet, faults, this.anyOf(fleet.guests))),
      "absent device": () => this.whileBusy(() => missDevice(fleet, faults, this.anyOf(fleet.guests))),
    };
    return Object.fromEntries(this.rng.shuffled(Object.entries({ ...common, ...own })).slice(0, count));
  }

  protected async playEach(episodes: Iterable<readonly [string, () => Promise<void>]>): Promise<void> {
    for (const [name, play] of episodes) {
      this.sim.line("sim", `episode: ${name}`);
      await play();
      await this.compare();
      this.entries = this.fleet.machineOf(this.fleet.leader).commitIndex;
      this.sim.coverage.hit(`${this.#kind}: ${name}`);
    }
  }

  protected anyOf<T>(all: readonly T[]): T {
    return present(all[this.rng.below(all.length)], "there is one to choose");
  }

  /** Lets a thief open connections with stolen secrets, and ends them when `lie` is done. */
  protected async withLiar(lie: (connect: ConnectLiar) => Promise<void>): Promise<void> {
    const { sim } = this;
    const { network, hubs } = this.fleet;
    const place = { host: "liar", main: new Thread(sim, "liar/main", (error) => sim.fail(error)) };
    await lie(async (secret, hears) => {
      const liar = new Liar(network.dialHubOf(place), this.inspector.hasher, this.anyOf(hubs).name, secret);
      if (hears !== undefined) liar.hears = hears;
      await liar.greeted;
      return liar;
    });
    network.ended(place, false);
  }
}
