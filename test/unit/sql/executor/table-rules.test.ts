import { describe, expect, onTestFinished, test } from "vitest";
import { parseTableRules, tableActions } from "../../../../src/core/base/mod.ts";
import { loadSqlite, untrustedColumn } from "../../../../src/core/sql/sqlite/mod.ts";
import { vectorBuiltIns } from "../../../../src/core/sql/vectors/mod.ts";
import { MemorySnapshots } from "../sqlite/memory-store.ts";
import { wasm } from "../sqlite/sqlite-fixture.ts";
import { bodyOf, type Options, TestClock, TestDatabase } from "./database.ts";

const sqlite = await loadSqlite(wasm, {
  clock: new TestClock(),
  entropy: { fill: (into) => into.fill(7) },
  builtIns: vectorBuiltIns,
});
const schema = `
  CREATE TABLE secret(id INTEGER PRIMARY KEY, word TEXT); INSERT INTO secret VALUES(1, 'hush');
  CREATE TABLE open(id INTEGER PRIMARY KEY, word TEXT); INSERT INTO open VALUES(1, 'a'), (2, 'b');
  CREATE TABLE "odd ""one"(word); CREATE TABLE ü(word);
  CREATE TABLE child(parent REFERENCES open ON DELETE CASCADE); INSERT INTO child VALUES(2);
  CREATE TABLE readings(id INTEGER PRIMARY KEY AUTOINCREMENT, device REFERENCES secret, note UNIQUE);
  CREATE TRIGGER noted AFTER INSERT ON readings BEGIN UPDATE secret SET word = word WHERE id = new.device; END;
  CREATE TABLE latest(id INTEGER PRIMARY KEY ON CONFLICT REPLACE);
  CREATE TABLE keyed(id PRIMARY KEY ON CONFLICT REPLACE) WITHOUT ROWID;
  CREATE TABLE quolite_leases(name); CREATE TABLE quolite_migrations(name);
  CREATE VIEW exposed AS SELECT * FROM secret; CREATE VIEW shown AS SELECT * FROM open; CREATE VIEW closed AS SELECT * FROM open;
  CREATE TRIGGER kept INSTEAD OF DELETE ON exposed BEGIN SELECT 1; END;
  CREATE VIRTUAL TABLE docs USING fts5(word); INSERT INTO docs VALUES('a');
  CREATE VIRTUAL TABLE diary USING fts5(word); CREATE VIRTUAL TABLE terms USING fts5vocab(diary, row);
  CREATE VIRTUAL TABLE external USING fts5(word, content=exposed, content_rowid=id);
  CREATE VIRTUAL TABLE boxes USING rtree(id, a, b); CREATE VIRTUAL TABLE sizes USING dbstat; ANALYZE`;

function limitedTo(tables: object): Options {
  const rules = parseTableRules(tables);
  if (!rules.ok) throw new Error(rules.error);
  return { tableRules: rules.value };
}

const hidden = { SECRET: [], child: [], diary: [], closed: [], 'odd "one': [], ü: [] };
const application = limitedTo({ "*": tableActions, ...hidden });
const sensor = limitedTo({ "*": ["insert"] });
const editor = limitedTo({ open: ["read", "insert", "update"], docs: ["read", "insert", "update"] });

function open(): TestDatabase {
  const database = new TestDatabase(sqlite, true);
  onTestFinished(() => database.close());
  expect(database.execute([schema])).not.toContain("error");
  return database;
}

