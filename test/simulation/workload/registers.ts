import { checkRegister, type RegisterOperation } from "../checks/register-history.ts";
import { VersionHistory } from "../checks/version-history.ts";
import {
  type Action,
  type Client,
  type Epoch,
  never,
  numberOf,
  rowsOf,
  type Span,
  type Statement,
  type Workload,
  type WorkloadContext,
} from "./workload-context.ts";

/** Returns the first value of a register in a database. No other write has it. */
const initialValue = (epoch: Epoch, key: string): number => 1_000_000 * (epoch + 1) + Number(key.slice(1));

/** Registers by key: written, read at every level, compared and swapped. */
export class Registers implements Workload {
  readonly #context: WorkloadContext;
  readonly #keys: readonly string[];
  readonly #operations = new Map<string, RegisterOperation[]>();
  readonly #versions = new Map<string, VersionHistory>();
  /** Values that were definitely not written. */
  readonly #refused = new Set<number>();
  readonly audits = ["SELECT count(*) - count(DISTINCT v) FROM reg"];

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#keys = Array.from({ length: context.options.registers }, (_, at) => `k${at}`);
    for (const key of this.#keys) {
      this.#operations.set(key, []);
      this.#versions.set(key, new VersionHistory());
    }
  }

  setup(epoch: Epoch): readonly string[] {
    const rows = this.#keys.map((key) => `('${key}', ${initialValue(epoch, key)}, 0)`);
    return [
      "CREATE TABLE reg(k TEXT PRIMARY KEY, v INTEGER NOT NULL, n INTEGER NOT NULL, pad TEXT) WITHOUT ROWID",
      `INSERT INTO reg(k, v, n) VALUES ${rows.join(", ")}`,
    ];
  }

  readonly actions: readonly Action[] = [
    { name: "register write", weight: 6, run: (client) => this.#write(client) },
    { name: "register read", weight: 10, run: (client) => this.#read(client) },
    { name: "register swap", weight: 4, run: (client) => this.#swap(client) },
    { name: "register compare", weight: 2, run: (client) => this.#compare(client) },
  ];

  /** Records that a loaded database has set every register. */
  loaded(epoch: Epoch, span: Span, by: string): void {
    for (const key of this.#keys) this.#note(key, { type: "write", value: initialValue(epoch, key), by, ...span });
  }

  judge(): void {
    for (const [key, operations] of this.#operations) checkRegister(key, initialValue(0, key), operations);
  }

  async #write(client: Client): Promise<void> {
    const key = this.#key(client);
    const value = this.#context.fresh();
    const calledAt = this.#context.tick();
    const pad = "x".repeat(client.rng.pick([0, 10, 3_000]));
    const write: Statement = ["UPDATE reg SET v = ?, n = n + 1, pad = ? WHERE k = ?", value, pad, key];
    // It must also work beside a failing statement.
    const isAmongOthers = client.rng.chance(0.2);
    const statements: Statement[] = isAmongOthers ? [["INSERT INTO nowhere VALUES(1)"], write] : [write];
    const reply = await client.statements("execute", statements);
    if (reply.outcome === "refused") {
      this.#refused.add(value);
      return;
    }
    const returnedAt = reply.outcome === "done" ? this.#context.tick() : never;
    if (reply.outcome === "done") {
      const result = reply.results.at(-1);
      this.#context.check(result?.rows_affected === 1, "an update of one row says so", JSON.stringify(reply.results));
      if (isAmongOthers)
        this.#context.check(reply.results[0]?.error !== undefined, "a wrong statement fails", "it did not");
    }
    this.#note(key, { type: "write", value, by: client.name, calledAt, returnedAt });
  }

  async #read(client: Client): Promise<void> {
    const key = this.#key(client);
    const calledAt = this.#context.tick();
    const endpoint = client.rng.pick(["query", "query", "request"]);
    // Short enough to run on the main thread. All statements of a request see one snapshot.
    const statements: Statement[] = [["SELECT v, n FROM reg WHERE k = ?", key], ["SELECT id FROM epoch"]];
    const reply = await client.query(statements, { endpoint });
    if (reply.outcome !== "done") return;
    const [row = []] = rowsOf(reply.results[0], "a read of a register");
    const [value, version] = [numberOf(row[0]), numberOf(row[1])];
    const epoch = numberOf(rowsOf(reply.results[1], "a read of the epoch")[0]?.[0]);
    const { source, isNewest } = reply;
    const span = { by: client.name, calledAt, returnedAt: this.#context.tick() };
    this.#context.check(
      !this.#refused.has(value),
      "no refused write is visible",
      `${key} is ${value} for ${client.name}`,
    );
    this.#versions.get(key)?.saw({ ...span, value, version, epoch, source });
    if (isNewest) this.#note(key, { type: "read", value, ...span });
  }

  /** Reads and writes in one transaction. */
  async #swap(client: Client): Promise<void> {
    const key = this.#key(client);
    const value = this.#context.fresh();
    const calledAt = this.#context.tick();
    const statements: Statement[] = [
      ["SELECT v FROM reg WHERE k = ?", key],
      ["UPDATE reg SET v = ?, n = n + 1 WHERE k = ?", value, key],
      ["SELECT v FROM reg WHERE k = ?", key],
    ];
    const reply = await client.statements("request", statements, "transaction");
    if (reply.outcome === "refused") {
      this.#refused.add(value);
      return;
    }
    const by = client.name;
    if (reply.outcome === "unknown") {
      this.#note(key, { type: "write", value, by, calledAt, returnedAt: never });
      return;
    }
    const old = numberOf(rowsOf(reply.results[0], "a read of a register")[0]?.[0]);
    const after = numberOf(rowsOf(reply.results[2], "a read of a register")[0]?.[0]);
    this.#context.check(after === value, "a transaction sees what it wrote", `${key} was ${after} instead of ${value}`);
    this.#note(key, { type: "swap", old, value, by, calledAt, returnedAt: this.#context.tick() });
  }

  async #compare(client: Client): Promise<void> {
    const key = this.#key(client);
    const value = this.#context.fresh();
    const old = this.#recent(client, key);
    const calledAt = this.#context.tick();
    const reply = await client.statements("execute", [
      ["UPDATE reg SET v = ?, n = n + 1 WHERE k = ? AND v = ?", value, key, old],
    ]);
    if (reply.outcome === "refused") {
      this.#refused.add(value);
      return;
    }
    const span = { by: client.name, calledAt, returnedAt: reply.outcome === "done" ? this.#context.tick() : never };
    // A write without an answer has happened if its value is ever seen.
    if (reply.outcome === "unknown") this.#note(key, { type: "swap", old, value, ...span });
    else if (reply.results[0]?.rows_affected === 1) this.#note(key, { type: "swap", old, value, ...span });
    else this.#note(key, { type: "missed", old, ...span });
  }

  /** Returns a value that the register probably has. */
  #recent(client: Client, key: string): number {
    const known = (this.#operations.get(key) ?? []).slice(-4).filter((operation) => "value" in operation);
    const operation = known[client.rng.below(known.length)];
    return operation !== undefined && "value" in operation ? operation.value : initialValue(0, key);
  }

  #key(client: Client): string {
    return this.#keys[client.rng.below(this.#keys.length)] ?? "k0";
  }

  #note(key: string, operation: RegisterOperation): void {
    this.#operations.get(key)?.push(operation);
  }
}
