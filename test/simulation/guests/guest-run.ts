/**
 * The life of a hub with guests. Episodes with faults alternate with episodes in which only liars disturb the hub, so that any election or
 * slow write in those is their doing. Honest guests keep writing, and must equal the hub after each episode.
 */
import { present } from "../../../src/core/base/mod.ts";
import { ReceiptTable } from "../../../src/core/requests/deduplication/receipt-table.ts";
import { ForwardIds } from "../../../src/core/requests/forwarding/forwarded-write.ts";
import type { Inspector } from "../checks/inspector.ts";
import { check } from "../edge/edge-checks.ts";
import { edgeSizes } from "../edge/edge-options.ts";
import { failCard, startChecked } from "../edge/failing-card.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import type { Simulation } from "../harness/simulation.ts";
import { textOf } from "../sql/cluster.ts";
import { isSuccess } from "./fleet.ts";
import { FleetRun } from "./fleet-run.ts";
import { liarTokens, lies, type Stage } from "./lies.ts";
import { ownWriteMsMax, saleSql, sellInTransaction, waysToSell } from "./selling.ts";
import { playThinLink } from "./thin-link.ts";

const rounds = 3;
const commitMsMax = 1_000;
/** The guests' budget, and the replies with which one of them exceeds it. */
const unsentBytesMax = 24 << 20;
const schema = [
  ...["t", "sales", "guarded", "scratch", "trinket"].map((table) => `CREATE TABLE ${table} (a)`),
  "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 64) INSERT INTO t SELECT randomblob(4000) FROM s",
];
const contents = ["SELECT hex(substr(a, -4)) FROM t", "SELECT a FROM sales", "SELECT count(*) FROM scratch"];
const nextForwardId = ForwardIds.prototype.next;
const logRecord = ReceiptTable.prototype.logged;

export class GuestRun extends FleetRun {
  readonly #secrets = new Map<string, string>();
  /** The name of each honest guest's token. */
  readonly #tokens = new Map<SimulatedNode, string>();
  readonly #acknowledged: number[] = [];
  /** Any client's open transaction holds back the log until `-tx-idle-max`, so none is open while the cost of copies is measured. */
  #isMeasuringLog = false;
  #openTransactions = 0;
  #lastSale = 0;
  #lastForwardId = 0n;
  #lastReceiptId = 0n;

  constructor(sim: Simulation, inspector: Inspector) {
    super("guests", sim, inspector);
    const seen = (id: bigint): bigint => {
      if (/^n\d/.test(sim.running?.name ?? "")) this.#lastForwardId = id;
      return id;
    };
    // IDs that count up let a lying guest predict the next one, which is the worst case.
    const lastIds = new WeakMap<ForwardIds, bigint>();
    ForwardIds.prototype.next = function () {
      const id = (lastIds.get(this) ?? nextForwardId.call(this)) + 1n;
      lastIds.set(this, id);
      return seen(id);
    };
    const logged = (id: bigint): void => {
      this.#lastReceiptId = id;
    };
    ReceiptTable.prototype.logged = function (item) {
      if (sim.running?.name.startsWith("n1/")) logged(item.id);
      logRecord.call(this, item);
    };
  }

  override close(): void {
    ForwardIds.prototype.next = nextForwardId;
    ReceiptTable.prototype.logged = logRecord;
    super.close();
  }

