import { judgeTenures, type Tenure } from "../checks/lock-history.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import { type Client, rowsOf, type Workload, type WorkloadContext } from "./workload-context.ts";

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
  readonly #context: WorkloadContext;
  readonly #locks: readonly Lock[] = [null, namedDatabase].map((database) => ({ database, tenures: [] }));
  readonly audits = [];
  readonly actions = [];
  readonly loops = this.#locks.flatMap((lock) => [
    ...Array.from({ length: clientsPerLock }, () => (client: Client) => this.#compete(client, lock)),
    // Other workloads would lose their rows in a rollback of the default database.
    ...(lock.database === null ? [] : [(client: Client) => this.#rollBack(client, lock)]),
  ]);

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  setup(): readonly string[] {
    return [];
  }

  /** Also deposes a leader once, because among other faults its successor is rarely elected in time. */
  async beforeFaults(client: Client): Promise<boolean> {
    if (!(await client.createDatabase(namedDatabase, {}))) return false;
    const lease = await this.#acquire(client, client.rng.pick(this.#locks as [Lock]), this.#longTtlMs);
    if (lease !== null) await this.#deposeLeader(client, lease);
    return true;
  }

  /** All holders are dead now. Their leases must end, even under a new leader that no request tells about them. */
  async afterFaults(client: Client): Promise<void> {
    const context = this.#context;
    const { sim } = context;
    this.judge();
    for (const lock of this.#locks) await this.#acquire(client, lock, 1_000);
    await client.send({ method: "POST", target: "/leader?wait" });
    const dueMs = sim.nowMs + expiryMsMax;
    let longestTermMs = 0;
    for (const { database } of this.#locks) {
      while (!(await client.within(database, () => hasNoLeases(client)))) {
        longestTermMs = Math.max(longestTermMs, sim.nowMs - (context.site.leader()?.timeMs ?? sim.nowMs));
        // Each new leader gives every lease a whole TTL, so the manual promises no expiry while leaders change faster than that.
        if (sim.nowMs >= dueMs && longestTermMs < this.#longTtlMs && this.#hasTooTightTimeouts) return;
        context.check(sim.nowMs < dueMs, "a dead holder's lease ends", `one is left in ${database ?? "main"}`);
        await sim.sleep(500);
      }
    }
  }

  judge(): void {
    for (const { tenures } of this.#locks) judgeTenures(tenures);
  }

  async #compete(client: Client, lock: Lock): Promise<void> {
    const { rng } = client;
    const { sim } = this.#context;
    await sim.sleep(rng.random() * 500);
    const lease = await this.#acquire(client, lock, rng.pick([1_000, 1_000, 1_000, 4_000]));
    if (lease === null) return;
    for (let left = rng.below(5); left > 0 && !lease.isGone; left--) {
      // A late renewal races with the expiry.
      const afterMs = rng.chance(0.3) ? lease.ttlMs + rng.random() * rng.pick([1, 10, 50]) : lease.ttlMs / 3;
      await sim.sleep(Math.max(50, lease.renewedMs + afterMs - sim.nowMs));
      await this.#renew(client, lease, client.anyNode());
    }
    if (lease.isGone) return;
    if (rng.chance(lease.ttlMs > 1_000 ? 0.7 : 0.1)) await this.#deposeLeader(client, lease);
    else if (rng.chance(0.5)) await this.#release(client, lease);
  }

  /** Loads a backup of the lock's database, which the holders must not notice, and then tries to renew the leases that are gone. */
  async #rollBack(client: Client, { database, tenures }: Lock): Promise<void> {
    const { rng, context } = client;
    const isDump = rng.chance(0.3);
    const earlier = tenures.length;
    await context.sim.sleep(rng.random() * 1_000);
    const backup = await client.send({ method: "GET", target: `/db/backup?db=${database}${isDump ? "&fmt=sql" : ""}` });
    if (backup.type !== "answer" || backup.status !== 200) return;
    await context.sim.sleep(rng.random() * 4_000);
    context.leaderFaults().tempt();
    const loaded = await client.send({ method: "POST", target: `/db/load?db=${database}`, body: backup.body });
    if (loaded.type === "answer" && loaded.status === 200) context.sim.coverage.hit("locks rolled back");
    for (const lease of tenures.slice(Math.max(0, earlier - 1)))
      if (lease.isGone) await this.#renew(client, lease, client.anyNode());
  }

  get #longTtlMs(): number {
    return Math.max(2_000, 8 * this.#context.options.leaseMs);
  }

  /** Whether the ordinary delays between a node's threads are enough to depose a leader, even without any fault. */
  get #hasTooTightTimeouts(): boolean {
    const { nodes, leaseMs } = this.#context.options;
    return nodes.some(({ messages }) => messages.longChance > 0 && messages.longMs >= leaseMs);
  }

  /** Returns null if the name is taken or no node answers. A grant whose answer is lost leaves a lease without a holder. */
  async #acquire(client: Client, { database, tenures }: Lock, ttlMs: number): Promise<Lease | null> {
    const { rng, context, name: holder } = client;
    const { sim } = context;
    const query = database === null ? "" : `db=${database}`;
    const request = {
      method: "POST",
      target: `/db/leases?wait=${rng.pick(["0s", "2s", "2s"])}&${query}`,
      headers: rng.chance(0.5) ? { "idempotency-key": `grant-${context.fresh()}` } : {},
      body: encoder.encode(JSON.stringify({ ttl: `${ttlMs}ms`, name: "lock", holder })),
      waitMsMax: 3_000,
    } as const;
    const askedMs = sim.nowMs;
    for (let attempts = 2; attempts > 0; attempts--) {
      const renewedMs = sim.nowMs;
      const reply = await client.send(request, client.anyNode());
      const status = this.#statusOf(reply, [201, 404, 409]);
      if (reply.type !== "answer" || status === null) continue;
      if (status !== 201) break;
      const { id }: { readonly id: number } = JSON.parse(decoder.decode(reply.body));
      const times = { askedMs, renewedMs, grantedMs: sim.nowMs, heldUntilMs: renewedMs + ttlMs * trustedShare };
      const lease = { id, holder, ttlMs, target: `/db/leases/${id}?${query}`, isGone: false, ...times };
      sim.line(holder, `holds lease ${id} for ${ttlMs} ms`);
      if (tenures.push(lease) > 1) sim.coverage.hit("lock taken over");
      return lease;
    }
    return null;
  }

  async #renew(client: Client, lease: Lease, node: string): Promise<void> {
    const context = this.#context;
    const { sim } = context;
    const sentMs = sim.nowMs;
    const reply = await client.send({ method: "POST", target: lease.target, waitMsMax: lease.ttlMs / 2 }, node);
    const status = this.#statusOf(reply, [200, 404]);
    if (status === 200) {
      context.check(!lease.isGone, "a lease that is gone stays gone", `${node} renewed ${lease.id}`);
      lease.renewedMs = sentMs;
      lease.heldUntilMs = sentMs + lease.ttlMs * trustedShare;
      sim.coverage.hit("lease renewed");
    } else if (status === 404) {
      const leftMs = lease.heldUntilMs - sim.nowMs;
      context.check(leftMs <= 0, "no lease ends early", `${lease.id} is gone with ${leftMs.toFixed(1)} ms left`);
      lease.isGone = true;
      sim.coverage.hit("lease found expired");
    } else if (reply.type === "answer" && decoder.decode(reply.body).includes("is being deleted"))
      sim.coverage.hit("renewal refused during an expiry");
  }

  async #deposeLeader(client: Client, lease: Lease): Promise<void> {
    await (client.rng.chance(0.5) ? this.#outliveLeader(client, lease) : this.#renewAtDeposed(client, lease));
    await this.#release(client, lease);
  }

  /** Pauses the leader beyond its deadline for a lease, which the holder renews elsewhere. */
  async #outliveLeader(client: Client, lease: Lease): Promise<void> {
    const { sim, site, leaderFaults } = this.#context;
    const pauseMs = lease.ttlMs * 1.5;
    const endMs = sim.nowMs + pauseMs + 1_500;
    if (!leaderFaults().pause(pauseMs, "running")) return;
    sim.coverage.hit("leader paused while a lock is held");
    while (sim.nowMs < endMs && !lease.isGone) {
      await sim.sleep(lease.ttlMs / 4);
      await this.#renew(client, lease, site.leader()?.name ?? client.anyNode());
    }
  }

  /** Renews at a leader that wakes without knowing of its pause or of its successor, which must honour whatever it promises. */
  async #renewAtDeposed(client: Client, lease: Lease): Promise<void> {
    const { sim, site, leaderFaults } = this.#context;
    const leader = site.leader()?.name;
    const pauseMs = lease.ttlMs * 0.85;
    if (leader === undefined || !leaderFaults().pause(pauseMs, "frozen")) return;
    site.isolateFor(leader, pauseMs + 200);
    await sim.sleep(pauseMs - client.rng.random() * 20);
    await this.#renew(client, lease, leader);
    await sim.sleep(Math.max(0, lease.heldUntilMs - 100 - sim.nowMs));
  }

  /** Renews first, to learn whether the lease has lasted until now. */
  async #release(client: Client, lease: Lease): Promise<void> {
    const { sim } = this.#context;
    await this.#renew(client, lease, client.anyNode());
    lease.heldUntilMs = Math.min(lease.heldUntilMs, sim.nowMs);
    const reply = await client.send({ method: "DELETE", target: lease.target }, client.anyNode());
    const status = this.#statusOf(reply, [200, 404]);
    lease.isGone ||= status !== null;
    if (status === 200) sim.coverage.hit("lock released");
  }

  /** Returns one of the expected statuses, or null if the cluster was unavailable. */
  #statusOf(reply: HttpReply, expected: readonly number[]): number | null {
    if (reply.type !== "answer" || reply.status === 503) return null;
    const output = `a request for a lease got ${reply.status} ${decoder.decode(reply.body)}`;
    this.#context.check(expected.includes(reply.status), "every refusal is one of those that are documented", output);
    return reply.status;
  }
}

async function hasNoLeases(client: Client): Promise<boolean> {
  const reply = await client.statements("query", [["SELECT id FROM quolite_leases"]], "level=linearizable");
  if (reply.outcome !== "done") return false;
  const [result] = reply.results;
  return result?.error?.startsWith("no such table") === true || rowsOf(result, "a scan of leases").length === 0;
}
