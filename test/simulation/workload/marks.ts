import type { EpochHistory } from "../checks/epoch-history.ts";
import { MarkHistory } from "../checks/mark-history.ts";
import {
  type Action,
  type Client,
  type Epoch,
  numberOf,
  type Reply,
  type Result,
  rowsOf,
  type Statement,
  type Workload,
  type WorkloadContext,
} from "./workload-context.ts";

/** A statement that always fails. */
const failing: readonly Statement[] = [
  ["INSERT INTO uniq VALUES(0)"],
  ["INSERT INTO nowhere VALUES(1)"],
  ["INSERT INTO uniq(id, no_such) VALUES(1, 2)"],
  ["UPDATE uniq SET id = NULL WHERE id = 0"],
];

/** Enough for the main thread to load what it needs and to write several times. */
const rowLength = 16;

/**
 * Rows written once: alone, in batches, and in transactions with failing statements. Every other workload uses them,
 * too.
 */
export class Marks implements Workload {
  readonly #context: WorkloadContext;
  readonly #history = new MarkHistory();
  readonly #epochs: EpochHistory;
  readonly audits = [
    "SELECT count(*) - count(DISTINCT number) FROM mark",
    // The index and the table must agree.
    "SELECT (SELECT count(*) FROM mark NOT INDEXED) - (SELECT count(*) FROM mark INDEXED BY mark_by_number WHERE number > 0)",
  ];

  constructor(context: WorkloadContext, epochs: EpochHistory) {
    this.#context = context;
    this.#epochs = epochs;
  }

  setup(epoch: Epoch): readonly string[] {
    return [
      "CREATE TABLE epoch(id INTEGER NOT NULL)",
      `INSERT INTO epoch VALUES(${epoch})`,
      // With this default, an insert need not read another table and may run on the main thread.
      `CREATE TABLE mark(number INTEGER NOT NULL, pad TEXT, epoch INTEGER DEFAULT ${epoch})`,
      "CREATE INDEX mark_by_number ON mark(number)",
      "CREATE TABLE uniq(id INTEGER NOT NULL UNIQUE)",
      "INSERT INTO uniq VALUES(0)",
    ];
  }

