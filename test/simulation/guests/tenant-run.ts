/**
 * The life of a hub whose guests each hold one database. The devices sell and read all the while. Each read must show a committed state of
 * the device's own tenant, and after each episode the device must equal the hub, and no file of it may have a byte of anything else.
 */
import { constants, gunzipSync } from "node:zlib";
import { present } from "../../../src/core/base/mod.ts";
import type { Inspector } from "../checks/inspector.ts";
import { check } from "../edge/edge-checks.ts";
import { failCard } from "../edge/failing-card.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import type { Simulation } from "../harness/simulation.ts";
import { textOf } from "../sql/cluster.ts";
import { isSuccess } from "./fleet.ts";
import { FleetRun } from "./fleet-run.ts";
import { liarTokens, type TenantStage, tenantLies } from "./lies.ts";
import { copyThePast } from "./past-episode.ts";
import { ownWriteMsMax, sellInTransaction, waysToSell } from "./selling.ts";
import { filesIn, parseState, secretOf, secretsIn, stateSql, Tenant, type TenantState, templateSql } from "./tenant.ts";

const episodeCount = 6;
/** Databases without guests. The liar's generated calls name `shop`. */
const bystanders = ["", "db=shop"] as const;

interface Device {
  readonly node: SimulatedNode;
  tenant: Tenant;
}

export class TenantRun extends FleetRun {
  readonly #devices: Device[] = [];
  readonly #liarSecrets = new Map<string, string>();
  #tenantCount = 0;
  #lastSale = 0;

  constructor(sim: Simulation, inspector: Inspector) {
    super("guests of one database", sim, inspector);
  }