describe("table rules", () => {
  test.each([
    ["UPDATE posts SET secret = 1 WHERE id IN (1, 2)", false],
    ["UPDATE posts SET secret = 1 WHERE 1 NOT IN /* list */ (secret)", false],
    ["UPDATE posts SET secret = 1 WHERE secret IS DISTINCT FROM 1", false],
    ["DELETE FROM posts WHERE (id, secret) IN (VALUES(1, 2)) RETURNING secret", false],
    ["INSERT INTO posts(secret) VALUES(1 IN (1, 2))", false],
    ["UPDATE posts SET secret = 1 WHERE id IN (SELECT id FROM secret)", true],
    ["UPDATE posts SET secret = 1 WHERE id IN (0, (1, 'hush') IN secret)", true],
    ["UPDATE posts SET secret = 1 IS DISTINCT FROM 2 FROM secret", true],
    ["INSERT INTO posts(secret) VALUES(1 IN (VALUES((1, 'hush') IN secret)))", true],
  ])("tell a column from a hidden table of the same name: %s", (sql, isRefused) => {
    const database = open();
    database.execute(["CREATE TABLE posts(id INTEGER PRIMARY KEY, secret REFERENCES secret)"]);
    const [{ error }] = JSON.parse(database.request([sql], application)).results;
    expect(error).toBe(isRefused ? "not authorized: this token may not read table secret" : undefined);
  });

  test("let * grant nothing that the rule of a misspelled or renamed table would take away", () => {
    const database = open();
    const read = (table: string, rules: Options): string => database.query([`SELECT word FROM ${table}`], rules);
    const misspelled = limitedTo({ "*": ["read"], secrets: [], open: ["read"] });
    expect(read("secret", misspelled)).toMatch(/may not read table secret, because .* secrets, which doesn't exist/);
    expect(read("open", misspelled)).not.toContain("error");
    expect(read("docs", application)).not.toContain("error");
    database.execute(["ALTER TABLE ü RENAME TO renamed"]);
    for (const table of ["renamed", "docs"]) expect(read(table, application)).toContain("which doesn't exist");
    database.execute(["ALTER TABLE renamed RENAME TO ü"]);
    expect(read("docs", application)).not.toContain("error");
  });

  test("let * grant what no rule of a missing table takes away", () => {
    const database = open();
    database.execute(["DROP TABLE quolite_leases"]);
    const rules = limitedTo({ "*": ["read", "insert"], later: tableActions, prices: ["read"], quolite_leases: [] });
    expect(database.query(["SELECT word FROM open"], rules)).not.toContain("error");
    expect(database.execute(["INSERT INTO open VALUES(9, 'c')"], rules)).toContain("prices, which doesn't exist");
  });

  test("apply to a write in the middle of a string", () => {
    const database = open();
    expect(database.request(["SELECT 1; UPDATE secret SET word = 'x'; SELECT 2"], editor)).toContain("not authorized");
    expect(database.query(["SELECT word FROM secret"])).toContain("hush");
  });

  test.each<[string, Options, string]>([
    ["SELECT count(*) FROM Secret", application, "read table secret"],
    ["SELECT open.id FROM open NATURAL JOIN secret", application, "read table secret"],
    ["; SELECT (1, 'hush') IN 'secret'", application, "read table secret"],
    ["WITH noted AS (SELECT * FROM secret) SELECT * FROM noted", application, "read table secret"],
    ["EXPLAIN QUERY PLAN SELECT * FROM exposed", application, "read table secret"],
    ["INSERT INTO open SELECT * FROM secret", application, "read table secret"],
    ["INSERT INTO open VALUES(9, 1) RETURNING (SELECT count(*) FROM exposed)", application, "read table secret"],
    [`INSERT INTO open VALUES(9, 1 IN [odd "one])`, application, "read table odd"],
    ["INSERT INTO open VALUES(9, 1 IN ü)", application, "read table ü"],
    ["UPDATE open SET word = s.word FROM secret s", application, "read table secret"],
    ["DELETE FROM open WHERE (id, word) IN secret", application, "read table secret"],
    ["DELETE FROM exposed RETURNING word", application, "read table secret"],
    ["SELECT count(*) FROM closed", application, "read table closed"],
    ["SELECT open.id FROM open JOIN diary USING(word)", application, "read table diary"],
    ["SELECT * FROM diary_content", application, "read table diary"],
    ["SELECT count(*) FROM terms", application, "read table diary"],
    ["SELECT rowid FROM external('hush')", application, "read table secret"],
    ["SELECT count(*) FROM dbstat", application, "read table dbstat"],
    ["SELECT * FROM sizes", application, "read table dbstat"],
    ["SELECT * FROM sqlite_stat1", application, "read table sqlite_stat1"],
    ["INSERT INTO readings(note) SELECT count(*) FROM sqlite_sequence", application, "read table sqlite_sequence"],
    ["SELECT rtreecheck('boxes')", application, "call rtreecheck"],
    ["SELECT count(*) FROM pragma_foreign_key_check", application, "PRAGMA foreign_key_check"],
    ["PRAGMA integrity_check", application, "PRAGMA integrity_check"],
    ["PRAGMA optimize", application, "PRAGMA optimize"],
    ["PRAGMA foreign_keys=OFF", application, "PRAGMA foreign_keys"],
    ["PRAGMA user_version=1", application, "PRAGMA user_version"],
    ["DELETE FROM quolite_leases", application, "delete from table quolite_leases"],
    ["INSERT INTO quolite_migrations VALUES(1)", application, "insert into table quolite_migrations"],
    ["DROP TABLE open", application, "schema of open"],
    ["ALTER TABLE open ALTER COLUMN word TO word TEXT NOT NULL", application, "schema of open"],
    ["VACUUM", application, "VACUUM"],
    ["INSERT INTO open VALUES(9, 1) RETURNING id", sensor, "read table open"],
    ["INSERT INTO open VALUES(1, 1) ON CONFLICT DO UPDATE SET word = 1", sensor, "update table open"],
    ["INSERT INTO latest VALUES(1)", sensor, "delete from table latest"],
    ["INSERT INTO keyed VALUES(1)", sensor, "delete from table keyed"],
    ["UPDATE OR REPLACE open SET id = 1", editor, "delete from table open"],
    ["REPLACE INTO docs(rowid, word) VALUES(1, 1)", editor, "delete from table docs"],
    ["INSERT INTO main.docs AS d('DOCS') VALUES('rebuild')", editor, "delete from table docs"],
  ])("refuse %s, even if it is cached", (sql, options, reason) => {
    const database = open();
    const refusal = new RegExp(`not authorized.*${reason}`);
    expect(database.request([sql], options)).toMatch(refusal);
    expect(database.execute(["BEGIN", sql, "ROLLBACK"])).not.toContain("not authorized");
    expect(database.execute([sql], options)).toMatch(refusal);
  });

  test.each<[string, Options]>([
    ["WITH secret AS (SELECT 1) SELECT count(*) FROM secret, shown", application],
    ["SELECT * FROM docs('a OR diary OR dbstat OR fts5') ORDER BY rank", editor],
    ["SELECT * FROM boxes, docs_content, json_each('[1]')", application],
    ["SELECT s.name, c.name FROM sqlite_schema s, pragma_table_info(s.name) c", sensor],
    ["SELECT word FROM (SELECT 'x' AS word) FULL JOIN open USING(word)", editor],
    ["INSERT INTO readings(device, note) VALUES(1, 'secret') RETURNING id", application],
    ["UPDATE OR IGNORE main.readings SET device = 1, note = 'secret'", application],
    ["DELETE FROM open WHERE word = 'child'", application],
    ["DELETE FROM open WHERE id IN (SELECT parent FROM child)", limitedTo({ open: tableActions, child: ["read"] })],
    ["PRAGMA table_list", sensor],
    ["PRAGMA foreign_keys=ON", sensor],
    ["DELETE FROM open WHERE id = 2 RETURNING id", application],
    ["INSERT INTO readings(device) SELECT 1 RETURNING id", application],
    ["INSERT INTO readings(device, note) VALUES(1, 'secret') ON CONFLICT(note) DO NOTHING", sensor],
    ["INSERT INTO readings(device) SELECT value FROM json_each('[1]')", sensor],
    ["INSERT INTO docs VALUES('docs')", sensor],
    ["INSERT INTO boxes VALUES(1, 2, 3)", sensor],
    ["INSERT INTO open VALUES(1, 1) ON CONFLICT DO UPDATE SET id = 7 RETURNING *", editor],
  ])("allow %s", (sql, options) => {
    const withoutCounters = (answer: string): string => answer.replace(/"(?:last_insert_id|rows_affected)":\d+,?/g, "");
    const answer = open().request([sql], options);
    expect(answer).not.toContain('"error"');
    expect(withoutCounters(answer)).toBe(withoutCounters(open().request([sql])));
  });

  test("approve a statement only for one set of rules and one schema", () => {
    const database = open();
    const sql = ["SELECT count(*) FROM shown"];
    expect(database.query(sql, application)).toContain("[[2]]");
    expect(database.query(sql, sensor)).toContain("not authorized");
    database.execute(["DROP VIEW shown; CREATE VIEW shown AS SELECT open.id FROM open JOIN secret USING(id)"]);
    expect(database.query(sql, application)).toContain("read table secret");
  });

  test("hold after a stream has paused", () => {
    const body = bodyOf(["SELECT * FROM open", "SELECT * FROM secret"]);
    expect(open().read("query", body, application, 1)).toMatch(/"b".*read table secret/);
  });

  test("hide the counters of other users", () => {
    const sql = ["SELECT last_insert_rowid(), changes(), total_changes()"];
    expect(open().inGroup("request", sql, sensor)).toContain("[[0,0,0]]");
  });

  test("ignore a setting that the token could not make", () => {
    const options = { ...sensor, settings: { foreign_keys: "0" } };
    expect(open().execute(["INSERT INTO readings(device) VALUES(5)"], options)).toContain("FOREIGN KEY");
  });

  test("refuse a write that searches hidden vectors before it has changed a row", () => {
    const database = open();
    database.execute([
      "ALTER TABLE secret ADD v F32_BLOB(2); CREATE INDEX near ON secret(libsql_vector_idx(v)); CREATE TABLE found(id)",
    ]);
    const search = "SELECT id FROM vector_top_k('near', '[1,2]', 1)";
    expect(database.query([search], application)).toContain("read table secret");
    const write = `INSERT INTO found SELECT 1 UNION ALL ${search}`;
    expect(database.inGroup("execute", [write], application)).toContain("read table secret");
    expect(database.query(["SELECT count(*) FROM found"])).toContain("[[0]]");
  });

  test("let an R-tree report its violated constraint", () => {
    expect(open().execute(["INSERT INTO boxes VALUES(1, 3, 2)"], sensor)).toContain("constraint failed");
  });

  test("work on a connection for short statements", () => {
    const connection = sqlite.openReader(new MemorySnapshots(open().store), { foreignKeys: false, isShort: true });
    onTestFinished(() => connection.close());
    connection.setTableRules(application.tableRules);
    expect(untrustedColumn(connection, "SELECT word FROM open WHERE id = 1")).toMatchObject({ value: ["a"] });
    expect(JSON.stringify(untrustedColumn(connection, "SELECT word FROM secret"))).toContain("read table secret");
  });

  test("allow no load", () => {
    expect(open().write("load", "INSERT INTO open VALUES(9, 1)", application)).toContain("may not load");
  });
});
