import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, describe, expect, test } from "vitest";
import { compileExtension, ExtensionHost } from "../../../../src/core/loader/mod.ts";
import { type LoaderServices, loadSqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { RowDecoder } from "../../../../src/core/storage/rows/mod.ts";
import { firstInCi } from "../../../support/variants.ts";
import { entropy, wasm } from "../workers/worker-double.ts";
import { ChangedCopy, rowsOf } from "./changed-copy.ts";
import { type Ask, clock, GroupEngine, sqlite } from "./group-fixture.ts";
import { ask, contents, load, schema } from "./random-requests.ts";

const engines: GroupEngine[] = [];
afterEach(() => {
  for (const engine of engines.splice(0)) engine.close();
});

/** An engine that records its changes, and a copy that is made of them. */
class Capture {
  readonly engine: GroupEngine;
  readonly #copy: GroupEngine;
  readonly #changes: ChangedCopy;

  private constructor(engine: GroupEngine, copy: GroupEngine) {
    engines.push(engine, copy);
    this.engine = engine;
    this.#copy = copy;
    this.#changes = new ChangedCopy(copy.connection);
    engine.storage.pendingRows.capture(true);
  }

  static async begin(foreignKeys = false): Promise<Capture> {
    const instance = await sqlite();
    return new Capture(new GroupEngine(instance, foreignKeys), new GroupEngine(instance));
  }

  /** Runs the requests as one group, applies their changes, and compares all rows. Returns the responses. */
  run(...asks: readonly Ask[]): string[] {
    const answers = this.engine.run(...asks);
    for (const section of this.engine.storage.sections.splice(0)) this.#changes.apply(section);
    expect(rowsOf(this.#copy.connection)).toEqual(rowsOf(this.engine.connection));
    return answers;
  }
}

describe("replaying change capture records", () => {
  test.each([
    ["an INSERT and an UPDATE", ["INSERT INTO t VALUES(1, 'a', 1), (2, 'b', 2)", "UPDATE t SET n = 9 WHERE id = 2"]],
    ["an update of the primary key", ["INSERT INTO t VALUES(1, 'a', 1), (2, 'b', 2)", "UPDATE t SET id = id + 10"]],
    ["a DELETE without WHERE", ["INSERT INTO t VALUES(1, 'a', 1), (2, 'b', 2)", "DELETE FROM t"]],
    [
      "writes to a WITHOUT ROWID table",
      [
        "CREATE TABLE w(a, b, v, PRIMARY KEY(b, a)) WITHOUT ROWID",
        "INSERT INTO w VALUES(1, 2, 3), (1, 3, 4)",
        "UPDATE w SET b = b + 1 WHERE a = 1 AND b = 3",
        "REPLACE INTO w VALUES(1, 2, 'x')",
        "DELETE FROM w WHERE b = 4",
      ],
    ],
    [
      "writes to a table with generated columns",
      [
        "CREATE TABLE g(a, b AS (a * 2), c AS (a * 3) STORED, d)",
        "INSERT INTO g(a, d) VALUES(1, 'x')",
        "UPDATE g SET a = 5",
      ],
    ],
    [
      "adding a column with a default",
      [
        "CREATE TABLE r(a)",
        "INSERT INTO r VALUES(1)",
        "ALTER TABLE r ADD COLUMN b REAL DEFAULT 7",
        "UPDATE r SET a = 2",
      ],
    ],
    [
      "CREATE TABLE … AS",
      [
        "INSERT INTO t VALUES(1, 'a', 1), (2, 'b', 2)",
        "CREATE TABLE c AS SELECT id, name, n / 2.0 AS half, x'00ff' AS bytes, NULL AS none FROM t",
        "UPDATE c SET half = 1 WHERE id = 2",
      ],
    ],
    [
      "renaming and dropping tables",
      [
        "CREATE TABLE x(a, b)",
        "INSERT INTO x VALUES(1, 2)",
        "ALTER TABLE x RENAME TO y",
        "INSERT INTO y VALUES(3, 4)",
        "ALTER TABLE y DROP COLUMN a",
        "INSERT INTO y VALUES(5)",
        "DROP TABLE y",
        "CREATE TABLE y(b, a)",
        "INSERT INTO y VALUES(6, 7)",
      ],
    ],
    [
      "a VACUUM that renumbers row IDs",
      [
        "INSERT INTO log VALUES('a'), ('b'), ('c')",
        "DELETE FROM log WHERE what = 'b'",
        "VACUUM",
        "UPDATE log SET what = 'd' WHERE what = 'c'",
      ],
    ],
    [
      "creating, filling and dropping an FTS5 table",
      [
        "CREATE VIRTUAL TABLE f USING fts5(a)",
        "INSERT INTO f VALUES('some words')",
        "INSERT INTO t VALUES(1, 'a', 1)",
        "DROP TABLE f",
      ],
    ],
    [
      "writing large and unusual values",
      [
        "INSERT INTO log VALUES(9007199254740993), (-9223372036854775808), (1e300), (zeroblob(5000)), ('é' || char(0) || 'x')",
        "UPDATE log SET what = NULL",
      ],
    ],
  ] as const)("replaying the change capture records reproduces the rows after %s", async (_, statements) => {
    const capture = await Capture.begin();
    capture.run({ sql: schema });
    for (const sql of statements) expect(capture.run({ sql: [sql] }).join()).not.toContain("error");
    const again = await Capture.begin();
    again.run({ sql: schema });
    again.run({ sql: statements.filter((sql) => sql !== "VACUUM"), options: { transaction: true } });
  });
});

test("replaying the change capture records of a loaded SQL dump with full-text tables reproduces its rows", async () => {
  const dump = readFileSync(join(import.meta.dirname, "../../../fixtures/sqlite3-dumps/3.53.4.sql"), "utf8");
  const capture = await Capture.begin();
  expect(capture.run({ endpoint: "load", sql: dump }).join()).not.toContain("error");
});

test("change capture flags a table as internal only if an extension declares it as a shadow table", async () => {
  const module = await compileExtension(new Uint8Array(readFileSync("test/fixtures/extensions/keep.wasm")));
  const loadExtensions = (services: LoaderServices) => new ExtensionHost(services, [{ name: "keep.wasm", module }]);
  const engine = new GroupEngine(await loadSqlite(wasm, { clock, entropy, loadExtensions }));
  engines.push(engine);
  engine.storage.pendingRows.capture(true);
  engine.run({ sql: ["CREATE VIRTUAL TABLE k USING keep", "CREATE TABLE k_notes(a)"] });
  engine.storage.sections.splice(0);
  engine.run({ sql: ["INSERT INTO k VALUES('x')", "INSERT INTO k_notes VALUES('y')"] });
  const changes = new RowDecoder(engine.storage.sections[0] ?? new Uint8Array());
  const found: string[] = [];
  for (let change = changes.next(); change !== null; change = changes.next())
    if ("table" in change) found.push(`${change.type} ${change.table.name} ${change.table.isInternal}`);
  expect(found).toEqual(["insert k_values true", "update k_values true", "insert k_notes false"]);
});

test("change capture does not mark an FTS5 external content table as internal, even with a shadow table's name", async () => {
  const engine = new GroupEngine(await sqlite());
  engines.push(engine);
  engine.storage.pendingRows.capture(true);
  engine.run({ sql: ["CREATE VIRTUAL TABLE s USING fts5(a, content=s_content)", "CREATE TABLE s_content(a)"] });
  engine.storage.sections.splice(0);
  engine.run({ sql: ["INSERT INTO s_content VALUES('x')"] });
  const change = new RowDecoder(engine.storage.sections[0] ?? new Uint8Array()).next();
  expect(change).toMatchObject({ type: "insert", table: { name: "s_content", isInternal: false } });
});

test("change capture does not affect changes(), total_changes() or last_insert_rowid()", async () => {
  const { engine } = await Capture.begin();
  const plain = new GroupEngine(await sqlite());
  engines.push(plain);
  const counters = "SELECT changes(), total_changes(), last_insert_rowid()";
  const sql = [
    "CREATE TABLE t(a)",
    "INSERT INTO t VALUES(1), (2)",
    counters,
    "CREATE TABLE u AS SELECT * FROM t",
    counters,
  ];
  for (const transaction of [false, true]) {
    for (const text of [
      "INSERT INTO t VALUES(3)",
      "UPDATE t SET a = 1 WHERE a = 9",
      "CREATE INDEX i ON t(a)",
      "DROP INDEX i",
    ])
      sql.push(text, counters);
    const ask: Ask = { endpoint: "request", sql, options: { transaction } };
    expect(engine.run(ask, ask)).toEqual(plain.run(ask, ask));
  }
});

test("clients can't access the internal table sqlite_savepoints", async () => {
  const { engine } = await Capture.begin();
  for (const sql of [
    "SELECT * FROM sqlite_savepoints",
    "DELETE FROM sqlite_savepoints",
    "DROP TABLE sqlite_savepoints",
  ])
    expect(engine.run({ sql: [sql] })).toEqual(['{"results":[{"error":"no such table: sqlite_savepoints"}]}']);
});

test.each(firstInCi([true, false]))(
  "change capture does not alter the results of random requests, and replay reproduces their rows (foreign keys: %s)",
  async (foreignKeys) => {
    const instance = await sqlite();
    await fc.assert(
      fc.property(
        fc.array(fc.array(fc.oneof({ weight: 12, arbitrary: ask }, load), { minLength: 1, maxLength: 4 }), {
          minLength: 1,
          maxLength: 6,
        }),
        async (groups) => {
          const capture = await Capture.begin(foreignKeys);
          const plain = new GroupEngine(instance, foreignKeys);
          engines.push(plain);
          capture.run({ sql: schema });
          plain.run({ sql: schema });
          for (const asks of groups) expect(capture.run(...asks)).toEqual(plain.run(...asks));
          expect(contents(capture.engine)).toEqual(contents(plain));
          for (const engine of engines.splice(0)) engine.close();
        },
      ),
      { numRuns: Number(process.env.QUOLITE_PROPERTY_RUNS ?? "60") },
    );
  },
);
