import { MarkHistory } from "../checks/mark-history.ts";
import { type Steps, writingMode } from "./open-transaction.ts";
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

/** Both tables have these columns. `number` identifies a row in the history. */
const columns = "epoch, number, id, parent, time, token";
/** The forms of INSERT that get reserved IDs. */
const inserts = [
  "INSERT INTO sale(number) VALUES(?)",
  "INSERT INTO sale(id, number) VALUES(NULL, ?)",
  "INSERT OR REPLACE INTO sale(number) VALUES(?)",
  "REPLACE INTO sale(id, number) VALUES(NULL, ?)",
  "INSERT OR ROLLBACK INTO sale(number) VALUES(?)",
] as const;
/** These two let SQLite choose the sale's ID, so they may take one that a transaction has reserved. */
const insertBySelect = "INSERT INTO sale(number) SELECT ?";
const insertByTrigger = "INSERT INTO item(number) VALUES(?)";
const finalScansMax = 10;

const returning = (sql: string, ...parameters: number[]): Statement => [`${sql} RETURNING ${columns}`, ...parameters];

/** Sales and their items, with IDs, times and random values from SQLite. Each row must be stored as its client saw it. */
export class Sales implements Workload {
  readonly #context: WorkloadContext;
  readonly #isAutoincrement: boolean;
  readonly #history = new MarkHistory({ isOrdered: false });
  /** Each row as it was first seen, by its number. */
  readonly #rows = new Map<number, string>();
  /** The number of each committed sale, by its epoch and ID. */
  readonly #owners = new Map<string, number>();
  readonly audits = ["SELECT count(*) FROM item WHERE parent NOT IN (SELECT id FROM sale)"];
  readonly actions: readonly Action[] = [
    { name: "sale with items", weight: 8, run: (client) => this.#sell(client) },
    { name: "single sale", weight: 2, run: (client) => this.#single(client) },
    { name: "scan of sales", weight: 2, run: (client) => this.#scan(client) },
  ];

  constructor(context: WorkloadContext) {
    this.#context = context;
    // This is the same for all databases of a seed, because some are copies of others.
    this.#isAutoincrement = context.sim.seed % 2 === 0;
  }

  setup(epoch: Epoch): readonly string[] {
    const shared = `number INTEGER NOT NULL, epoch INTEGER DEFAULT ${epoch}, parent INTEGER,
      time TEXT DEFAULT (datetime('now', 'subsec')), token TEXT DEFAULT (random() || hex(randomblob(4)))`;
    return [
      `CREATE TABLE sale(id INTEGER PRIMARY KEY${this.#isAutoincrement ? " AUTOINCREMENT" : ""}, ${shared})`,
      `CREATE TABLE item(id INTEGER PRIMARY KEY, ${shared}, FOREIGN KEY(parent) REFERENCES sale(id))`,
      `CREATE TRIGGER lone_item AFTER INSERT ON item WHEN new.parent IS NULL
         BEGIN INSERT INTO sale(number) VALUES(-new.number); END`,
    ];
  }

  async afterFaults(client: Client): Promise<void> {
    for (let left = finalScansMax; left > 0; left--) if (await this.#scan(client)) return;
  }

  judge(): void {
    this.#history.judge();
  }

  async #sell(client: Client): Promise<void> {
    const { rng, context } = client;
    const sale = context.fresh();
    const items = Array.from({ length: rng.below(3) }, () => context.fresh());
    const mode = rng.chance(0.6) ? "PARALLEL" : writingMode(client);
    const steps = this.#steps(client, sale, items);
    const calledAt = context.tick();
    const reply = await client.interact({ mode, steps, interfere: () => this.#single(client) });
    this.#note(client, calledAt, [sale, ...items], reply);
    if (reply.outcome !== "done") return;
    this.#claimId(reply.results[0]);
    if (mode === "PARALLEL") context.sim.coverage.hit("reserved ID committed");
  }

  *#steps({ rng }: Client, sale: number, items: readonly number[]): Steps {
    const [inserted] = this.#see(yield returning(rng.pick(inserts), sale));
    for (const item of items)
      this.#see(yield returning("INSERT INTO item(number, parent) VALUES(?, ?)", item, numberOf(inserted?.id)));
  }

  /** Inserts a sale outside of any open transaction. */
  async #single(client: Client): Promise<void> {
    const { rng, context } = client;
    if (this.#isAutoincrement && rng.chance(0.3)) return this.#useUpId(client);
    const number = context.fresh();
    const sql = rng.pick([rng.pick(inserts), insertBySelect, insertByTrigger]);
    const calledAt = context.tick();
    const reply = await client.statements("request", [returning(sql, number)]);
    this.#note(client, calledAt, sql === insertByTrigger ? [number, -number] : [number], reply);
  }

  /** Inserts a sale and deletes it at once. With AUTOINCREMENT, no other sale may get its ID. */
  async #useUpId(client: Client): Promise<void> {
    const number = this.#context.fresh();
    const remove: Statement = ["DELETE FROM sale WHERE number = ?", number];
    const reply = await client.statements("request", [returning(insertBySelect, number), remove], "transaction");
    if (reply.outcome === "done") this.#claimId(reply.results[0]);
  }

  /** Returns whether it has seen the newest state. */
  async #scan(client: Client): Promise<boolean> {
    const calledAt = this.#context.tick();
    const reply = await client.query([
      [
        `SELECT ${columns} FROM sale UNION ALL SELECT ${columns} FROM item
      UNION ALL SELECT id, 0, 0, 0, 0, 0 FROM epoch`,
      ],
    ]);
    if (reply.outcome !== "done") return false;
    const rows = rowsOf(reply.results[0], "a scan of sales");
    const numbers = this.#see({ values: rows.slice(0, -1) }).map(({ number }) => number);
    const { isNewest, source } = reply;
    const span = { calledAt, returnedAt: this.#context.tick() };
    this.#history.scanned({ ...span, numbers, by: client.name, epoch: numberOf(rows.at(-1)?.[0]), isNewest, source });
    return isNewest;
  }

  /** Checks that rows look the same as whenever they were seen before. */
  #see(result: Result | undefined): readonly Record<"epoch" | "number" | "id", number>[] {
    return rowsOf(result, "a sale or an item").map((row) => {
      const [number, text] = [numberOf(row[1]), JSON.stringify(row)];
      const first = this.#rows.get(number) ?? text;
      this.#context.check(text === first, "a row is stored as its client saw it", `${first} became ${text}`);
      this.#rows.set(number, text);
      return { epoch: numberOf(row[0]), number, id: numberOf(row[2]) };
    });
  }

  #claimId(result: Result | undefined): void {
    for (const { epoch, number, id } of this.#see(result)) {
      const owner = this.#owners.get(`${epoch} ${id}`);
      this.#context.check(owner === undefined, "no ID is used twice", `sales ${owner} and ${number} have the ID ${id}`);
      this.#owners.set(`${epoch} ${id}`, number);
    }
  }

  #note({ name }: Client, calledAt: number, numbers: readonly number[], reply: Reply): void {
    const span = { calledAt, returnedAt: this.#context.tick() };
    for (const number of numbers) {
      if (reply.outcome === "unknown") this.#history.unknown(number, calledAt, name);
      else if (reply.outcome === "refused") this.#history.refused(number, span, name);
      else this.#history.wrote(number, span, name, numberOf(this.#see(reply.results[0])[0]?.epoch));
    }
  }
}
