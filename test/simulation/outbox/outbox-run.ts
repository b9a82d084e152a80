/**
 * The life of two devices that write only through their outboxes. Each is a guest of all databases or of one. After each episode they send
 * what they can, and `Ledger` compares the hub's rows and their rejected writes with what they were promised.
 */
import { present } from "../../../src/core/base/mod.ts";
import { FileError } from "../../../src/core/ports/mod.ts";
import type { Inspector } from "../checks/inspector.ts";
import { check } from "../edge/edge-checks.ts";
import { FleetRun } from "../guests/fleet-run.ts";
import { filesIn } from "../guests/tenant.ts";
import { Embedded } from "../harness/embedded.ts";
import type { Simulation } from "../harness/simulation.ts";
import { type DeviceStage, damageLastBlock, drainWithoutRoom, resendFromImage } from "./device-episodes.ts";
import { forgeMarks } from "./forged-marks.ts";
import { Ledger, type SettledDevice, type Shop, shopSql } from "./ledger.ts";
import { settleAtHub } from "./operator-episode.ts";
import { Till, type TillImage } from "./till.ts";
import { checkSettledView, checkView, isVisible, takeLoss, visibleFlag } from "./view-checks.ts";

const episodeCount = 6;
const rowsSql =
  "SELECT json_array(json((SELECT json_group_array(a) FROM sales)), json((SELECT json_group_array(a) FROM receipts)))";

const choiceOf = ({ name }: Shop): string => (name === null ? "" : `db=${name}`);

export class OutboxRun extends FleetRun {
  readonly #embedded: Embedded;
  readonly #tills: readonly Till[];
  readonly #ledger = new Ledger();
  /** The databases that exist. */
  #shops: Shop[] = [{ name: null }];
  #nameCount = 0;
  #wasHubRestored = false;

