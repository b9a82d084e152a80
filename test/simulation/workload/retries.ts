import { createHash } from "node:crypto";
import { answerTooLong } from "../../../src/core/sql/results/mod.ts";
import { wallStartMs } from "../harness/simulated-node.ts";
import { transactionBody, transactionResults } from "./hrana.ts";
import {
  type Client,
  type Reply,
  rowsOf,
  type Statement,
  type Workload,
  type WorkloadContext,
} from "./workload-context.ts";

const tableSql = "CREATE TABLE IF NOT EXISTS keyed(id INTEGER PRIMARY KEY, number INTEGER, token INTEGER NOT NULL)";
/** A database whose quota the keys exhaust while its own table still has room. */
const cramped = "cramped";
const crampedBytes = 3 * 4096;
const databases = [null, "retried", cramped] as const;
const retryingClients = 3;
/** Approximate number of writes per client. */
const rounds = 25;
const onceProperty = "a write with a key happens once, as its answer says";
const answerProperty = "every copy of a write gets the same answer";
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Changes with every row, so that a second run of a conditional write may have another outcome. */
const isEven = "(SELECT count(*) % 2 = 0 FROM keyed)";
const token = "random() % 1000000000";
const insert = (rest: string): string =>
  `INSERT INTO keyed(number, token) SELECT ?1, ${rest} RETURNING id, token, hex(randomblob(?2))`;
const plain = insert(token);
const compareAndSwap = insert(`${token} WHERE ${isEven}`);
const mayFail = insert(`iif(${isEven}, ${token}, NULL)`);

const automaticKeyOf = (client: string, database: string | null): string =>
  `quolite-at-${createHash("md5").update(`${client} ${database}`).digest("hex")}`;

interface KeyedWrite {
  readonly number: number;
  readonly database: (typeof databases)[number];
  readonly key: string;
  readonly seq: number | null;
  readonly isHrana: boolean;
  readonly target: string;
  readonly body: string;
  /** The first answer that any copy got, and the ID and token of each row that it reports. */
  answer: { readonly text: string; readonly rows: string } | null;
  /** Whether a copy was refused because the database had no room for the key, or the leader could not tell if it was new. */
  isAbandoned: boolean;
  /** Whether the outcome of a copy is unknown. */
  isInDoubt: boolean;
}

