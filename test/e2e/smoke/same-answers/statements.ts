/** Draws schema changes, writes and reads, in the spellings that break a careless scanner of SQL. */
import type { Rng } from "../../../support/rng.ts";

const gaps = [
  "\n",
  "\t",
  "/**/",
  " /* ; ' AUTOINCREMENT */ ",
  ' /* " USING rtree( -- */ ',
  " -- , content='' \n",
  " -- it's; WITHOUT ROWID /*\n",
  " /* BEGIN; END; ` [ */ ",
] as const;
const endings = ["", "", ";", " -- the end", " -- the end\n;", " /* unclosed", " /* ; */ ;"] as const;
const texts = ["'plain'", "'it''s;~--'", "'/*~AUTOINCREMENT'", "'\"~END;~COMMIT'", "'content='''''", "NULL"] as const;

/** `~` stands for a space inside a token. */
export const tables = ["orders", "using~fts5(", "it's~--", 'auto"increment'] as const;
export const searchTables = ["notes", "content=''"] as const;
const indexes = ["by_day", "unique;", "/*~where"] as const;
const views = ["recent", "as~select"] as const;

/** PRAGMAs that take the name of a table or an index. */
export const tablePragmas = [
  "table_info",
  "table_xinfo",
  "table_list",
  "index_list",
  "foreign_key_list",
  "foreign_key_check",
] as const;
export const indexPragmas = ["index_info", "index_xinfo"] as const;

/** Draws SQL from templates, in which single spaces separate the tokens and `{…}` is a name. */
export class Statements {
  readonly #rng: Rng;
  #count = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** Half of the statements have no comments, because the main thread only runs simple ones. */
  spell(template: string): string {
    const rng = this.#rng;
    const isPlain = rng.chance(0.5);
    const gap = () => (isPlain || rng.chance(0.7) ? " " : rng.pick(gaps));
    const tokens = template.split(" ").map((token) => this.#token(token).replaceAll("~", " "));
    return tokens.map((token) => gap() + token).join("") + (isPlain ? "" : rng.pick(endings));
  }

  #token(token: string): string {
    if (!token.startsWith("{")) return /^[A-Z]+$/.test(token) && this.#rng.chance(0.2) ? token.toLowerCase() : token;
    const name = token.slice(1, -1);
    const quoted = [`"${name.replaceAll('"', '""')}"`, `[${name}]`, `\`${name}\``] as const;
    return /^\w+$/.test(name) && this.#rng.chance(0.5) ? name : this.#rng.pick(quoted);
  }

  #names() {
    const rng = this.#rng;
    const [table, other, search] = [rng.pick(tables), rng.pick(tables), rng.pick(searchTables)];
    return {
      ...{ table: `{${table}}`, other: `{${other}}`, search: `{${search}}` },
      ...{ index: `{${rng.pick(indexes)}}`, view: `{${rng.pick(views)}}`, text: rng.pick(texts) },
      ...{ column: rng.pick(["day", "code", "day , code"]), number: ++this.#count },
    };
  }

  /** Returns statements that create most objects, so that few of the later ones fail. */
  beginning(): string[] {
    return [
      ...tables.map((name) => this.#table(`{${name}}`)),
      ...searchTables.map((name) => this.#search(`{${name}}`)),
    ];
  }

  #table(table: string): string {
    const key = this.#rng.pick(["INTEGER PRIMARY KEY", "INTEGER PRIMARY KEY AUTOINCREMENT", "INT UNIQUE"]);
    return `CREATE TABLE ${table} ( id ${key} , day INT , code TEXT DEFAULT ${this.#rng.pick(texts)} )`;
  }

  #search(search: string): string {
    const option = this.#rng.pick(["", " , tokenize='porter'", " , prefix=2", " , \"content=''\" UNINDEXED"]);
    return `CREATE VIRTUAL TABLE ${search} USING fts5 ( body${option} )`;
  }

  /** Returns the templates of one change. It may fail, and must then fail as in SQLite. */
  change(): string[] {
    const { table, other, search, index, view, text, column, number } = this.#names();
    const series = `WITH RECURSIVE n ( i ) AS ( SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${this.#rng.within(1, 60)} )`;
    const insert = `INSERT INTO ${table} ( day , code ) VALUES ( ${number % 5} , ${text} )`;
    const note = `INSERT INTO ${search} ( body ) VALUES ( 'word~number${number}' )`;
    return this.#rng.pick<string[]>([
      [`DROP TABLE ${table}`, this.#table(table)],
      [`DROP TABLE ${search}`, this.#search(search)],
      [`DROP INDEX IF EXISTS ${index}`, `CREATE INDEX ${index} ON ${table} ( ${column} )`],
      [`CREATE INDEX ${index} ON ${table} ( ${column} ) WHERE code <> ${text}`],
      [`DROP INDEX ${index}`],
      [`ALTER TABLE ${table} ADD c${number} INT REFERENCES ${other} ( id )`],
      [`DROP VIEW IF EXISTS ${view}`, `CREATE VIEW ${view} AS SELECT id , ${text} AS c${number} FROM ${table}`],
      [`DROP VIEW IF EXISTS ${view}`, `CREATE VIEW ${view} AS SELECT ${number} AS c${number}`],
      [`CREATE TRIGGER t${number} AFTER UPDATE ON ${table} BEGIN INSERT INTO seen VALUES ( ${text} ) ; END`],
      [
        `${series} INSERT INTO ${table} ( day , code ) SELECT i % ${1 + (number % 3)} , i / ${1 + (number % 40)} FROM n`,
        "ANALYZE",
      ],
      [insert],
      [note],
      [note, `DELETE FROM ${search} WHERE rowid = ${number % 4}`],
      [`UPDATE ${table} SET day = day + 1 WHERE code = ${text} OR day = 1`],
      [`DELETE FROM ${table} WHERE day = ${number % 5}`],
      [`PRAGMA user_version = ${number}`],
    ]);
  }

  /** Returns a query whose rows have a defined order. */
  query(): string {
    const { table, search, view, text } = this.#names();
    return this.#rng.pick([
      `SELECT * FROM ${table} ORDER BY rowid`,
      `SELECT count ( * ) AS n FROM ${table} WHERE code = ${text}`,
      `SELECT * FROM ${view} ORDER BY 1`,
      `SELECT rowid , body FROM ${search} ( 'word' ) ORDER BY rowid`,
    ]);
  }

  plan(): string {
    return `EXPLAIN QUERY PLAN SELECT * FROM ${this.#names().table} WHERE day = 1 AND code = 'plain'`;
  }

  /** Returns a PRAGMA, or the query of its table-valued function. */
  pragma(name: string): string {
    const rng = this.#rng;
    const objects = tablePragmas.some((one) => one === name)
      ? [...tables, ...views]
      : indexPragmas.some((one) => one === name)
        ? indexes
        : [];
    const object = objects[rng.below(objects.length)];
    if (rng.chance(0.25))
      return `SELECT * FROM pragma_${name}${object === undefined ? "" : ` ( '${object.replaceAll("'", "''")}' )`}`;
    return `PRAGMA ${rng.chance(0.2) ? "main . " : ""}${name}${object === undefined ? "" : ` ( {${object}} )`}`;
  }
}