  constructor(sim: Simulation, inspector: Inspector) {
    super("outbox", sim, inspector, ["outbox", "outbox", "rejected"]);
    this.#embedded = new Embedded(sim);
    this.#tills = this.fleet.guests.map((node) => new Till(node, this.fleet, this.#embedded));
    if (sim.rng("view").chance(0.5))
      for (const { node } of this.#tills) node.moreFlags = [...node.moreFlags, visibleFlag];
  }

  override get operations(): number {
    return this.#ledger.count;
  }

  override close(): void {
    this.#embedded.close();
    super.close();
  }

  protected async play(): Promise<void> {
    await this.#setUp();
    const stage: DeviceStage = {
      fleet: this.fleet,
      faults: this.faults,
      addForAWhile: () => this.#addForAWhile(),
      setGates: (isOpen) => this.#setGates(isOpen),
      compare: () => this.compare(),
    };
    const episodes = this.draw(episodeCount, {
      "damaged last block": () => damageLastBlock(stage, this.anyOf(this.#tills)),
      "no room to drain": () => drainWithoutRoom(stage, this.anyOf(this.#tills)),
      "resend from an image": () => resendFromImage(stage, this.anyOf(this.#tills)),
      operator: () => settleAtHub(stage, this.#tills),
      "full device": () => this.whileBusy(() => this.#fillDevice()),
      "I/O errors": () => this.whileBusy(() => this.#failAccesses()),
      "full hub": () => this.whileBusy(() => this.#fillHub()),
      "withdrawn token": () => this.whileBusy(() => this.#withdrawToken()),
      "damaged copy": () => this.whileBusy(() => this.#damageCopy()),
      liar: () => this.whileBusy(() => this.#endureLiar()),
      "restored device": () => this.#restoreDevice(),
      "cloned device": () => this.#cloneDevice(),
      "older disks": () => this.#restoreDisks(),
      load: () => this.#load(),
      renames: () => this.#rename(),
      drop: () => this.#drop(),
      reassignment: () => this.#reassign(),
    });
    await this.playEach(Object.entries(episodes));
    await this.#setGates(true);
    for (const till of this.#tills) await till.resendAll();
    await this.compare();
  }

  get #tenants(): readonly Shop[] {
    return this.#shops.filter(({ name }) => name !== null);
  }

  async #setUp(): Promise<void> {
    await this.fleet.startHubs();
    await this.fleet.atHub("/db/execute", shopSql);
    await this.#createTenant();
    await this.#createTenant();
    for (const till of this.#tills) {
      await this.#giveToken(till, this.rng.chance(0.5) ? null : this.anyOf(this.#tenants));
      till.node.start();
    }
    await this.compare();
  }

  #newName(): string {
    return `name${++this.#nameCount}`;
  }

  async #createTenant(name = this.#newName()): Promise<Shop> {
    const shop = { name };
    await this.fleet.atHub(`/databases/${name}`, {});
    await this.fleet.atHub(`/db/execute?db=${name}`, shopSql);
    this.#shops.push(shop);
    return shop;
  }

  async #giveToken(till: Till, only: Shop | null): Promise<void> {
    const token = this.#newName();
    await this.fleet.giveToken(till.node, token, only === null ? {} : { db: only.name });
    till.only = only;
    till.token = token;
  }

  // Clients

  #add(till: Till): Promise<void> {
    const shop = till.only ?? this.anyOf(this.#shops.filter(({ name }) => name === null || !isVisible(till)));
    const write = this.#ledger.create(shop, this.rng.pick(["sound", "sound", "sound", "sound", "picky", "doomed"]));
    return till.add(write, till.only === null ? shop.name : null);
  }

  async #setGates(isOpen: boolean): Promise<void> {
    for (const shop of this.#shops)
      await this.fleet.send(this.fleet.leader, `/db/execute?${choiceOf(shop)}`, [
        `UPDATE gate SET is_open = ${isOpen}`,
      ]);
  }

  /** Each device adds up to three writes at once, which then share a sync. */
  #whileAdding(work: () => Promise<void>, otherSteps: readonly (() => Promise<void>)[] = []): Promise<void> {
    const steps = this.#tills.map((till) => async () => {
      await Promise.all(Array.from({ length: this.rng.pick([1, 1, 2, 3]) }, () => this.#add(till)));
      await this.faults.pause(1500);
    });
    const reads = this.#tills.filter(isVisible).map((till) => async () => {
      await checkView(this.fleet, till);
      await this.faults.pause(500);
    });
    return this.fleet.during(work, [...steps, ...reads, ...otherSteps]);
  }

  /** Also resends and forgets. This doesn't go with images of a device, because one could resend a write that the other has forgotten. */
  protected whileBusy(work: () => Promise<void>): Promise<void> {
    const steps = this.#tills.map((till) => async () => {
      await till.tend();
      await this.faults.pause(2000);
    });
    const moveGates = async (): Promise<void> => {
      await this.#setGates(this.rng.chance(0.5));
      await this.sim.sleep(2000);
    };
    return this.#whileAdding(work, [...steps, moveGates]);
  }

  #addForAWhile(): Promise<void> {
    return this.#whileAdding(() => this.sim.sleep(this.rng.within(500, 4000)));
  }

  // Episodes

  /** The backlog is sent while the disk is full, so that its rejections find no room. */
  async #fillDevice(): Promise<void> {
    const till = this.anyOf(this.#tills);
    const { disk } = till.node;
    this.faults.disconnect(till.node);
    await this.sim.sleep(3000);
    disk.roomBytes = disk.usedBytes() + this.rng.pick([0, 2 << 20]) + this.rng.below(10_000);
    this.fleet.network.heal();
    await this.sim.sleep(this.rng.within(2000, 8000));
    disk.roomBytes = Number.POSITIVE_INFINITY;
  }

  /** A power cut afterwards shows whether the outbox has relied on an access that failed. */
  async #failAccesses(): Promise<void> {
    const { node } = this.anyOf(this.#tills);
    const chance = this.rng.pick([0.03, 0.1, 0.4]);
    for (let left = 2; left > 0; left--) {
      node.disk.onChange = (what) => {
        if (!what.includes("outbox") || !this.rng.chance(chance)) return;
        this.sim.line(node.name, `I/O error: ${what}`);
        throw new FileError("EIO", `EIO: i/o error, ${what}`);
      };
      await this.sim.sleep(this.rng.within(2000, 6000));
      await this.faults.interrupt(node);
    }
  }

  async #fillHub(): Promise<void> {
    const { hubs } = this.fleet;
    const setQuotas = async (bytes: number | null): Promise<void> => {
      for (const { name } of this.#tenants)
        await this.fleet.atHub(`/databases/${name}`, { limits: { bytes_max: bytes } }, "PATCH");
    };
    await setQuotas(this.rng.within(8, 16) * 4096);
    await this.sim.sleep(5000);
    await setQuotas(null);
    for (const { disk } of hubs) disk.roomBytes = disk.usedBytes() + this.rng.below(20_000);
    await this.sim.sleep(5000);
    for (const { disk } of hubs) disk.roomBytes = Number.POSITIVE_INFINITY;
  }

  async #withdrawToken(): Promise<void> {
    const { token } = this.anyOf(this.#tills);
    await this.faults.pause(2000);
    await this.fleet.atHub(`/tokens/${token}`, null, "DELETE");
    await this.sim.sleep(this.rng.within(1000, 5000));
    for (const till of this.#tills) if (till.token === token) await this.#giveToken(till, till.only);
  }

  /** The card loses blocks that it has confirmed, but none of the outbox. */
  async #damageCopy(): Promise<void> {
    const till = this.anyOf(this.#tills);
    const { node } = till;
    const { disk } = node;
    await this.sim.sleep(2000);
    this.faults.disconnect(till.node);
    await this.sim.sleep(2000);
    node.powerOff();
    const outbox = new Map(filesIn(disk, `${node.dir}/outbox`).map((path) => [path, disk.bytes(path)]));
    disk.loseSyncedBlocks(this.rng.random, this.rng.pick([0.3, 1]));
    for (const [path, bytes] of outbox) disk.put(path, bytes);
    node.start();
    await this.sim.sleep(2000);
    this.fleet.network.heal();
    await this.faults.pause(3000);
  }

  async #endureLiar(): Promise<void> {
    const secret = await this.fleet.createToken(this.#newName());
    await this.sim.sleep(2000);
    await this.withLiar(async (connect) => {
      for (const { node } of this.#tills) await forgeMarks(await connect(secret), node);
    });
    await this.sim.sleep(3000);
  }

  /** The image has pending writes, which the original sends before the image is used. */
  async #takeImage(original: Till): Promise<TillImage> {
    this.rng.pick([() => this.faults.disconnect(original.node), () => this.faults.blockAnswers(original.node)])();
    await this.#addForAWhile();
    const image = original.image();
    this.fleet.network.heal();
    return image;
  }

  async #startFrom(till: Till, image: TillImage): Promise<void> {
    till.node.powerOff();
    till.restore(image);
    if (this.rng.chance(0.5)) await this.#giveToken(till, till.only);
    till.node.start();
  }

  async #restoreDevice(): Promise<void> {
    const till = this.anyOf(this.#tills);
    const image = await this.#takeImage(till);
    await this.#addForAWhile();
    await this.#startFrom(till, image);
    await this.#addForAWhile();
  }

  async #cloneDevice(): Promise<void> {
    const [original, clone] = this.rng.shuffled(this.#tills) as [Till, Till];
    const image = await this.#takeImage(original);
    await this.#startFrom(clone, image);
    await this.#whileAdding(() => this.rng.pick([() => this.faults.failOver(), () => this.faults.loseAnswers()])());
    await this.compare();
    await clone.forgetAll();
  }

  /**
   * The hub loses the writes of these databases that it gets from now on, except those whose answers no device hears.
   * Resolves to the devices that have certainly had such a write confirmed.
   */
  async #addInVain(isAffected: (shop: Shop) => boolean): Promise<readonly Till[]> {
    this.#wasHubRestored = true;
    await this.#addForAWhile();
    const losers: Till[] = [];
    for (const till of this.#tills) if (await this.#confirmOne(till, isAffected)) losers.push(till);
    for (const till of this.#tills) this.faults.blockAnswers(till.node);
    this.#ledger.excuseOpenWrites(isAffected);
    await this.#addForAWhile();
    for (const { node } of this.#tills) this.fleet.network.forgetConnections(node.name);
    return losers;
  }

  /** Resolves to whether the hub has confirmed another write to this device, in one of these databases. */
  async #confirmOne(till: Till, isAffected: (shop: Shop) => boolean): Promise<boolean> {
    const shop = till.only ?? present(this.#shops[0], "the default database is first");
    if (!isAffected(shop)) return false;
    await till.add(this.#ledger.create(shop, "sound"), null);
    const reply = await this.fleet.send(till.node, "/outbox/flush?timeout=15s", null, { method: "POST" });
    return reply.type === "answer" && reply.status === 200;
  }

  async #expectLosses(losers: readonly Till[]): Promise<void> {
    for (const till of losers) await this.fleet.until("a device reports lost writes", () => takeLoss(this.fleet, till));
    for (const { node } of losers)
      check(node.disk.exists(`${node.dir}/replaced.sqlite`), "a device saves the copy with lost writes", node.name);
  }

  async #restoreDisks(): Promise<void> {
    await this.#addForAWhile();
    const restoreHub = this.faults.imageHub();
    const losers = await this.#addInVain(() => true);
    restoreHub();
    this.fleet.network.heal();
    await this.#addForAWhile();
    await this.#expectLosses(losers);
  }

  /** A backup of the default database includes the named ones. */
  async #load(): Promise<void> {
    const loaded = this.anyOf(this.#shops);
    await this.#addForAWhile();
    const backup = await this.fleet.backUp(choiceOf(loaded));
    const losers = await this.#addInVain((shop) => loaded.name === null || shop === loaded);
    await this.fleet.atHub(`/db/load?${choiceOf(loaded)}`, backup);
    this.fleet.network.heal();
    await this.#addForAWhile();
    await this.#expectLosses(losers);
  }

  async #renameTo(shop: Shop, name: string | null): Promise<void> {
    await this.fleet.atHub(`/databases/${shop.name}`, { name }, "PATCH");
    shop.name = name;
  }

  /** First a tenant gets a new name while writes flow. Then two swap their names while the devices are offline. */
  async #rename(): Promise<void> {
    const [first, second] = this.rng.shuffled(this.#tenants) as [Shop, Shop];
    await this.#whileAdding(async () => {
      await this.faults.pause(2000);
      await this.#renameTo(first, this.#newName());
      await this.sim.sleep(2000);
    });
    await this.compare();
    await this.#addOffline();
    const firstName = first.name;
    const secondName = second.name;
    await this.#renameTo(first, this.#newName());
    await this.#renameTo(second, firstName);
    await this.#renameTo(first, secondName);
    this.fleet.network.heal();
  }

  #addOffline(): Promise<void> {
    for (const till of this.#tills) this.faults.disconnect(till.node);
    return this.#addForAWhile();
  }

  /** A new tenant takes the name, and must get none of the held writes, even if they are sent again. */
  async #drop(): Promise<void> {
    const dropped = this.anyOf(this.#tills).only ?? this.anyOf(this.#tenants);
    const name = present(dropped.name, "a tenant has a name");
    await this.#addOffline();
    await this.fleet.atHub(`/databases/${name}`, null, "DELETE");
    this.#shops = this.#shops.filter((shop) => shop !== dropped);
    const successor = await this.#createTenant(name);
    this.fleet.network.heal();
    await this.compare();
    const orphans = this.#tills.filter(({ only }) => only === dropped);
    for (const till of orphans) {
      await this.#switchTo(till, successor);
      // It refuses to serve another database for as long as it has the data of the former one.
      till.only = dropped;
      await this.fleet.untilRefusing(till.node);
    }
    await this.#giveUpHeld();
    for (const till of this.#tills) await till.resendAll();
    await this.#abandonHeld();
    for (const till of orphans) {
      till.node.kill();
      till.node.wipe();
      await this.#giveToken(till, successor);
      till.node.start();
    }
    await this.compare();
  }

  /**
   * A device doesn't sync its note that a write was applied, so a later power cut could bring that write back as a held one. A real system
   * writes the note within seconds, but a simulated disk needs the restart.
   */
  async #abandonHeld(): Promise<void> {
    await this.#giveUpHeld();
    for (const till of this.#tills) {
      await till.forgetAll();
      await this.faults.restart(till.node);
    }
  }

  async #giveUpHeld(): Promise<void> {
    await this.compare();
    for (const { node } of this.#tills) await this.fleet.fetch(node, "/outbox/held", null, { method: "DELETE" });
    const settled = await this.compare();
    for (const { name, status } of settled) check(status.pending === 0, "held writes can be given up", name);
  }

  async #switchTo(till: Till, only: Shop | null): Promise<void> {
    till.node.kill();
    await this.#giveToken(till, only);
    till.node.start();
  }

  /** The writes for a device's former database are held, and arrive when it gets such a token again. */
  async #reassign(): Promise<void> {
    const till = this.#tills.find(({ only }) => only !== null);
    if (till === undefined) return;
    const { only } = till;
    await this.#addOffline();
    await this.#switchTo(till, this.anyOf(this.#tenants.filter((shop) => shop !== only)));
    this.fleet.network.heal();
    await this.fleet.untilRefusing(till.node);
    await this.#switchTo(till, only);
    await this.compare();
  }

