import { judgeTenures, type Tenure } from "../checks/lock-history.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import { type Client, type Lab, rowsOf, type Workload } from "./workload-context.ts";

const namedDatabase = "locked";
const clientsPerLock = 3;
/** The share of a TTL on which a holder relies. A node's clock runs up to 2.5 % fast. */
const trustedShare = 0.97;
/** Covers the last pause of a process, an election, the leader's scan of the table, and the longest TTL. */
const expiryMsMax = 35_000;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** The same name in each database. */
interface Lock {
  readonly database: string | null;
  readonly tenures: Lease[];
}

interface Lease extends Tenure {
  readonly ttlMs: number;
  readonly target: string;
  /** When the last successful request was sent. */
  renewedMs: number;
  isGone: boolean;
}

/** Clients that compete for locks. Holders renew in time, at the last moment or at a paused leader, and then release or die. */
export class Locks implements Workload {
  readonly #lab: Lab;
  readonly #locks: readonly Lock[] = [null, namedDatabase].map((database) => ({ database, tenures: [] }));
  readonly audits = [];
  readonly actions = [];
  readonly loops = this.#locks.flatMap((lock) => [
    ...Array.from({ length: clientsPerLock }, () => (client: Client) => this.#compete(client, lock)),
    // Other workloads would lose their rows in a rollback of the default database.
    ...(lock.database === null ? [] : [(client: Client) => this.#rollBack(client, lock)]),
  ]);

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  setup(): readonly string[] {
    return [];
  }

  /** Also deposes a leader once, because among other faults its successor is rarely elected in time. */
  async beforeFaults(client: Client): Promise<boolean> {
    if (!(await client.createDatabase(namedDatabase, {}))) return false;
    const ttlMs = Math.max(2_000, 8 * this.#lab.options.leaseMs);
    const lease = await this.#acquire(client, client.dice.pick(this.#locks as [Lock]), ttlMs);
    if (lease !== null) await this.#deposeLeader(client, lease);
    return true;
  }

  /** All holders are dead now. Their leases must end, even under a new leader that no request tells about them. */
  async afterFaults(client: Client): Promise<void> {
    const lab = this.#lab;
    const { world } = lab;
    this.judge();
    for (const lock of this.#locks) await this.#acquire(client, lock, 1_000);
    await client.send({ method: "POST", target: "/leader?wait" });
    const dueMs = world.nowMs + expiryMsMax;
    for (const { database } of this.#locks) {
      while (!(await client.within(database, () => hasNoLeases(client)))) {
        lab.check(world.nowMs < dueMs, "a dead holder's lease ends", `one is left in ${database ?? "main"}`);
        await world.sleep(500);
      }
    }
  }

  judge(): void {
    for (const { tenures } of this.#locks) judgeTenures(tenures);
  }

  async #compete(client: Client, lock: Lock): Promise<void> {
    const { dice } = client;
    const { world } = this.#lab;
    await world.sleep(dice.random() * 500);
    const lease = await this.#acquire(client, lock, dice.pick([1_000, 1_000, 1_000, 4_000]));
    if (lease === null) return;
    for (let left = dice.below(5); left > 0 && !lease.isGone; left--) {
      // A late renewal races with the expiry.
      const afterMs = dice.chance(0.3) ? lease.ttlMs + dice.random() * dice.pick([1, 10, 50]) : lease.ttlMs / 3;
      await world.sleep(Math.max(50, lease.renewedMs + afterMs - world.nowMs));
      await this.#renew(client, lease, client.anyNode());
    }
    if (lease.isGone) return;
    if (dice.chance(lease.ttlMs > 1_000 ? 0.7 : 0.1)) await this.#deposeLeader(client, lease);
    else if (dice.chance(0.5)) await this.#release(client, lease);
  }

  /** Loads a backup of the lock's database, which the holders must not notice, and then tries to renew the leases that are gone. */
  async #rollBack(client: Client, { database, tenures }: Lock): Promise<void> {
    const { dice, lab } = client;
    const isDump = dice.chance(0.3);
    const earlier = tenures.length;
    await lab.world.sleep(dice.random() * 1_000);
    const backup = await client.send({ method: "GET", target: `/db/backup?db=${database}${isDump ? "&fmt=sql" : ""}` });
    if (backup.type !== "answer" || backup.status !== 200) return;
    await lab.world.sleep(dice.random() * 4_000);
    lab.leaderFaults().tempt();
    const loaded = await client.send({ method: "POST", target: `/db/load?db=${database}`, body: backup.body });
    if (loaded.type === "answer" && loaded.status === 200) lab.world.coverage.hit("locks rolled back");
    for (const lease of tenures.slice(Math.max(0, earlier - 1)))
      if (lease.isGone) await this.#renew(client, lease, client.anyNode());
  }

  /** Returns null if the name is taken or no node answers. A grant whose answer is lost leaves a lease without a holder. */
  async #acquire(client: Client, { database, tenures }: Lock, ttlMs: number): Promise<Lease | null> {
    const { dice, lab, name: holder } = client;
    const { world } = lab;
    const query = database === null ? "" : `db=${database}`;
    const request = {
      method: "POST",
      target: `/db/leases?wait=${dice.pick(["0s", "2s", "2s"])}&${query}`,
      headers: dice.chance(0.5) ? { "idempotency-key": `grant-${lab.fresh()}` } : {},
      body: encoder.encode(JSON.stringify({ ttl: `${ttlMs}ms`, name: "lock", holder })),
      waitMsMax: 3_000,
    } as const;
    const askedMs = world.nowMs;
    for (let attempts = 2; attempts > 0; attempts--) {
      const renewedMs = world.nowMs;
      const reply = await client.send(request, client.anyNode());
      const status = this.#statusOf(reply, [201, 404, 409]);
      if (reply.type !== "answer" || status === null) continue;
      if (status !== 201) break;
      const { id }: { readonly id: number } = JSON.parse(decoder.decode(reply.body));
      const times = { askedMs, renewedMs, grantedMs: world.nowMs, heldUntilMs: renewedMs + ttlMs * trustedShare };
      const lease = { id, holder, ttlMs, target: `/db/leases/${id}?${query}`, isGone: false, ...times };
      world.line(holder, `holds lease ${id} for ${ttlMs} ms`);
      if (tenures.push(lease) > 1) world.coverage.hit("lock taken over");
      return lease;
    }
    return null;
  }

  async #renew(client: Client, lease: Lease, node: string): Promise<void> {
    const lab = this.#lab;
    const { world } = lab;
    const sentMs = world.nowMs;
    const reply = await client.send({ method: "POST", target: lease.target, waitMsMax: lease.ttlMs / 2 }, node);
    const status = this.#statusOf(reply, [200, 404]);
    if (status === 200) {
      lab.check(!lease.isGone, "a lease that is gone stays gone", `${node} renewed ${lease.id}`);
      lease.renewedMs = sentMs;
      lease.heldUntilMs = sentMs + lease.ttlMs * trustedShare;
      world.coverage.hit("lease renewed");
    } else if (status === 404) {
      const leftMs = lease.heldUntilMs - world.nowMs;
      lab.check(leftMs <= 0, "no lease ends early", `${lease.id} is gone with ${leftMs.toFixed(1)} ms left`);
      lease.isGone = true;
      world.coverage.hit("lease found expired");
    } else if (reply.type === "answer" && decoder.decode(reply.body).includes("is being deleted"))
      world.coverage.hit("renewal refused during an expiry");
  }

