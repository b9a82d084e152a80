/** Tests how one step of a migration runs: its transaction, its errors and its foreign keys. */

import { afterAll, describe, expect, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";
import { firstInCi } from "../../support/variants.ts";

const node = await open({ memory: true });
/** The bodies of the requests since the last setup. */
const sent: string[] = [];
let beforeRequest = async (_body: string): Promise<void> => {};
// No request leaves the process.
const client = await open({
  url: "http://localhost:4001",
  fetch: async (url, options) => {
    // On Deno, the body of a write is a stream, which can be read only once.
    const body = await new Request(url, options).text();
    sent.push(body);
    await beforeRequest(body);
    return node.fetch(url, { ...options, body: body || null });
  },
});
afterAll(async () => {
  await client.close();
  await node.close();
});

const allNew = { baseline: 0 };
let count = 0;
async function databaseWith(sql: string): Promise<Database> {
  const db = await client.databases.create(`d${count++}`);
  await db.exec(`PRAGMA foreign_keys=OFF; ${sql}`);
  sent.length = 0;
  return db;
}
const values = async (db: Database, sql: string): Promise<unknown[]> => (await db.query(sql)).flatMap(Object.values);

const parent = "(id INTEGER PRIMARY KEY, code UNIQUE, note)";
const child = "(id INTEGER PRIMARY KEY, p REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE, note)";
const family = `CREATE TABLE Parent${parent}; CREATE TABLE Child${child}; CREATE TABLE other(x);
  INSERT INTO parent VALUES(1, 'a', 'x'), (2, 'b', 'y'); INSERT INTO child VALUES(1, 1, 7), (2, 2, 7);`;
const withOrphan = `${family} INSERT INTO child VALUES(3, 9, 7);`;
const byNote = `CREATE UNIQUE INDEX by_note ON parent(note); CREATE TABLE noted(n REFERENCES parent(note));`;
const mismatch = "CREATE TABLE odd(x REFERENCES other(x), p REFERENCES parent); INSERT INTO odd VALUES(1, 1);";
const trigger = (event: string, body: string): string => `CREATE TRIGGER t ${event} BEGIN SELECT 1; ${body}; END;`;
const rebuild = (table: string, definition: string, columns = "*"): string =>
  `CREATE TABLE copy${definition}; INSERT INTO copy SELECT ${columns} FROM ${table}; DROP TABLE ${table};
  ALTER TABLE copy RENAME TO ${table};`;

describe("a step's own transactions", () => {
  test.for([
    "BEGIN; $; $; COMMIT",
    "PRAGMA journal_mode=WAL; PRAGMA synchronous=1; begin immediate transaction; $; $; END TRANSACTION; PRAGMA optimize",
    "BEGIN; $; COMMIT; /* again */ BEGIN; $; COMMIT",
    "COMMIT; PRAGMA foreign_keys=OFF; BEGIN; $; $; PRAGMA foreign_key_check; COMMIT; PRAGMA foreign_keys=ON; BEGIN",
  ])("become one: %s", async (pattern) => {
    const db = await databaseWith(family);
    const step = pattern.replaceAll("$", "INSERT INTO other VALUES(1)");
    await expect(db.migrate([`${step};\r\n-- why\n\nSELECT\nmissing`], allNew)).rejects.toMatchObject({ stepLine: 4 });
    await db.migrate([step], allNew);
    expect(await values(db, "SELECT x FROM other")).toEqual([1, 1]);
  });

  test.for([
    ["BEGIN;\nROLLBACK", "use SAVEPOINT"],
    ["\nVACUUM", "after the migration"],
    ["BEGIN; COMMIT;\nBEGIN; SELECT 1", "BEGIN has no COMMIT"],
    ["BEGIN;\nBEGIN; COMMIT; COMMIT", "inside another"],
    ["SELECT 1--> statement-breakpoint\nEND", "COMMIT has no BEGIN"],
  ] as const)("are refused with a cure: %j", async ([step, cure]) => {
    const error = { code: "ARGS_INVALID", stepLine: 2, message: expect.stringContaining(cure) };
    await expect(client.migrate([step])).rejects.toMatchObject(error);
  });
});

describe("the foreign key check", () => {
  test.for([
    ["", "WITH replace AS (SELECT 8) INSERT INTO main.[CHILD](p) SELECT * FROM replace"],
    ["", "UPDATE parent SET note = 1 IS DISTINCT FROM 2, (code, 'id') = (5, 5) WHERE id = 1"],
    ["", "UPDATE parent SET rowid = rowid + 20"],
    ["", "REPLACE INTO parent VALUES(5, 'a', 0)"],
    ["", "UPDATE OR REPLACE parent SET code = 'a'"],
    ["", "INSERT INTO parent VALUES(5, 'a', 0) ON CONFLICT(code) DO UPDATE SET id = 5"],
    [rebuild("parent", parent.replace("UNIQUE", "UNIQUE ON CONFLICT REPLACE")), "UPDATE parent SET code = 'a'"],
    [trigger("AFTER INSERT ON other", "INSERT INTO parent VALUES(5, 'a', 0)"), "REPLACE INTO other VALUES(1)"],
    [trigger("INSERT ON other", "DELETE FROM parent"), "ALTER TABLE other RENAME TO o; INSERT INTO o VALUES(1)"],
    [`CREATE VIEW v AS SELECT 1 x; ${trigger("INSTEAD OF UPDATE ON v", "DELETE FROM parent")}`, "UPDATE v SET x = 2"],
    ["", `${trigger("INSERT ON other", "DELETE FROM parent")} INSERT INTO other VALUES(1); DROP TRIGGER t`],
    ["", "DROP TABLE IF EXISTS parent"],
    ["", "DELETE FROM parent; ALTER TABLE parent RENAME TO q"],
    ["", "UPDATE child SET p = 8; ALTER TABLE child RENAME p TO q"],
    ["", "PRAGMA legacy_alter_table=ON; ALTER TABLE parent RENAME TO q"],
    ["", "ALTER TABLE child ADD q REFERENCES parent DEFAULT 9"],
    ["", "ALTER TABLE child ADD q REFERENCES parent; UPDATE child SET q = 8"],
    ["", "ALTER TABLE child ADD q REFERENCES parent(note)"],
    ["", "CREATE TABLE IF NOT EXISTS n(q REFERENCES parent(note))"],
    ["", "ALTER TABLE child ALTER COLUMN note TO note REFERENCES parent"],
    ["ALTER TABLE child ADD g AS (note - 6) REFERENCES parent", "UPDATE child SET note = 0"],
    [byNote, "DROP INDEX by_note"],
    [byNote, "DROP INDEX by_note; ALTER TABLE parent DROP note"],
    ["", "DELETE FROM child WHERE p = 9; INSERT INTO child VALUES(3, 8, 0)"],
    ["", "DELETE FROM child WHERE p = 9; INSERT INTO child VALUES(4, 9, 0)"],
    ["", rebuild("child", child, "id, 9, note")],
    [mismatch, "DELETE FROM child; DELETE FROM parent"],
    ["CREATE TABLE g(c REFERENCES child); INSERT INTO g VALUES(1)", "PRAGMA foreign_keys=ON; DELETE FROM parent"],
    ["", "PRAGMA foreign_keys=OFF; DELETE FROM parent; PRAGMA foreign_keys=ON"],
    ["", "PRAGMA foreign_keys=ON; DROP TABLE parent"],
  ] as const)("finds a new violation beside an old one: %s %s", async ([setup, step]) => {
    const db = await databaseWith(withOrphan + setup);
    await expect(db.migrate([step], allNew)).rejects.toThrow(/refers to a missing row|foreign key mismatch/);
    expect(await values(db, "SELECT p FROM child")).toEqual([1, 2, 9]);
  });

  test.for([
    "INSERT INTO child VALUES(4, 1, 0)",
    "UPDATE child SET id = id + 10, p = p",
    rebuild("parent", parent),
    rebuild("child", child, "id + 10, p, note"),
    rebuild("child", "(id PRIMARY KEY, renamed TEXT REFERENCES parent, note) WITHOUT ROWID"),
    `ALTER TABLE child RENAME TO old; CREATE TABLE child${child}; INSERT INTO child SELECT * FROM old; DROP TABLE old`,
    `CREATE TABLE kid${child}; INSERT INTO kid SELECT * FROM child; DROP TABLE child`,
    "ALTER TABLE child RENAME TO kid; ALTER TABLE parent RENAME TO q; ALTER TABLE kid RENAME p TO r; UPDATE kid SET r = r",
    "ALTER TABLE odd ADD q REFERENCES parent",
    "CREATE UNIQUE INDEX cure ON other(x); UPDATE odd SET p = 2",
    "CREATE TEMP TABLE kept AS SELECT * FROM child; DELETE FROM child; INSERT INTO child SELECT * FROM kept",
  ])("tolerates an old orphan and an old mismatch, with two runners: %s", async (step) => {
    const db = await databaseWith(withOrphan + mismatch);
    await Promise.all([db.migrate([step], allNew), db.migrate([step], allNew)]);
    expect(await values(db, "PRAGMA user_version")).toEqual([1]);
    expect(await values(db, "SELECT name FROM sqlite_schema WHERE name LIKE '%orphans%'")).toEqual([]);
  });

  test.for([
    "ALTER TABLE parent ADD extra DEFAULT 1; CREATE UNIQUE INDEX i ON parent(note); DROP INDEX i",
    "ALTER TABLE child ADD q REFERENCES parent; UPDATE child SET note = 1",
    "PRAGMA foreign_keys=ON; INSERT INTO parent(id) VALUES(3); UPDATE parent SET note = replace(id, 1, 2) WHERE id = 1",
    "INSERT INTO parent(id) VALUES(1) ON CONFLICT DO UPDATE SET note = 1",
    "ALTER TABLE parent RENAME TO q; ALTER TABLE child RENAME TO kid; ALTER TABLE q RENAME id TO k",
    `CREATE TABLE IF NOT EXISTS parent${parent}; CREATE TABLE n(p REFERENCES parent); DELETE FROM child WHERE id = 1`,
    "ALTER TABLE parent ALTER COLUMN note TO note NOT NULL; ALTER TABLE parent DROP note",
  ])("doesn't read the child table: %s", async (step) => {
    const db = await databaseWith(withOrphan + trigger("UPDATE ON parent", "INSERT INTO other VALUES(1)"));
    await db.migrate([step], allNew);
    // Reading it would have found the orphan, and led to a second attempt.
    expect(sent.filter((body) => body.includes("foreign_keys=OFF"))).toHaveLength(1);
  });

  test("sees a trigger that another client creates just before the step", async () => {
    const db = await databaseWith(family);
    beforeRequest = async (body) => {
      if (!body.includes("VALUES(42)")) return;
      beforeRequest = async () => {};
      await db.exec(trigger("INSERT ON other", "DELETE FROM parent"));
    };
    await expect(db.migrate(["INSERT INTO other VALUES(42)"], allNew)).rejects.toThrow("a row of Child refers");
  });

  test.for(firstInCi([1, 2, 3, 4]))("agrees with SQLite's check of the whole database (seed %i)", async (seed) => {
    let state = seed * 7919;
    const below = (limit: number): number => {
      state = (state * 48_271) % 2_147_483_647;
      return state % limit;
    };
    const pick = (...choices: string[]): string => choices[below(choices.length)] ?? "";
    const value = (): string => pick("1", "2", "3", "4", "'2'", "'a'", "'A'", "NULL");
    const write = (conflict: string, table = `t${below(3)}`, id = 1 + below(4)): string =>
      pick(
        `INSERT OR ${conflict} INTO ${table} VALUES(${id}, ${value()}, ${value()})`,
        `UPDATE OR ${conflict} ${table} SET ${pick("code", "ref")} = ${value()} WHERE id = ${id}`,
        `UPDATE OR IGNORE ${table} SET ${pick("id", "rowid")} = ${1 + below(4)} WHERE id = ${id}`,
        `DELETE FROM ${table} WHERE id = ${id}`,
      );
    const type = (): string => pick("", "INT", "TEXT", "TEXT COLLATE NOCASE");
    const tables = ["t0", "t1", "t2"];
    const schema = tables.map(
      (name) => `CREATE TABLE ${name}(id INTEGER PRIMARY KEY, code ${type()} UNIQUE,
        ref ${type()} REFERENCES t${below(3)}${pick("", "(code)")} ${pick("", "ON DELETE CASCADE", "ON UPDATE SET NULL")});
        INSERT INTO ${name} VALUES(1, 1, ${value()}), (2, 2, ${value()}), (3, 'a', ${value()});
        CREATE TRIGGER on_${name} AFTER ${pick("INSERT", "UPDATE", "DELETE")} ON ${name} BEGIN ${write("IGNORE")}; END;`,
    );
    const orphans = tables
      .map(
        (name) =>
          `SELECT concat_ws(' ', "table", id, ref) FROM pragma_foreign_key_check('${name}') AS k JOIN ${name} ON id = k.rowid`,
      )
      .join(" UNION ALL ");
    const rows = tables.map((name) => `SELECT * FROM ${name}`).join(" UNION ALL ");
    const db = await databaseWith(schema.join(""));
    const withoutId = (orphan: unknown): string => String(orphan).replace(/ \d/, "");
    const countLike = (orphan: unknown, all: unknown[]): number =>
      all.filter((one) => withoutId(one) === withoutId(orphan)).length;
    const applied: string[] = [];
    const rounds = 25;
    for (let round = 0; round < rounds; round++) {
      const setting = pick("ON", "OFF");
      // With foreign keys on, REPLACE deliberately differs from SQLite.
      const conflict = setting === "ON" ? "IGNORE" : pick("IGNORE", "REPLACE");
      const statements = [`PRAGMA foreign_keys=${setting}`, write(conflict), write(conflict)];
      const old = await values(db, orphans);
      const tryOut = async (body: string[]): Promise<unknown[][]> => {
        const trial = ["PRAGMA defer_foreign_keys=ON", "SAVEPOINT s", ...body, orphans, rows, "ROLLBACK TO s"];
        return (await db.batch(trial)).slice(-3).map((result) => result.rows.flatMap(Object.values));
      };
      const addedIn = (found: unknown[] = []): unknown[] => found.filter((orphan) => !old.includes(orphan));
      const [found, expected] = await tryOut(statements);
      const step = `${statements.join(";")}; SELECT ${round}`;
      const added = addedIn(found);
      // SQLite's check can't tell whether such an orphan is new, or an old one with another id.
      const isUnclear = (all: unknown[] = []): boolean =>
        addedIn(all).length > 0 && addedIn(all).every((one) => countLike(one, all) <= countLike(one, old));
      if (isUnclear(found)) continue;
      const migration = db.migrate([...applied, step], allNew);
      if (added.length > 0) await expect(migration, step).rejects.toThrow("a missing row");
      else {
        await migration;
        expect(await values(db, rows), step).toEqual(expected);
        applied.push(step);
      }
    }
    expect(applied.length).toBeGreaterThan(0);
    expect(applied.length).toBeLessThan(rounds);
  });
});

test.for([
  ["BEGIN; DELETE FROM parent WHERE id = 1; COMMIT", [2, 9]],
  ["UPDATE parent SET id = 5 WHERE id = 1", [5, 2, 9]],
  ["INSERT INTO child(p) VALUES(5); INSERT INTO parent(id) VALUES(5)", [1, 2, 9, 5]],
  [
    "ALTER TABLE child ADD q REFERENCES parent DEFAULT 1; DELETE FROM parent WHERE id = 1; UPDATE child SET q = 2",
    [2, 9],
  ],
  ["CREATE TABLE a(b REFERENCES b); INSERT INTO a VALUES(NULL); CREATE TABLE b(id PRIMARY KEY)", [1, 2, 9]],
  [
    "PRAGMA foreign_keys=OFF; DELETE FROM parent; INSERT INTO parent(id) VALUES(1), (2); PRAGMA foreign_keys=ON",
    [1, 2, 9],
  ],
  [rebuild("parent", parent), [1, 2, 9]],
] as const)("PRAGMA foreign_keys=ON runs the actions, but checks only at the end: %s", async ([step, parents]) => {
  const db = await databaseWith(withOrphan);
  await db.migrate([`PRAGMA foreign_keys=ON; ${step}`], allNew);
  expect(await values(db, "SELECT p FROM child")).toEqual(parents);
});

test.for([
  ["PRAGMA defer_foreign_keys=ON; DELETE FROM parent", /begin it with PRAGMA foreign_keys=ON$/],
  ["DELETE FROM parent;\nINSERT INTO child(id) VALUES(1)", /^UNIQUE.*foreign_keys=ON$/],
  ["DELETE FROM parent; DROP TABLE other", /begin it with PRAGMA foreign_keys=ON$/],
  ["INSERT INTO child(p) VALUES(8)", /missing row of parent$/],
  ["PRAGMA foreign_keys=ON; DELETE FROM parent; INSERT INTO child(p) VALUES(8)", /missing row of parent$/],
] as const)("an error advises the PRAGMA if actions might help: %j", async ([step, message]) => {
  await expect((await databaseWith(family)).migrate([step], allNew)).rejects.toThrow(message);
});