  // Checks

  async #settle(till: Till): Promise<SettledDevice> {
    const fleet = this.fleet;
    const { node, only, duties } = till;
    const reaches = (shop: Shop): boolean => this.#shops.includes(shop) && (only ?? shop) === shop;
    if (only === null || reaches(only)) await fleet.reachLeader([node]);
    const flush = async (): Promise<boolean> => {
      const reply = await fleet.send(node, "/outbox/flush?timeout=15s", null, { method: "POST" });
      return reply.type === "answer" && reply.status === 200;
    };
    if ([...duties.values()].every(({ write }) => reaches(write.shop))) await fleet.until("an outbox drains", flush);
    else await flush();
    const status = present(await till.status(), "a running device reports its outbox");
    if (status.pending > 0) this.sim.coverage.hit("outbox: writes held");
    return { name: node.name, duties, status, reaches };
  }

  protected async compare(): Promise<readonly SettledDevice[]> {
    const fleet = this.fleet;
    await fleet.reachLeader(fleet.hubs);
    const devices = await Promise.all(this.#tills.map((till) => this.#settle(till)));
    const sales = new Map<Shop, readonly number[]>();
    for (const shop of this.#shops) {
      const rows = await fleet.value(fleet.leader, rowsSql, `linearizable&${choiceOf(shop)}`);
      const [numbers, receipts] = JSON.parse(String(rows));
      check(`${numbers}` === `${receipts}`, "no write is half applied", `sales ${numbers}, receipts ${receipts}`);
      sales.set(shop, numbers);
    }
    this.#ledger.audit(sales, devices);
    for (const till of this.#tills) await this.#checkOwnWrites(till, sales);
    return devices;
  }

  async #checkOwnWrites(till: Till, sales: ReadonlyMap<Shop, readonly number[]>): Promise<void> {
    const { fleet } = this;
    const atHub = sales.get(till.only ?? present(this.#shops[0], "the default database is first"));
    if (isVisible(till) && atHub !== undefined) await checkSettledView(fleet, till, atHub);
    const isReported = await takeLoss(fleet, till);
    check(!isReported || this.#wasHubRestored, "only a restored hub is said to have lost writes", till.node.name);
  }
}
