/** Overlapping transactions must store and return the same data as some serial execution in plain SQLite. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Database, Transaction, TransactionMode } from "../../../src/core/client/mod.ts";
import { Rng } from "../../support/rng.ts";
import { interpret, Ledger, type Run, SerialOracle } from "../../support/serial-oracle.ts";
import { open } from "../../support/this-runtime.ts";
import { firstSeed, isFullTier } from "../../support/tier.ts";
import { noneInCi } from "../../support/variants.ts";

const seeds = isFullTier ? 80 : 4;
const rounds = 5;

/** Begins a transaction that the test drives. `end` returns whether it has committed in its first run. */
async function begin(db: Database, mode: TransactionMode = "parallel") {
  const [began, ended] = [Promise.withResolvers<Transaction>(), Promise.withResolvers<boolean>()];
  const undone = new Error("rolled back");
  let runs = 0;
  const outcome = db
    .transaction(async (tx) => {
      began.resolve(tx);
      if (runs++ > 0 || !(await ended.promise)) throw undone;
    }, mode)
    .then(
      () => true,
      (error) => (error === undone || error.code === "SQLITE_BUSY" ? false : Promise.reject(error)),
    );
  const end = (commits = true): Promise<boolean> => {
    ended.resolve(commits);
    return outcome;
  };
  return { tx: await began.promise, end };
}

type Queries = { query(sql: string): Promise<readonly object[]> };

const rowsOf = async (db: Queries, sql: string): Promise<unknown[][]> => (await db.query(sql)).map(Object.values);

/** Runs the transactions, interleaved statement by statement. Returns the committed ones. Single statements may go to `plain`. */
async function overlap(
  db: Database,
  plain: Queries,
  rng: Rng,
  drawn: readonly (readonly [TransactionMode, readonly string[]])[],
) {
  const committed: Run[] = [];
  let now = 0;
  async function* perform(mode: TransactionMode, statements: readonly string[]) {
    const calledAt = now++;
    const isPlain = mode === "immediate" && statements.length === 1;
    const { tx, end } = isPlain ? { tx: plain, end: async () => true } : await begin(db, mode);
    const steps = interpret(statements);
    let step = steps.next();
    while (!step.done) {
      // Sometimes the statement is too long for the main thread.
      const sql = rng.chance(0.05) ? `${step.value} /*${" ".repeat(2_000)}*/` : step.value;
      step = steps.next(await rowsOf(tx, sql).catch((error: Error) => error));
      if (mode !== "immediate") yield;
    }
    if (await end()) committed.push({ statements, told: step.value, calledAt, returnedAt: now++ });
  }
  const running = drawn.map(([mode, statements]) => perform(mode, statements));
  while (running.length > 0) {
    const at = rng.below(running.length);
    if ((await running[at]?.next())?.done) running.splice(at, 1);
  }
  return committed;
}

const directory = mkdtempSync(join(tmpdir(), "quolite-parallel-"));
const [inMemory, onDisk] = await Promise.all([open({ memory: true }), open({ dir: directory })]);
for (const name of ["named", "outside"]) await inMemory.databases.create(name);
/** Reaches the tables of `named` from another database. */
const attaching: Queries = {
  query: async (sql) => (await inMemory.database("outside").batch(["ATTACH 'named' AS s", sql]))[1]?.rows ?? [],
};
// From here on, the node on disk captures row changes.
const changes = onDisk.changes()[Symbol.asyncIterator]();
await changes.next();
afterAll(async () => {
  await changes.return?.();
  await Promise.all([inMemory.close(), onDisk.close()]);
  rmSync(directory, { recursive: true });
});