  readonly actions: readonly Action[] = [
    { name: "mark", weight: 6, run: (client) => this.single(client) },
    { name: "marks in a row", weight: 0.5, run: (client) => this.inARow(client) },
    { name: "batch", weight: 5, run: (client) => this.#batch(client) },
    { name: "transaction", weight: 4, run: (client) => this.#transaction(client) },
    { name: "scan", weight: 2, run: (client) => this.scan(client) },
  ];

  judge(): void {
    this.#history.judge();
  }

  /** Returns a statement that writes the mark with this number. Its result names the database. */
  statement(number: number, padBytes = 0): Statement {
    return ["INSERT INTO mark(number, pad) VALUES(?, ?) RETURNING epoch", number, "p".repeat(padBytes)];
  }

  /** Sends statements as one transaction. One of them writes the mark `number`. */
  async inTransaction(
    client: Client,
    number: number,
    statements: readonly Statement[],
    endpoint: "execute" | "request" = "execute",
  ): Promise<Reply & { readonly committed: boolean }> {
    const calledAt = this.#context.tick();
    const reply = await client.statements(endpoint, statements, "transaction");
    const committed = this.#note(client, reply, calledAt, number, true, (results) =>
      results.length < statements.length
        ? undefined
        : results[statements.findIndex(([sql]) => sql.startsWith("INSERT INTO mark"))],
    );
    return { ...reply, committed };
  }

  /** Reads all marks and compares them with the known ones. */
  async scan(client: Client): Promise<boolean> {
    const calledAt = this.#context.tick();
    // The order of the writes.
    const marks = "SELECT number, (SELECT id FROM epoch) FROM mark NOT INDEXED ORDER BY rowid";
    const reply = await client.query([[`SELECT * FROM (${marks}) UNION ALL SELECT NULL, id FROM epoch`]]);
    if (reply.outcome !== "done") return false;
    const span = { calledAt, returnedAt: this.#context.tick() };
    const rows = rowsOf(reply.results[0], "a scan of all marks");
    const epochs = new Set(rows.map(([, epoch]) => numberOf(epoch)));
    this.#context.check(epochs.size === 1, "a statement sees one database", `a scan saw ${[...epochs].join(" ")}`);
    const epoch = numberOf(rows.at(-1)?.[1]);
    const { isNewest, source } = reply;
    if (isNewest) this.#epochs.saw(epoch, span, client.name);
    const numbers = rows.slice(0, -1).map(([number]) => numberOf(number));
    this.#history.scanned({ ...span, numbers, by: client.name, epoch, isNewest, source });
    return true;
  }

  /** Writes one mark. */
  async single(client: Client): Promise<void> {
    const number = this.#context.fresh();
    const calledAt = this.#context.tick();
    const endpoint = client.rng.pick(["execute", "execute", "request"]);
    const reply = await client.statements(endpoint, [this.statement(number, client.rng.pick([0, 20, 5_000]))]);
    this.#note(client, reply, calledAt, number, false, (results) => results[0]);
  }

  /** Writes marks without a pause. Only then does the leader's main thread write to the log by itself. */
  async inARow(client: Client): Promise<true> {
    for (let left = rowLength; left > 0; left--) await this.single(client);
    return true;
  }

  /** Sends independent statements. */
  async #batch(client: Client): Promise<void> {
    const { rng } = client;
    const plan = Array.from({ length: rng.within(2, 8) }, () => (rng.chance(0.3) ? null : this.#context.fresh()));
    const statements = plan.map((number) => (number === null ? this.#failing(client) : this.statement(number)));
    const calledAt = this.#context.tick();
    const reply = await client.statements(rng.pick(["execute", "request"]), statements);
    for (const [at, number] of plan.entries()) {
      if (number !== null) this.#note(client, reply, calledAt, number, false, (results) => results[at]);
      else if (reply.outcome === "done")
        this.#context.check(
          reply.results[at]?.error !== undefined,
          "a wrong statement fails",
          JSON.stringify(statements[at]),
        );
    }
  }

  /** Sends a transaction. */
  async #transaction(client: Client): Promise<void> {
    const { rng } = client;
    const numbers = Array.from({ length: rng.within(1, 4) }, () => this.#context.fresh());
    const statements: Statement[] = numbers.map((number) => this.statement(number));
    const isFailing = rng.chance(0.4);
    if (isFailing) statements.splice(rng.below(statements.length + 1), 0, this.#failing(client));
    const calledAt = this.#context.tick();
    const reply = await client.statements(rng.pick(["execute", "request"]), statements, "transaction");
    if (reply.outcome === "done" && isFailing)
      this.#context.check(
        reply.results.some(({ error }) => error !== undefined),
        "a wrong statement fails",
        "none did",
      );
    for (const [at, number] of numbers.entries())
      this.#note(client, reply, calledAt, number, true, (results) => results[at]);
  }

  #failing(client: Client): Statement {
    return failing[client.rng.below(failing.length)] ?? ["nonsense"];
  }

  /** Records a mark and returns whether it was surely written. */
  #note(
    client: Client,
    reply: Reply,
    calledAt: number,
    number: number,
    isTransaction: boolean,
    resultOf: (results: readonly Result[]) => Result | undefined,
  ): boolean {
    const span = { calledAt, returnedAt: this.#context.tick() };
    if (reply.outcome === "unknown") {
      this.#history.unknown(number, calledAt, client.name);
      return false;
    }
    const results = reply.outcome === "done" ? reply.results : [];
    const result = isTransaction && results.some(({ error }) => error !== undefined) ? undefined : resultOf(results);
    if (result === undefined || result.error !== undefined) {
      this.#history.refused(number, span, client.name);
      return false;
    }
    const epoch = numberOf(rowsOf(result, "a mark")[0]?.[0]);
    this.#history.wrote(number, span, client.name, epoch);
    this.#epochs.saw(epoch, span, client.name);
    return true;
  }
}
