import { afterEach, expect, test } from "vitest";
import { memorySizes, present, term } from "../../../../src/core/base/mod.ts";
import { StatementRunner } from "../../../../src/core/sql/executor/mod.ts";
import { textRows } from "../../../../src/core/sql/sqlite/mod.ts";
import {
  DatabaseRows,
  finishLoad,
  loadEntry,
  NamedConnection,
  SchemaCache,
} from "../../../../src/core/storage/databases/mod.ts";
import { historySql, templateSql } from "../../../support/aged-fleet.ts";
import { Rng } from "../../../support/rng.ts";
import { isFullTier } from "../../../support/tier.ts";
import { clock, GroupEngine, resultText, sqlite } from "../writer/group-fixture.ts";
import { ask, copyOf, DatabasesEngine, fill, runInTwin } from "./databases-fixture.ts";

const instance = await sqlite();
const mebibyte = 1024 * 1024;
const seeds = Number(process.env.QUOLITE_DATABASE_SEEDS ?? (isFullTier ? 4 : 2));
const opened: { close(): void }[] = [];
afterEach(() => {
  for (const each of opened.splice(0).reverse()) each.close();
});

/** Reads an engine's databases as a reader thread does: through connections of its own, which see none of the writes happen. */
class Reader {
  readonly named: NamedConnection;
  readonly cache: SchemaCache;
  readonly engine: GroupEngine;
  parses = 0;
  relocations = 0;
  opens = 0;

  constructor(engine: GroupEngine, schemaCacheBytes: number) {
    this.engine = engine;
    this.cache = new SchemaCache({ isOnSmallNode: false, schemaCacheBytes });
    const open: ConstructorParameters<typeof NamedConnection>[1] = (pages, options) => {
      const connection = instance.openReader(pages, { foreignKeys: false, ...options });
      const forget = connection.forgetSchema.bind(connection);
      connection.forgetSchema = () => {
        this.parses++;
        forget();
      };
      const relocate = connection.schema.relocate.bind(connection.schema);
      connection.schema.relocate = (from, to) => {
        const isRelocated = relocate(from, to);
        if (isRelocated) this.relocations++;
        return isRelocated;
      };
      this.opens++;
      this.parses++;
      return { connection, runner: new StatementRunner(connection, clock) };
    };
    this.named = new NamedConnection(new DatabaseRows(engine.connection), open, this.cache);
    opened.push(this);
  }

  rows(name: string, sql: string) {
    const shown = this.named.show(name, { stamp: this.engine.storage.lastIndex });
    return textRows(present(shown, "the database exists").connection, sql);
  }

  /** Returns how many schemas were parsed or relocated for a read of each tenant. */
  visit(names: readonly string[]): number {
    const before = this.parses + this.relocations;
    for (const name of names) expect(this.rows(name, "SELECT count(*) FROM events").ok).toBe(true);
    return this.parses + this.relocations - before;
  }

  close(): void {
    this.named.close();
    this.cache.close();
  }
}

function newEngine(): DatabasesEngine {
  const engine = new DatabasesEngine(instance);
  opened.push(engine);
  return engine;
}

function agedFleet(count: number) {
  const engine = newEngine();
  engine.create("template");
  engine.in("template", ...templateSql);
  const names = Array.from({ length: count }, (_, at) => `aged${at + 1}`);
  for (const [at, name] of names.entries()) {
    engine.command({ type: "create", name, from: "template" });
    // This gives each tenant other statistics.
    const rows = Array(at + 1).fill("(1, 'note')");
    engine.in(name, `INSERT INTO t2(owner, title) VALUES${rows}`);
    expect(engine.in(name, ...historySql(at + 1, count))).not.toContain(`"error"`);
  }
  return { engine, names };
}

const instanceBytes = (engine: GroupEngine): number => engine.connection.memoryUse().instanceBytes;

test("50 aged tenants keep their schemas on a node with 1 GiB, and none does on a node with 128 MiB", () => {
  const { engine, names } = agedFleet(50);
  const onNode = (size: number): Reader => new Reader(engine, memorySizes(size * mebibyte).schemaCacheBytes);
  const [large, small] = [onNode(1024), onNode(128)];
  expect([large.visit(names), large.opens, large.visit(names), large.visit(names)]).toEqual([50, 1, 50, 0]);
  expect([small.visit(names), small.visit(names), small.visit(names), small.opens]).toEqual([50, 50, 50, 1]);
  // An interrupted read closes the connection in use.
  large.named.close();
  expect(large.visit(names)).toBe(1);
});

