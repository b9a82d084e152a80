import { interpret, Ledger, type Run, SerialOracle } from "../../support/serial-oracle.ts";
import { type Steps, writingMode } from "./open-transaction.ts";
import {
  type Action,
  type Client,
  never,
  type Reply,
  type Result,
  type Statement,
  type Workload,
} from "./workload-context.ts";

const wavesPerRound = 6;
const transactionsPerWave = 4;

const statementsOf = (texts: readonly string[]): readonly Statement[] => texts.map((sql) => [sql]);
const hasWorked = (reply: Reply): reply is Reply & { readonly outcome: "done" } =>
  reply.outcome === "done" && reply.results.every(({ error }) => error === undefined);
const rowsOrError = ({ error, values = [] }: Result) => (error === undefined ? values : new Error(error));

/** Overlapping transactions on tables of their own, whose results and data must be those of a serial run in plain SQLite. */
export class Ledgers implements Workload {
  readonly audits = [];
  readonly actions: readonly Action[] = [{ name: "ledger round", weight: 1, run: (client) => this.#round(client) }];

  setup(): readonly string[] {
    return [];
  }

  judge(): void {}

  async #round(client: Client): Promise<void> {
    const { rng, context } = client;
    const ledger = new Ledger(rng, `_${context.fresh()}`);
    if (!hasWorked(await client.statements("execute", statementsOf(ledger.schema), "transaction"))) return;
    const oracle = new SerialOracle(ledger);
    for (let left = wavesPerRound; left > 0 && (await this.#wave(client, ledger, oracle)); left--);
    oracle.close();
    await client.statements("execute", statementsOf(ledger.removal), "transaction");
  }

  /** Runs and checks some transactions. Returns whether the oracle still knows the data. */
  async #wave(client: Client, ledger: Ledger, oracle: SerialOracle): Promise<boolean> {
    const { context } = client;
    const outcomes = await Promise.all(Array.from({ length: transactionsPerWave }, () => this.#run(client, ledger)));
    const runs = outcomes.filter((run) => run !== null);
    // This fails if a load has replaced the database in the meantime.
    const dump = await client.statements("query", statementsOf(ledger.dump), "level=strong&transaction");
    if (!hasWorked(dump)) return false;
    const stored = dump.results.map(({ values = [] }) => values);
    context.check(
      oracle.explains(runs, stored),
      "transactions do what plain SQLite does",
      JSON.stringify({ runs, stored }),
    );
    context.sim.coverage.hit("serial order found");
    return runs.every(({ returnedAt }) => returnedAt !== never);
  }

  /** Returns null if the transaction has certainly not committed. */
  async #run(client: Client, ledger: Ledger): Promise<Run | null> {
    const { rng, context } = client;
    const statements = ledger.draw();
    let told: readonly string[] = [];
    function* steps(): Steps {
      const program = interpret(statements);
      let step = program.next();
      while (!step.done) step = program.next(rowsOrError(yield [step.value]));
      told = step.value;
    }
    const calledAt = context.tick();
    const mode = rng.chance(0.6) ? "PARALLEL" : writingMode(client);
    const { outcome } = await client.interact({ mode, steps: steps(), isCalm: rng.chance(0.9) });
    if (outcome === "refused") return null;
    return { statements, told, calledAt, returnedAt: outcome === "done" ? context.tick() : never };
  }
}
