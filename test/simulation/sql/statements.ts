/**
 * Draws SQL without knowing the database, so that a history stays valid when steps are removed from it. There are few names and values, so
 * texts and schema versions recur, and many statements fail halfway.
 */
import type { Rng } from "../../support/rng.ts";

export const tables = ["t1", "t2", "t3"] as const;
export const views = ["v1", "v2"] as const;
const values = ["1", "2", "3", "4", "'p'", "'q'", "2.5", "NULL"] as const;
const conflictClauses = ["", "", "", " OR IGNORE", " OR REPLACE", " OR REPLACE", " OR FAIL", " OR ROLLBACK"] as const;
const vectors = ["x'0000803f00000000'", "x'000000000000803f'", "x'0000803f0000803f'", "NULL"] as const;

const vectorIndex = "CREATE INDEX near ON e(libsql_vector_idx(v))";
export const vectorSearch = "SELECT id FROM vector_top_k('near', '[1, 0]', 100)";
export const countersQuery = "SELECT changes() AS changes, last_insert_rowid() AS id";
/** No client sends a value for this placeholder. */
export const missingValue = ":missing";
export const schemaQuery = "SELECT type, name, tbl_name, sql FROM sqlite_schema";

/** The parts of SQL that a seed uses. Seeds that do without some get deeper into the others. */
export interface Vocabulary {
  readonly hasVirtualTables: boolean;
  readonly hasTriggers: boolean;
  readonly hasStatistics: boolean;
  /** True if the statistics are sometimes dropped. Query plans then avoid the columns that have any. */
  readonly dropsStatistics: boolean;
  /** Whether `PRAGMA optimize` occurs, whose effect depends on what the connection has done before. */
  readonly optimizes: boolean;
  /** True if a subscriber replays the schema changes. */
  readonly isReplayed: boolean;
  /** False if every row is inserted with its ID. */
  readonly leavesIdsToSqlite: boolean;
  readonly schemaChangeShare: number;
}

export const isLateCheck = (sql: string): boolean => sql.includes("AS checked");

/** Returns a query that fails, often after its first row, if a table has an ID above this one. */
const lateCheck = (table: string, id: number): string =>
  `SELECT CASE WHEN id > ${id} THEN json('{') END AS checked FROM ${table} ORDER BY id`;

type Choices = readonly [string, ...string[]];

export class Statements {
  readonly #rng: Rng;
  readonly #vocabulary: Vocabulary;

  constructor(rng: Rng, vocabulary: Vocabulary) {
    this.#rng = rng;
    this.#vocabulary = vocabulary;
  }