test("a rotation over too many tenants displaces no schema, but tenants that are used more often do", () => {
  const { engine, names } = agedFleet(16);
  const reader = new Reader(engine, 2 * mebibyte);
  for (let round = 0; round < 3; round++) reader.visit(names);
  const { opens } = reader;
  expect(reader.visit(names)).toBeLessThan(12);
  expect(reader.opens).toBe(opens);
  const busy = names.slice(-3);
  for (let round = 0; round < 3; round++) reader.visit(busy);
  expect(reader.visit(busy)).toBe(0);
});

test("the cache stays within its size, whatever the tenants read and prepare, and frees everything when it closes", () => {
  const { engine, names } = agedFleet(16);
  const work = (reader: Reader): void => {
    for (const name of [...names, ...names, ...names]) {
      reader.rows(name, "SELECT max(body) FROM t0");
      const { connection } = present(reader.named.show(name), "the database exists");
      for (let at = 0; at < 40; at++) {
        const sql = new TextEncoder().encode(`SELECT *, 1 AS c${at} FROM t1, t2, t3, t4, t5, t6`);
        const prepared = connection.prepare(sql, 0);
        if (prepared.ok) prepared.value.statement?.release();
      }
    }
    reader.named.close();
  };
  // This fills the default database's page cache.
  work(new Reader(engine, 0));
  const beforeBytes = instanceBytes(engine);
  const reader = new Reader(engine, 2 * mebibyte);
  work(reader);
  expect(instanceBytes(engine) - beforeBytes).toBeGreaterThan(mebibyte / 2);
  expect(instanceBytes(engine) - beforeBytes).toBeLessThan(2 * mebibyte);
  reader.close();
  expect(instanceBytes(engine) - beforeBytes).toBeLessThan(16 * 1024);
});

test("tenants in two versions of a schema share one connection for each", () => {
  const engine = newEngine();
  const names = Array.from("abcdefgh");
  engine.create(...names);
  for (const [at, name] of names.entries()) engine.in(name, `CREATE TABLE events(v${(at >> 1) % 2})`);
  const reader = new Reader(engine, 2 * mebibyte);
  expect([reader.visit(names), reader.visit(names), reader.opens]).toEqual([2, 0, 2]);
});

/** Objects of every kind, with a definition that needs overflow pages, and names in mixed case. */
const laterObjects = `CREATE TABLE Orders(id INTEGER PRIMARY KEY AUTOINCREMENT, a, b, c, UNIQUE(a, id) /* ${"x".repeat(9000)} */);
  CREATE INDEX By_b ON orders(b, c, a, a + 1, b + 1, c + 1, -a); CREATE INDEX rare ON orders(c) WHERE a = 1;
  CREATE TABLE größen(id, a, b, c, PRIMARY KEY(a, id)) WITHOUT ROWID; CREATE INDEX by_c ON größen(c);
  CREATE TABLE keyed(id TEXT PRIMARY KEY, a, b, c); CREATE TABLE heap(id, a, b, c); CREATE VIEW pairs AS SELECT * FROM orders JOIN keyed USING(id);
  CREATE TRIGGER logged AFTER INSERT ON orders BEGIN INSERT INTO events VALUES(new.id); END; ANALYZE sqlite_schema`;
const plannedQueries = [
  "SELECT count(*) FROM pairs",
  "SELECT count(*) FROM orders WHERE a = 1 AND b = 1 AND c = 1",
  "SELECT count(*) FROM orders WHERE c = 1",
  "SELECT sum(g.b) FROM größen g JOIN heap h ON h.c = g.c JOIN keyed k ON k.id = h.id || '' WHERE g.a = 0",
].flatMap((sql) => [sql, `EXPLAIN QUERY PLAN ${sql}`]);

