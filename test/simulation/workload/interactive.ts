/** Workloads whose transactions act on the results of their statements. They test commit by replay. */

import { Ledgers } from "./ledgers.ts";
import { isConflict, type Script, type Steps, writingMode } from "./open-transaction.ts";
import { Sales } from "./sales.ts";
import {
  type Action,
  type Client,
  rowsOf,
  type Statement,
  textOf,
  type Workload,
  type WorkloadContext,
} from "./workload-context.ts";

/** Returns these workloads for one database, if the seed uses them. */
export const interactiveWorkloads = (context: WorkloadContext): readonly Workload[] =>
  context.options.transactions.isInteractive
    ? [new Doctors(), new Sales(context), new Visits(), new Drafts(), new Ledgers()]
    : [];

/** Does nothing once nobody is on call, so that a violation stays visible. */
const goOnCall = (doctor: number): Statement => ["INSERT INTO duty SELECT ? WHERE EXISTS (SELECT 1 FROM duty)", doctor];

/** Write skew: each of two doctors may leave only while the other is on call. */
class Doctors implements Workload {
  readonly audits = ["SELECT count(*) = 0 FROM duty"];
  readonly actions: readonly Action[] = [{ name: "doctor leaves", weight: 6, run: (client) => this.#leave(client) }];

  setup(): readonly string[] {
    return ["CREATE TABLE duty(doctor INTEGER PRIMARY KEY) WITHOUT ROWID", "INSERT INTO duty VALUES(0), (1)"];
  }

  judge(): void {}

  async #leave(client: Client): Promise<void> {
    const { rng, context } = client;
    const doctor = rng.below(2);
    const other = 1 - doctor;
    const otherLeaves: Statement = ["DELETE FROM duty WHERE doctor = ? AND (SELECT count(*) FROM duty) = 2", other];
    function* steps(): Steps {
      if (yield* isOnCall(client, other)) yield ["DELETE FROM duty WHERE doctor = ?", doctor];
    }
    const interfere = () => client.statements("execute", [otherLeaves]);
    const reply = await client.interact({ mode: writingMode(client), steps: steps(), interfere });
    if (isConflict(reply)) context.sim.coverage.hit("write skew prevented");
    const after = await client.statements("request", [["SELECT doctor FROM duty"], goOnCall(0), goOnCall(1)]);
    if (after.outcome === "done")
      context.check(
        rowsOf(after.results[0], "a read of doctors").length > 0,
        "there is no write skew",
        "nobody is on call",
      );
  }
}

/** Finds out from a query, a failed statement or an undone one. The COMMIT has to validate all three. */
function* isOnCall({ rng }: Client, doctor: number): Steps<boolean> {
  switch (rng.pick(["query", "failed", "undone"])) {
    case "query":
      return rowsOf(yield ["SELECT 1 FROM duty WHERE doctor = ?", doctor], "a read of a doctor").length === 1;
    case "failed":
      return (yield goOnCall(doctor)).error?.includes("UNIQUE") === true;
    case "undone": {
      yield ["SAVEPOINT probe"];
      const deleted = yield ["DELETE FROM duty WHERE doctor = ?", doctor];
      yield ["ROLLBACK TO probe"];
      return deleted.rows_affected === 1;
    }
  }
}

const visit: readonly Statement[] = [
  ["INSERT INTO visit DEFAULT VALUES RETURNING time, token"],
  ["UPDATE tally SET visits = visits + 1"],
];

/** Blind writes: transactions insert a row and count it, without reading what others write. */
class Visits implements Workload {
  readonly audits = ["SELECT visits - (SELECT count(*) FROM visit) FROM tally"];
  readonly actions: readonly Action[] = [
    { name: "blind writes", weight: 3, run: (client) => client.interact(this.#script(client)) },
  ];

  setup(): readonly string[] {
    return [
      "CREATE TABLE visit(id INTEGER PRIMARY KEY, time DEFAULT (datetime('now', 'subsec')), token DEFAULT (random()))",
      "CREATE TABLE tally(visits INTEGER NOT NULL)",
      "INSERT INTO tally VALUES(0)",
    ];
  }

  /** During the faults, a load or a paused thread can make any transaction conflict. */
  async afterFaults(client: Client): Promise<void> {
    const { context } = client;
    const run = () => client.interact({ ...this.#script(client), isCalm: true });
    const replies = await Promise.all([run(), run(), run()]);
    context.check(!replies.some(isConflict), "blind writes never conflict", JSON.stringify(replies));
    const isStuck = replies.some((reply) => reply.outcome === "refused" && reply.reason.includes("no reader thread"));
    context.check(!isStuck, "a session can move to a reader thread", JSON.stringify(replies));
    if (replies.every(({ outcome }) => outcome === "done")) context.sim.coverage.hit("blind writes overlap");
  }

  judge(): void {}

  #script(client: Client): Script {
    function* steps(): Steps {
      for (const statement of visit) rowsOf(yield statement, "a blind write");
    }
    return { mode: "PARALLEL", steps: steps(), interfere: () => client.statements("execute", visit, "transaction") };
  }
}

const redefine = (number: number): readonly Statement[] => [
  ["DROP VIEW draft"],
  [`CREATE VIEW draft AS SELECT ${number} AS number`],
];

/** DDL on pooled connections: transactions redefine a view, or hide it behind a temporary one. */
class Drafts implements Workload {
  readonly audits = [];
  readonly actions: readonly Action[] = [{ name: "view redefined", weight: 2, run: (client) => this.#change(client) }];

  setup(): readonly string[] {
    return ["CREATE VIEW draft AS SELECT 0 AS number"];
  }

  judge(): void {}

  #change(client: Client): Promise<unknown> {
    const { rng, context } = client;
    function* steps(): Steps {
      const result = yield ["SELECT number, sql FROM draft, main.sqlite_schema WHERE name = 'draft'"];
      const [number, sql] = rowsOf(result, "a read of a view")[0] ?? [];
      context.check(
        textOf(sql).includes(` ${number} `),
        "a session has its snapshot's schema",
        `${sql} gives ${number}`,
      );
      if (rng.chance(0.3)) rowsOf(yield ["CREATE TEMP VIEW draft AS SELECT -1 AS number"], "a temporary view");
      else for (const statement of redefine(context.fresh())) rowsOf(yield statement, "a change of a view");
    }
    // The competing schema gets the same version number as the one that is refused.
    const interfere = () => client.statements("execute", redefine(context.fresh()), "transaction");
    return client.interact({ mode: writingMode(client), steps: steps(), interfere });
  }
}