  protected async play(): Promise<void> {
    await this.#setUp();
    const faults = this.draw(rounds, {
      absence: () => this.whileBusy(() => this.#stayAway()),
      "new tokens": () => this.whileBusy(() => this.#renewTokens()),
      withdrawal: () => this.#withdraw(this.rng.pick(this.fleet.guests)),
      load: () => this.#loadBackup(),
      "older disks": () => this.#restoreDisks(),
      "thin link": () => playThinLink(this.fleet, this.rng),
    });
    const lying = Object.entries(lies).map(([name, lie]) => [name, () => this.#endure(name, lie)] as const);
    const rng = this.rng;
    const episodes = [...Object.entries(faults), ...rng.shuffled(lying).slice(0, rounds)];
    const finale = Object.entries({
      "failing cards": () => this.#failCards(),
      "clean restarts": () => this.#restartCleanly(),
      "withdrawal after a write": () => this.#withdrawAfterWrite(),
    });
    await this.playEach([...rng.shuffled(episodes), ...finale]);
  }

  async #setUp(): Promise<void> {
    const fleet = this.fleet;
    await fleet.startHubs();
    await fleet.atHub("/db/execute", schema);
    await fleet.atHub("/databases/shop", {});
    await fleet.atHub("/db/execute?db=shop", ["CREATE TABLE scratch (a)"]);
    for (const [name, terms] of Object.entries(liarTokens))
      this.#secrets.set(name, await fleet.createToken(name, terms));
    for (const guest of fleet.guests) {
      await this.#giveToken(guest);
      guest.start();
    }
    await this.compare();
  }

  async #giveToken(guest: SimulatedNode): Promise<void> {
    const name = `${guest.name}-${this.fleet.requests}`;
    const terms = this.rng.pick([{}, { tables: { "*": ["read"], sales: ["read", "insert"] } }]);
    await this.fleet.giveToken(guest, name, terms);
    this.#tokens.set(guest, name);
  }

  /** Inserts a row in one of the ways that a client can, and returns whether that was acknowledged. */
  async #sell(node: SimulatedNode): Promise<boolean> {
    const fleet = this.fleet;
    const sale = ++this.#lastSale;
    const startMs = this.sim.nowMs;
    const reply = await this.rng.pick([
      ...waysToSell(fleet, node, sale),
      () => (this.#isMeasuringLog ? fleet.send(node, "/db/execute", [saleSql(sale)]) : this.#transact(node, sale)),
    ])();
    this.sim.line(node.name, `sale ${sale}: ${textOf(reply).slice(0, 160)}`);
    if (!isSuccess(reply)) return false;
    this.#acknowledged.push(sale);
    if (fleet.guests.includes(node) && this.sim.nowMs - startMs < ownWriteMsMax) {
      const read = await fleet.send(node, "/db/query?level=none", [`SELECT a FROM sales WHERE a = ${sale}`]);
      check(!isSuccess(read) || textOf(read).includes("values"), "a guest reads its own writes", `sale ${sale}`);
    }
    return true;
  }

  async #transact(node: SimulatedNode, sale: number): Promise<HttpReply> {
    this.#openTransactions++;
    const reply = await sellInTransaction(this.fleet, node, sale);
    this.#openTransactions--;
    return reply;
  }

  protected whileBusy(work: () => Promise<void>): Promise<void> {
    const steps = this.fleet.guests.map((guest) => async () => {
      await this.#sell(guest);
      await this.sim.sleep(this.rng.wait(300));
    });
    return this.fleet.during(work, steps);
  }

  async #stayAway(): Promise<void> {
    const guest = this.rng.pick(this.fleet.guests);
    guest.powerOff();
    await this.#churn(12);
    guest.start();
    await this.#churn(2);
  }