/** Returns statements that give a tenant its own root pages, rows and statistics. */
function ownHistory(rng: Rng): string[] {
  const filled = ["orders", "größen", "keyed", "heap"].map((table) => {
    const values = Array.from("abc", () => `i % ${rng.pick([1, 2, 7, 90])}`);
    return `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT ${rng.below(rng.pick([3, 20, 1500]))})
      INSERT INTO ${table} SELECT i, ${values} FROM s`;
  });
  const analyses = [
    "ANALYZE",
    "ANALYZE orders",
    "ANALYZE rare",
    "ANALYZE by_c",
    "PRAGMA optimize=0x10012",
    "SELECT 1",
  ] as const;
  const padding = `CREATE TABLE events(v); INSERT INTO events VALUES(zeroblob(${rng.below(600_000)}))`;
  return [padding, laterObjects, ...filled, rng.pick(analyses), rng.pick(analyses)];
}

test("tenants with their own root pages and statistics share one parsed schema, and keep their own rows and plans", () => {
  const rng = new Rng(1, "placements");
  const engine = newEngine();
  const names = Array.from({ length: 6 * seeds }, (_, at) => `tenant${at}`);
  engine.create(...names);
  for (const name of names) expect(engine.in(name, ...ownHistory(rng))).not.toContain(`"error"`);
  for (const name of names) engine.in(name, `INSERT INTO orders(a) VALUES('${name}')`);
  const shared = new Reader(engine, 0);
  for (const [at, name] of names.entries()) {
    const fresh = new Reader(engine, 0);
    for (const sql of plannedQueries)
      expect(shared.rows(name, sql), sql).toEqual({ ...fresh.rows(name, sql), ok: true });
    // A relocation first compares our estimates with those that SQLite has loaded.
    fresh.visit([names.at(at - 1) ?? ""]);
    expect([fresh.parses, fresh.relocations]).toEqual([1, 1]);
    expect(fresh.rows(name, "SELECT max(a), (SELECT * FROM pragma_integrity_check) FROM orders")).toMatchObject({
      value: [[name, "ok"]],
    });
  }
  expect(shared.parses).toBe(1);
});

test.for(["'5 1 1 unordered'", "'5 1 1 sz=2'", "'5'", "'12345678901 1 1'", "NULL", "5"])(
  "a tenant whose statistics were edited to %s has its schema parsed",
  (stat) => {
    const engine = searchingTenants();
    engine.in("b", `UPDATE sqlite_stat1 SET stat = ${stat} WHERE idx = 'by_b'`);
    const reader = new Reader(engine, 0);
    expect([reader.visit([..."abab"]), reader.relocations]).toEqual([4, 0]);
  },
);

test("tenants with equal schemas don't share the settings of an FTS5 table, even under a reused name", () => {
  const engine = newEngine();
  const reader = new Reader(engine, 2 * mebibyte);
  const createRanked = (name: string, rank: string): void => {
    engine.create(name);
    engine.in(
      name,
      "CREATE VIRTUAL TABLE search USING fts5(title, body)",
      "INSERT INTO search VALUES('word', 'other'), ('other', 'word')",
      `INSERT INTO search(search, rank) VALUES('rank', '${rank}')`,
    );
  };
  const best = (name: string) => reader.rows(name, "SELECT rowid FROM search('word') ORDER BY rank LIMIT 1");
  const rows = (...ids: string[]) => ids.map((id) => ({ ok: true, value: [[id]] }));
  createRanked("a", "bm25(9, 1)");
  createRanked("b", "bm25(1, 9)");
  expect(Array.from("ababab", best)).toEqual(rows(..."121212"));
  engine.command({ type: "drop", name: "b" });
  engine.sweepAll();
  createRanked("b", "bm25(9, 1)");
  expect(Array.from("ab", best)).toEqual(rows("1", "1"));
});

/** Creates the tenants `a` and `b`, whose schemas and statistics are equal but whose searches rank their rows differently. */
function searchingTenants(...sql: string[]): DatabasesEngine {
  const engine = newEngine();
  for (const [name, rank] of Object.entries({ a: "bm25(9, 1)", b: "bm25(1, 9)" })) {
    engine.create(name);
    const answer = engine.in(
      name,
      "CREATE TABLE events(id INTEGER PRIMARY KEY, v, a, b); CREATE INDEX by_a ON events(a, v); CREATE INDEX by_b ON events(b, v DESC)",
      "INSERT INTO events VALUES(1, 'p', 1, 1), (2, 'q', 1, 1), (3, 'r', 3, 1), (4, 's', 4, 1), (5, 't', 5, 1)",
      "CREATE VIRTUAL TABLE search USING fts5(title, body)",
      "INSERT INTO search VALUES('word', 'other'), ('other', 'word')",
      `INSERT INTO search(search, rank) VALUES('rank', '${rank}')`,
      ...sql,
      "ANALYZE",
    );
    expect(answer).not.toContain(`"error"`);
  }
  return engine;
}