/** Clients that retry writes with idempotency keys through any node, while copies of the same and of earlier writes arrive. */
export class Retries implements Workload {
  readonly #context: WorkloadContext;
  readonly #hasErasures: boolean;
  readonly #writes: KeyedWrite[] = [];
  readonly audits = [];
  readonly actions = [];
  readonly loops = Array.from({ length: retryingClients }, () => (client: Client) => this.#round(client));

  /** `hasErasures`: whether the seed drops databases. */
  constructor(context: WorkloadContext, hasErasures: boolean) {
    this.#hasErasures = hasErasures;
    this.#context = context;
  }

  setup(): readonly string[] {
    return [];
  }

  async beforeFaults(client: Client): Promise<boolean> {
    for (const database of databases) {
      const limits = database === cramped ? { bytes_max: crampedBytes } : {};
      if (database !== null && !(await client.createDatabase(database, limits))) return false;
      const reply = await client.within(database, () => client.statements("execute", [[tableSql]]));
      if (reply.outcome !== "done") return false;
    }
    return true;
  }

  /** Replays a write, which must also work after a restart of all nodes, and compares the rows with the answers. */
  async look(client: Client): Promise<boolean> {
    const replayed = this.#writes[client.rng.below(this.#writes.length)];
    if (replayed?.answer) await this.#send(client, replayed);
    for (const database of databases) {
      const reply = await client.within(database, () => client.query([["SELECT id, token, number FROM keyed"]]));
      if (reply.outcome !== "done") return false;
      const stored = Map.groupBy(rowsOf(reply.results[0], "a scan of writes with keys"), (row) => row[2]);
      for (const { number, answer, isInDoubt } of this.#writes.filter((write) => write.database === database)) {
        const rows = stored.get(number) ?? [];
        const holds = answer === null ? rows.length <= Number(isInDoubt) : describeRows(rows) === answer.rows;
        this.#context.check(holds, onceProperty, `${number} has ${describeRows(rows)}, its answer ${answer?.rows}`);
      }
    }
    return true;
  }

  judge(): void {}

  async #round(client: Client): Promise<void> {
    const { rng, context } = client;
    const { sim, options } = context;
    // Clients start at the same instants, so that their writes share groups.
    const periodMs = options.durationMs / rounds;
    await sim.sleep(periodMs - (sim.nowMs % periodMs));
    const write = this.#draw(client);
    this.#writes.push(write);
    if (rng.chance(0.03)) context.leaderFaults().stopAtCommit();
    if (rng.chance(0.05)) await this.#strand(client, write);
    const copies = Array.from({ length: rng.below(4) }, async () => {
      await sim.sleep(rng.random() * rng.pick([0, 5, 100]));
      const age = rng.below(rng.pick([1, 8, this.#writes.length]));
      await this.#send(client, this.#writes.at(-1 - age) ?? write);
    });
    while (write.answer === null && !write.isAbandoned) {
      await this.#send(client, write);
      await sim.sleep(rng.random() * 200);
    }
    await Promise.all(copies);
    if (write.answer?.rows !== describeRows([])) return;
    // The write had no effect, but would have one if it ran again after another client's row.
    for (let copy = 0; copy < 2; copy++) {
      await sim.sleep(periodMs);
      await this.#send(client, write);
    }
  }

  /** Sends a write and its retry to a leader that is cut off, so that the retry finds a key which may never be committed. */
  async #strand(client: Client, write: KeyedWrite): Promise<void> {
    const { site, sim, options } = this.#context;
    const leader = site.leader()?.name;
    if (leader === undefined) return;
    // Long enough for the others to elect a leader.
    site.isolateFor(leader, 6 * options.leaseMs);
    const first = this.#send(client, write, leader);
    await sim.sleep(options.leaseMs / 4);
    await Promise.all([first, this.#send(client, write, leader)]);
  }

  #draw({ rng, name }: Client): KeyedWrite {
    const number = this.#context.fresh();
    const database = rng.pick([null, ...databases]);
    const statement: Statement = [rng.pick([plain, compareAndSwap, mayFail]), number, rng.pick([1, 100, 400])];
    const { sim, options } = this.#context;
    // A node that has lost its receipts relies on its clock, so seeds with jumping clocks have no automatic keys.
    const automatic = { key: automaticKeyOf(name, database), seq: Math.floor((wallStartMs + sim.nowMs) * 1000) };
    const explicit = rng.chance(0.5) ? { key: name, seq: number } : { key: `write-${number}`, seq: null };
    const identity = rng.chance(0.5) && options.faults.clockMs === null ? automatic : explicit;
    const write = { number, database, ...identity, answer: null, isAbandoned: false, isInDoubt: false };
    if (rng.chance(0.25)) {
      const target = `${database === null ? "" : `/dev/${database}`}/v3/pipeline`;
      return { ...write, isHrana: true, target, body: decoder.decode(transactionBody([statement])) };
    }
    // BEGIN makes a request run alone. If the writer finds it only after a change, it undoes the whole group.
    const statements = rng.pick([
      [statement],
      [statement],
      [statement, ["BEGIN"], ["COMMIT"]],
      [["BEGIN"], statement, ["COMMIT"]],
    ]);
    const query = new URLSearchParams(database === null ? {} : { db: database });
    if (statements.length === 1 && rng.chance(statement[0] === mayFail ? 0.7 : 0.3)) query.set("transaction", "true");
    const target = `/db/${rng.pick(["execute", "request"])}?${query}`;
    return { ...write, isHrana: false, target, body: JSON.stringify(statements) };
  }

  /** Sends one copy, with the key in headers or in the envelope of quolite's own clients. */
  async #send(client: Client, write: KeyedWrite, node = client.anyNode()): Promise<void> {
    const { rng } = client;
    const { key, seq, target } = write;
    // The envelope counts for the request's digest, so all copies have the same form.
    const isWrapped = write.number % 3 === 0;
    const keyHeaders = { "idempotency-key": key, ...(seq !== null && { "idempotency-seq": String(seq) }) };
    const headers = { "content-type": "application/json", ...(!isWrapped && keyHeaders) };
    const once = JSON.stringify(seq === null ? [key] : [key, seq]);
    const body = encoder.encode(isWrapped ? `{"once":${once},"request":${write.body}}` : write.body);
    const waitMsMax = rng.pick([rng.random() * 20, 500, 4_000, 4_000]);
    const reply = await client.send({ method: "POST", target, headers, body, waitMsMax }, node);
    if (reply.type !== "answer") return this.#record(write, client.judge(reply), "");
    const text = decoder.decode(reply.body);
    if (this.#isKeyRefused(write, text)) return;
    if (!write.isHrana || reply.status !== 200) return this.#record(write, client.judge(reply), text);
    const results = transactionResults(text);
    this.#record(write, { outcome: "done", results: typeof results === "string" ? [] : results }, text);
  }

  /** Returns whether an answer refuses the key, and checks that it has reason to. */
  #isKeyRefused(write: KeyedWrite, text: string): boolean {
    const context = this.#context;
    const { number, database, key } = write;
    // These automatic keys have no ticket, so a leader that has dropped a newer receipt refuses them for good.
    if (text.includes("this idempotency key is older than the leader's receipts")) {
      write.isAbandoned = true;
      return true;
    }
    if (text.includes("expected a sequence number")) {
      const newest = this.#writes.findLast((other) => other.key === key && other.database === database);
      context.check(newest !== write, answerProperty, `${number} is the newest write of its key, but got ${text}`);
      context.sim.coverage.hit("stale sequence number refused");
      return true;
    }
    if (!text.includes("the idempotency key can't be stored")) return false;
    write.isAbandoned = true;
    context.sim.coverage.hit("no room for a key");
    return true;
  }

  #record(write: KeyedWrite, reply: Reply, text: string): void {
    const context = this.#context;
    // An erasure removes the answers of earlier automatic keys from the nodes' files.
    if (this.#hasErasures && write.key.startsWith("quolite-at-") && text.includes(answerTooLong.message)) {
      write.isInDoubt = write.isAbandoned = true;
      return;
    }
    context.check(
      !text.includes(answerTooLong.message),
      answerProperty,
      `the short answer to ${write.number} was not kept`,
    );
    write.isInDoubt ||= reply.outcome === "unknown";
    if (reply.outcome !== "done") return;
    const rows = reply.results.flatMap(({ values = [] }) => values);
    if (write.answer !== null) context.sim.coverage.hit(rows.length > 0 ? "write replayed" : "failed write replayed");
    else if (write.isInDoubt) context.sim.coverage.hit("unknown outcome settled by a retry");
    write.answer ??= { text, rows: describeRows(rows) };
    context.check(text === write.answer.text, answerProperty, `${write.number} got ${write.answer.text}, then ${text}`);
  }
}

const describeRows = (rows: readonly (readonly unknown[])[]): string =>
  JSON.stringify(rows.map((row) => row.slice(0, 2)));