describe.each([
  ...noneInCi([["the default database", inMemory, inMemory]] as const),
  ["a named database", inMemory.database("named"), attaching],
  ["with threads and change capture", onDisk, onDisk],
] as const)("parallel transactions (%s)", (place, db, marker) => {
  let tables = 0;
  async function play(seed: number, kind: "random" | "independent" | "overtaking"): Promise<number> {
    const rng = new Rng(seed, place);
    const ledger = new Ledger(rng, `${++tables}`, kind === "overtaking" || undefined);
    const oracle = new SerialOracle(ledger);
    await db.batch(ledger.schema);
    let commits = 0;
    for (let round = 0; round < rounds; round++) {
      const drawn = Array.from(
        { length: kind === "overtaking" ? 6 : 4 },
        (_, at): [TransactionMode, readonly string[]] => {
          if (kind === "independent") return ["parallel", ledger.drawIndependent()];
          if (kind === "overtaking")
            return at < 4 ? ["parallel", ledger.drawInsert()] : ["immediate", ledger.drawMark()];
          return [rng.pick(["parallel", "parallel", "parallel", "concurrent", "immediate"]), ledger.draw()];
        },
      );
      const runs = await overlap(db, kind === "overtaking" ? marker : db, rng, drawn);
      const stored = await Promise.all(ledger.dump.map((sql) => rowsOf(db, sql)));
      if (!oracle.explains(runs, stored)) expect.fail(`seed ${seed}: ${JSON.stringify({ runs, stored }, null, 1)}`);
      commits += runs.length / drawn.length;
    }
    oracle.close();
    await db.batch(ledger.removal);
    return commits / rounds;
  }

  test("an INSERT that skips rows keeps its consecutive IDs in a late replay, and conflicts if it skips fewer there", async () => {
    await db.exec("CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE); INSERT INTO tag(name) VALUES('old')");
    const insert = (name: string): string =>
      `INSERT OR IGNORE INTO tag(name) VALUES('${name}1'), ('old'), ('${name}2')`;
    const [first, second] = [await begin(db), await begin(db)];
    await first.tx.execute(insert("a"));
    await second.tx.execute(insert("b"));
    await db.execute(insert("c"));
    expect(await first.end()).toBe(true);
    await db.execute("DELETE FROM tag WHERE name = 'old'");
    expect(await second.end()).toBe(false);
    expect((await rowsOf(db, "SELECT * FROM tag ORDER BY id")).join(" ")).toBe("2,a1 3,a2 6,c1 7,c2");
    await db.exec("DROP TABLE tag");
  });

  test("randomly generated overlapping transactions are serializable, and most of them commit", {
    timeout: seeds * 20_000,
  }, async () => {
    let share = 0;
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) share += (await play(seed, "random")) / seeds;
    expect(share).toBeGreaterThan(0.5);
  });

  test("parallel inserts are serializable with concurrent writes that read the newest row", {
    timeout: seeds * 20_000,
  }, async () => {
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++)
      expect(await play(seed, "overtaking")).toBeGreaterThan(0.5);
  });

  test("optimistic (parallel) transactions never conflict on transfers, increments, audit trails or independent inserts", async () => {
    for (const seed of [firstSeed, firstSeed + 1, firstSeed + 2, firstSeed + 3])
      expect(await play(seed, "independent")).toBe(1);
  });

  const table = (rest = "") =>
    db.exec(`DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS c; CREATE TABLE c(v); INSERT INTO c VALUES(0);
      CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v); INSERT INTO t(v) VALUES(100); ${rest}`);
  const insert = "INSERT INTO t(v) VALUES(1)";
  const pay = "INSERT INTO t(v) VALUES((SELECT v FROM t ORDER BY id DESC LIMIT 1) - 30)";
  const point = "UPDATE c SET v = last_insert_rowid()";
  const copy = ["UPDATE c SET v = v + 1", "INSERT INTO t(v) VALUES((SELECT v FROM c))"];

  test.each([
    ["both derive their value from the newest row", [pay], [pay]],
    ["the committed one derives its value from the newest row", [insert], [pay]],
    ["the committed one stores a sum of the table", [insert], [insert, "UPDATE c SET v = (SELECT sum(v) FROM t)"]],
    [
      "the committed one moves a row to the reserved ID",
      ["REPLACE INTO t(v) VALUES(1)"],
      [insert, "UPDATE t SET id = 2 WHERE id = 1"],
    ],
    ["the committed one numbers the rows", [insert], [insert, "SELECT row_number() OVER (), v FROM t"]],
    ["the committed one reads sqlite_sequence", [insert], ["SELECT seq FROM sqlite_sequence", insert]],
    ["its own transaction reads the largest ID", [insert, "UPDATE c SET v = (SELECT max(id) FROM t)"], [insert]],
    ["both store last_insert_rowid() in a shared row", [insert, point], [insert, point]],
    ["both copy a counter", copy, copy],
    [
      "the committed one counts the earlier rows",
      [insert],
      [insert, "INSERT INTO c SELECT count(*) FROM t WHERE id < 3"],
    ],
    [
      "the committed one updates the earlier rows",
      [insert],
      [insert, "UPDATE t SET v = 0 WHERE id < last_insert_rowid()"],
    ],
    [
      "the committed one deletes a range of IDs",
      [insert],
      [insert, "DELETE FROM t WHERE id BETWEEN 1 AND last_insert_rowid() - 1"],
    ],
  ])("a parallel insert conflicts with a committed insert of a newer row ID if %s", async (_, own, other) => {
    await table();
    const { tx, end } = await begin(db);
    for (const sql of own) await tx.query(sql);
    await db.batch(other);
    expect(await end()).toBe(false);
  });

  const [draft, final] = ["INSERT INTO t(v) VALUES(10)", "INSERT INTO t(v) VALUES(20)"];
  const onInsert = (change: string): string => `CREATE TRIGGER kept AFTER INSERT ON t BEGIN ${change}; END`;
  const virtual = (module: string, change: string): string =>
    `CREATE VIRTUAL TABLE x USING ${module}; ${onInsert(change)}`;

  /** Commits `other` between the statements of a parallel transaction and its COMMIT, and returns whether that succeeds. */
  async function overtaken(schema: string, own: readonly string[], other: readonly string[]): Promise<boolean> {
    await db.exec("DROP VIEW IF EXISTS w; DROP TABLE IF EXISTS x");
    await table(schema);
    const { tx, end } = await begin(db);
    for (const sql of own) await tx.query(sql);
    for (const sql of other) await db.query(sql);
    return end();
  }

  describe.each(["", "; INSERT INTO t(v) VALUES(5)"])("a trigger that stores the newest value%s", (first) => {
    const replace = "REPLACE INTO x(rowid, v) VALUES(7, new.v)";
    const update = "INSERT INTO x(rowid, v) SELECT 7, 0 WHERE NOT EXISTS (SELECT 1 FROM x); UPDATE x SET v = new.v";
    test.each([
      onInsert("UPDATE c SET v = new.v * 3"),
      onInsert("REPLACE INTO c(rowid, v) VALUES(7, 'is ' || new.v)"),
      virtual("fts5(v)", replace),
      virtual("fts5(v)", update),
      virtual("fts5(v, columnsize=0)", replace),
      virtual("fts5(v, content='', contentless_delete=1)", replace),
      virtual("rtree(id, v, high)", "REPLACE INTO x VALUES(7, new.v, new.v)"),
      virtual("rtree_i32(id, v, high, +more)", "DELETE FROM x; INSERT INTO x VALUES(7, 0, 0, new.v)"),
      virtual("rtree(id, v, high)", "UPDATE c SET v = v + 1; INSERT INTO x SELECT new.id, v, v FROM c"),
    ])(
      "parallel inserts that commit out of order conflict if a trigger stores the newest value: %s",
      async (schema) => {
        expect(await overtaken(schema + first, [draft], [final])).toBe(false);
      },
    );
  });

  const mark = (query: string): string => `UPDATE c SET v = (${query})`;
  const sequence = "SELECT seq FROM sqlite_sequence WHERE name = 't'";
  const indexed = virtual("fts5(v, content=t)", "INSERT INTO x(rowid, v) VALUES(new.id, new.v)");

  test.each([
    ["sqlite_sequence", "", mark(sequence)],
    ["a view of sqlite_sequence", `CREATE VIEW w AS ${sequence}`, "UPDATE c SET v = seq FROM w"],
    ["a trigger", `CREATE TRIGGER marked AFTER DELETE ON c BEGIN INSERT INTO c ${sequence}; END`, "DELETE FROM c"],
    ["a statement over 128 KiB", "", `${mark("SELECT max(id) FROM t")} WHERE v <> '${"x".repeat(140_000)}'`],
    ["FTS5", indexed, mark("SELECT rowid FROM x('20') ORDER BY rowid DESC")],
    ["R-Tree", virtual("rtree(id, a, b)", "INSERT INTO x VALUES(new.id, 0, 0)"), mark("SELECT max(id) FROM x")],
  ])(
    "a parallel insert with an older row ID conflicts once a write has read the newest ID through %s",
    async (_, schema, other) => {
      expect(await overtaken(schema, [draft], [final, other])).toBe(false);
    },
  );

  const shops = "CREATE TABLE x(id INTEGER PRIMARY KEY, orders, at); INSERT INTO x VALUES(1, 1, NULL)";
  const touch = (at: string): string => `UPDATE x SET orders = orders + 1, at = ${at} WHERE id = 1`;
  const audit = (columns: string): string =>
    `CREATE TABLE x(${columns}); INSERT INTO x(rowid) VALUES(1); ${onInsert("INSERT INTO x(t, v) VALUES(new.id, new.v)")}`;

  test.each([
    ["last_insert_rowid()", shops, [touch("'invoice ' || last_insert_rowid()")], [touch("'invoice 99'")]],
    [
      "a string that only begins with a timestamp",
      `${shops}; ${onInsert(touch("'2026-01-01 10:00 order ' || new.id"))}`,
      [],
      [],
    ],
  ])(
    "a parallel insert with an older row ID conflicts instead of overwriting a newer value derived from %s",
    async (_, schema, own, other) => {
      expect(await overtaken(schema, [draft, ...own], [final, ...other])).toBe(false);
    },
  );

  test("a parallel insert conflicts if its trigger would overwrite a newer timestamp with an older one", async () => {
    const at = (second: number) => `INSERT INTO t(v) VALUES('2026-01-01 10:00:0${second}')`;
    expect(await overtaken(`${shops}; ${onInsert(touch("new.v"))}`, [at(1)], [at(2)])).toBe(false);
  });

  const seconds = Math.floor(Date.now() / 1000);

  test.each<[string, string, (n: number) => string]>([
    ["an audit trigger", audit("id INTEGER PRIMARY KEY, t, v, at DEFAULT CURRENT_TIMESTAMP"), () => ""],
    ["an audit trigger and AUTOINCREMENT", audit("t, v, id INTEGER PRIMARY KEY AUTOINCREMENT"), () => ""],
    ["an audit trigger and implicit IDs", audit("t, v"), () => draft],
    ["an audit trigger for FTS5", virtual("fts5(v)", "INSERT INTO x VALUES(new.v)"), () => ""],
    ["a timestamp in a shared row", shops, (n) => touch(`'2026-01-01 10:00:0${n}'`)],
    ["a label in a shared row", shops, (n) => touch(`'clerk ${n}'`)],
    ["a number in a shared row", shops, (n) => touch(`${1000 + n}`)],
    ["an upsert", shops, (n) => `INSERT INTO x VALUES(1, 1, 'clerk ${n}') ON CONFLICT DO UPDATE SET at = excluded.at`],
    ["the same flag from a trigger", `${shops}; ${onInsert(touch("'open'"))}`, () => ""],
    ["a timestamp from a trigger", `${shops}; ${onInsert(touch("datetime('now', new.v || ' seconds')"))}`, () => ""],
    ["a Unix time from a trigger", `${shops}; ${onInsert(touch("unixepoch() + new.v"))}`, () => ""],
    [
      "the Unix time of the new row",
      shops,
      (n) => `INSERT INTO t(v) VALUES(${seconds + n}); ${touch(`${seconds + n}`)}`,
    ],
    ["a sorted JSON array", indexed, () => "INSERT INTO c(rowid) SELECT 9 FROM json_each('[]') ORDER BY value"],
    [
      "an update of another FTS5 row",
      "CREATE VIRTUAL TABLE x USING fts5(v); INSERT INTO x VALUES(1), (2)",
      (n) => `UPDATE x SET v = 'new' WHERE rowid = ${n} AND length(v) > 0`,
    ],
    [
      "enough R-Tree entries to split a node",
      virtual("rtree(id, a, b, +c)", "INSERT INTO x VALUES(new.id, new.id, new.id, new.v)"),
      () => `INSERT INTO t(v) VALUES${Array(200).fill("(1)")}`,
    ],
    ["a REPLACE of new R-Tree entries", virtual("rtree(id, a, b)", "REPLACE INTO x VALUES(new.id, 0, 0)"), () => ""],
  ])(
    "concurrent optimistic (parallel) transactions that insert rows with %s can commit out of row ID order",
    async (_, schema, more) => {
      const statements = (n: number): string[] =>
        `INSERT INTO t(v) VALUES(${10 * n}); ${more(n)}`.split("; ").filter(Boolean);
      expect(await overtaken(schema, statements(1), statements(2))).toBe(true);
    },
  );

  test.each([
    ["after its INSERT", [draft, touch("10")], [final, touch("20")]],
    ["before its INSERT", [touch("10"), draft], [touch("20"), final]],
  ])(
    "an optimistic (parallel) transaction that is overtaken by another conflicts if it copies its new row's value to a shared row %s",
    async (_, own, other) => {
      expect(await overtaken(shops, own, other)).toBe(false);
    },
  );

  test("parallel inserts that a trigger indexes in FTS5 commit in any order", async () => {
    await table(`CREATE VIRTUAL TABLE f USING fts5(v);
      CREATE TRIGGER indexed AFTER INSERT ON t BEGIN INSERT INTO f(rowid, v) VALUES(new.id, new.v); END`);
    const all = [await begin(db), await begin(db)];
    for (const { tx } of all) await tx.exec(`${insert}; ${insert}`);
    for (const { end } of all.toReversed()) expect(await end()).toBe(true);
    expect(await rowsOf(db, "SELECT rowid FROM f('1')")).toEqual([[2], [3], [4], [5]]);
    await db.exec("DROP TABLE f");
  });

  test.each(["parallel", "concurrent"] as const)(
    "a %s transaction keeps the rows that a trigger inserted before an OR FAIL error",
    async (mode) => {
      await table(`CREATE UNIQUE INDEX one ON t(v);
      CREATE TRIGGER twice BEFORE INSERT ON c BEGIN INSERT OR FAIL INTO t(v) VALUES(1), (1); END`);
      await db.transaction((tx) => expect(tx.execute("INSERT INTO c VALUES(1)")).rejects.toThrow("UNIQUE"), mode);
      expect(await rowsOf(db, "SELECT v FROM t ORDER BY v")).toEqual([[1], [100]]);
    },
  );

  test("in an optimistic (parallel) transaction, a BEFORE INSERT trigger sees -1 or the explicit row ID, and assigned IDs stay reserved", async () => {
    await table("CREATE TRIGGER seen INSERT ON t BEGIN INSERT INTO c(rowid, v) VALUES(new.v, new.id); END");
    const { tx, end } = await begin(db);
    await tx.execute("INSERT INTO t(v) VALUES(2)");
    await db.execute("INSERT INTO t VALUES(NULL, 3)");
    expect(await end()).toBe(true);
    await db.transaction((tx) => tx.exec("INSERT INTO t(v) VALUES(4), (5); INSERT INTO t VALUES(9, 6)"), "parallel");
    expect(await rowsOf(db, "SELECT v FROM c WHERE rowid > 1")).toEqual([[-1], [-1], [-1], [-1], [9]]);
    expect(await rowsOf(db, "SELECT id FROM t")).toEqual([[1], [2], [3], [4], [5], [9]]);
  });

  test.each([
    "INSERT INTO t(id) VALUES(1e15)",
    "INSERT INTO t(id) VALUES(1e15), (NULL)",
    "INSERT INTO t(id) SELECT 1e15",
    "UPDATE t SET id = 1e15",
    "UPDATE sqlite_sequence SET seq = 1000000 WHERE name = 't'",
  ])("rolling back %s doesn't raise the next row ID", async (sql) => {
    for (const mode of ["parallel", "immediate"] as const) {
      await table();
      const holder = await begin(db);
      await holder.tx.execute(insert);
      const { tx, end } = await begin(db, mode);
      await tx.exec(`${sql}; ${insert}`);
      await end(false);
      expect((await db.execute(insert)).lastInsertId).toBeLessThan(10);
      await holder.end(false);
    }
  });
});