  async #renewTokens(): Promise<void> {
    for (const guest of this.fleet.guests) await this.#giveToken(guest);
    await this.sim.sleep(15_000);
  }

  /** A write makes the guest's hub check its tokens, so the withdrawal finds a cache that is still fresh. */
  async #withdrawAfterWrite(): Promise<void> {
    const [near] = this.fleet.guests;
    await this.#sell(near);
    await this.#withdraw(near);
  }

  async #withdraw(guest: SimulatedNode): Promise<void> {
    const fleet = this.fleet;
    const count = () => fleet.value(guest, "SELECT count(*) FROM sales");
    const before = await count();
    await fleet.atHub(`/tokens/${this.#tokens.get(guest)}`, null, "DELETE");
    for (const node of [fleet.leader, ...fleet.guests])
      check((await this.#sell(node)) === (node !== guest), "a withdrawal cuts off one guest", node.name);
    await this.sim.sleep(3000);
    check((await count()) === before, "a withdrawal cuts off one guest", `${guest.name} has got later rows`);
    await this.#giveToken(guest);
  }

  async #loadBackup(): Promise<void> {
    const fleet = this.fleet;
    const backup = await fleet.backUp("");
    await this.#sellInVain();
    await fleet.atHub("/db/load", backup);
  }

  async #restoreDisks(): Promise<void> {
    const fleet = this.fleet;
    const restoreHub = this.faults.imageHub();
    if (this.rng.chance(0.5)) await this.faults.crashHub();
    await this.#sellInVain();
    // While the guests are away, the hub may reuse their terms and indexes.
    const absent = fleet.guests.filter(() => this.rng.chance(0.5));
    for (const guest of absent) guest.powerOff();
    restoreHub();
    await fleet.reachLeader(fleet.hubs);
    for (let left = this.rng.pick([0, 40]); left > 0; left--) await this.#sell(fleet.leader);
    for (const guest of absent) guest.start();
  }

  async #failCards(): Promise<void> {
    const fleet = this.fleet;
    const rng = this.rng;
    const [hub, ...others] = fleet.hubs;
    const image = hub.disk.clone();
    for (let left = 10; left > 0; left--)
      await fleet.fetch(hub, "/db/execute", [`UPDATE t SET a = randomblob(4000) WHERE rowid = ${left}`]);
    await this.#sellInVain();
    if (others.length === 0) {
      failCard(this.sim, rng, hub);
      startChecked(hub, image, this.inspector.hasher);
    }
    // A guest's second failure may come in the middle of its repair.
    for (const guest of rng.shuffled([...fleet.guests, ...fleet.guests])) {
      if (rng.chance(0.3)) await fleet.send(guest, "/snapshot", []);
      failCard(this.sim, rng, guest);
      guest.start();
      await this.sim.sleep(rng.wait(1000));
      const read = textOf(await fleet.send(guest, "/db/query?level=none", contents));
      check(!read.includes("no such table"), "an empty database is never served as the copy", guest.name);
    }
  }

  /** The guests and a follower miss a few writes, and meanwhile all other nodes restart. */
  async #restartCleanly(): Promise<void> {
    const fleet = this.fleet;
    const rng = this.rng;
    await this.#sell(fleet.leader);
    await this.compare();
    const absent = [...fleet.guests, ...fleet.hubs.filter((hub) => hub !== fleet.leader).slice(0, 1)];
    const others = fleet.hubs.filter((hub) => !absent.includes(hub));
    for (const node of absent) await fleet.stopCleanly(node);
    fleet.fetchers.length = 0;
    for (let left = rng.pick([1, 2, 3]); left > 0; left--) {
      await this.#sell(fleet.leader);
      for (const hub of rng.shuffled(others)) {
        await fleet.stopCleanly(hub);
        if (rng.chance(0.5)) hub.powerOff();
      }
      for (const hub of others) hub.start();
      await fleet.reachLeader(others);
    }
    for (const node of absent) node.start();
    await this.compare();
    check(fleet.fetchers.length === 0, "a clean restart costs no snapshot", `${fleet.fetchers} fetched one`);
  }

  /** Makes writes that the hub is going to lose. */
  async #sellInVain(): Promise<void> {
    await this.whileBusy(() => this.sim.sleep(2000));
    await this.compare();
  }

  async #churn(writes: number): Promise<void> {
    const fleet = this.fleet;
    this.#isMeasuringLog = true;
    await fleet.until("every transaction ends", async () => this.#openTransactions === 0);
    for (let left = writes; left > 0; left--) {
      await fleet.atHub("/db/execute", ["UPDATE t SET a = randomblob(4000)"]);
      await this.sim.sleep(400);
      for (const hub of fleet.hubs) {
        const { logBytes } = fleet.machineOf(hub);
        check(
          logBytes <= 2 * edgeSizes.logBytesMax,
          "guests hold back a bounded log",
          `${hub.name}: ${logBytes} bytes`,
        );
      }
    }
    this.#isMeasuringLog = false;
  }

  async #endure(name: string, lie: (stage: Stage) => Promise<void>): Promise<void> {
    const fleet = this.fleet;
    const sim = this.sim;
    const { term, network } = fleet;
    const stage = {
      fleet,
      rng: sim.rng(name),
      lastForwardId: () => this.#lastForwardId,
      lastReceiptId: () => this.#lastReceiptId,
      churn: () => this.#churn(24),
    };
    const probes = fleet.hubs.map((hub) => async () => {
      const startMs = sim.nowMs;
      check(await this.#sell(hub), "no guest makes a write fail", hub.name);
      // Like any client that may write, a liar can hold the write lock until its transaction times out.
      const isInTime = name === "false calls" || sim.nowMs - startMs < commitMsMax;
      check(isInTime, "no guest delays a commit", `${sim.nowMs - startMs} ms at ${hub.name}`);
      await sim.sleep(400);
    });
    await this.withLiar((connectWith) => {
      const connect: Stage["connect"] = (token) => connectWith(present(this.#secrets.get(token), "the token exists"));
      return this.whileBusy(() => fleet.during(() => lie({ ...stage, connect }), probes));
    });
    check(fleet.term === term, "no guest changes a term", `from ${term} to ${fleet.term}`);
    check(network.unsentMost <= unsentBytesMax, "guests take bounded memory", `${network.unsentMost} unsent bytes`);
    check(
      (await fleet.value(fleet.leader, "SELECT count(*) FROM guarded")) === 0,
      "a guest has only its token's rights",
      name,
    );
  }

  protected async compare(): Promise<void> {
    const fleet = this.fleet;
    const nodes = [...fleet.hubs, ...fleet.guests];
    await fleet.reachLeader(nodes);
    await fleet.until("honest guests end up equal to the hub", async () => {
      const replies = await Promise.all(nodes.map((node) => fleet.send(node, "/db/query?level=none", contents)));
      return replies.every(isSuccess) && new Set(replies.map(textOf)).size === 1;
    });
    const acknowledged = this.#acknowledged.splice(0);
    const sales: number[] = JSON.parse(
      `${await fleet.value(fleet.leader, "SELECT json_group_array(a) FROM sales", "linearizable")}`,
    );
    const lost = acknowledged.filter((sale) => !sales.includes(sale));
    check(lost.length === 0, "no acknowledged write is lost", `sales ${lost}`);
    const repeated = sales.filter((sale, at) => sales.indexOf(sale) !== at);
    check(repeated.length === 0, "no write happens twice", `sales ${repeated}`);
  }
}
