/** Draws transactions whose results depend on the order of row IDs, and checks their histories against plain SQLite. */
import { DatabaseSync } from "node:sqlite";
import type { Rng } from "./rng.ts";

/** One run of a transaction. In `statements`, `$id` stands for the last ID that the client was told. */
export interface Run {
  readonly statements: readonly string[];
  /** The result of each statement; see `toldOf`. */
  readonly told: readonly string[];
  readonly calledAt: number;
  /** Infinite if nobody knows whether it has committed. */
  readonly returnedAt: number;
}

type Rows = readonly (readonly unknown[])[];

/** Returns a result as text. IDs are left out, because their numbers may differ. */
const toldOf = (sql: string, result: Rows | Error): string =>
  result instanceof Error
    ? (/UNIQUE|FOREIGN KEY|CHECK|too much/.exec(result.message)?.[0] ?? result.message)
    : JSON.stringify(sql.endsWith("RETURNING id") ? result.length : result);

/** Runs statements one at a time. Yields each with `$id` replaced, takes its result, and returns what the client was told. */
export function* interpret(statements: readonly string[]): Generator<string, string[], Rows | Error> {
  const told: string[] = [];
  let id: unknown = null;
  for (const sql of statements) {
    const result = yield sql.replaceAll("$id", String(id));
    if (sql.endsWith("RETURNING id")) id = result instanceof Error ? null : (result[0]?.[0] ?? null);
    told.push(toldOf(sql, result));
  }
  return told;
}

/**
 * A schema with its transactions. Every row has a unique tag, so that rows can be compared without their IDs.
 *
 * If `isOrdered`, statements depend on the order of the IDs, and the stored order must be that of the serial run. A transaction then
 * has one INSERT with reserved IDs, and reads only values that it also changes, because IDs follow the order of INSERTs that have
 * nothing to do with each other. The audit trail and the shop's stamps follow the order of the commits instead. Otherwise transactions insert and read freely, and any order of the IDs is right.
 */
export class Ledger {
  readonly schema: readonly string[];
  /** Queries that return all data, with tags in place of IDs. */
  readonly dump: readonly string[];
  readonly #rng: Rng;
  readonly #suffix: string;
  readonly #isOrdered: boolean;
  readonly #isAutoincrement: boolean;
  readonly #hasVirtualTables: boolean;
  #tags = 0;