describe("a parallel insert and a write from another database", () => {
  const [db, reports] = [inMemory.database("events"), inMemory.database("reports")];
  const attach = "ATTACH 'events' AS s";
  beforeAll(() => Promise.all(["events", "reports"].map((name) => inMemory.databases.create(name))));

  test.each([
    ["takes the largest ID through ATTACH", false, [attach, "UPDATE mark SET v = (SELECT max(id) FROM s.t)"]],
    ["reads an attached sequence", false, [attach, "UPDATE mark SET v = seq FROM s.sqlite_sequence"]],
    ["updates an attached row by its key", true, [attach, "UPDATE s.t SET v = 2 WHERE id = 1"]],
    ["only inserts into an attached table", true, [attach, "INSERT INTO s.other VALUES(1)"]],
    ["is too long to be analyzed", true, [`UPDATE mark SET v = '${"x".repeat(140_000)}'`]],
  ])(
    "after another database's write that %s, an open transaction's insert with an older row ID commits: %s",
    async (_, commits, other) => {
      await reports.exec("CREATE TABLE IF NOT EXISTS mark AS SELECT 0 AS v");
      await db.exec(`CREATE TABLE IF NOT EXISTS other(v); DROP TABLE IF EXISTS t;
      CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v); INSERT INTO t DEFAULT VALUES`);
      const { tx, end } = await begin(db);
      for (const writer of [tx, db]) await writer.execute("INSERT INTO t(v) VALUES(1)");
      await reports.batch(other);
      expect(await end()).toBe(commits);
    },
  );
});
