import { type DatabaseError, type Databases, failure, hasCode, type MigratedAll } from "../calls/mod.ts";
import type { Migration } from "./migration.ts";
import { planMigration, startsOver } from "./plan.ts";
import { readState } from "./record.ts";
import type { MigrationTarget } from "./target.ts";

/** The number of databases that are migrated at once. */
const concurrency = 8;

async function forEachConcurrently(names: readonly string[], action: (name: string) => Promise<void>): Promise<void> {
  const queue = [...names].reverse();
  const work = async (): Promise<void> => {
    for (let name = queue.pop(); name !== undefined; name = queue.pop()) await action(name);
  };
  // A worker that rejects empties the queue, and the others finish their databases first.
  const workers = Array.from({ length: concurrency }, () => work().finally(() => queue.splice(0)));
  await Promise.allSettled(workers);
  await Promise.all(workers);
}

/** A migration of many named databases. It visits even those with the right version, which says nothing about which steps they had. */
export class TenantMigration {
  readonly #migration: Migration;
  readonly #databases: Databases;
  readonly #targetOf: (name: string) => MigrationTarget;
  /** The version at which this run has left each database that it completed. */
  readonly #completed = new Map<string, number>();
  readonly #failed = new Map<string, DatabaseError>();
  #migrated = 0;

  constructor(migration: Migration, databases: Databases, targetOf: (name: string) => MigrationTarget) {
    this.#migration = migration;
    this.#databases = databases;
    this.#targetOf = targetOf;
  }

  /** Migrates the template, and then the other databases until a pass over the list finds none to visit. */
  async run(): Promise<MigratedAll> {
    const { template, repair, dryRun } = this.#migration.options;
    if (repair !== undefined) await this.#checkRepair(repair);
    if (template !== undefined) await this.#migrate(template);
    let due = await this.#listDue();
    while (due.size > 0) {
      await this.#pass(due);
      if (dryRun) break;
      due = await this.#listDue();
    }
    return { migrated: this.#migrated, failed: this.#failed };
  }

  /** Returns the versions of the databases to visit, and forgets the failures of those that are gone. */
  async #listDue(): Promise<ReadonlyMap<string, number>> {
    const { prefix, signal } = this.#migration.options;
    const due = new Map<string, number>();
    for await (const { name, userVersion } of this.#databases.list({ prefix })) {
      signal?.throwIfAborted();
      if (this.#completed.get(name) !== userVersion) due.set(name, userVersion);
    }
    for (const name of this.#failed.keys()) if (!due.delete(name)) this.#failed.delete(name);
    return due;
  }

  async #pass(due: ReadonlyMap<string, number>): Promise<void> {
    const { steps, options } = this.#migration;
    // Progress counts the databases that seem to need work, because checking the others takes little time.
    const behind = new Set([...due.keys()].filter((name) => due.get(name) !== steps.length));
    await forEachConcurrently([...due.keys()], async (name) => {
      const neededWork = await this.#visit(name);
      if (behind.delete(name) || neededWork)
        options.onProgress?.({ name, migrated: this.#migrated, failed: this.#failed.size, remaining: behind.size });
    });
  }

  /** Migrates a database or notes its failure. Returns false if it was up to date. */
  async #visit(name: string): Promise<boolean> {
    const { signal, dryRun } = this.#migration.options;
    try {
      return await this.#migrate(name);
    } catch (error) {
      signal?.throwIfAborted();
      // A step that can't run anywhere is the caller's mistake, not a tenant's.
      if (hasCode(error, "ARGS_INVALID") && !dryRun) throw error;
      // This read ends the run if the cluster is unreachable, instead of letting every database time out.
      if ((await this.#databases.get(name)) !== null) this.#failed.set(name, error as DatabaseError);
      return true;
    }
  }

  async #migrate(name: string): Promise<boolean> {
    const { from, to, wasBehind } = await this.#migration.apply(this.#targetOf(name));
    this.#completed.set(name, this.#migration.options.dryRun ? from : to);
    if (wasBehind) this.#migrated++;
    return wasBehind;
  }

  /** A tenant that was behind when the steps were squashed must not be recorded as having had them all. */
  async #checkRepair(repair: number): Promise<void> {
    const { steps, options } = this.#migration;
    const names = [...(await this.#listDue()).keys()].concat(options.template ?? []);
    /** A database for each number of steps that the repair would replace. */
    const examples = new Map<number, string>();
    await forEachConcurrently(names, async (name) => {
      const state = await readState(this.#targetOf(name));
      const { version, record } = state;
      const isRecorded = steps.slice(0, repair).every((step) => record.some(({ hash }) => step.matches(hash)));
      if (isRecorded || startsOver(state)) return;
      const usual = planMigration(state, steps, { ...options, repair: undefined });
      if (record.length > 0 && usual.type === "run" && usual.pending.some(({ number }) => number <= repair))
        throw failure(
          "VERSION_UNKNOWN",
          `${name} lacks steps that the repair would record: migrate it without a repair first`,
        );
      const kept = planMigration(state, steps, options).applied.size - repair;
      examples.set(Math.max(version, record.length) - kept, `${name} at version ${version}`);
    });
    if (examples.size < 2) return;
    const found = [...examples.values()].sort().join(", ");
    throw failure(
      "VERSION_UNKNOWN",
      `the databases to repair have had different steps (${found}): apply the old steps first, or repair each one`,
    );
  }
}
