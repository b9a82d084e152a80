/**
 * A differential test of what quolite imitates of a connection, and of the built-in functions that it replaces. It evaluates each in all the
 * places where SQLite runs an expression during a statement, and on each of the paths that a statement can take through a node.
 */
import { expect, onTestFinished, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";
import { noneInCi } from "../../support/variants.ts";
import { PlainSqlite } from "./plain-sqlite.ts";

const state = `concat_ws(' ', changes(), total_changes(), last_insert_rowid(), 'a' LIKE 'A',
  typeof(random()), random() = random(), length(randomblob(changes() + 1)), julianday() = julianday('now'))`;
const note = (place: string, value = state): string => `INSERT INTO seen SELECT '${place}', ${value}`;

const schema = [
  "CREATE TABLE seen(place, state)",
  "CREATE TABLE three(n)",
  "INSERT INTO three VALUES(1), (2), (3)",
  `CREATE VIEW state AS SELECT ${state} AS state, (SELECT count(*) FROM sqlite_schema) AS objects`,
  "CREATE VIEW listed AS SELECT count(*) AS tables, foreign_keys FROM pragma_table_list, pragma_foreign_keys",
  `CREATE TRIGGER listing INSTEAD OF DELETE ON listed BEGIN ${note("listing", "tables || foreign_keys FROM listed")}; END`,
  `CREATE TRIGGER instead INSTEAD OF INSERT ON state BEGIN UPDATE three SET n = n; ${note("instead")}; END`,
  `CREATE TABLE item(id INTEGER PRIMARY KEY, name UNIQUE, state DEFAULT (${state}))`,
  `CREATE TRIGGER early BEFORE INSERT ON item BEGIN ${note("before")}; DELETE FROM three WHERE 0; ${note("no rows")}; END`,
  `CREATE TRIGGER late AFTER INSERT ON item BEGIN
    INSERT INTO state(state) VALUES(1);
    UPDATE three SET n = n WHERE n > 1;
    ${note("view", "concat_ws(' ', state, objects) FROM state")};
  END`,
  `CREATE TRIGGER conditional AFTER UPDATE ON item WHEN changes() = 3 BEGIN ${note("when")}; END`,
  `CREATE TRIGGER replaced AFTER DELETE ON item BEGIN ${note("deleted")}; END`,
  "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
  "INSERT INTO parent VALUES(0), (1), (2), (3), (10), (20), (30)",
  `CREATE TABLE child(a REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE,
    b DEFAULT (changes()) REFERENCES parent ON DELETE SET DEFAULT)`,
  "INSERT INTO child VALUES(10, 20), (10, 20), (30, 20)",
  `CREATE TRIGGER moved AFTER UPDATE ON child BEGIN UPDATE three SET n = n; ${note("action", `new.b || ' ' || ${state}`)}; END`,
  `CREATE TRIGGER cascaded AFTER DELETE ON child BEGIN ${note("cascade")}; ${note("cascade, later")}; END`,
  "CREATE TABLE checked(n CHECK(n = changes()))",
  "CREATE TABLE seats AS SELECT 2 AS free",
  "CREATE TABLE booking(name)",
  `CREATE TRIGGER guard AFTER INSERT ON booking BEGIN
    UPDATE seats SET free = free - 1 WHERE free > 0;
    SELECT RAISE(ABORT, 'sold out') WHERE changes() = 0;
  END`,
];

const changeThree = "UPDATE three SET n = n";
const statements = [
  // Rows that may be refused have explicit IDs, because a parallel transaction leaves gaps.
  ...[1, 2, 3, 4].map((id) => `INSERT INTO booking(rowid, name) VALUES(${id}, 'Ada')`),
  "INSERT INTO item(name) VALUES('a'), ('b')",
  `INSERT INTO item(name) VALUES('c') RETURNING state, ${state}`,
  changeThree,
  `INSERT INTO item(name) VALUES('a') ON CONFLICT DO UPDATE SET state = excluded.state || ' ' || ${state}`,
  "INSERT OR IGNORE INTO item(name) VALUES('a')",
  "INSERT OR FAIL INTO item(id, name) VALUES(50, 'd'), (51, 'a')",
  "INSERT INTO item(id, name) VALUES(60, 'e'), (61, 'a')",
  "REPLACE INTO item(id, name) VALUES(70, 'b')",
  "INSERT INTO state(state) SELECT n FROM three",
  "UPDATE parent SET id = 11 WHERE id = 10",
  "DELETE FROM parent WHERE id = 20",
  "DELETE FROM parent WHERE id = 11",
  changeThree,
  "INSERT INTO checked VALUES(3), (3)",
  "INSERT INTO checked VALUES(3)",
  changeThree,
  `CREATE TABLE copy AS SELECT ${state} AS state`,
  `UPDATE copy SET state = state || ' ' || ${state} RETURNING state`,
  `INSERT INTO copy VALUES(${state}) RETURNING state`,
  "CREATE INDEX refused ON copy(changes())",
  "CREATE INDEX refused ON copy(total_changes())",
  "CREATE INDEX refused ON copy(random())",
  "ALTER TABLE copy ADD other DEFAULT 1",
  `EXPLAIN QUERY PLAN ${changeThree}`,
  changeThree,
  "DROP TABLE child",
  "DELETE FROM copy",
].flatMap((sql) => [sql, "SELECT * FROM state"]);

const contents = ["seen", "item", "booking", "checked"].map((table) => `SELECT * FROM ${table}`);
const inTransaction = (begin: string): readonly string[] => [begin, ...statements, "COMMIT"];

const scripts: Readonly<Record<string, readonly string[]>> = {
  autocommit: [...statements, "DELETE FROM listed"],
  settings: ["PRAGMA case_sensitive_like=1", "PRAGMA recursive_triggers=1", ...statements],
  untrusted: ["PRAGMA trusted_schema=0", ...statements],
  temporary: ["CREATE TEMP TABLE kept(n)", ...statements],
  deferred: inTransaction("BEGIN"),
  immediate: inTransaction("BEGIN IMMEDIATE"),
  concurrent: inTransaction("BEGIN CONCURRENT"),
  parallel: inTransaction("BEGIN PARALLEL"),
};

interface HranaResult {
  readonly error?: { readonly message: string };
  readonly response?: { readonly result: { readonly rows: readonly (readonly { readonly value?: string }[])[] } };
}

/** Runs statements on one stream, and returns the rows or SQLite's error message for each. */
async function runOnStream(url: string, script: readonly string[], perRequest: number): Promise<readonly string[]> {
  const results: HranaResult[] = [];
  let baton: string | null = null;
  for (let at = 0; at < script.length; at += perRequest) {
    const requests = script.slice(at, at + perRequest).map((sql) => ({ type: "execute", stmt: { sql } }));
    const response = await fetch(`${url}/v3/pipeline`, { method: "POST", body: JSON.stringify({ baton, requests }) });
    const text: string = await response.text();
    expect(response.status, text).toBe(200);
    const body = JSON.parse(text);
    baton = body.baton;
    results.push(...body.results);
  }
  return results.map(
    ({ error, response }) =>
      error?.message.replace(/^SQL(?:ite| input) error: | \(at offset \d+\)$/g, "") ??
      `${response?.result.rows.map((row) => row.map(({ value }) => value)).join("\n")}`,
  );
}

async function plainEntries(script: readonly string[]): Promise<readonly { error?: string; values?: unknown[] }[]> {
  const plain = await PlainSqlite.create();
  onTestFinished(() => plain.close());
  plain.entry("PRAGMA foreign_keys=1");
  return script.map((sql) => JSON.parse(plain.entry(sql.replace(/^BEGIN \w+/, "BEGIN"))));
}

const dropAll = [
  "DROP VIEW state",
  "DROP VIEW listed",
  ...["seen", "three", "item", "parent", "checked", "seats", "booking", "copy"].map((table) => `DROP TABLE ${table}`),
];

test.for(
  noneInCi([
    ["the default database", ""],
    ["a named database", "/dev/acme"],
  ]),
)("a libSQL stream in %s has the state of a plain SQLite connection", async ([, path]) => {
  const { url } = await startNode(anyRuntime);
  await fetch(`${url}/databases/acme`, { method: "POST" });
  for (const [name, middle] of Object.entries(scripts)) {
    const script = [...schema, ...middle, ...contents, ...dropAll];
    const labelled = (outcome: string, at: number): string => `${script[at - 1]}; ${script[at]}: ${outcome}`;
    const expected = (await plainEntries(script)).map(({ error, values = [] }) => error ?? values.join("\n"));
    expect(expected.slice(0, schema.length).join("")).toBe("");
    expect(expected.filter((outcome) => outcome === "sold out")).toHaveLength(2);
    for (const perRequest of [1, script.length]) {
      const found = await runOnStream(url + path, script, perRequest);
      expect.soft(found.map(labelled), `${name}, ${perRequest} per request`).toEqual(expected.map(labelled));
    }
  }
});

test("writes through the HTTP API have the state of a plain SQLite connection while their changes are captured", async () => {
  const { url } = await startNode(anyRuntime, undefined, ["-fk"]);
  const changes = await fetch(`${url}/db/changes`);
  expect(changes.status).toBe(200);
  const script = [...schema, ...statements.filter((sql) => !/^(?:SELECT|EXPLAIN)/.test(sql)), ...contents];
  const expected = await plainEntries(script);
  for (const [at, sql] of script.entries())
    expect.soft(JSON.parse(await post(url, "/db/request", [sql])).results, sql).toEqual([expected[at]]);
  await changes.body?.cancel();
});
