import type { Inspector } from "../checks/inspector.ts";
import { interactiveWorkloads } from "./interactive.ts";
import { Lists } from "./lists.ts";
import { Queue } from "./queue.ts";
import { Registers } from "./registers.ts";
import {
  type Action,
  type Client,
  numberOf,
  type Reply,
  rowsOf,
  type Statement,
  type Workload,
  type WorkloadContext,
} from "./workload-context.ts";

const initialCoins = 50;
/** Most copies at a time. */
const copiesMax = 4;
const decoder = new TextDecoder();
const isMissing = (reply: Reply): boolean => reply.outcome === "refused" && reply.reason.startsWith("no such database");

/** A named database with registers, lists and queued writes of its own. */
interface Tenant {
  readonly name: string;
  readonly workloads: readonly Workload[];
}

/** A copy whose creation was acknowledged. */
interface Copy {
  readonly name: string;
  isBeingDropped: boolean;
  /** True if another copy may have its rows. */
  isOriginal: boolean;
}

const secretOf = ({ name }: Copy): string => `the secret of ${name}.`;

/** Named databases. Each has the same checks as the first one, and a purse. Copies come and go. */
export class Tenants implements Workload {
  readonly #context: WorkloadContext;
  readonly #inspector: Inspector;
  readonly #tenants: readonly Tenant[];
  readonly #copies: Copy[] = [];
  /** Copies whose drop was acknowledged. */
  readonly #dropped: Copy[] = [];
  /** Names of the databases that a client has asked to drop, whatever the answer was. */
  readonly doomed = new Set<string>();
  readonly audits = [];
  readonly actions: readonly Action[];

