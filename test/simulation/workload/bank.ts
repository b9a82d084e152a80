import type { Marks } from "./marks.ts";
import {
  type Action,
  type Client,
  numberOf,
  rowsOf,
  type Statement,
  type Workload,
  type WorkloadContext,
} from "./workload-context.ts";

const accounts = 5;
const initialBalance = 20;

/** Transfers between accounts that must not become negative. */
export class Bank implements Workload {
  readonly #context: WorkloadContext;
  readonly #marks: Marks;
  readonly audits = [
    `SELECT sum(balance) - ${accounts * initialBalance} FROM account`,
    "SELECT count(*) FROM account WHERE balance < 0",
    `SELECT count(*) FROM account WHERE balance <> ${initialBalance}
       + (SELECT coalesce(sum(amount), 0) FROM transfer WHERE target = account.id)
       - (SELECT coalesce(sum(amount), 0) FROM transfer WHERE source = account.id)`,
  ];

  constructor(context: WorkloadContext, marks: Marks) {
    this.#context = context;
    this.#marks = marks;
  }

  setup(): readonly string[] {
    const rows = Array.from({ length: accounts }, (_, id) => `(${id}, ${initialBalance})`);
    return [
      "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER NOT NULL CHECK(balance >= 0))",
      `INSERT INTO account VALUES ${rows.join(", ")}`,
      "CREATE TABLE transfer(number INTEGER, source INTEGER, target INTEGER, amount INTEGER)",
    ];
  }

  readonly actions: readonly Action[] = [
    { name: "transfer", weight: 6, run: (client) => this.#transfer(client) },
    { name: "balance", weight: 3, run: (client) => this.#balance(client) },
  ];

  judge(): void {}

  async #transfer(client: Client): Promise<void> {
    const { rng } = client;
    const source = rng.below(accounts);
    const target = (source + rng.within(1, accounts - 1)) % accounts;
    const amount = rng.within(1, 15);
    const number = this.#context.fresh();
    const reply = await this.#marks.inTransaction(client, number, [
      this.#marks.statement(number),
      ["INSERT INTO transfer VALUES(?, ?, ?, ?)", number, source, target, amount],
      ["UPDATE account SET balance = balance + ? WHERE id = ?", amount, target],
      ["UPDATE account SET balance = balance - ? WHERE id = ?", amount, source],
    ]);
    if (reply.outcome === "done" && !reply.committed)
      this.#context.sim.coverage.hit("transfer refused by a constraint");
  }

  async #balance(client: Client): Promise<void> {
    const statement: Statement = ["SELECT sum(balance), min(balance) FROM account"];
    const isTransaction = client.rng.chance(0.4);
    const reply = isTransaction
      ? await client.statements("request", [statement, statement, statement], "transaction")
      : await client.query([statement]);
    if (reply.outcome !== "done") return;
    for (const result of reply.results) {
      const [sum, least] = rowsOf(result, "a sum of balances")[0] ?? [];
      this.#context.check(
        numberOf(sum) === accounts * initialBalance,
        "money neither comes nor goes",
        `the sum is ${sum}`,
      );
      this.#context.check(numberOf(least) >= 0, "no account is overdrawn", `one has ${least}`);
    }
  }
}
