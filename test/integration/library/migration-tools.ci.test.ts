import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, describe, expect, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { workspace } from "../../support/node-fixture.ts";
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

describe.each([
  ["wrangler", plain, wranglerTwo],
  ["wrangler, with a file renamed since", plain, wrangler("(1, '0001_init.sql'), (2, '0002_typo.sql')")],
  ["wrangler, with a number used twice", plain.with(2, "0002_mail.sql"), wranglerTwo],
  ["goose, with a rollback", plain, goose("(1, 0, 1), (2, 1, 1), (3, 2, 1), (4, 3, 1), (5, 3, 0)")],
  ["golang-migrate", plain.map((name) => name.replace(".", ".up.")), golang("(2, 0)")],
  ["golang-migrate, with timestamps", dated, golang("(20240131120002, 'false')")],
  ["golang-migrate and then wrangler", plain, `${golang("(1, 0)")}; ${wranglerTwo}`],
  ["dbmate", dated, dbmate("('20240131120001'), ('20240131120002')")],
  ["sqlx", plain, sqlx("(1, 'init', 1), (2, 'in cents', 1)")],
  [
    "Flyway, with an undo",
    versioned,
    flyway(`${flywayRows}, (3, '1.10', 'SQL', 'V1.10__mail.sql', 1), (4, '1.10', 'UNDO_SQL', 'U1.10__mail.sql', 1)`),
  ],
  ["Flyway, with a baseline", versioned, flyway("(1, '1.9', 'BASELINE', '<< Flyway Baseline >>', 1)")],
  ["Atlas, with a resolved step", plain, atlas("('0001', 'init', 2, 2, 2), ('0002', 'in_cents', 6, 0, 1)")],
  ["Atlas, with a baseline", plain, atlas("('0002', 'in_cents', 1, 0, 0)")],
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
    "Postgrator",
    ["001.do.sql", "002.do.cents.sql", "003.do.sql"],
    table("schemaversion", "version, name, md5")("(0, NULL, NULL), (1, '', 'a'), (2, 'cents', 'b')"),
  ],
  [
    "npm's sqlite",
    plain.map((name) => name.replace("_", "-")),
    table("migrations", "id, name, up, down")("(1, 'init', '', ''), (2, 'in_cents', '', '')"),
  ],
])("a database migrated by %s", (_, names, journal) => {
  test("is refused until it gets the baseline that the error names", async () => {
    const db = await migratedBy(journal);
    for (const baseline of [undefined, 1])
      await expect(db.migrate(named(names), { baseline })).rejects.toThrow(`${names[1]}: pass -baseline 2 `);
    await db.migrate(named(names), { baseline: 2 });
    expect(await db.query("SELECT * FROM guest")).toEqual([{ name: "Ada", cents: 500, mail: null }]);
  });

  test("also needs a baseline for the same steps without names", async () => {
    const db = await migratedBy(journal);
    await expect(db.migrate(scripts)).rejects.toThrow("pass -baseline");
    await db.migrate(scripts, { baseline: 2 });
    expect(await db.query("SELECT * FROM guest")).toEqual([{ name: "Ada", cents: 500, mail: null }]);
  });

  test("takes new steps that count from 1 again", async () => {
    const sqls = ["ALTER TABLE guest ADD mail", "UPDATE guest SET cents = cents + 1"];
    for (const steps of [sqls, named(fresh, sqls)]) {
      const db = await migratedBy(journal);
      await db.migrate(steps);
      expect(await db.query("SELECT * FROM guest")).toEqual([{ name: "Ada", cents: 501, mail: null }]);
    }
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
    await expect(db.migrate(named(names), { baseline })).rejects.toThrow(/mail.sql failed.*-repair 3.*-baseline 2/);
  await db.migrate(named(names), { baseline: 2 });
  expect(await db.query("SELECT cents, mail FROM guest")).toEqual([{ cents: 500, mail: null }]);
});

test("a step that the other tool has left out is named, and only a repair passes over it", async () => {
  const db = await migratedBy(`${scripts[2]}; ${goose("(1, 1, 1), (2, 3, 1)")}`);
  for (const baseline of [undefined, 1, 3])
    await expect(db.migrate(named(plain), { baseline })).rejects.toThrow(/not the earlier 0002_in_cents.*-repair 3/);
  await db.migrate(named(plain), { repair: 3 });
  expect(await db.query("SELECT cents FROM guest")).toEqual([{ cents: 500 }]);
});

test("a pending file before one of Flyway's repeatable files is no gap", async () => {
  const db = await migratedBy(flyway(`${flywayRows}, (3, NULL, 'SQL', 'R__views.sql', 1)`));
  const steps = named([...versioned, "R__views.sql"], [...scripts, "SELECT 1"]);
  await expect(db.migrate(steps)).rejects.toThrow("-baseline 2 ");
  await expect(db.migrate(steps.toSpliced(2, 1))).rejects.toThrow("-baseline 3 ");
});

test("steps that count from 1 again and create nothing run with a warning", async () => {
  const db = await migratedBy(golang("(1, 0)"));
  const warnings: string[] = [];
  await db.migrate(named(fresh, ["UPDATE guest SET cents = cents + 1"]), { onWarning: (text) => warnings.push(text) });
  expect(await db.query("SELECT cents FROM guest")).toEqual([{ cents: 501 }]);
  expect(warnings).toEqual([expect.stringMatching(/^schema_migrations .* run as new/)]);
});

test("the other tool's later files are not repeated when its first ones are gone", async () => {
  const db = await migratedBy(golang("(2, 0)"));
  await expect(db.migrate(named(plain).slice(1))).rejects.toThrow("pass -baseline 1 ");
});

test("a baseline of 0 declares steps new if only their numbers are recorded, but not if their names are", async () => {
  const db = await migratedBy(golang("(1, 0)"));
  const steps = named(fresh, ["DELETE FROM guest WHERE cents = 0; UPDATE guest SET cents = cents + 1"]);
  await expect(db.migrate(steps)).rejects.toThrow("if these steps are all new, pass -baseline 0");
  await db.migrate(steps, { baseline: 0 });
  expect(await db.query("SELECT cents FROM guest")).toEqual([{ cents: 501 }]);
  await expect((await migratedBy(wranglerTwo)).migrate(named(plain), { baseline: 0 })).rejects.toThrow("-baseline 2");
});

test("a new step that rebuilds a table is not mistaken for the one that created it", async () => {
  const db = await migratedBy(golang("(2, 0)"));
  const rebuild = "CREATE TABLE next AS SELECT name FROM guest; DROP TABLE guest; ALTER TABLE next RENAME TO guest";
  await db.migrate(named(fresh, [rebuild]));
  expect(await db.query("SELECT * FROM guest")).toEqual([{ name: "Ada" }]);
});

test.each([
  ["numbers", golang("(2, 0)")],
  ["names", wranglerTwo],
])("a baseline is accepted for squashed steps when the other tool records %s", async (_, journal) => {
  const db = await migratedBy(journal);
  await db.migrate(named(["0001_init.sql", "0002_mail.sql"], scripts.toSpliced(1, 1)), { baseline: 1 });
  expect(await db.query("SELECT cents, mail FROM guest")).toEqual([{ cents: 500, mail: null }]);
});

test.each([
  table("migrations", "id, name")("(1, 'init')"),
  table("schema_migrations", "bird")("('stork')"),
  "CREATE TABLE d1_migrations(id, name)",
])("an unrelated or empty table does not stop a migration: %s", async (journal) => {
  const db = await migratedBy(journal);
  expect(await db.migrate(named(plain, ["CREATE TABLE IF NOT EXISTS guest(name)"]))).toMatchObject({ to: 1 });
});

test("files that were all renamed are recognized by their numbers and tables", async () => {
  await expect((await migratedBy(sqlx("(1, 'a', 1), (2, 'b', 1)"))).migrate(named(plain))).rejects.toThrow(
    "-baseline 2",
  );
});

test("an application's own user_version does not hide what the other tool has applied", async () => {
  const db = await migratedBy(`${wranglerTwo}; PRAGMA user_version = 1`);
  await expect(db.migrate(named(plain))).rejects.toThrow("-repair 2");
  await db.migrate(named(plain), { repair: 2 });
  expect(await db.query("SELECT cents, mail FROM guest")).toEqual([{ cents: 500, mail: null }]);
});

test.each([
  ["_migrations", "id, name", "(7, '0001_init.sql'), (8, '0002_in_cents.sql')", plain],
  [`"Ada's log"`, '"the file", value', "('db/0001_init.sql', x'ff'), ('db\\0002_IN_CENTS.sql', NULL)", plain],
  ["SchemaVersions", "ScriptName", "('App.Scripts.0001_init.sql'), ('App.Scripts.0002_in_cents.sql')", plain],
  ["settings", "key", "('0001_init'), ('3'), ('0002_in_cents')", plain],
  ["applied", "file", "('1.sql'), ('2.sql')", ["1.sql", "2.sql", "3.sql"]],
  ["refinery_schema_history", "version, name", "(1, 'init'), (2, 'in_cents')", plain],
  ["schema_migrations", "id", "(20240131120001), (20240131120002)", dated],
  ["migrations", "name", "('init'), ('cents')", ["init", "cents", "mail"]],
])("the unlisted journal %s is recognized by the files that it names", async (name, columns, rows, names) => {
  const db = await migratedBy(table(name, columns)(rows));
  await expect(db.migrate(named(names))).rejects.toThrow(`${names[1]}: pass -baseline 2 `);
  await db.migrate(named(names), { baseline: 2 });
  expect(await db.query("SELECT * FROM guest")).toEqual([{ name: "Ada", cents: 500, mail: null }]);
});

test.each(["mail", "1_mail.sql", "1.sql", "2024-01-31_mail.sql"])("ordinary data is no journal of %s", async (name) => {
  const db = await migratedBy(`${table("channel", "id, name")("(1, 'mail'), (2, 'phone')")};
    ${table("bird_migrations", "id, day")("(1, '2024-01-31'), (2, NULL)")}; CREATE VIRTUAL TABLE words USING fts5(text)`);
  expect(await db.migrate(named([name], scripts.slice(2)))).toMatchObject({ to: 1 });
});

test.each([
  ["uploads", ["schema.sql"], 0, {}],
  ["plugin_migrations", ["0001_init.sql"], 0, { baseline: 0 }],
  ["attempted_migrations", plain, 0, { baseline: 2 }],
  ["tenant_migrations", plain, 2, {}],
])("%s doesn't stop a step that it names, if the schema lacks its result", async (name, names, version, options) => {
  const db = await migratedBy(`${table(name, "file")(`('${names.join("'), ('")}')`)}; PRAGMA user_version=${version}`);
  const warnings: string[] = [];
  await db.migrate(named(names, scripts.slice(-names.length)), {
    ...options,
    onWarning: (text) => warnings.push(text),
  });
  expect(await db.query("SELECT cents, mail FROM guest")).toEqual([{ cents: 500, mail: null }]);
  expect(warnings).toEqual([expect.stringContaining(`${name} names`)]);
});

test("a baseline covers a gap in an unlisted journal, but doesn't repeat its later steps", async () => {
  const db = await migratedBy(`${scripts[2]}; ${table("_migrations", "name")("('0001_init'), ('0003_mail')")}`);
  await expect(db.migrate(named(plain), { baseline: 2 })).rejects.toThrow("_migrations records 0003_mail.sql");
  expect(await db.migrate(named(plain), { baseline: 3 })).toMatchObject({ to: 3 });
});

test("a table that needs an application's collation doesn't stop the search for a journal", async () => {
  const path = join(workspace(), "app.db");
  const file = new DatabaseSync(path);
  for (const name of ["contacts", "bird_migrations"])
    file.exec(`CREATE TABLE ${name}(name COLLATE NOCASE PRIMARY KEY) WITHOUT ROWID`);
  file.exec(`${scripts[0]}; ${table("applied", "file")("('0001_init.sql')")}`);
  file.close();
  const db = await node.databases.create("collated");
  const body = Buffer.from(readFileSync(path, "latin1").replaceAll("NOCASE", "FRENCH"), "latin1");
  await db.fetch("/db/load", { method: "POST", body });
  await expect(db.migrate(named(plain))).rejects.toThrow("pass -baseline 1 ");
});
