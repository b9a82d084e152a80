import { afterAll, describe, expect, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const node = await open({ memory: true });
afterAll(() => node.close());

const scripts = [
  'DROP TABLE IF EXISTS guest; CREATE TABLE IF NOT EXISTS "Guest"(name, cents)',
  "UPDATE guest SET cents = cents * 100",
  "ALTER TABLE guest ADD COLUMN mail",
];
const named = (names: readonly string[], sqls = scripts) => sqls.map((sql, at) => ({ name: names[at] ?? "", sql }));
const plain = ["0001_init.sql", "0002_in_cents.sql", "0003_mail.sql"];
const versioned = ["V1__init.sql", "V1_9__in_cents.sql", "V1.10__mail.sql"];
const dated = plain.map((name) => `2024013112${name}`);
const fresh = ["0001_first.sql", "0002_second.sql"];

let databases = 0;
/** Returns a database that has had the first two scripts. */
async function migratedBy(journal: string): Promise<Database> {
  const name = `d${++databases}`;
  await node.databases.create(name);
  const db = node.database(name);
  await db.exec(`${scripts[0]}; INSERT INTO guest VALUES('Ada', 500); ${journal}`);
  return db;
}

const table = (name: string, columns: string) => (rows: string) =>
  `CREATE TABLE ${name}(${columns}); INSERT INTO ${name} VALUES ${rows}`;
const wrangler = table("d1_migrations", "id INTEGER PRIMARY KEY, name TEXT UNIQUE");
const goose = table("goose_db_version", "id INTEGER PRIMARY KEY, version_id INTEGER, is_applied INTEGER");
const golang = table("schema_migrations", "version uint64, dirty bool");
const dbmate = table("schema_migrations", "version varchar(128) PRIMARY KEY");
const sqlx = table("_sqlx_migrations", "version BIGINT PRIMARY KEY, description TEXT, success BOOLEAN");
const flyway = table("flyway_schema_history", "installed_rank INT, version TEXT, type, script, success BOOLEAN");
const atlas = table("atlas_schema_revisions", "version text PRIMARY KEY, description, type, applied, total");
const wranglerTwo = wrangler("(1, '0001_init.sql'), (2, '0002_in_cents.sql')");
const flywayRows = "(1, '1', 'SQL', 'V1__init.sql', 1), (2, '1.9', 'SQL', 'V1_9__in_cents.sql', 1)";

const quiet = { onWarning: () => {} };
const adopted = [{ name: "Ada", cents: 500, mail: null }];

type Case = [tool: string, names: readonly string[], journal: string];

const exact: Case[] = [
  ["wrangler", plain, wranglerTwo],
  ["wrangler, with a number used twice", plain.with(2, "0002_mail.sql"), wranglerTwo],
  ["dbmate", dated, dbmate("('20240131120001'), ('20240131120002')")],
  ["sqlx", plain, sqlx("(1, 'init', 1), (2, 'in cents', 1)")],
  [
    "Flyway, with an undo",
    versioned,
    flyway(`${flywayRows}, (3, '1.10', 'SQL', 'V1.10__mail.sql', 1), (4, '1.10', 'UNDO_SQL', 'U1.10__mail.sql', 1)`),
  ],
  ["Atlas, with a resolved step", plain, atlas("('0001', 'init', 2, 2, 2), ('0002', 'in_cents', 6, 0, 1)")],
  [
    "Diesel",
    plain.map((name) => `2024-01-31-12${name.replace(".", "/up.")}`),
    table("__diesel_schema_migrations", "version")("('20240131120001'), ('20240131120002')"),
  ],
  [
    "yoyo, with a rollback",
    plain,
    `${table("_yoyo_migration", "migration_id")("('0001_init'), ('0002_in_cents')")};
    ${table("_yoyo_log", "migration_id")("('0003_mail')")}`,
  ],
  ["sql-migrate", plain, table("gorp_migrations", "id")("('0001_init.sql'), ('0002_in_cents.sql')")],
  [
    "npm's sqlite",
    plain.map((name) => name.replace("_", "-")),
    table("migrations", "id, name, up, down")("(1, 'init', '', ''), (2, 'in_cents', '', '')"),
  ],
];
const inexact: Case[] = [
  ["wrangler, with a file renamed since", plain, wrangler("(1, '0001_init.sql'), (2, '0002_typo.sql')")],
  ["goose, with a rollback", plain, goose("(1, 0, 1), (2, 1, 1), (3, 2, 1), (4, 3, 1), (5, 3, 0)")],
  ["golang-migrate", plain.map((name) => name.replace(".", ".up.")), golang("(2, 0)")],
  ["golang-migrate, with timestamps", dated, golang("(20240131120002, 'false')")],
  ["golang-migrate and then wrangler", plain, `${golang("(1, 0)")}; ${wranglerTwo}`],
  ["Flyway, with a baseline", versioned, flyway("(1, '1.9', 'BASELINE', '<< Flyway Baseline >>', 1)")],
  ["Atlas, with a baseline", plain, atlas("('0002', 'in_cents', 1, 0, 0)")],
  [
    "Postgrator",
    ["001.do.sql", "002.do.cents.sql", "003.do.sql"],
    table("schemaversion", "version, name, md5")("(0, NULL, NULL), (1, '', 'a'), (2, 'cents', 'b')"),
  ],
];

test.each(exact)("a database migrated by %s is adopted, but not with a wrong baseline", async (_, names, journal) => {
  const db = await migratedBy(journal);
  for (const baseline of [0, 1, 3])
    await expect(db.migrate(named(names), { baseline })).rejects.toThrow("can't be right");
  const warnings: string[] = [];
  await db.migrate(named(names), { onWarning: (text) => warnings.push(text) });
  expect(await db.query("SELECT * FROM guest")).toEqual(adopted);
  expect(warnings).toEqual([expect.stringContaining(`${names[1]}, so they are recorded as applied`)]);
});

test.each(inexact)("a database migrated by %s needs the baseline that the error names", async (_, names, journal) => {
  const db = await migratedBy(journal);
  for (const baseline of [undefined, 1, 3])
    await expect(db.migrate(named(names), { baseline })).rejects.toThrow(`${names[1]}: pass -baseline 2 `);
  await db.migrate(named(names), { baseline: 2 });
  expect(await db.query("SELECT * FROM guest")).toEqual(adopted);
});

describe.each([...exact, ...inexact])("a database migrated by %s", (_, __, journal) => {
  test("needs a baseline for the same steps without names", async () => {
    const db = await migratedBy(journal);
    await expect(db.migrate(scripts)).rejects.toThrow("pass -baseline N");
    await db.migrate(scripts, { baseline: 2 });
    expect(await db.query("SELECT * FROM guest")).toEqual(adopted);
  });

  test("takes new steps that count from 1 again only with a baseline of 0", async () => {
    const steps = named(fresh, ["ALTER TABLE guest ADD mail", "UPDATE guest SET cents = cents + 1"]);
    const db = await migratedBy(journal);
    await expect(db.migrate(steps)).rejects.toThrow(/0 if (they|the steps) are all new/);
    await db.migrate(steps, { baseline: 0 });
    expect(await db.query("SELECT * FROM guest")).toEqual([{ name: "Ada", cents: 501, mail: null }]);
  });
});

test.each([
  ["golang-migrate", plain, golang("(3, 1)")],
  ["sqlx", plain, sqlx("(1, 'init', 1), (2, 'in cents', 1), (3, 'mail', 0)")],
  ["Flyway", versioned, flyway(`${flywayRows}, (3, '1.10', 'SQL', 'V1.10__mail.sql', 0)`)],
  ["Atlas", plain, atlas("('0002', 'in_cents', 1, 0, 0), ('0003', 'mail', 2, 0, 1)")],
])("a step that failed under %s is not skipped by a baseline, but can run again", async (_, names, journal) => {
  const db = await migratedBy(journal);
  for (const baseline of [undefined, 1, 3])
    await expect(db.migrate(named(names), { baseline })).rejects.toThrow(/mail.sql failed.*-baseline 2.*-repair 3/);
  await db.migrate(named(names), { baseline: 2 });
  expect(await db.query("SELECT cents, mail FROM guest")).toEqual([{ cents: 500, mail: null }]);
});

test("a step that the other tool has left out is named, and only a repair passes over it", async () => {
  const db = await migratedBy(`${scripts[2]}; ${goose("(1, 1, 1), (2, 3, 1)")}`);
  for (const baseline of [undefined, 1, 3])
    await expect(db.migrate(named(plain), { baseline })).rejects.toThrow(/except for 0002_in_cents.*-repair 3/);
  await db.migrate(named(plain), { repair: 3 });
  expect(await db.query("SELECT cents FROM guest")).toEqual([{ cents: 500 }]);
});

test("a pending file before one of Flyway's repeatable files is no gap", async () => {
  const db = await migratedBy(flyway(`${flywayRows}, (3, NULL, 'SQL', 'R__views.sql', 1)`));
  const steps = [...named(versioned), { name: "R__views.sql", sql: "SELECT 1", isUnordered: true }];
  await db.migrate(steps, quiet);
  expect(await db.query("SELECT * FROM guest")).toEqual(adopted);
});

test("squashed steps need a baseline, which may be lower than the other tool's count", async () => {
  const db = await migratedBy(wrangler("(1, '0001_init.sql'), (2, '0002_in_cents.sql')"));
  const steps = named(["0001_init.sql", "0003_mail.sql"], scripts.toSpliced(1, 1));
  await expect(db.migrate(steps)).rejects.toThrow("as after a squash: pass -baseline N");
  await db.migrate(steps, { baseline: 1 });
  expect(await db.query("SELECT * FROM guest")).toEqual(adopted);
});

test.each([
  table("_migrations", "id, name")("(7, '0001_init.sql'), (8, '0002_in_cents.sql')"),
  table("migrations", "id, name")("(1, 'init')"),
  table("schema_migrations", "bird")("('stork')"),
  "CREATE VIRTUAL TABLE words USING fts5(text)",
])("a table of no known tool says nothing about the steps: %s", async (journal) => {
  const db = await migratedBy(journal);
  await expect(db.migrate(named(plain))).rejects.toThrow("no record of its steps: pass -baseline N");
  await db.migrate(named(plain), { baseline: 2 });
  expect(await db.query("SELECT * FROM guest")).toEqual(adopted);
});

test.each([
  [1, "d1_migrations counts the steps up to 0002_in_cents.sql: pass -baseline 2"],
  [3, "user_version counts the steps up to 0003_mail.sql: pass -baseline 3"],
])("a journal isn't trusted beside a user_version of %i", async (version, advice) => {
  const db = await migratedBy(`${wranglerTwo}; PRAGMA user_version = ${version}`);
  await expect(db.migrate(named(plain))).rejects.toThrow(advice);
});