  /** `suffix` is appended to the names of the tables. */
  constructor(rng: Rng, suffix = "", isOrdered = rng.chance(0.75)) {
    this.#rng = rng;
    this.#suffix = suffix;
    this.#isOrdered = isOrdered;
    this.#isAutoincrement = rng.chance(0.5);
    this.#hasVirtualTables = rng.chance(0.5);
    const key = `id INTEGER PRIMARY KEY${this.#isAutoincrement ? " AUTOINCREMENT" : ""}`;
    const before = `CREATE TRIGGER guard# BEFORE INSERT ON entry# BEGIN
      INSERT INTO note# SELECT new.tag, new.id WHERE new.kind = 'watched';
      SELECT RAISE(FAIL, 'too much') WHERE new.value = 'too much'; END`;
    const virtual = [
      "CREATE VIRTUAL TABLE search# USING fts5(tag)",
      "CREATE VIRTUAL TABLE latest# USING fts5(tag)",
      "CREATE VIRTUAL TABLE place# USING rtree(id, low, high)",
      "CREATE TRIGGER indexed# AFTER INSERT ON entry# BEGIN INSERT INTO search#(rowid, tag) VALUES(new.id, new.tag); END",
      "CREATE TRIGGER removed# AFTER DELETE ON entry# BEGIN DELETE FROM search# WHERE rowid = old.id; END",
      `CREATE TRIGGER quoted# AFTER INSERT ON entry# WHEN new.kind = 'quoted' BEGIN
        REPLACE INTO latest#(rowid, tag) VALUES(1, new.tag); END`,
      `CREATE TRIGGER placed# AFTER INSERT ON entry# WHEN new.kind = 'placed' BEGIN
        REPLACE INTO place# VALUES(1, substr(new.tag, 2), 1e6); END`,
    ];
    this.schema = this.#named([
      `CREATE TABLE entry#(${key}, tag, kind, value, twice AS (tag || tag))`,
      "CREATE INDEX kinds# ON entry#(kind)",
      "CREATE TABLE line#(tag PRIMARY KEY, entry REFERENCES entry# ON DELETE CASCADE) WITHOUT ROWID",
      "CREATE TABLE audit#(id INTEGER PRIMARY KEY, tag, value)",
      "CREATE TABLE note#(tag PRIMARY KEY, value) WITHOUT ROWID",
      "CREATE TABLE cell#(name TEXT PRIMARY KEY, value CHECK (value IS NOT 97))",
      "CREATE TABLE word#(word PRIMARY KEY ON CONFLICT FAIL) WITHOUT ROWID",
      "CREATE TABLE shop#(id INTEGER PRIMARY KEY, orders, updated_at, clerk)",
      ...(this.#isAutoincrement
        ? ["CREATE VIEW counter# AS SELECT seq FROM sqlite_sequence WHERE name = 'entry#'"]
        : []),
      "CREATE VIEW words# AS SELECT 0 AS list",
      "CREATE VIEW newest# AS SELECT * FROM entry# ORDER BY id DESC LIMIT 1",
      "CREATE TRIGGER split# INSTEAD OF INSERT ON words# BEGIN INSERT INTO word# SELECT value FROM json_each(new.list); END",
      `CREATE TRIGGER counted# AFTER INSERT ON entry# BEGIN
        UPDATE cell# SET value = value + 1 WHERE name = 'entries';
        INSERT INTO audit#(tag) SELECT new.tag WHERE new.kind = 'audited'; END`,
      `CREATE TRIGGER chained# INSTEAD OF INSERT ON newest# BEGIN
        INSERT INTO note# SELECT new.tag, tag FROM entry# WHERE id = (SELECT max(id) FROM entry#); END`,
      ...(rng.chance(0.5) ? [before] : []),
      ...(this.#hasVirtualTables ? virtual : []),
      "INSERT INTO shop#(id, orders) VALUES(1, 0)",
      "INSERT INTO cell# VALUES('entries', 0), ('hits', 0), ('from', 10.5), ('to', 0), ('stock', 100), ('last', '')",
      "INSERT INTO entry#(tag, kind) VALUES('first', 'a'), ('second', 'b')",
    ]);
    const order = this.#isOrdered ? "id" : "tag";
    this.dump = this.#named([
      `SELECT tag, kind, value FROM entry# ORDER BY ${order}`,
      "SELECT tag, value FROM audit# ORDER BY tag",
      `SELECT ${this.#isOrdered ? "orders" : "*"} FROM shop#`,
      ...(this.#hasVirtualTables
        ? [
            `SELECT tag FROM search# ORDER BY ${this.#isOrdered ? "rowid" : "tag"}`,
            "SELECT tag FROM latest#",
            "SELECT low FROM place#",
          ]
        : []),
      "SELECT tag, (SELECT tag FROM entry# WHERE id = entry) AS parent FROM line# ORDER BY 1",
      "SELECT * FROM note# ORDER BY 1",
      "SELECT * FROM cell# ORDER BY 1",
      "SELECT * FROM word# ORDER BY 1",
    ]);
  }

  /** Statements that remove the schema. */
  get removal(): readonly string[] {
    const tables = ["line", "entry", "audit", "note", "cell", "word", "shop", "search", "latest", "place"];
    const views = ["words", "newest", "counter"].map((name) => `DROP VIEW IF EXISTS ${name}#`);
    return this.#named([...views, ...tables.map((name) => `DROP TABLE IF EXISTS ${name}#`)]);
  }

  /** Draws a transaction's statements. */
  draw(): readonly string[] {
    const rng = this.#rng;
    const parts = Array.from({ length: rng.below(3) }, () => this.#other());
    for (let left = rng.chance(0.85) ? rng.within(1, this.#isOrdered ? 1 : 3) : 0; left > 0; left--)
      parts.splice(rng.below(parts.length + 1), 0, this.#insert());
    const guarded = (part: readonly string[]) =>
      rng.chance(0.85) ? part : ["SAVEPOINT s", ...part, ...(rng.chance(0.7) ? ["ROLLBACK TO s"] : []), "RELEASE s"];
    return this.#named((parts.length > 0 ? parts : [this.#words()]).flatMap(guarded));
  }

  /** Draws a transaction that only inserts an entry. */
  drawInsert(): readonly string[] {
    return this.#named([`INSERT INTO entry#(tag, kind) VALUES(${this.#tag()}, ${this.#kind()})`]);
  }

  /** Draws a write that notes a value that depends on the order of the entries. */
  drawMark(): readonly string[] {
    return this.#named([`INSERT INTO note# VALUES(${this.#tag()}, (${this.#byOrder()}))`]);
  }

  /** Draws a transaction that must never conflict with another of its kind. */
  drawIndependent(): readonly string[] {
    return this.#named([
      ...this.#blind(),
      `INSERT INTO entry#(tag, kind) VALUES(${this.#tag()}, '${this.#rng.pick(["a", "audited"])}') RETURNING id`,
      "SELECT tag FROM entry# WHERE id = $id LIMIT 1",
      `INSERT INTO line# VALUES(${this.#tag()}, $id)`,
      "SELECT tag FROM line# WHERE entry = $id",
      "SELECT count(*) FROM entry# WHERE kind = 'none'",
    ]);
  }

  #kind(): string {
    const virtual = this.#hasVirtualTables ? ["quoted", "quoted", "placed", "placed"] : [];
    return `'${this.#rng.pick(["a", "a", "b", "audited", "watched", ...virtual])}'`;
  }

  #insert(): readonly string[] {
    const rng = this.#rng;
    const tag = this.#tag();
    const kind = this.#kind();
    const into = `${rng.pick(["INSERT", "INSERT", "REPLACE"])} INTO entry#(tag, kind, value)`;
    const row = (value: string): string => `${into} VALUES(${tag}, ${kind}, ${value}) RETURNING id`;
    const line = (id: string): string => `INSERT INTO line# VALUES(${tag}, ${id})`;
    const stock = "UPDATE cell# SET value = value - 1 WHERE name = 'stock'";
    const ordered = [
      [row(`(${this.#byOrder()})`)],
      [row("0"), line("(SELECT max(id) FROM entry#)")],
      ...(this.#isAutoincrement ? [[row("0"), line("(SELECT seq FROM sqlite_sequence WHERE name = 'entry#')")]] : []),
    ];
    return rng.pick([
      [row("0")],
      [row("0")],
      [row("0"), line(rng.pick(["$id", "last_insert_rowid()"]))],
      [row("'too much'")],
      [`${into} VALUES(${tag}, ${kind}, 1), (${this.#tag()}, 'a', 2)`],
      [`${into} SELECT ${tag}, ${kind}, 3`],
      [stock, row("(SELECT value FROM cell# WHERE name = 'stock')")],
      [row("0"), `UPDATE cell# SET value = ${tag} WHERE name = 'last'`],
      ...(this.#isOrdered ? ordered : [[`INSERT INTO audit#(tag) VALUES(${tag})`]]),
    ]);
  }

  #other(): readonly string[] {
    const rng = this.#rng;
    const tag = this.#tag();
    const end = `(SELECT ${rng.pick(["max", "min"])}(id) FROM entry#)`;
    const ordered = [
      [this.#byOrder()],
      this.drawMark(),
      [`INSERT INTO newest#(tag) VALUES(${tag})`],
      [`UPDATE entry# SET value = ${tag} WHERE id = ${end}`],
      [`DELETE FROM entry# WHERE id = ${end} RETURNING tag`],
    ];
    const unordered = [
      ["SELECT value FROM cell# WHERE name IN ('hits', 'entries') ORDER BY name"],
      [`INSERT INTO note# SELECT ${tag}, count(*) FROM entry#`],
      ["UPDATE cell# SET value = value * 2 WHERE name = 'hits'"],
      [`DELETE FROM entry# WHERE kind = '${rng.pick(["b", "watched"])}'`],
    ];
    if (rng.chance(0.6)) return rng.chance(0.7) ? this.#blind() : this.#words();
    return rng.pick([this.#words(), ...(this.#isOrdered ? ordered : unordered)]);
  }

  #blind(): readonly string[] {
    const add = (name: string, amount: string): string =>
      `UPDATE cell# SET value = value ${amount} WHERE name = '${name}'`;
    const stamps = `updated_at = datetime(${++this.#tags}, 'unixepoch'), clerk = ${this.#tag()}`;
    return this.#rng.pick<readonly string[]>([
      [`UPDATE shop# SET orders = orders + 1, ${stamps} WHERE id = 1`],
      [add("hits", "+ 1000")],
      [add("from", "- 0.1"), add("to", "+ 0.1")],
      ["INSERT INTO cell# VALUES('hits', 0) ON CONFLICT DO UPDATE SET value = value + 1000"],
    ]);
  }

  /** A repeated word fails, and leaves the words before it. */
  #words(): readonly string[] {
    const word = this.#tags + this.#rng.below(3);
    return [`INSERT INTO words# VALUES('[${word}, ${word + this.#rng.below(2)}]')`];
  }

  /** Draws a query for one value that depends on the order of the entries. */
  #byOrder(): string {
    const query = this.#rng.pick([
      "SELECT tag FROM entry# ORDER BY id DESC LIMIT 1",
      "SELECT tag FROM entry# WHERE kind = 'a' ORDER BY id DESC LIMIT 1",
      "SELECT tag FROM entry# WHERE id = (SELECT max(id) FROM entry#)",
      "SELECT tag FROM entry# LIMIT 1 OFFSET 2",
      "SELECT group_concat(tag) FROM entry#",
      "SELECT tag FROM newest#",
      ...(this.#isAutoincrement ? ["SELECT tag FROM counter#, entry# WHERE id = seq"] : []),
      ...(this.#hasVirtualTables ? ["SELECT tag FROM search# ORDER BY rowid DESC LIMIT 1"] : []),
    ]);
    // A statement over 128 KiB is not examined.
    return this.#rng.chance(0.1) ? `/*${" ".repeat(132_000)}*/ ${query}` : query;
  }

  #tag(): string {
    return `'t${++this.#tags}'`;
  }

  #named(statements: readonly string[]): readonly string[] {
    return statements.map((sql) => sql.replaceAll("#", this.#suffix));
  }
}

