import { describe, expect, onTestFinished, test } from "vitest";
import { GroupEngine, sqlite } from "../../storage/writer/group-fixture.ts";

const create = (name: string): string => `CREATE TABLE ${name}(id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE);`;
const replace = (name: string): string => `DROP TABLE IF EXISTS "${name}"; ${create(name)}`;
const fill = (name: string): string => `INSERT INTO ${name} VALUES(1, 'x'), (3, 'y');`;
const counter = (name: string, value: unknown): string => `INSERT INTO sqlite_sequence VALUES('${name}', ${value});`;

async function engineWith(sql: string): Promise<GroupEngine> {
  const engine = new GroupEngine(await sqlite());
  onTestFinished(() => engine.close());
  expect(engine.run({ sql: [`${sql}; PRAGMA user_version=0`] })[0]).not.toContain("error");
  return engine;
}

const load = (engine: GroupEngine, sql: string): string => engine.run({ endpoint: "load", sql })[0] ?? "";

function listed(engine: GroupEngine, value: string, table: string): string {
  const answer = engine.rows(`SELECT group_concat(${value}, ', ' ORDER BY ${value}) FROM ${table}`);
  const { results }: { results: { values?: string[][]; error?: string }[] } = JSON.parse(answer);
  return results[0]?.error ?? results[0]?.values?.[0]?.[0] ?? "";
}

const counters = (engine: GroupEngine): string => listed(engine, "name || ' ' || quote(seq)", "sqlite_sequence");

function orders<T>(items: readonly T[]): readonly (readonly T[])[] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, at) => orders(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
}

/** What each tool writes for SQLite's tables: a counter of 7 for `t`, and its statistics. */
const dialects = {
  TablePlus: `DROP TABLE IF EXISTS "sqlite_sequence"; CREATE TABLE sqlite_sequence(name,seq);
    DROP TABLE IF EXISTS "sqlite_stat1"; CREATE TABLE sqlite_stat1(tbl,idx,stat);
    DROP TABLE IF EXISTS "sqlite_stat4"; CREATE TABLE sqlite_stat4(tbl,idx,neq,nlt,ndlt,sample);
    INSERT INTO "sqlite_sequence" ("name", "seq") VALUES\n('t', '7');
    INSERT INTO "sqlite_stat1" ("tbl", "idx", "stat") VALUES\n('t', NULL, '2');
    INSERT INTO "sqlite_stat4" ("tbl", "idx", "neq", "nlt", "ndlt", "sample") VALUES\n('t', 'i', '1', '0', '0', X'00');`,
  Adminer: `DROP TABLE IF EXISTS "sqlite_sequence";\nCREATE TABLE sqlite_sequence(name,seq);
    INSERT INTO "sqlite_sequence" ("name", "seq") VALUES ('t',\t7);
    DROP TABLE IF EXISTS "sqlite_stat1";\nCREATE TABLE sqlite_stat1(tbl,idx,stat);
    INSERT INTO "sqlite_stat1" ("tbl", "idx", "stat") VALUES ('t',\tNULL,\t'2');`,
  "DB Browser": `DROP TABLE IF EXISTS \`sqlite_stat4\`;
    CREATE TABLE IF NOT EXISTS "sqlite_stat4" (\n\t"tbl"\t,\n\t"idx"\t,\n\t"neq"\t,\n\t"nlt"\t,\n\t"ndlt"\t,\n\t"sample"\t\n);
    CREATE TABLE \`sqlite_sequence\` (\n\t\`name\`\tTEXT,\n\t\`seq\`\tTEXT\n);
    INSERT INTO \`sqlite_sequence\` VALUES ('t',7); INSERT INTO "sqlite_stat1" VALUES ('t',NULL,'2');`,
  DBeaver: `-- sqlite_sequence definition\n\nCREATE TABLE sqlite_sequence(name,seq);
    INSERT INTO sqlite_sequence (name,seq) VALUES\n\t ('t',7),\n\t ('t',2);
    INSERT INTO sqlite_stat1 (tbl,idx,stat) VALUES\n\t ('t',NULL,'2');`,
  sqlite3: `ANALYZE sqlite_schema; INSERT INTO sqlite_stat1 VALUES('t',NULL,'2');
    INSERT INTO sqlite_stat3 VALUES('t','i',1,0,0,'x'); ${counter("t", 7)}`,
  "an editor": `drop table /* counters */ MAIN . [SQLITE_SEQUENCE] -- all\n; create table 'main'.'Sqlite_Sequence'(name, seq);
    DROP TABLE sqlite_stat2; CREATE TABLE main.sqlite_stat2(tbl, idx, sampleno, sample); DELETE FROM main."SQLITE_STAT2";
    INSERT OR REPLACE INTO main.sqlite_stat3 VALUES('t', 'i', 1, 0, 0, ';'); UPDATE [sqlite_stat4] SET neq = '';
    DELETE FROM sqlite_stat1; DROP TABLE sqlite_stat1; DROP TABLE sqlite_stat1;
    REPLACE INTO main.sqlite_stat1 VALUES('t', NULL, '2'); INSERT OR IGNORE INTO "main"."sqlite_sequence" VALUES('t', 7);`,
};

