import { assert } from "../../base/mod.ts";
import type { DatabaseOrder } from "../../sql/request/mod.ts";
import type { RunResult, TransactionScope } from "../../sql/results/mod.ts";
import { carryOut, type NamedConnection, type ShownDatabase } from "../databases/mod.ts";

/** The database of the last requests. Requests of a group that follow each other share its transaction. */
interface Entered {
  readonly name: string;
  readonly shown: ShownDatabase;
  /** Makes the first database's counters forget the rows of pages. */
  readonly restoreCounters: () => void;
}

/** Writes to named databases, one after the other, within the open transaction of the first one. */
export class NamedWriter {
  readonly #named: NamedConnection;
  #entered: Entered | null = null;

  constructor(named: NamedConnection) {
    this.#named = named;
  }

  /** Name of the database that needs a `commit` before anything else runs. */
  get current(): string | undefined {
    return this.#entered?.name;
  }

  get runner(): ShownDatabase["runner"] | undefined {
    return this.#entered?.shown.runner;
  }

  /** Makes a database ready for a request. Returns null if there is none. */
  enter(name: string, isConfined: boolean, scope: TransactionScope, foreignKeys: true | null): ShownDatabase | null {
    if (this.#entered === null) {
      const restoreCounters = this.#keepCounters();
      const shown = this.#named.show(name);
      if (shown === null) return null;
      this.#entered = { name, shown, restoreCounters };
      shown.connection.setForeignKeys(foreignKeys);
      if (scope === "group") assert(shown.connection.run("BEGIN").ok, "BEGIN works");
    }
    assert(this.#entered.name === name, "the database before was committed");
    this.#named.begin(isConfined);
    return this.#entered.shown;
  }

  /** Makes rows of the current database's changed pages. Returns false if it has no room for them. */
  commit(): boolean {
    if (this.#entered === null) return true;
    const { shown, restoreCounters } = this.#entered;
    if (shown.connection.inTransaction && !shown.connection.run("COMMIT").ok) return false;
    this.#named.leave();
    restoreCounters();
    this.#entered = null;
    return true;
  }

  carryOut(order: DatabaseOrder): RunResult {
    const restoreCounters = this.#keepCounters();
    const result = carryOut(this.#named.rows, order);
    restoreCounters();
    return result;
  }

  /** Forgets what SQLite has in memory. Must come before a rollback of the first database. */
  close(): void {
    this.#named.close();
    this.#entered?.restoreCounters();
    this.#entered = null;
  }

  #keepCounters(): () => void {
    const { connection } = this.#named.rows;
    const counters = connection.counters();
    const { totalChanges } = connection;
    return () => {
      connection.restoreCounters(counters);
      connection.totalChanges = totalChanges;
    };
  }
}
