import { describe, expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const steps = [
  "CREATE TABLE credit(cents); INSERT INTO credit VALUES(100)",
  "ALTER TABLE credit ADD COLUMN note; UPDATE credit SET cents = cents + 1",
];
const family = `CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(parent REFERENCES parent ON DELETE CASCADE);
  INSERT INTO parent VALUES(1); INSERT INTO child VALUES(1)`;
const rebuild = [
  "CREATE TABLE new_parent(id INTEGER PRIMARY KEY)",
  "INSERT INTO new_parent SELECT id FROM parent",
  "DROP TABLE parent",
  "ALTER TABLE new_parent RENAME TO parent",
];
const slow =
  "CREATE TABLE n AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 500000) SELECT max(i) FROM n";

async function versions(db: Database): Promise<Record<string, number>> {
  const found: Record<string, number> = {};
  for await (const { name, userVersion } of db.databases.list()) found[name] = userVersion;
  return found;
}

describe.each(["embedded", "remote"] as const)("a migration (%s client)", (way) => {
  async function opened(...names: string[]): Promise<Database> {
    const node = await open({ memory: true });
    // No request leaves the process.
    const db = way === "embedded" ? node : await open({ url: "http://localhost:4001", fetch: node.fetch });
    onTestFinished(async () => {
      await db.close();
      await node.close();
    });
    for (const name of names) await db.databases.create(name);
    return db;
  }

  test("applies each step once, even with several runners, and refuses a version ahead of the steps", async () => {
    const db = await opened();
    expect(await db.migrate(steps.slice(0, 1))).toEqual({ from: 0, to: 1 });
    await Promise.all([db.migrate(steps), db.migrate(steps), db.migrate(steps)]);
    expect(await db.migrate(steps)).toEqual({ from: 2, to: 2 });
    expect(await db.query("SELECT * FROM credit")).toEqual([{ cents: 101, note: null }]);
    await expect(db.migrate(steps.slice(0, 1))).rejects.toMatchObject({ code: "VERSION_UNKNOWN" });
  });

  test("rolls back a failing step, reports its tenant, migrates the others and resumes", async () => {
    const db = await opened("template", "c-1", "c-2", "other");
    const options = { template: "template", prefix: "c-" };
    await db.databases.migrate(steps.slice(0, 1), options);
    const odd = db.database("c-1");
    await odd.exec("CREATE TRIGGER no BEFORE UPDATE ON credit BEGIN SELECT RAISE(FAIL, 'frozen'); END");
    const seen: number[] = [];
    const first = await db.databases.migrate(steps, { ...options, onProgress: (now) => seen.push(now.remaining) });
    expect([first.migrated, seen]).toEqual([2, [1, 0]]);
    expect([...first.failed]).toMatchObject([["c-1", { step: 2, code: "SQLITE_CONSTRAINT", message: "frozen" }]]);
    expect(await versions(db)).toEqual({ "c-1": 1, "c-2": 2, other: 0, template: 2 });
    await odd.exec("DROP TRIGGER no");
    expect(await db.databases.migrate(steps, options)).toEqual({ migrated: 1, failed: new Map() });
    await expect(db.databases.migrate([...steps, "nonsense"], options)).rejects.toMatchObject({ step: 3 });
    expect(await (await db.fetch("/databases/c-2")).json()).toMatchObject({ user_version: 2 });
  });

  test("checks tenants whose count matches, and warns once for all of them", async () => {
    const db = await opened("a", "b", "branch");
    const named = (...names: string[]) => names.map((name) => ({ name, sql: `CREATE TABLE ${name}(x)` }));
    await db.database("branch").migrate(named("first", "other"));
    const { migrated, failed } = await db.databases.migrate(named("first", "second"));
    expect([migrated, ...failed.keys()]).toEqual([2, "branch"]);
    const warnings: string[] = [];
    const renamed = [{ name: "1", sql: "CREATE TABLE first(x)" }, ...named("second")];
    await db.databases.migrate(renamed, { onWarning: (text) => warnings.push(text) });
    expect(warnings).toEqual(["first was renamed to 1 after it was applied, and doesn't run again"]);
  });

  test("refuses an edited step, and runs no later one until a repair accepts the edit", async () => {
    const db = await opened();
    await db.migrate(["CREATE TABLE credit(cents)"]);
    await expect(db.migrate(steps)).rejects.toMatchObject({
      code: "VERSION_UNKNOWN",
      message: expect.stringMatching(/step 1 was edited .* -repair 1 /),
    });
    await db.execute("INSERT INTO credit VALUES(100)");
    await db.migrate(steps, { repair: 1 });
    expect(await db.migrate(steps)).toEqual({ from: 2, to: 2 });
    expect(await db.query("SELECT cents FROM credit")).toEqual([{ cents: 101 }]);
  });

  test("refuses to repair all tenants while one lacks some of the squashed steps", async () => {
    const db = await opened("current", "behind", "empty");
    await db.database("current").migrate(steps);
    await db.database("behind").migrate(steps.slice(0, 1));
    const squash = () => db.databases.migrate([steps.join(";")], { repair: 1, onWarning: () => {} });
    await expect(squash()).rejects.toThrow("behind at version 1, current at version 2");
    await expect(db.databases.migrate(steps, { repair: 2 })).rejects.toThrow("behind lacks steps");
    await db.database("behind").migrate(steps);
    expect(await squash()).toEqual({ migrated: 3, failed: new Map() });
    for (const name of ["current", "behind", "empty"])
      expect(await db.database(name).query("SELECT cents FROM credit")).toEqual([{ cents: 101 }]);
  });

  test("accepts a database that is up to date, but too full for a record", async () => {
    const db = await opened("full");
    await db.database("full").exec("CREATE TABLE t AS SELECT zeroblob(100000); PRAGMA user_version = 2");
    await db.databases.setLimits("full", { bytesMax: 65_536 });
    const warnings: string[] = [];
    const result = await db.database("full").migrate(steps, { baseline: 2, onWarning: (text) => warnings.push(text) });
    expect([result, warnings]).toEqual([{ from: 0, to: 2 }, [expect.stringContaining("recording them has failed")]]);
  });

  test("applies steps once to a database that is too full for a record, and records them when there is room", async () => {
    const db = await opened("full");
    const full = db.database("full");
    await full.exec(`${steps[0]}; CREATE TABLE t AS SELECT zeroblob(100000); PRAGMA user_version = 1`);
    await db.databases.setLimits("full", { bytesMax: 65_536 });
    const migrate = (baseline: number, ...more: string[]) =>
      full.migrate([...steps, ...more], { baseline, onWarning: () => {} });
    const runs = await Promise.allSettled([migrate(1), migrate(1), migrate(1)]);
    expect(runs.map(({ status }) => status)).toContain("fulfilled");
    await expect(migrate(1)).rejects.toThrow("pass -baseline 2");
    await expect(migrate(2, "CREATE TABLE u(x)")).rejects.toMatchObject({ code: "SQLITE_FULL", step: 3 });
    expect(await migrate(2, "DROP TABLE t")).toMatchObject({ to: 3 });
    expect(await full.query("SELECT cents FROM credit")).toEqual([{ cents: 101 }]);
    expect(await full.query("SELECT * FROM quolite_migrations")).toHaveLength(3);
  });

  test("follows tenants that are renamed or dropped meanwhile, and stops at a signal", async () => {
    const db = await opened(...Array.from({ length: 20 }, (_, at) => `c-${10 + at}`));
    const stop = new AbortController();
    const stopped = db.databases.migrate(steps, { signal: stop.signal, onProgress: () => stop.abort("enough") });
    await expect(stopped).rejects.toBe("enough");
    expect(await versions(db)).toMatchObject({ "c-29": 0 });
    let changes: Promise<unknown> | undefined;
    const onProgress = (): void => {
      changes ??= Promise.all([db.databases.rename("c-29", "a"), db.databases.drop("c-28")]);
    };
    expect((await db.databases.migrate(steps, { onProgress })).failed.size).toBe(0);
    await changes;
    expect(Object.values(await versions(db))).toEqual(Array(19).fill(2));
  });

  test("keeps child rows through Drizzle's and Prisma's rebuilds, and refuses a step that leaves orphans", async () => {
    const acme = (await opened("acme")).database("acme");
    const drizzle = ["PRAGMA foreign_keys=OFF;", ...rebuild, "PRAGMA foreign_keys=ON;", ...rebuild];
    const prisma = ["PRAGMA defer_foreign_keys=ON", "PRAGMA foreign_keys=OFF", ...rebuild, "PRAGMA foreign_key_check"];
    const all = [
      family,
      `\ufeff${drizzle.join("--> statement-breakpoint\r\n")}`,
      `-- RedefineTables\n${prisma.join(";\n")};\nPRAGMA foreign_keys=ON;\nPRAGMA defer_foreign_keys=OFF; /* open`,
      "-- This is an empty migration.",
      `SAVEPOINT a; DELETE FROM child; ROLLBACK TO a; CREATE TABLE t AS SELECT '--> statement-breakpoint; COMMIT' AS text;
       CREATE TRIGGER kept AFTER INSERT ON t BEGIN SELECT 1; END`,
    ];
    await acme.migrate(all);
    await expect(acme.migrate([...all, "DELETE FROM parent"])).rejects.toMatchObject({
      extendedCode: "SQLITE_CONSTRAINT_FOREIGNKEY",
      message: expect.stringMatching(
        /^FOREIGN KEY constraint failed: a row of child refers to a missing row of parent; if/,
      ),
    });
    expect(await acme.query("SELECT * FROM parent, child, t")).toEqual([
      { id: 1, parent: 1, text: "--> statement-breakpoint; COMMIT" },
    ]);
    await expect(acme.execute("INSERT INTO child VALUES(2)")).rejects.toThrow("FOREIGN KEY");
  });

  test("refuses invalid steps and options before it changes anything", async () => {
    const db = await opened("acme");
    const calls = [
      ...["SELECT 1; /**/ commit", "END", "BEGIN", "ROLLBACK", "VACUUM", 1].map((sql) => [[...steps, sql], {}]),
      ...[{ prefx: "a" }, { prefix: "A" }, { baseline: 3 }, { baseline: 0.5 }, null].map((options) => [steps, options]),
      [steps[0], {}],
    ] as Parameters<Database["databases"]["migrate"]>[];
    for (const call of calls)
      await expect(db.databases.migrate(...call)).rejects.toMatchObject({ code: "ARGS_INVALID" });
    expect(await versions(db)).toEqual({ acme: 0 });
  });

  test("needs a baseline for a database with tables, and still starts an empty one at the first step", async () => {
    const db = await opened("old", "empty", "versioned");
    await db.database("old").exec(steps[0] ?? "");
    await db.database("versioned").exec("PRAGMA user_version = 1");
    await expect(db.database("old").migrate(steps)).rejects.toThrow("pass -baseline N");
    expect(await db.databases.migrate(steps, { baseline: 1, onWarning: () => {} })).toEqual({
      migrated: 3,
      failed: new Map(),
    });
    for (const name of ["old", "empty", "versioned"])
      expect(await db.database(name).query("SELECT cents FROM credit")).toEqual([{ cents: 101 }]);
  });

  test("refuses a baseline for those tenants whose other tool has recorded fewer or more steps", async () => {
    const db = await opened("at-0", "at-1", "at-2");
    for (const count of [0, 1, 2])
      await db.database(`at-${count}`).exec(`${steps[0]};
        CREATE TABLE d1_migrations AS SELECT value || '_x.sql' AS name FROM json_each('[1, 2]') LIMIT ${count}`);
    const named = steps.map((sql, at) => ({ name: `${at + 1}_x.sql`, sql }));
    const { failed } = await db.databases.migrate(named, { baseline: 1 });
    expect(await versions(db)).toEqual({ "at-0": 0, "at-1": 2, "at-2": 0 });
    expect(failed.get("at-2")?.message).toContain("d1_migrations counts the steps up to 2_x.sql: pass -baseline 2");
  });

  test("is not misled by a tenant's tables that are named like SQLite's PRAGMA functions", async () => {
    const acme = (await opened("acme")).database("acme");
    await acme.exec(`CREATE TABLE pragma_user_version AS SELECT 1 AS user_version;
      CREATE TABLE pragma_foreign_key_check("table", parent)`);
    expect(await acme.migrate([family], { baseline: 0 })).toEqual({ from: 0, to: 1 });
    await expect(acme.migrate([family, "DELETE FROM parent"])).rejects.toThrow("FOREIGN KEY");
  });

  test("keeps foreign keys off however a step spells the PRAGMA", async () => {
    const acme = (await opened("acme")).database("acme");
    const pragmas = ['"foreign_keys"=ON', "'foreign_keys'=1", "[main].`FOREIGN_KEYS`(yes)"];
    await acme.migrate([family, ...pragmas.map((pragma) => [`PRAGMA ${pragma}`, ...rebuild].join(";"))]);
    expect(await acme.query("SELECT * FROM child")).toEqual([{ parent: 1 }]);
  });

  test("exceeds a tenant's timeout only if that is lifted", async () => {
    const db = await opened();
    const acme = await db.databases.create("acme", { limits: { timeoutMs: 20 } });
    await expect(acme.migrate([slow])).rejects.toThrow("timeout_ms");
    expect(await db.databases.migrate([slow], { liftTimeout: true })).toEqual({ migrated: 1, failed: new Map() });
    expect(await db.migrate(steps, { liftTimeout: true })).toEqual({ from: 0, to: 2 });
    await expect(acme.exec(`DROP TABLE n; ${slow}`)).rejects.toThrow("timeout_ms");
  });
});
