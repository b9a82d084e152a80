import type { Database } from "../../../src/core/client/mod.ts";
import type { Payments } from "./payments.ts";
import type { Client, Workload, WorkloadContext } from "./workload-context.ts";

const prefix = "m-";
const template = "m-template";
const tenantsMax = 12;
/** Approximate number of migrations while the faults last. */
const rounds = 4;

/** Nothing but the runner's guard keeps a step from being applied twice. */
const stepOf = (number: number): string =>
  `CREATE TABLE IF NOT EXISTS applied(step); INSERT INTO applied VALUES(${number})`;

/** Returns null if the client's call has failed, as it may during faults. */
const unlessFailed = <T>(call: Promise<T>): Promise<T | null> =>
  call.catch((error) => (typeof error.code === "string" ? null : Promise.reject(error)));

/** Two runners migrate all tenants at once through the real `quolite/client`, while further tenants sign up. */
export class Migrations implements Workload {
  readonly #context: WorkloadContext;
  readonly #payments: Payments;
  readonly #steps: string[] = [];
  /** The databases whose creation was acknowledged. */
  readonly #tenants: string[] = [];
  readonly audits = [];
  readonly actions = [];
  readonly loops = [(client: Client): Promise<void> => this.#round(client)];

  /** `payments` provides the connections through its faulty proxy. */
  constructor(context: WorkloadContext, payments: Payments) {
    this.#context = context;
    this.#payments = payments;
  }

  setup(): readonly string[] {
    return [];
  }

  async beforeFaults(client: Client): Promise<boolean> {
    for (const name of [template, `${prefix}a`, `${prefix}b`, `${prefix}c`]) {
      if (!(await client.createDatabase(name, {}))) return false;
      if (!this.#tenants.includes(name)) this.#tenants.push(name);
    }
    return true;
  }

  /** Resumes the last migration, which must now reach every tenant. */
  async afterFaults(client: Client): Promise<void> {
    for (;;) {
      const db = await this.#payments.connectionOf(client);
      if (db !== null && (await this.#run(db)) && (await this.#checkSteps(db))) return;
      await this.#context.sim.sleep(100);
    }
  }

  judge(): void {}

  async #round(client: Client): Promise<void> {
    const { sim, options } = this.#context;
    await sim.sleep((client.rng.random() * options.durationMs) / rounds);
    const db = await this.#payments.connectionOf(client);
    if (db === null) return;
    this.#steps.push(stepOf(this.#steps.length + 1));
    this.#context.leaderFaults().tempt();
    await Promise.all([this.#run(db), this.#run(db), this.#signUp(client)]);
    await this.#checkSteps(db);
  }

  async #signUp(client: Client): Promise<void> {
    for (let left = 3; left > 0 && this.#tenants.length < tenantsMax; left--) {
      await this.#context.sim.sleep(client.rng.random() * client.rng.pick([5, 50, 500]));
      const name = `${prefix}${this.#context.fresh()}`;
      const from = client.rng.pick(["", `?from=${template}`, `?from=${prefix}c`]);
      const reply = await client.send({ method: "POST", target: `/databases/${name}${from}` });
      if (reply.type === "answer" && reply.status === 201) this.#tenants.push(name);
    }
  }

  /** Returns whether every tenant was migrated. A run owes this to all that existed when it last reported progress. */
  async #run(db: Database): Promise<boolean> {
    const { length: before } = this.#tenants;
    let owed = before;
    const onProgress = (): void => {
      owed = this.#tenants.length;
    };
    const result = await unlessFailed(db.databases.migrate(this.#steps, { template, prefix, onProgress }));
    if (result === null) return false;
    if (owed > before) this.#context.sim.coverage.hit("sign-up during a migration");
    for (const name of this.#tenants.slice(0, owed).filter((one) => !result.failed.has(one))) {
      const info = await unlessFailed(db.databases.get(name));
      const isMigrated = info === null || info.userVersion === this.#steps.length;
      this.#context.check(isMigrated, "a migration reaches or reports every tenant", JSON.stringify(info));
    }
    return result.failed.size === 0;
  }

  /** Returns false if a tenant couldn't be read. */
  async #checkSteps(db: Database): Promise<boolean> {
    if (this.#steps.length === 0) return true;
    const sql = "SELECT user_version, (SELECT group_concat(step) FROM applied) AS applied FROM pragma_user_version";
    let hasReadAll = true;
    for (const name of [...this.#tenants]) {
      const [row] = (await unlessFailed(db.database(name).query(sql))) ?? [];
      hasReadAll &&= row !== undefined;
      if (row === undefined) continue;
      const expected = Array.from({ length: Number(row.user_version) }, (_, at) => at + 1).join();
      this.#context.check(row.applied === expected, "each step is applied once", `${name}: ${JSON.stringify(row)}`);
    }
    return hasReadAll;
  }
}