  async #deposeLeader(client: Client, lease: Lease): Promise<void> {
    await (client.dice.chance(0.5) ? this.#outliveLeader(client, lease) : this.#renewAtDeposed(client, lease));
    await this.#release(client, lease);
  }

  /** Pauses the leader beyond its deadline for a lease, which the holder renews elsewhere. */
  async #outliveLeader(client: Client, lease: Lease): Promise<void> {
    const { world, site, leaderFaults } = this.#lab;
    const pauseMs = lease.ttlMs * 1.5;
    const endMs = world.nowMs + pauseMs + 1_500;
    if (!leaderFaults().pause(pauseMs, "running")) return;
    world.coverage.hit("leader paused while a lock is held");
    while (world.nowMs < endMs && !lease.isGone) {
      await world.sleep(lease.ttlMs / 4);
      await this.#renew(client, lease, site.leader()?.name ?? client.anyNode());
    }
  }

  /** Renews at a leader that wakes without knowing of its pause or of its successor, which must honour whatever it promises. */
  async #renewAtDeposed(client: Client, lease: Lease): Promise<void> {
    const { world, site, leaderFaults } = this.#lab;
    const leader = site.leader()?.name;
    const pauseMs = lease.ttlMs * 0.85;
    if (leader === undefined || !leaderFaults().pause(pauseMs, "frozen")) return;
    site.isolateFor(leader, pauseMs + 200);
    await world.sleep(pauseMs - client.dice.random() * 20);
    await this.#renew(client, lease, leader);
    await world.sleep(Math.max(0, lease.heldUntilMs - 100 - world.nowMs));
  }

  /** Renews first, to learn whether the lease has lasted until now. */
  async #release(client: Client, lease: Lease): Promise<void> {
    const { world } = this.#lab;
    await this.#renew(client, lease, client.anyNode());
    lease.heldUntilMs = Math.min(lease.heldUntilMs, world.nowMs);
    const reply = await client.send({ method: "DELETE", target: lease.target }, client.anyNode());
    const status = this.#statusOf(reply, [200, 404]);
    lease.isGone ||= status !== null;
    if (status === 200) world.coverage.hit("lock released");
  }

  /** Returns one of the expected statuses, or null if the cluster was unavailable. */
  #statusOf(reply: HttpReply, expected: readonly number[]): number | null {
    if (reply.type !== "answer" || reply.status === 503) return null;
    const said = `a request for a lease got ${reply.status} ${decoder.decode(reply.body)}`;
    this.#lab.check(expected.includes(reply.status), "every refusal is one of those that are documented", said);
    return reply.status;
  }
}

async function hasNoLeases(client: Client): Promise<boolean> {
  const reply = await client.statements("query", [["SELECT id FROM quolite_leases"]], "level=linearizable");
  if (reply.outcome !== "done") return false;
  const [result] = reply.results;
  return result?.error?.startsWith("no such table") === true || rowsOf(result, "a scan of leases").length === 0;
}
