/** The statements of a scenario. They don't depend on each other, and each would show in the data if it were applied twice or in part. */

/** Only requests of the innocent clients name this table. */
export const neighborTable = "neighbor";
/** Each statement of a scenario names one of these. */
export const scenarioTables = /\b(?:item|account|document|copy)\b/;

export interface Workload {
  readonly schema: readonly string[];
  readonly statements: readonly string[];
  /** Together they show everything that the statements can change, except row IDs, which a failed write may use up. */
  readonly queries: readonly string[];
  /** Further queries, for tables whose rows a change stream doesn't report. */
  readonly virtualQueries: readonly string[];
}

/** Few words, so that FTS5 needs few allocations, but long ones, so that it adds several pages when it writes out its index. */
const words = Array.from({ length: 12 }, (_, at) => `w${at}${"x".repeat(1000)}`).join(" ");
const vector = "x'0000803f00000000'";
const filler = (length: number): string => `hex(zeroblob(${length / 2}))`;

const tables = [
  `CREATE TABLE ${neighborTable}(name TEXT)`,
  "CREATE TABLE item(id INTEGER PRIMARY KEY, data TEXT, v F32_BLOB(2))",
  "CREATE TABLE account(id INTEGER PRIMARY KEY, cents INT, note TEXT)",
  "CREATE TABLE document(id INTEGER PRIMARY KEY, text TEXT)",
  `INSERT INTO item(data, v) VALUES('old', ${vector})`,
  "INSERT INTO account(cents, note) VALUES(100, 'a'), (200, 'b')",
  `INSERT INTO document(text) VALUES(${filler(3000)}), (${filler(3000)})`,
];

const indexes = [
  "CREATE INDEX near ON item(libsql_vector_idx(v))",
  "CREATE VIRTUAL TABLE area USING rtree(id, low, high)",
  "CREATE VIRTUAL TABLE search USING fts5(text)",
  "CREATE TRIGGER mapped AFTER UPDATE ON account BEGIN INSERT INTO area(low, high) VALUES(old.cents, new.cents); END",
  "CREATE TRIGGER indexed AFTER INSERT ON document BEGIN INSERT INTO search(text) VALUES(new.text); END",
];

const common = {
  schema: [...tables, ...indexes],
  queries: [
    "SELECT length(data), hex(v) FROM item ORDER BY id",
    "SELECT cents, length(note) FROM account ORDER BY id",
    "SELECT length(text) FROM document ORDER BY id",
  ],
  virtualQueries: [
    "SELECT CAST(low AS INT), CAST(high AS INT) FROM area ORDER BY id",
    "SELECT count(*), (SELECT count(*) FROM search('w0* AND w11*')) FROM search",
  ],
};

const addDocument = `INSERT INTO document(text) VALUES('${words}')`;
const requireNote = "ALTER TABLE account ALTER COLUMN note TO note TEXT NOT NULL";

/** Plain SQLite has its own syntax for this change of a column. */
export const inPlainDialect = (sql: string): string =>
  sql === requireNote ? "ALTER TABLE account ALTER COLUMN note SET NOT NULL" : sql;

/** A file that has the same effect as the workload `document`. */
export const importedFile = { table: "document", text: `text\n${words}\n` };

export const workloads = {
  /** The first has no statement journal, so SQLite undoes it by a rollback. FTS5 indexes the last one only at the next savepoint or commit. */
  rows: {
    ...common,
    statements: [
      `INSERT INTO item(data, v) VALUES(printf('%020000d', 0), ${vector})`,
      `UPDATE account SET cents = cents + 30, note = note || ${filler(3000)}`,
      addDocument,
    ],
  },
  /** quolite runs SQL of its own in place of these statements, or after them. */
  definitions: {
    ...common,
    statements: [
      requireNote,
      "CREATE INDEX far ON item(libsql_vector_idx(v, 'metric=l2'))",
      `CREATE TABLE copy AS SELECT ${filler(9000)} AS text`,
    ],
    queries: [
      ...common.queries,
      `SELECT "notnull" FROM pragma_table_info('account')`,
      "SELECT name FROM sqlite_schema WHERE name IN ('far', 'copy') ORDER BY name",
    ],
  },
  /** quolite wraps this statement in a savepoint, and raises the schema's version after the ANALYZE. */
  returning: {
    ...common,
    statements: [`${addDocument} RETURNING length(text)`, "ANALYZE account"],
    queries: common.queries,
    virtualQueries: [...common.virtualQueries, "SELECT tbl FROM sqlite_stat1 WHERE tbl = 'account'"],
    schema: [...common.schema, "ANALYZE item"],
  },
  /** Each statement leaves the cache full of new pages, so that the first one to be spilled makes room for a read of our own. */
  inserts: {
    schema: tables,
    statements: [
      `INSERT INTO item(data) VALUES(${filler(20000)})`,
      `INSERT INTO document(text) VALUES(${filler(20000)})`,
      "INSERT INTO account(cents, note) VALUES(300, 'c')",
    ],
    queries: common.queries,
    virtualQueries: [],
  },
  document: { ...common, statements: [addDocument] },
  /** Only statements like these run on the main thread. */
  short: {
    schema: tables,
    statements: [
      `INSERT INTO document(text) VALUES('${"x".repeat(950)}'), ('y')`,
      "UPDATE document SET text = text || text || text WHERE id < 3",
      "UPDATE account SET cents = cents + 30",
    ],
    queries: common.queries,
    virtualQueries: [],
  },
} as const satisfies Record<string, Workload>;