test("tenants with equal schemas and statistics share a connection until one of them uses a virtual table", () => {
  const reader = new Reader(searchingTenants(), 0);
  expect(reader.visit([..."ababa"])).toBe(1);
  reader.rows("a", "SELECT * FROM search('word')");
  expect(reader.visit([..."ababa"])).toBe(1);
});

test("tenants with a virtual table and a view never share a connection, because a view opens its tables unnoticed", () => {
  const reader = new Reader(searchingTenants("CREATE VIEW found AS SELECT * FROM search"), 0);
  expect(reader.visit([..."abab"])).toBe(4);
});

test.for([
  "SELECT missing FROM search",
  "SELECT count(*) FROM search",
  "EXPLAIN SELECT * FROM search('word') ORDER BY rank",
  "INSERT INTO search(search) VALUES('integrity-check')",
  "PRAGMA integrity_check",
  "PRAGMA table_info(search)",
  "SELECT * FROM pragma_integrity_check",
  "SELECT * FROM found, missing",
])("%s leaves no settings of an FTS5 table for the next tenant", (sql) => {
  const engine = searchingTenants(...(sql.includes("found") ? ["CREATE VIEW found AS SELECT * FROM search"] : []));
  const reader = new Reader(engine, 0);
  const best = "SELECT rowid FROM search('word') ORDER BY rank LIMIT 1";
  engine.in("a", sql);
  reader.rows("a", sql);
  expect([engine.values("b", best), reader.rows("b", best)]).toEqual([[[2]], { ok: true, value: [["2"]] }]);
});

test.for([
  ["UPDATE events SET a = 1, b = iif(id > 2, id, 1)", "ANALYZE"],
  ["UPDATE events SET a = 1, b = iif(id > 2, id, 1)", "ANALYZE events"],
  ["UPDATE sqlite_stat1 SET stat = '5 1 1' WHERE idx = 'by_b'", "ANALYZE sqlite_schema"],
])("statistics that were rolled back don't reach another tenant: %s", (sql) => {
  const engine = searchingTenants();
  const query = "SELECT id FROM events WHERE a = 1 AND b = 1";
  expect(engine.values("a", query)).toEqual([[1], [2]]);
  expect(engine.in("a", "BEGIN", ...sql, query, "ROLLBACK")).toContain("[[2],[1]]");
  expect(engine.values("b", query)).toEqual([[1], [2]]);
});

/** The long defaults push the other objects out of page 1, which is then equal in databases with different schemas. */
const start = [
  ...Array.from("abc", (name) => `CREATE TABLE padding_${name}(v DEFAULT '${"x".repeat(2500)}')`),
  "CREATE TABLE t(id INTEGER PRIMARY KEY, v, a, b); CREATE INDEX by_a ON t(a, v); CREATE INDEX by_b ON t(b, v DESC)",
  "INSERT INTO t(v, a, b) VALUES('p', 1, 1), ('q', 1, 1)",
];
const checks = [
  // The order of these rows shows which index the statistics favour.
  "SELECT id FROM t WHERE a = 1 AND b = 1",
  "SELECT * FROM u",
  "SELECT * FROM w",
  "SELECT rowid, round(rank, 6) FROM search('word') ORDER BY rank, rowid",
];