  protected async play(): Promise<void> {
    await this.#setUp();
    const episodes = this.draw(episodeCount, {
      "full disk": () => this.whileBusy(() => this.#fillDisk()),
      renames: () => this.whileBusy(() => this.#swapNames()),
      "large writes": () => this.whileBusy(() => this.#writeMuch()),
      "failing card": () => this.#failCard(),
      "restored device": () => this.#restoreDevice(),
      "cloned device": () => this.#cloneDevice(),
      "older disks": () => this.#restoreDisks(),
      "new cluster": () => this.#restoreBackup(),
      load: () => this.#load(),
      "copy of the past": () => {
        const disturb = (): Promise<void> => this.whileBusy(() => this.faults.failOver());
        return copyThePast({ fleet: this.fleet, rng: this.rng, from: this.#anyDevice.tenant.name, disturb });
      },
      drop: () => this.#drop(),
      reassignment: async () => this.#reassign(this.#anyDevice, await this.#createTenant()),
      liar: () => this.whileBusy(() => this.#endureLiar()),
    });
    await this.playEach(Object.entries(episodes));
  }

  get #anyDevice(): Device {
    return present(this.rng.shuffled(this.#devices)[0], "there are two devices");
  }

  async #setUp(): Promise<void> {
    const fleet = this.fleet;
    await this.fleet.startHubs();
    await this.fleet.atHub("/databases/template", {});
    for (const choice of ["", "db=template"]) await this.fleet.atHub(`/db/execute?${choice}`, templateSql);
    await this.fleet.atHub("/db/execute", [`INSERT INTO owner VALUES ('${secretOf("default")}')`]);
    await this.#createTenant("shop");
    await this.#createTenant("thief");
    for (const [name, terms] of Object.entries(liarTokens))
      this.#liarSecrets.set(name, await fleet.createToken(name, { ...terms, db: "thief" }));
    for (const node of fleet.guests) {
      const device = { node, tenant: await this.#createTenant() };
      this.#devices.push(device);
      await this.#giveToken(device);
      node.start();
    }
    await this.compare();
    // The last device to get its copy has not saved a commit mark yet.
    if (this.sim.rng("early reassignment").chance(0.25))
      for (const device of this.#devices) await this.#reassign(device, await this.#createTenant());
    await this.compare();
  }

  async #createTenant(name = `tenant${++this.#tenantCount}`): Promise<Tenant> {
    const secret = secretOf(name);
    await this.fleet.atHub(`/databases/${name}?from=template`, {});
    await this.fleet.atHub(`/db/execute?db=${name}`, [
      `INSERT INTO owner VALUES ('${secret}')`,
      `INSERT INTO t VALUES ('${secret}')`,
    ]);
    return new Tenant(name);
  }

  #giveToken({ node, tenant }: Device): Promise<void> {
    return this.fleet.giveToken(node, `${node.name}-${this.fleet.requests}`, { db: tenant.name });
  }

  // Clients

  /** Returns what a device serves, or null if it refuses. */
  async #read({ node, tenant }: Device, level = "none"): Promise<TenantState | null> {
    const reply = await this.fleet.send(node, `/db/query?level=${level}`, [stateSql]);
    check(!textOf(reply).includes("no such table"), "an empty database is never served as the copy", node.name);
    if (!isSuccess(reply)) return null;
    const state = parseState(JSON.parse(textOf(reply)).results[0].values[0][0], node.name);
    check(
      secretOf(tenant.owner) === state.secret,
      "a device has nothing of another tenant",
      `${node.name} serves ${state.secret}`,
    );
    tenant.seen(node.name, state.sales);
    return state;
  }

  async #sell(device: Device): Promise<void> {
    const fleet = this.fleet;
    const { node, tenant } = device;
    const sale = ++this.#lastSale;
    const startMs = this.sim.nowMs;
    const { process } = node;
    tenant.sent(sale);
    const reply = await this.rng.pick([...waysToSell(fleet, node, sale), () => sellInTransaction(fleet, node, sale)])();
    this.sim.line(node.name, `sale ${sale}: ${textOf(reply).slice(0, 160)}`);
    check(!textOf(reply).includes("not authorized"), "a valid token is never refused", `sale ${sale}`);
    if (!isSuccess(reply)) return;
    tenant.acknowledged(sale);
    const isPrompt = this.sim.nowMs - startMs < ownWriteMsMax && node.process === process;
    const state = await this.#read(device, isPrompt ? "none" : "linearizable");
    check(state?.sales.includes(sale) !== false, "a guest reads its own writes", `sale ${sale}`);
  }

  /** A sale at the hub must be seen by the next linearizable read on the device. */
  async #sellAtHub(device: Device): Promise<void> {
    const { tenant } = device;
    const sale = ++this.#lastSale;
    tenant.sent(sale);
    const sql = `INSERT INTO sales SELECT ${sale} FROM owner WHERE a = '${secretOf(tenant.owner)}' RETURNING a`;
    const reply = await this.fleet.send(this.fleet.leader, `/db/request?db=${tenant.name}`, [sql]);
    // The name may have passed to another tenant.
    if (!isSuccess(reply) || !textOf(reply).includes(`[[${sale}]]`)) return;
    tenant.acknowledged(sale);
    const state = await this.#read(device, "linearizable");
    check(state?.sales.includes(sale) !== false, "a linearizable read has every earlier write", `sale ${sale}`);
  }

  /** Returns a step that reads a device, whose copy must not go back in time while its process lives. */
  #readerOf(device: Device): () => Promise<void> {
    let last = { process: device.node.process, count: 0 };
    return async () => {
      const { process, name } = device.node;
      const count = (await this.#read(device))?.sales.length;
      if (count !== undefined && process === device.node.process) {
        check(process !== last.process || count >= last.count, "a copy never goes back", `${name} to ${count} sales`);
        last = { process, count };
      }
      await this.sim.sleep(this.rng.wait(200));
    };
  }

  protected whileBusy(work: () => Promise<void>): Promise<void> {
    const paced = (msMax: number, step: () => Promise<unknown>) => async () => {
      await step();
      await this.sim.sleep(20 + this.rng.wait(msMax));
    };
    const steps = this.#devices.flatMap((device) => [
      paced(500, () => this.#sell(device)),
      paced(1500, () => this.#sellAtHub(device)),
      this.#readerOf(device),
    ]);
    const others = paced(500, () =>
      this.fleet.send(this.fleet.leader, `/db/execute?${this.rng.pick(bystanders)}`, [
        `INSERT INTO sales VALUES (${++this.#lastSale})`,
      ]),
    );
    return this.fleet.during(work, [...steps, others]);
  }

  /** Makes writes that somebody is going to lose. */
  async #sellInVain(): Promise<void> {
    await this.whileBusy(() => this.sim.sleep(2000));
    await this.compare();
  }

  // Episodes

  async #fillDisk(): Promise<void> {
    const { node, tenant } = this.#anyDevice;
    node.disk.roomBytes = node.disk.usedBytes() + this.rng.below(this.rng.pick([1_000, 100_000]));
    await this.#grow(tenant, 600_000);
    await this.sim.sleep(5000 + this.rng.wait(10_000));
    node.disk.roomBytes = Number.POSITIVE_INFINITY;
  }

  /** Each tenant ends up with the name of the other. */
  async #swapNames(): Promise<void> {
    const first = present(this.#devices[0], "there are two devices").tenant;
    const second = present(this.#devices[1], "there are two devices").tenant;
    const steps = [
      [first, "moving"],
      [second, first.name],
      [first, second.name],
    ] as const;
    for (const [tenant, name] of steps) {
      await this.sim.sleep(this.rng.pick([0, this.rng.wait(3000)]));
      await this.fleet.atHub(`/databases/${tenant.name}`, { name }, "PATCH");
      tenant.name = name;
    }
    await this.sim.sleep(3000);
  }

  async #grow({ name }: Tenant, bytes: number): Promise<void> {
    await this.fleet.atHub(`/db/execute?db=${name}`, [
      `UPDATE t SET a = printf('%.${bytes}c', char(97 + abs(random()) % 26))`,
    ]);
  }

  /** These changes are too large for an entry, or move every page. */
  async #writeMuch(): Promise<void> {
    const { tenant } = this.#anyDevice;
    await this.#grow(tenant, 2_500_000);
    await this.sim.sleep(this.rng.wait(3000));
    await this.#grow(tenant, 10);
    await this.fleet.atHub(`/db/execute?db=${tenant.name}`, ["VACUUM"]);
    await this.sim.sleep(this.rng.wait(3000));
  }