  /** `length` is the number of named databases, without their copies. */
  constructor(context: WorkloadContext, inspector: Inspector, length: number) {
    this.#context = context;
    this.#inspector = inspector;
    this.#tenants = Array.from({ length }, (_, at) => ({
      name: `d${at}`,
      workloads: [new Registers(context), new Lists(context), new Queue(context), ...interactiveWorkloads(context)],
    }));
    this.actions =
      length === 0
        ? []
        : [
            { name: "work in a named database", weight: 50, run: (client) => this.#work(client) },
            { name: "undone group", weight: 10, run: (client) => this.#undoGroup(client) },
            { name: "long write", weight: 8, run: (client) => this.#writeLong(client) },
            { name: "attached transfer", weight: 5, run: (client) => this.#transfer(client) },
            { name: "attached sum", weight: 3, run: (client) => this.#sum(client) },
            { name: "copy or drop", weight: 4, run: (client) => this.#copyOrDrop(client) },
            { name: "use of a copy", weight: 3, run: (client) => this.#useCopy(client) },
            { name: "erasure", weight: 3, run: (client) => this.#erase(client) },
            { name: "named backup", weight: 1, run: (client) => this.#backup(client, this.#pick(client).name) },
          ];
  }

  setup(): readonly string[] {
    return [];
  }

  /** Creates the databases. Returns false if it has to be called again. */
  async beforeFaults(client: Client): Promise<boolean> {
    for (const [at, { name, workloads }] of this.#tenants.entries()) {
      if ((await this.#order(client, "POST", `${name}${at === 2 ? "?from=d0" : ""}`)) === "unknown") return false;
      // Every other one has the same tables and the same version of the schema, but on other pages.
      const sql = [
        ...(at % 2 === 0 ? workloads : workloads.toReversed()).flatMap((workload) => workload.setup(0)),
        "CREATE TABLE once(id INTEGER PRIMARY KEY, number INTEGER NOT NULL)",
        "CREATE TABLE epoch AS SELECT 0 AS id",
        `CREATE TABLE purse AS SELECT ${initialCoins} AS coins, x'' AS pad`,
        "CREATE TABLE wide AS SELECT 0 AS version, zeroblob(3000) AS pad FROM (VALUES (1), (2), (3), (4), (5), (6), (7), (8))",
      ];
      // The fourth has the definitions of the second, but other root pages.
      const shifted = at === 3 ? ["CREATE TABLE gap(v)", ...sql, "DROP TABLE gap"] : sql;
      const statements = shifted.map((text): Statement => [text]);
      // A commit in tiny pieces takes longer than some seeds' clients wait.
      const how = { waitMsMax: 20_000 };
      const reply = await client.within(name, () => client.statements("execute", statements, "transaction", how));
      if (reply.outcome !== "done") return false;
    }
    return true;
  }

  /** Returns whether a node has written what was queued for any database, the first one included. */
  async outwaitQueues(client: Client, node: string): Promise<boolean> {
    for (const { name } of this.#tenants)
      if (!(await client.within(name, () => client.outwaitQueue(node)))) return false;
    return client.outwaitQueue(node);
  }

  /** Checks that all databases are sound. Returns false if there was no answer, or while hidden copies are left to free or to merge. */
  async look(client: Client): Promise<boolean> {
    if (this.#tenants.length > 0) {
      const marked = await client.query([["SELECT 1 FROM sqlite_sweeps WHERE id != 0 AND pgno >= 0"]]);
      if (marked.outcome !== "done" || rowsOf(marked.results[0], "the list of sweeps").length > 0) return false;
    }
    for (const { name } of [...this.#tenants, ...this.#copies.filter(({ isBeingDropped }) => !isBeingDropped)])
      if (!(await this.#backup(client, name, "&noleader"))) return false;
    return this.#tenants.length === 0 || this.#sum(client);
  }

  async afterFaults(client: Client): Promise<void> {
    for (const { name, workloads } of this.#tenants)
      for (const workload of workloads) await client.within(name, async () => workload.afterFaults?.(client));
  }

  judge(): void {
    for (const { workloads } of this.#tenants) for (const workload of workloads) workload.judge();
  }

  #pick({ rng }: Client): Tenant {
    return rng.pick(this.#tenants as [Tenant]);
  }

  #work(client: Client): Promise<unknown> {
    const { name, workloads } = this.#pick(client);
    const action = client.rng.pick(workloads.flatMap(({ actions }) => actions) as [Action]);
    return client.within(name, () => action.run(client));
  }

  /** Sends writes at once. One finds only after its first change that it must run alone, so the writer undoes them all. */
  #undoGroup(client: Client): Promise<void> {
    const context = this.#context;
    const numbers = Array.from({ length: 6 }, () => context.fresh());
    const alone = numbers[client.rng.below(numbers.length)];
    const insert = async (number: number): Promise<Reply["outcome"]> => {
      const rest: Statement[] = number === alone ? [["BEGIN"], ["COMMIT"]] : [];
      const reply = await client.statements("execute", [["INSERT INTO once(number) VALUES(?)", number], ...rest]);
      if (reply.outcome === "done") for (const result of reply.results) rowsOf(result, "a write of an undone group");
      return reply.outcome;
    };
    return client.within(this.#pick(client).name, async () => {
      const outcomes = await Promise.all(numbers.map(insert));
      const counts = numbers.map((number): Statement => ["SELECT count(*) FROM once WHERE number = ?", number]);
      // The writer's connection counts.
      const reply = await client.statements("request", [...counts, ["DELETE FROM once WHERE number = 0"]]);
      if (reply.outcome !== "done") return;
      for (const [at, outcome] of outcomes.entries()) {
        const count = numberOf(rowsOf(reply.results[at], "a count of writes")[0]?.[0]);
        const isRight = count === (outcome === "done" ? 1 : 0) || (outcome === "unknown" && count === 1);
        context.check(isRight, "every write happens once", `${numbers[at]} is ${outcome}, and there ${count} times`);
      }
    });
  }

  /** Changes enough pages for a commit in pieces, during which the leader may fail and the database may be copied. */
  #writeLong(client: Client): Promise<void> {
    const context = this.#context;
    const number = context.fresh();
    const statements: Statement[] = [
      ["UPDATE wide SET version = ?, pad = randomblob(?)", number, client.rng.pick([2000, 3000, 9000])],
      ["INSERT INTO once(number) VALUES(?)", number],
    ];
    const check = "SELECT count(DISTINCT version), (SELECT count(*) FROM once WHERE number = ?) FROM wide";
    return client.within(this.#pick(client).name, async () => {
      context.leaderFaults().tempt();
      const written = await client.statements("execute", statements, "transaction");
      const reply = await client.statements("request", [[check, number], ["DELETE FROM once WHERE number = 0"]]);
      if (reply.outcome !== "done") return;
      const [versions, count] = (rowsOf(reply.results[0], "a check of a long write")[0] ?? []).map(numberOf);
      const isDone = written.outcome === "done" && written.results.every(({ error }) => error === undefined);
      const isOnce = count === Number(isDone) || (written.outcome === "unknown" && count === 1);
      context.check(versions === 1, "a long write is atomic", `its rows have ${versions} versions`);
      context.check(isOnce, "every write happens once", `${number} is ${written.outcome}, and there ${count} times`);
    });
  }

  async #transfer(client: Client): Promise<void> {
    const [from, to] = [this.#pick(client).name, this.#pick(client).name];
    if (from === to) return;
    const { rng } = client;
    const amount = rng.within(1, 9);
    const statements: Statement[] = [
      [`ATTACH '${to}' AS other`],
      ["UPDATE other.purse SET coins = coins + ?, pad = zeroblob(?)", amount, rng.pick([0, 100, 30_000])],
      ...(rng.chance(0.2) ? [["INSERT INTO nowhere VALUES(1)"] as const] : []),
      ["UPDATE main.purse SET coins = coins - ?", amount],
    ];
    const reply = await client.within(from, () => client.statements("execute", statements, "transaction"));
    if (reply.outcome === "done" && reply.results.every(({ error }) => error === undefined))
      this.#context.sim.coverage.hit("transfer between attached databases");
  }

  async #sum(client: Client): Promise<boolean> {
    const others = this.#tenants.slice(1).map(({ name }) => name);
    const sum = ["main", ...others].map((name) => `(SELECT coins FROM ${name}.purse)`).join(" + ");
    const statements = [...others.map((name): Statement => [`ATTACH ${name} AS ${name}`]), [`SELECT ${sum}`] as const];
    const reply = await client.within("d0", () => client.query(statements));
    // A node may be so far behind that it has only some of them.
    if (reply.outcome !== "done" || (!reply.isNewest && reply.results.some(({ error }) => error !== undefined)))
      return false;
    const coins = numberOf(rowsOf(reply.results.at(-1), "a sum of purses")[0]?.[0]);
    this.#context.check(
      coins === this.#tenants.length * initialCoins,
      "money neither comes nor goes",
      `purses have ${coins}`,
    );
    return true;
  }

  async #copyOrDrop(client: Client): Promise<void> {
    const { rng, context } = client;
    const copies = this.#copies;
    const old = copies[rng.below(copiesMax)];
    context.leaderFaults().tempt();
    if (old === undefined) {
      const name = `c${context.fresh()}`;
      const from = copies[rng.below(2 * copiesMax)] ?? this.#pick(client);
      if ("isOriginal" in from) from.isOriginal = true;
      if ((await this.#order(client, "POST", `${name}?from=${from.name}`)) !== "done") return;
      copies.push({ name, isBeingDropped: false, isOriginal: false });
      context.sim.coverage.hit("database copied");
      return;
    }
    old.isBeingDropped = true;
    this.doomed.add(old.name);
    if ((await this.#order(client, "DELETE", old.name)) === "unknown") return;
    if (copies.includes(old)) copies.splice(copies.indexOf(old), 1);
    this.#dropped.push(old);
    const reply = await client.within(old.name, () => client.statements("execute", [["DELETE FROM purse"]]));
    context.check(reply.outcome !== "done", "a dropped database is gone", old.name);
    context.sim.coverage.hit("database dropped");
  }

  /** Writes what must never show in the original. Some copies grow so much that their drop takes several sweeps. */
  async #useCopy(client: Client): Promise<void> {
    const copy = this.#copies[client.rng.below(this.#copies.length)];
    if (copy === undefined) return;
    const statements: Statement[] = [
      ["UPDATE reg SET v = v - 1e9"],
      ["UPDATE purse SET coins = 0, pad = randomblob(?)", client.rng.pick([10, 20_000, 20_000, 1_200_000])],
      ["SELECT * FROM pragma_integrity_check"],
      ["INSERT INTO once(number) VALUES(?)", secretOf(copy)],
    ];
    const reply = await client.within(copy.name, () => client.statements("request", statements));
    this.#context.check(!isMissing(reply) || copy.isBeingDropped, "a database stays until its drop", copy.name);
    if (reply.outcome !== "done") return;
    const output = rowsOf(reply.results[2], "an integrity check")[0]?.[0];
    this.#context.check(output === "ok", "databases are sound", `${copy.name}: ${output}`);
  }

  /** Makes all nodes cut and overwrite their logs in the middle of faults. A later backup has nothing of the dropped copies. */
  async #erase(client: Client): Promise<void> {
    const dropped = [...this.#dropped];
    const erased = await client.send({ method: "POST", target: "/erase?timeout=5s", waitMsMax: 20_000 });
    if (erased.type !== "answer" || erased.status !== 200) return;
    this.#context.sim.coverage.hit("erasure complete");
    const backup = await client.send({ method: "GET", target: "/db/backup", waitMsMax: 20_000 });
    if (backup.type !== "answer" || backup.status !== 200) return;
    const text = decoder.decode(backup.body);
    for (const copy of dropped)
      this.#context.check(copy.isOriginal || !text.includes(secretOf(copy)), "a dropped database is erased", copy.name);
  }

  async #backup(client: Client, name: string, more = ""): Promise<boolean> {
    const target = `/db/backup?db=${name}${more}`;
    const reply = await client.send({ method: "GET", target, waitMsMax: 20_000 });
    if (reply.type !== "answer" || reply.status !== 200) return false;
    this.#inspector.checkFile(reply.body, this.#tenants[0]?.workloads.flatMap(({ audits }) => audits) ?? [], target);
    return true;
  }

  /** `needless`: the name exists already, or not at all. */
  async #order(client: Client, method: "POST" | "DELETE", rest: string): Promise<"done" | "needless" | "unknown"> {
    const reply = await client.send({ method, target: `/databases/${rest}` });
    if (reply.type !== "answer") return "unknown";
    if (reply.status < 300) return "done";
    const isNeedless = reply.status === 404 || decoder.decode(reply.body).includes("exists");
    return isNeedless ? "needless" : "unknown";
  }
}