function change(rng: Rng, mark: string): readonly string[] {
  const table = rng.pick(["u", "w"]);
  const column = rng.pick(["a", "b"]);
  const create = `CREATE TABLE ${table}(c${rng.below(2)} DEFAULT 'd${rng.below(2)}', k UNIQUE)`;
  const search = `INSERT INTO search VALUES('word ${mark}', '${"word ".repeat(rng.below(4))}')`;
  return rng.pick<readonly string[]>([
    [create, `INSERT INTO ${table}(k) VALUES('${mark}')`],
    [`DROP TABLE IF EXISTS ${table}`, create, `INSERT INTO ${table}(k) VALUES('${mark}')`],
    [`ALTER TABLE ${table} ADD COLUMN x${rng.below(2)} DEFAULT ${rng.below(9)}`],
    ["BEGIN", `DROP TABLE IF EXISTS ${table}`, create, "ROLLBACK"],
    ["BEGIN", search, "INSERT OR ROLLBACK INTO t(id) VALUES(1)"],
    ["INSERT OR ROLLBACK INTO t(id) VALUES(1)"],
    [fill(rng.within(1, 12))],
    ...Array(3).fill([`UPDATE t SET a = 1, b = 1`, `UPDATE t SET ${column} = id WHERE id > 2`, fill(1), "ANALYZE"]),
    ["DROP TABLE IF EXISTS sqlite_stat1", create],
    ["CREATE VIRTUAL TABLE IF NOT EXISTS search USING fts5(title, body)", search],
    [search, `INSERT INTO search(search, rank) VALUES('rank', 'bm25(${rng.within(1, 9)}, 1)')`],
    ["VACUUM"],
  ]);
}

/** Replaces a database's content in the way of `/db/load`. */
function load(engine: DatabasesEngine, name: string, { storage }: GroupEngine): void {
  const rows = new DatabaseRows(engine.connection);
  const page = new Uint8Array(storage.pageSize);
  engine.connection.run("BEGIN");
  const id = loadEntry(rows, 1, 1);
  for (let pgno = 1; pgno <= storage.pageCount; pgno++) {
    storage.readPage(pgno, page);
    rows.write({ id }, pgno, page);
  }
  finishLoad(rows, id, present(rows.find(name), "the database exists"));
  engine.connection.run("COMMIT");
  engine.storage.appendPending(term(1), new Uint8Array(0));
  engine.sweepAll();
}

test.for(Array.from({ length: seeds }, (_, seed) => seed))(
  "cached schemas give the results of fresh connections across loads, rollbacks, copies, renames, ANALYZE and FTS5 (seed %i)",
  (seed) => {
    const rng = new Rng(seed, "schema cache");
    const engine = newEngine();
    const readers = [new Reader(engine, 8 * mebibyte), new Reader(engine, 1.25 * mebibyte)] as const;
    const first = new GroupEngine(instance);
    first.run({ sql: start });
    opened.push(first);
    /** Standalone databases, which are closed after each use. */
    const twins = new Map<string, GroupEngine>();
    const anyName = (): string => rng.pick(["a", "b", "c", "d", "e", "f"]);
    const run = (name: string, sql: readonly string[]): void => {
      const twin = present(twins.get(name), "the database exists");
      const [answer] = engine.runRequests([engine.request(ask(name, ...sql))]).map(resultText);
      expect(answer, `${name}: ${sql}`).toBe(runInTwin(twin, ask(name, ...sql)));
      twin.close();
    };
    for (let step = 0; step < 200; step++) {
      const [name, other] = [anyName(), anyName()];
      const [twin, original] = [twins.get(name), twins.get(other)];
      const choice = rng.below(20);
      if (twin === undefined || choice === 0) {
        const isCopy = twin === undefined && original !== undefined;
        if (twin === undefined) engine.command({ type: "create", name, ...(isCopy && { from: other }) });
        if (!isCopy) load(engine, name, original ?? first);
        twins.set(name, copyOf(original ?? first, instance));
      } else if (choice <= 2 && name !== other) {
        engine.command({ type: "drop", name: other }, { type: "change", name, newName: other });
        engine.sweepAll();
        twins.set(other, twin).delete(name);
      } else run(name, change(rng, `${name}${step}`));
      const reader = rng.pick(readers);
      const checked = [anyName(), anyName()].filter((each) => twins.has(each));
      // A reader that returns to a tenant within one snapshot does not compare its pages again.
      for (const each of [...checked, ...checked]) {
        const expected = checks.map((sql) => textRows(present(twins.get(each), "the database exists").connection, sql));
        expect(checks.map((sql) => reader.rows(each, sql))).toEqual(expected);
      }
      for (const each of checked.slice(0, 1)) run(each, checks);
    }
    expect(readers[0].opens).toBeGreaterThan(3);
  },
);