  async #failCard(): Promise<void> {
    const { node } = this.#anyDevice;
    await this.#sellInVain();
    failCard(this.sim, this.rng, node);
    node.start();
  }

  async #restoreDevice(): Promise<void> {
    const { node } = this.#anyDevice;
    const image = node.disk.clone();
    await this.#sellInVain();
    node.powerOff();
    node.restore(image);
    node.start();
    await this.whileBusy(() => this.sim.sleep(3000));
  }

  /** One device gets an image of the other's disk, with its token. It is then set up for its own tenant again. */
  async #cloneDevice(): Promise<void> {
    const [original, clone] = this.rng.shuffled(this.#devices) as [Device, Device];
    const { tenant } = clone;
    clone.node.powerOff();
    clone.node.restore(original.node.disk.clone());
    clone.tenant = original.tenant;
    clone.node.start();
    // With two guests, a node may already know the states of the tenant when one of them connects again.
    await this.whileBusy(() => this.faults.failOver());
    await this.compare();
    await this.#reassign(clone, tenant);
  }

  async #restoreDisks(): Promise<void> {
    const restoreHub = this.faults.imageHub();
    await this.#sellInVain();
    restoreHub();
  }

  async #restoreBackup(): Promise<void> {
    const backup = await this.fleet.backUp("");
    await this.#sellInVain();
    const before = await Promise.all(this.#devices.map((device) => this.#read(device)));
    for (const hub of this.fleet.hubs) {
      const key = hub.disk.bytes("cluster.key");
      hub.powerOff();
      hub.wipe();
      hub.disk.put("cluster.key", key);
    }
    await this.fleet.startHubs();
    await this.fleet.atHub("/db/load", backup);
    await this.compare();
    for (const [at, device] of this.#devices.entries()) {
      const { disk, name } = device.node;
      const lost = before[at]?.sales;
      if (lost?.length === (await this.#read(device))?.sales.length) continue;
      const path = "data/replaced.sqlite";
      const saved = disk.exists(path) ? parseState(this.inspector.valueIn(disk.bytes(path), stateSql), path) : null;
      check(`${saved?.sales}` === `${lost}`, "a saved copy has the lost writes", name);
    }
  }

  async #load(): Promise<void> {
    const choice = `db=${this.#anyDevice.tenant.name}`;
    const backup = await this.fleet.backUp(choice);
    await this.#sellInVain();
    await this.fleet.atHub(`/db/load?${choice}`, backup);
  }

  /** A new tenant takes the name, but the device gets it only with a new token. */
  async #drop(): Promise<void> {
    const device = this.#anyDevice;
    const { name } = device.tenant;
    const before = await this.#read(device);
    await this.fleet.atHub(`/databases/${name}`, null, "DELETE");
    const successor = await this.#createTenant();
    await this.fleet.atHub(`/databases/${successor.name}`, { name }, "PATCH");
    successor.name = name;
    await this.sim.sleep(this.rng.wait(3000));
    const reply = await this.fleet.send(device.node, "/db/execute", ["INSERT INTO sales VALUES (0)"]);
    check(!isSuccess(reply), "no write reaches another tenant", `${device.node.name} writes after the drop`);
    const after = await this.#read(device);
    check(`${after?.sales}` === `${before?.sales}`, "a device keeps the copy of a dropped tenant", device.node.name);
    this.#checkFiles(device);
    await this.#reassign(device, successor);
  }

  /** The device keeps its files and stops serving them, whatever interrupts it, until its operator has deleted its directory. */
  async #reassign(device: Device, tenant: Tenant): Promise<void> {
    const { node } = device;
    await this.#giveToken({ node, tenant });
    const read = async (): Promise<void> => {
      await this.#read(device);
      await this.sim.sleep(50);
    };
    const interrupt = async (): Promise<void> => {
      for (let left = this.rng.below(3); left > 0; left--) await this.faults.interrupt(node);
    };
    await this.fleet.during(interrupt, [read]);
    await this.fleet.untilRefusing(node);
    node.powerOff();
    for (const { name } of this.fleet.hubs) this.fleet.network.block(node.name, name);
    node.start();
    await this.fleet.untilRefusing(node);
    node.powerOff();
    this.fleet.network.heal();
    const isKept = [...filesIn(node.disk, node.dir)].some((path) => secretsIn(node.disk.bytes(path)).length > 0);
    check(isKept, "a token never deletes a device's data", node.name);
    this.#checkFiles(device);
    node.wipe();
    device.tenant = tenant;
    await this.#giveToken(device);
    node.start();
  }

  async #endureLiar(): Promise<void> {
    const fleet = this.fleet;
    const sim = this.sim;
    const heard = new Set<string>();
    const hears = (bytes: Uint8Array): void => {
      for (const owner of secretsIn(expanded(bytes))) heard.add(owner);
    };
    await this.withLiar(async (connectWith) => {
      const connect: TenantStage["connect"] = (token) =>
        connectWith(present(this.#liarSecrets.get(token), "the token exists"), hears);
      for (const [name, lie] of Object.entries(tenantLies)) await lie({ fleet, rng: sim.rng(name), connect });
    });
    check(`${[...heard]}` === "thief", "a liar learns only of its own tenant", `it has heard of ${[...heard]}`);
    for (const choice of bystanders) {
      const sql =
        "SELECT (SELECT count(*) FROM guarded) + (SELECT count(*) FROM scratch) + (SELECT count(*) FROM trinket)";
      check(
        (await this.fleet.atHub(`/db/query?${choice}`, [sql])).includes("[[0]]"),
        "no write reaches another tenant",
        choice,
      );
    }
  }

  // Checks

  protected async compare(): Promise<void> {
    const fleet = this.fleet;
    await fleet.reachLeader(fleet.hubs);
    for (const device of this.#devices) {
      const { node, tenant } = device;
      const atHub = async (): Promise<TenantState> =>
        parseState(await fleet.value(fleet.leader, stateSql, `linearizable&db=${tenant.name}`), "the hub");
      await fleet.reachLeader([node]);
      await fleet.until(
        "honest guests end up equal to the hub",
        async () => JSON.stringify(await this.#read(device)) === JSON.stringify(await atHub()),
      );
      tenant.compare(await atHub());
      const integrity = await fleet.send(node, "/db/query?level=none", ["PRAGMA integrity_check"]);
      check(!isSuccess(integrity) || textOf(integrity).includes('"ok"'), "a copy is intact", textOf(integrity));
      this.#checkFiles(device);
    }
  }

  #checkFiles({ node, tenant }: Device): void {
    for (const path of filesIn(node.disk, node.dir)) {
      const foreign = secretsIn(node.disk.bytes(path)).find((owner) => owner !== tenant.owner);
      check(foreign === undefined, "a device has nothing of another tenant", `${node.name}: ${path} has ${foreign}`);
    }
  }
}

/** A frame may hold only the beginning of a compressed body. */
function expanded(bytes: Uint8Array): Uint8Array {
  try {
    return gunzipSync(bytes, { finishFlush: constants.Z_SYNC_FLUSH });
  } catch {
    // It is not compressed.
    return bytes;
  }
}