  /** Creates most objects, so that a history has something to work on from its start. */
  beginning(): string[] {
    const virtual = this.#vocabulary.hasVirtualTables ? this.#virtualTables() : [];
    return [
      "CREATE TABLE log(id INTEGER PRIMARY KEY, a)",
      ...tables.map((name) => this.#table(name)),
      ...views.map((name) => this.#view(name)),
      ...virtual,
    ];
  }

  /** Returns one statement of any kind, or a few that belong together. */
  any(): string[] {
    if (this.#rng.chance(this.#vocabulary.schemaChangeShare)) return this.#schemaChange();
    return [this.#rng.chance(0.75) ? this.write() : this.read()];
  }

  /** Returns three turns for different connections: an ALTER TABLE that often fails late, another change, and a use of that table. */
  race(): string[][] {
    const { table, column, id } = this.#names();
    const change = this.#rng.pick([`DROP COLUMN ${column}`, "ADD COLUMN d DEFAULT 1 CHECK(id < 2)"]);
    return [
      [`ALTER TABLE ${table} ${change}`],
      this.#schemaChange(),
      [`REPLACE INTO ${table}(id, c) VALUES(${id}, 'p') RETURNING *`],
    ];
  }

  savepoint(): string {
    return `${this.#rng.pick(["SAVEPOINT", "SAVEPOINT", "RELEASE", "ROLLBACK TO"])} ${this.#rng.pick(["s", "s", "u"])}`;
  }

  /** Returns a setting, which lasts until the end of its request or stream. */
  setting(): string[] {
    const legacy = this.#vocabulary.isReplayed ? [] : ["legacy_alter_table"];
    const name = this.#rng.pick(["defer_foreign_keys", "recursive_triggers", "case_sensitive_like", ...legacy]);
    return [`PRAGMA ${name} = ON`, ...(name === "defer_foreign_keys" ? ["BEGIN"] : [])];
  }

  /** Returns a write that is followed by a read of the connection's counters. */
  counted(): string[] {
    const { id } = this.#names();
    const after = this.#vocabulary.hasVirtualTables ? [] : [this.write()];
    return [`REPLACE INTO log VALUES(${id}, 0), (${id + 1}, 0)`, ...after, countersQuery];
  }

  /** Returns a query that guards the writes before it. */
  check(): string {
    const { table, id } = this.#names();
    return lateCheck(table, id);
  }

  /** Returns a write that refers to the row of an earlier one. */
  reference(): string {
    return `REPLACE INTO log VALUES(${this.#names().id}, last_insert_rowid())`;
  }

  /** Replaces a view or a trigger by one with a string in double quotes, which only rqlite's routes accept. */
  quotedDefinition(): string[] {
    const { table, view, id } = this.#names();
    if (!this.#vocabulary.hasTriggers || this.#rng.chance(0.5))
      return [`DROP VIEW IF EXISTS ${view}`, `CREATE VIEW ${view} AS SELECT id, "text" AS a FROM ${table}`];
    const body = `REPLACE INTO log VALUES(${id}, "text")`;
    return ["DROP TRIGGER IF EXISTS g1", `CREATE TRIGGER g1 AFTER UPDATE ON ${table} BEGIN ${body}; END`];
  }

  /** Writes more than a page cache holds, so that pages are spilled before the commit. */
  large(): string[] {
    return ["REPLACE INTO log VALUES(0, zeroblob(2500000))", ...this.any(), "DELETE FROM log WHERE id = 0"];
  }

  temporary(): string[] {
    if (this.#rng.chance(0.9)) return [this.#temporaryStatement()];
    // A table that hides another is dropped at once, because SQLite's own VACUUM would lose the hidden table's indexes.
    return [
      "CREATE TEMP TABLE t3(id INTEGER PRIMARY KEY, c, b, a)",
      this.write(),
      this.write(),
      "SELECT * FROM t3",
      "DROP TABLE temp.t3",
    ];
  }

  #temporaryStatement(): string {
    const { table, id } = this.#names();
    if (this.#vocabulary.optimizes && this.#rng.chance(0.1)) return "PRAGMA optimize = 0x10002";
    return this.#rng.pick([
      "CREATE TEMP TABLE staging(id)",
      `CREATE TEMP TABLE staging AS SELECT id FROM ${table} ORDER BY id`,
      `INSERT INTO staging VALUES(${id})`,
      `DELETE FROM ${table} WHERE id IN staging`,
      "SELECT * FROM staging",
      this.#rng.pick(["DROP TABLE staging", "CREATE TEMP VIEW latest AS SELECT id FROM t1", "DROP VIEW latest"]),
      "SELECT * FROM latest",
      `INSERT INTO staging SELECT count(*) FROM ${this.#rng.pick(views)}`,
      "CREATE TEMP TRIGGER IF NOT EXISTS logged AFTER INSERT ON main.log BEGIN UPDATE log SET a = 1 WHERE id = new.id; END",
    ]);
  }

  /** Returns a statement about the attached database `other`. */
  attached(): string {
    const { table, source, view, column, id, value } = this.#names();
    return this.#rng.pick([
      `SELECT * FROM other.${table}`,
      `SELECT * FROM other.${view}`,
      `INSERT INTO other.${table}(id, ${column}) VALUES(${id}, ${value})`,
      `INSERT OR IGNORE INTO main.${table}(id, ${column}) SELECT id, ${column} FROM other.${source} ORDER BY 1, 2`,
      `DELETE FROM other.${table} WHERE id = ${id}`,
      `ALTER TABLE other.${table} DROP COLUMN ${column}`,
      `ALTER TABLE other.${table} ADD COLUMN ${column} DEFAULT ${id}`,
    ]);
  }

  /** Returns a statement of libSQL's dialect. Plain SQLite can't run it, so it only suits requests that are rolled back. */
  columnChange(): string {
    const { table, column } = this.#names();
    return `ALTER TABLE ${table} ALTER COLUMN ${column} TO ${column} ${this.#rng.pick(["NOT NULL", "TEXT", "DEFAULT 9"])}`;
  }

  write(): string {
    const rng = this.#rng;
    if (this.#vocabulary.hasVirtualTables && rng.chance(0.25)) return this.#virtualWrite();
    const { table, source, view, column, otherColumn, id, value } = this.#names();
    const conflict = rng.pick(conflictClauses);
    const newId = () => (this.#vocabulary.leavesIdsToSqlite && rng.chance(0.2) ? "NULL" : rng.within(1, 9));
    const row = () => `(${newId()}, ${rng.pick(values)})`;
    const insert = `INSERT${conflict} INTO ${table}(id, ${column})`;
    const sql = rng.pick([
      `${insert} VALUES${row()}`,
      `${insert} VALUES${row()}, ${row()}, ${row()}`,
      `INSERT${conflict} INTO ${table}(id, b, c) VALUES(${newId()}, ${value}, ${rng.pick(values)})`,
      `REPLACE INTO ${table}(id, b, c) VALUES(1, 'p', 'q')`,
      `REPLACE INTO ${table} VALUES(2, 1, 2, 3)`,
      `${insert} SELECT id, ${otherColumn} FROM ${source} WHERE id < 10 ORDER BY 1, 2 LIMIT 4`,
      `INSERT INTO ${table}(id, ${column}) VALUES${row()} ON CONFLICT DO UPDATE SET ${otherColumn} = ${value}`,
      `UPDATE${conflict} ${table} SET ${column} = ${value} WHERE id ${rng.pick(["=", "<"])} ${id}`,
      `DELETE FROM ${table} WHERE id ${rng.pick(["=", "=", ">"])} ${id}`,
      rng.pick([
        `DELETE FROM ${table}`,
        `UPDATE${conflict} ${table} SET id = id + 1 WHERE id = ${id}`,
        `INSERT INTO ${view}(id) VALUES(${id})`,
        `${insert} VALUES(${id}, hex(zeroblob(3000)))`,
        // These fail at their second row, with errors for which SQLite may keep no statement journal.
        `${insert} VALUES${row()}, (${id}, abs(-9223372036854775807 - 1))`,
        `${insert} VALUES${row()}, ('x', 1)`,
        `UPDATE ${table} SET ${column} = ${missingValue}`,
      ]),
      rng.pick([
        `DELETE FROM ${table} WHERE b LIKE 'P'`,
        // As ORMs write them. The column may have been renamed or dropped.
        `DELETE FROM "${table}" WHERE "${column}" IS NOT NULL AND id > ${id}`,
        `UPDATE "${table}" SET "${column}" = "${otherColumn}" WHERE id = ${id}`,
      ]),
    ]);
    return rng.chance(0.1) ? `${sql} RETURNING *` : sql;
  }

  /** Returns a query that a token with table rules may run too. */
  query(): string {
    const { table, source, view, column, id, value } = this.#names();
    if (this.#vocabulary.hasVirtualTables && this.#rng.chance(0.25))
      return this.#rng.pick(["SELECT rowid, * FROM f('p')", "SELECT * FROM r WHERE low < 5", vectorSearch]);
    return this.#rng.pick([
      `SELECT * FROM ${table}`,
      `SELECT * FROM ${view}`,
      `SELECT * FROM ${table} WHERE id = ${id}`,
      `SELECT count(*) AS n FROM ${view}`,
      `SELECT id FROM ${table} WHERE b LIKE 'P'`,
      `SELECT "${column}" AS x FROM "${this.#rng.pick([table, view])}"`,
      `SELECT id FROM ${table} WHERE ${column} = ${value}`,
      `SELECT count(*) AS n FROM ${table} AS x JOIN ${source} AS y USING (id)`,
    ]);
  }

  read(): string {
    if (this.#rng.chance(0.75)) return this.query();
    const { table, view, column, id } = this.#names();
    const condition = this.#vocabulary.dropsStatistics ? "id = 1" : "a = 1 AND c = 'p'";
    return this.#rng.pick([
      schemaQuery,
      `SELECT name FROM sqlite_schema WHERE type = "view"`,
      "PRAGMA user_version",
      "PRAGMA integrity_check",
      `PRAGMA table_xinfo(${this.#rng.pick([table, view])})`,
      `SELECT name FROM pragma_index_list('${table}')`,
      `SELECT * FROM ${table} WHERE 0`,
      lateCheck(table, id),
      ...(this.#vocabulary.hasStatistics ? [`EXPLAIN QUERY PLAN SELECT * FROM ${table} WHERE ${condition}`] : []),
      `EXPLAIN QUERY PLAN UPDATE ${table} SET ${column} = 1 WHERE id = 1`,
    ]);
  }

  #names() {
    const rng = this.#rng;
    const columns = ["a", "a", "b", "b", "c", "c", "d"] as const;
    return {
      table: rng.pick(tables),
      source: rng.pick(tables),
      view: rng.pick(views),
      index: rng.pick(["i1", "i2"]),
      column: rng.pick(columns),
      otherColumn: rng.pick(columns),
      id: rng.within(1, 9),
      value: rng.pick(values),
    };
  }

  #schemaChange(): string[] {
    const rng = this.#rng;
    const { hasVirtualTables, hasTriggers, hasStatistics, dropsStatistics } = this.#vocabulary;
    const { table, source, view, index, column, otherColumn, id } = this.#names();
    if (hasVirtualTables && rng.chance(0.12)) return [this.#virtualChange()];
    if (hasTriggers && rng.chance(0.15)) return [this.#triggerChange()];
    if (hasStatistics && rng.chance(0.1))
      return [
        rng.pick([
          "ANALYZE",
          "ANALYZE",
          `ANALYZE ${table}`,
          dropsStatistics ? "DROP TABLE sqlite_stat1" : "ANALYZE main",
        ]),
      ];
    const added = rng.pick(["", ` DEFAULT ${id}`, " DEFAULT 1 CHECK(id < 3)", " AS (id + 1)", ` REFERENCES ${source}`]);
    const key = rng.pick([`(${column})`, `(${column}, ${otherColumn})`, `(${column}) WHERE ${otherColumn} = 'p'`]);
    return rng.pick<string[]>([
      [this.#table(table)],
      [this.#table(`IF NOT EXISTS ${table}`)],
      [`DROP TABLE IF EXISTS ${table}`, this.#table(table)],
      [rng.pick([`DROP TABLE ${table}`, `ALTER TABLE ${table} RENAME TO ${source}`])],
      [`ALTER TABLE ${table} ADD COLUMN ${column}${added}`],
      [`ALTER TABLE ${table} DROP COLUMN ${column}`],
      [`ALTER TABLE ${table} RENAME COLUMN ${column} TO ${otherColumn}`],
      [`CREATE${rng.pick(["", " UNIQUE"])} INDEX ${index} ON ${table}${key}`],
      [`DROP ${rng.pick([`INDEX ${index}`, `INDEX IF EXISTS ${index}`, `VIEW ${view}`])}`],
      [this.#view(view)],
      [`DROP VIEW IF EXISTS ${view}`, this.#view(view)],
      [rng.pick([`PRAGMA user_version = ${id}`, "REINDEX", `ALTER TABLE ${table} ALTER ${column} SET NOT NULL`])],
    ]);
  }

  #table(name: string): string {
    const { source } = this.#names();
    const action = this.#rng.pick(["", " ON DELETE CASCADE", " ON DELETE SET NULL ON UPDATE CASCADE"]);
    return `CREATE TABLE ${name}${this.#rng.pick([
      "(id INTEGER PRIMARY KEY, a, b, c)",
      "(c, b, a, id INTEGER PRIMARY KEY AUTOINCREMENT)",
      "(id INTEGER PRIMARY KEY, b UNIQUE, c TEXT NOT NULL DEFAULT 'q', a CHECK(a <> 3))",
      `(id INTEGER PRIMARY KEY, a REAL, b UNIQUE ON CONFLICT ${this.#rng.pick(["REPLACE", "FAIL", "ROLLBACK"])}, c)`,
      `(id INTEGER PRIMARY KEY, a REFERENCES ${source}${action}, b, c)`,
      `(id INTEGER PRIMARY KEY, a REFERENCES ${source} DEFERRABLE INITIALLY DEFERRED, b, c)`,
      `(id INTEGER PRIMARY KEY, d AS (b || 'x') ${this.#rng.pick(["VIRTUAL", "STORED"])}, a, b, c)`,
      "(id INTEGER PRIMARY KEY, a INT, b ANY, c TEXT) STRICT",
      "(c, id PRIMARY KEY, b UNIQUE, a) WITHOUT ROWID",
      ` AS SELECT * FROM ${source} ORDER BY id`,
    ])}`;
  }

  #view(name: string): string {
    const { table, column, id } = this.#names();
    return `CREATE VIEW ${name} AS ${this.#rng.pick([
      `SELECT id, ${column} FROM ${table}`,
      `SELECT * FROM ${table}`,
      `SELECT ${id} AS ${column}`,
      ...(this.#vocabulary.hasVirtualTables ? ["SELECT rowid AS id, * FROM f"] : []),
      `WITH constants(id) AS (VALUES(0), (${id})) SELECT * FROM constants`,
    ])}`;
  }

  #triggerChange(): string {
    const rng = this.#rng;
    const { table, source, view, column, id } = this.#names();
    const name = rng.pick(["g1", "g2"]);
    if (rng.chance(0.4)) return `DROP TRIGGER ${name}`;
    const [event, row] = rng.pick<[string, string]>([
      [`AFTER INSERT ON ${table}`, "new"],
      [`BEFORE INSERT ON ${table}`, "new"],
      [`AFTER UPDATE ON ${table}`, "new"],
      [`AFTER DELETE ON ${table}`, "old"],
      [`INSTEAD OF INSERT ON ${view}`, "new"],
    ]);
    const body = rng.pick([
      `SELECT raise(${rng.pick(["FAIL, 'no'", "ABORT, 'no'", "ROLLBACK, 'no'", "IGNORE"])}) WHERE ${row}.id >= ${id}`,
      `INSERT OR IGNORE INTO ${source}(id, ${column}) VALUES(${id}, ${row}.id)`,
      `UPDATE ${source} SET ${column} = ${row}.id WHERE id = ${id}`,
      ...(this.#vocabulary.hasVirtualTables
        ? [`REPLACE INTO f(rowid, body) VALUES(${id}, ${row}.${column})`, `REPLACE INTO r VALUES(${id}, 1, 3)`]
        : []),
    ]);
    return `CREATE TRIGGER ${name} ${event} BEGIN ${body}; END`;
  }

  #virtualTables(): Choices {
    return [
      `CREATE VIRTUAL TABLE f USING fts5(${this.#rng.pick(["body", "title, body", "body, prefix=1"])})`,
      `CREATE VIRTUAL TABLE r USING ${this.#rng.pick(["rtree", "rtree_i32"])}(id, low, high)`,
      "CREATE TABLE e(id INTEGER PRIMARY KEY, v F32_BLOB(2))",
      vectorIndex,
    ];
  }

  #virtualChange(): string {
    if (this.#rng.chance(0.7)) return this.#rng.pick(this.#virtualTables());
    if (this.#rng.chance(0.1)) return "CREATE VIRTUAL TABLE f USING fts5(body, tokenize=missing)";
    return `DROP ${this.#rng.pick(["TABLE f", "TABLE r", "TABLE e", "INDEX near"])}`;
  }

  #virtualWrite(): string {
    const rng = this.#rng;
    const { id, value } = this.#names();
    const insert = `INSERT${rng.pick(conflictClauses)} INTO`;
    return rng.pick([
      `${insert} f(rowid, body) VALUES(${id}, 'p q')`,
      `${insert} f(rowid, body) VALUES(${id}, 'p'), (${rng.within(1, 9)}, ${value})`,
      rng.pick([
        `UPDATE f SET body = ${value} WHERE rowid = ${id}`,
        `INSERT INTO f(f) VALUES('${rng.pick(["optimize", "rebuild", "integrity-check"])}')`,
      ]),
      `${insert} r VALUES(${id}, 1, 2), (${rng.within(1, 9)}, ${id}, 6)`,
      `UPDATE r SET low = low + ${id} WHERE id = ${rng.within(1, 9)}`,
      `${insert} e VALUES(${id}, ${rng.pick(vectors)})`,
      `DELETE FROM ${rng.pick(["f", "r", "e"])} WHERE rowid >= ${id}`,
    ]);
  }
}
