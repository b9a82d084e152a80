import { connect } from "../../../src/core/client/http/mod.ts";
import type { Database } from "../../../src/core/client/mod.ts";
import { wallStartMs } from "../harness/simulated-node.ts";
import { SimulatedProxy } from "../harness/simulated-proxy.ts";
import { type Client, type Epoch, numberOf, rowsOf, type Workload, type WorkloadContext } from "./workload-context.ts";

const paySql = "INSERT INTO paid(number) VALUES(?) RETURNING epoch";
const dayMs = 86_400_000;
/** Approximate number of calls per client while the faults last. */
const rounds = 10;
const atMostOnce = "one call of the client is applied at most once";

/** One call of the application, with its repetitions under `error.key`. */
interface Call {
  readonly number: number;
  state: "running" | "failed" | "unknown" | "succeeded";
  /** The database in which it has succeeded. */
  epoch: Epoch | null;
  /** Whether an operator has since given up data, which may include this call's. */
  mayBeLost: boolean;
  /** Set while the application may repeat it. */
  key: string | null;
}

/** Applications that write through the real `quolite/client`, with its automatic keys and a wrong clock, behind a faulty proxy. */
export class Payments implements Workload {
  readonly proxy: SimulatedProxy;
  readonly #context: WorkloadContext;
  readonly #calls: Call[] = [];
  readonly #connections = new Map<number, Database>();
  /** True while a load may take effect at any moment, so that a read owes nothing. */
  isBeingReplaced = false;
  readonly audits = [];
  readonly actions = [];
  readonly loops = [0, 1].map(() => async (client: Client) => {
    await this.#context.sim.sleep((2 * client.rng.random() * this.#context.options.durationMs) / rounds);
    await this.pay(client);
  });

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.proxy = new SimulatedProxy(context.sim, context.site);
  }

  setup(epoch: Epoch): readonly string[] {
    return [
      `CREATE TABLE paid(id INTEGER PRIMARY KEY, number INTEGER, epoch INTEGER DEFAULT ${epoch})`,
      `CREATE VIEW paid_rows AS SELECT number, ${epoch} AS epoch FROM (SELECT number FROM paid UNION ALL SELECT 0)`,
    ];
  }

  /** Makes a new call, or repeats one whose outcome is unknown. */
  async pay(client: Client): Promise<void> {
    const db = await this.connectionOf(client);
    if (db === null) return;
    const { sim } = this.#context;
    const repeated = client.rng.chance(0.7) ? this.#calls.find(({ key }) => key !== null) : undefined;
    const call = repeated ?? {
      number: this.#context.fresh(),
      state: "running",
      epoch: null,
      mayBeLost: false,
      key: null,
    };
    if (repeated === undefined) this.#calls.push(call);
    const { key, number } = call;
    call.key = null;
    try {
      const [row] = await (key === null ? db.query(paySql, number) : db.query(paySql, number, { key }));
      Object.assign(call, { state: "succeeded", epoch: row?.epoch });
      if (key !== null) sim.coverage.hit("call settled with error.key");
    } catch (error) {
      const { code, message, key: given } = Object(error);
      if (typeof code !== "string") throw error;
      this.#context.check(!code.startsWith("IDEMPOTENCY_"), "an automatic key is accepted", `${code}: ${message}`);
      // After an erasure, a retry learns only that it was applied.
      const isUnknown = key !== null || code === "OUTCOME_UNKNOWN" || code === "ANSWER_TOO_LONG";
      // A refusal of one copy says nothing about another.
      const isCopied = this.proxy.copied.some((body) => new RegExp(`"value":"?${number}\\b`).test(body));
      call.state = isUnknown || isCopied ? "unknown" : "failed";
      if (key === null || client.rng.chance(0.5)) call.key = given ?? null;
      sim.detail(client.name, `${code}: ${message}`);
    }
    sim.line(client.name, `payment ${number}${key === null ? "" : ", repeated"}: ${call.state}`);
  }

  /** Notes that the calls so far may disappear, because disks are lost or a backup is restored. */
  mayLoseAll(): void {
    for (const call of this.#calls) call.mayBeLost = true;
  }

  /** Waits until the proxy has delivered its last copy. */
  async afterFaults(): Promise<void> {
    while (this.proxy.inFlight > 0) await this.#context.sim.sleep(50);
  }

  async look(client: Client): Promise<boolean> {
    return (await this.read(client, client.tempDir ?? client.anyNode(), "linearizable")) !== null;
  }

  /** Returns the numbers of the payments that a node shows, or null without an answer. Checks them against the outcomes of the calls. */
  async read(client: Client, node: string, level: "none" | "linearizable"): Promise<readonly number[] | null> {
    const context = this.#context;
    const succeeded = this.#calls.filter(({ state }) => state === "succeeded");
    const target = `/db/query?level=${level}&q=SELECT+*+FROM+paid_rows`;
    const reply = await client.send({ method: "GET", target, waitMsMax: 3_000 }, node);
    const body = reply.type === "answer" && reply.status === 200 ? new TextDecoder().decode(reply.body) : "";
    // A node that is being restored has no tables yet.
    if (!body.includes('"values"')) return null;
    const rows = rowsOf(JSON.parse(body).results[0], "a scan of the payments");
    const numbers = rows.map(([number]) => numberOf(number));
    const epoch = rows[0]?.[1];
    for (const call of this.#calls) {
      const count = numbers.filter((number) => number === call.number).length;
      const found = `${node} has payment ${call.number} ${count} times, its call is ${call.state}`;
      const isElsewhere = call.state === "failed" || (call.epoch !== null && call.epoch !== epoch);
      context.check(count <= (isElsewhere && !call.mayBeLost ? 0 : 1), atMostOnce, found);
      const isOwed = level !== "none" && succeeded.includes(call) && call.epoch === epoch && !call.mayBeLost;
      context.check(count === 1 || !isOwed || this.isBeingReplaced, "a call that has succeeded is applied", found);
    }
    return numbers;
  }

  judge(): void {}

  /** Returns null while the client can't connect. */
  async connectionOf({ number, rng }: Client): Promise<Database | null> {
    const known = this.#connections.get(number);
    if (known !== undefined) return known;
    const { sim } = this.#context;
    const offsetMs = rng.pick([0, 0, -dayMs, -6_000, 4_000, 6_000, dayMs]);
    const ports = {
      fetch: () => Promise.reject(new Error("the client has bypassed the proxy")),
      entropy: { fill: (into: Uint8Array) => rng.fill(into) },
      clock: { nowMs: () => Math.floor(wallStartMs + sim.nowMs + offsetMs), monotonicMs: () => sim.nowMs },
      timers: { after: (delayMs: number, run: () => void) => sim.after(delayMs, run) },
    };
    const db = await connect(ports, { url: "http://proxy", fetch: this.proxy.fetch }).catch(() => null);
    if (db !== null) this.#connections.set(number, db);
    return db;
  }
}