/** Runs transactions one at a time in the runtime's own SQLite. It enforces foreign keys, as libSQL's protocol and the library do. */
export class SerialOracle {
  readonly #database: DatabaseSync;
  readonly #dump: readonly string[];

  constructor({ schema, dump }: Ledger) {
    this.#database = new DatabaseSync(":memory:");
    this.#database.exec(`PRAGMA foreign_keys=ON; ${schema.join(";")}`);
    this.#dump = dump;
  }

  /**
   * Searches for an order of the committed runs that respects real time, tells each the same, and stores the same rows. If there
   * is one, the oracle continues from its result.
   */
  explains(runs: readonly Run[], stored: readonly Rows[]): boolean {
    const isComplete = runs.every(({ returnedAt }) => returnedAt === Number.POSITIVE_INFINITY);
    if (isComplete && JSON.stringify(this.#dump.map((sql) => this.#rows(sql))) === JSON.stringify(stored)) return true;
    return runs.some((run) => {
      const rest = runs.filter((other) => other !== run);
      if (rest.some(({ returnedAt }) => returnedAt < run.calledAt)) return false;
      this.#database.exec("SAVEPOINT attempt");
      const steps = interpret(run.statements);
      let step = steps.next();
      while (!step.done) step = steps.next(this.#rows(step.value));
      const fits = step.value.join() === run.told.join() && this.explains(rest, stored);
      this.#database.exec(fits ? "RELEASE attempt" : "ROLLBACK TO attempt; RELEASE attempt");
      return fits;
    });
  }

  close(): void {
    this.#database.close();
  }

  #rows(sql: string): Rows | Error {
    try {
      return this.#database.prepare(sql).all().map(Object.values);
    } catch (error) {
      if (error instanceof Error) return error;
      throw error;
    }
  }
}