describe.each([
  ["an empty database", "", "t 7, u 3"],
  [
    "a filled database",
    ["other", "t", "u"].map((name) => `${create(name)} INSERT INTO ${name} VALUES(50, 0);`).join(""),
    "other 50, t 7, u 3",
  ],
])("loading into %s", (_title, present, expected) => {
  test.each(Object.entries(dialects))("a dump by %s has its rows and counters in any order", async (_tool, own) => {
    const parts = [replace("t"), fill("t"), own, replace("u") + fill("u")];
    const valid = orders(parts).filter((order) => order.indexOf(replace("t")) < order.indexOf(fill("t")));
    for (const [at, order] of valid.entries()) {
      const engine = await engineWith(present);
      const sql = at % 2 === 0 ? order.join("\n") : `BEGIN; ${order.join("\n")} COMMIT;`;
      expect(load(engine, sql), sql).not.toContain("error");
      expect(counters(engine), sql).toBe(expected);
      expect(listed(engine, "tbl || ' ' || stat", "sqlite_stat1"), sql).toBe("t 2");
      expect(listed(engine, "v", "(SELECT v FROM t UNION ALL SELECT v FROM u)")).toBe("x, x, y, y");
    }
  });
});

test.each([
  ["a counter below the rows", replace("t") + fill("t") + counter("t", 0), "t 3"],
  ["a lower counter for a table that stays", counter("t", 7), "t 50"],
  ["a higher counter for a table that stays", counter("t", 70), "t 70"],
  ["a counter beyond 2^53", counter("t", "'9007199254740993'") + replace("t"), "t 9007199254740993"],
  ["a table without a counter", replace("t") + fill("t"), "t 3"],
  ["a deletion of all counters", `DELETE FROM sqlite_sequence; ${counter("t", 7)}`, "t 7"],
  ["a counter that it deletes again", `${counter("t", 7)} DELETE FROM sqlite_sequence; ${replace("t")}`, ""],
  ["a counter that it then changes", `${counter("t", 7)} ${replace("t")} UPDATE sqlite_sequence SET seq = 5`, "t 5"],
  ["a counter of a table that it only drops", `${counter("t", 7)} DROP TABLE t`, ""],
  ["a table that it replaces twice", replace("t") + counter("t", 7) + replace("t") + fill("t"), "t 3"],
  ["a rollback", `BEGIN; ${counter("t", 70)} ${replace("t")} ROLLBACK`, "t 50"],
])("a load with %s leaves the right counter", async (_title, sql, expected) => {
  const engine = await engineWith(`${create("t")} INSERT INTO t VALUES(50, 0)`);
  expect(load(engine, sql)).not.toContain("error");
  expect(counters(engine)).toBe(expected);
});

test.each([
  ["CREATE TABLE sqlite_sequence(name,seq) INSERT INTO t VALUES(1, 2)", "error"],
  ["DROP TABLE sqlite_sequence DROP TABLE t", "error"],
  ["INSERT INTO sqlite_sequence VALUES(1, 2, 3)", "has 2 columns"],
  ["INSERT INTO sqlite_stat1 SELECT * FROM sqlite_stat5", "no such table: sqlite_stat5"],
  ["CREATE TABLE sqlite_other(a)", "reserved for internal use"],
  ["CREATE TEMP TABLE sqlite_sequence(name,seq)", "error"],
  ["DROP TABLE sqlite_master", "may not be dropped"],
])("a load still fails at %s", async (sql, error) => {
  expect(load(await engineWith(create("t")), sql)).toContain(error);
});

test.each([
  ["DROP TABLE IF EXISTS sqlite_sequence", "table sqlite_sequence may not be dropped"],
  ["CREATE TABLE sqlite_stat1(tbl,idx,stat)", "object name reserved for internal use: sqlite_stat1"],
  ["DELETE FROM sqlite_stat4", "no such table: sqlite_stat4"],
])("outside of a load, %s fails as in SQLite", async (sql, error) => {
  const engine = await engineWith(create("t"));
  expect(engine.run({ sql: [sql] })[0]).toContain(error);
});
