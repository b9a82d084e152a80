/** Generates queries of the schema tables, for a database with the tables `wanted(name, id)` and `keyed(name PRIMARY KEY, id)`. */
import * as fc from "fast-check";

/** Objects are created out of alphabetical order, and a trigger shares its name with a table. */
export const firstObjects = `CREATE TABLE wanted(name TEXT, id INT); CREATE TABLE users(email UNIQUE, age); CREATE INDEX z_age ON users(age);
  CREATE TABLE keyed(name TEXT PRIMARY KEY, id INT) STRICT; CREATE INDEX by_email ON users(email, age)`;
export const laterObjects = `CREATE TABLE "Log"(at PRIMARY KEY) WITHOUT ROWID; CREATE VIEW adults AS SELECT * FROM users; CREATE TABLE "7"(x);
  CREATE TRIGGER keyed AFTER DELETE ON users BEGIN SELECT 1; END; CREATE INDEX a_id ON wanted(id) WHERE id > 100;
  INSERT INTO wanted VALUES('users', 9), ('gone', 2), ('log', NULL), (NULL, 4), ('keyed', 1), ('users', 2), ('sqlite_requests', 8), ('7', 7);
  INSERT INTO keyed SELECT DISTINCT name, min(id) FROM wanted WHERE name NOTNULL GROUP BY name ORDER BY 2`;

const one = fc.constantFrom;
const texts = [
  "users",
  "z_age",
  "keyed",
  "by_email",
  "Log",
  "log",
  "adults",
  "wanted",
  "sqlite_requests",
  "table",
  "index",
];
const value = one(...texts.map((text) => `'${text}'`), "7", "NULL");
const id = fc.integer({ min: 0, max: 14 });
const list = <T>(item: fc.Arbitrary<T>) => fc.array(item, { minLength: 2, maxLength: 4 });

/** Like a template literal, with a generated value in place of each generator. */
const sql = (parts: TemplateStringsArray, ...values: (string | fc.Arbitrary<unknown>)[]): fc.Arbitrary<string> =>
  fc
    .tuple(...values.map((given) => (typeof given === "string" ? fc.constant(given) : given)))
    .map((drawn) => String.raw(parts, ...drawn));

/** A table to query, with the columns that hold text. */
export interface Source {
  readonly table: fc.Arbitrary<string>;
  readonly columns: readonly string[];
  /** False if its row IDs are positions in a hash table, which an internal table may rearrange. */
  readonly hasRowIds: boolean;
}

function condition({ columns, hasRowIds }: Source, alias: string): fc.Arbitrary<string> {
  const column = one(...columns.map((name) => `${alias}.${name}`));
  const byRowId = [sql`${alias}.rowid IN (${list(id)})`, sql`${alias}.rowid ${one("=", "<", ">=")} ${id}`];
  const byText = fc.oneof(
    sql`${column} ${one("=", "IS", "<>", ">", "LIKE")} ${value}${one("", "", " COLLATE NOCASE")}`,
    sql`${column} ${one("=", "IS")} lower(${value})`,
    sql`${column}${one("", " COLLATE NOCASE")} ${one("IN", "IN", "NOT IN")} (${list(value)})`,
    sql`${column} IN (SELECT name FROM ${one("wanted", "keyed")})`,
    sql`(${alias}.type, ${column}) IN (VALUES ${list(sql`(${one("'table'", "'index'")}, ${value})`)})`,
  );
  const simple = hasRowIds ? fc.oneof(byText, byText, fc.oneof(...byRowId)) : byText;
  const alternatives = list(sql`${column} = ${value}`).map((terms) => `(${terms.join(" OR ")})`);
  return fc.oneof(simple, simple, alternatives, sql`(${simple} ${one("OR", "AND")} ${byText})`);
}

const output = ({ columns, hasRowIds }: Source, alias: string): fc.Arbitrary<string> =>
  fc
    .shuffledSubarray([...columns, ...(hasRowIds ? ["rowid"] : [])], { minLength: 1 })
    .map((names) => names.map((name) => `${alias}.${name} AS ${alias}_${name}`).join());

/** Queries that read `source` once, and in their outermost loop. */
export function scans(source: Source): fc.Arbitrary<string> {
  const from = sql`FROM ${source.table} a WHERE ${condition(source, "a")}`;
  const select = sql`SELECT ${one("", "", "DISTINCT")} ${output(source, "a")} ${from}`;
  const limited = [
    sql`${select} LIMIT 2`,
    sql`SELECT ${output(source, "a")} ${from} ORDER BY ${one("a.type", "a.rowid DESC")}`,
    sql`SELECT group_concat(a.name) AS names ${from} ${one("", "GROUP BY a.type")}`,
    sql`SELECT (SELECT a.name ${from}) AS first`,
  ];
  return fc.oneof(
    select,
    sql`WITH found AS ${one("", "MATERIALIZED")} (${select}) SELECT * FROM found`,
    sql`SELECT a.name ${from} UNION ALL SELECT name FROM temp.sqlite_master`,
    sql`SELECT count(*) AS n ${from}`,
    ...(source.hasRowIds ? limited : []),
  );
}

/** Queries that join `source` with itself or an ordinary table, or read it in a correlated subquery. */
export function joins(source: Source, isFiltered: boolean): fc.Arbitrary<string> {
  const ordinary = { table: one("wanted", "keyed"), columns: ["name"], hasRowIds: true };
  return one<readonly [Source, Source]>([source, source], [source, ordinary], [ordinary, source]).chain(([a, b]) => {
    const equal = sql`b.${one(...b.columns)} ${one("=", "=", "IS")} a.${one(...a.columns)}${one("", "", " COLLATE NOCASE")}`;
    const filter = b === source ? condition(b, "b") : condition(a, "a");
    const byRowId = a.hasRowIds && b.hasRowIds ? [fc.constant("b.rowid = a.rowid + 1")] : [];
    const on = fc.oneof(
      equal,
      equal,
      sql`${equal} OR ${equal}`,
      ...byRowId,
      ...(isFiltered ? [sql`${equal} AND ${filter}`] : []),
    );
    const join = sql`${a.table} a ${one("", "CROSS", "LEFT", "RIGHT", "FULL")} JOIN ${b.table} b`;
    const where = isFiltered ? sql`WHERE ${filter}` : "";
    const correlated = sql`FROM ${b.table} b WHERE ${on}`;
    return fc.oneof(
      { weight: 4, arbitrary: sql`SELECT ${output(a, "a")}, ${output(b, "b")} FROM ${join} ON ${on} ${where}` },
      sql`SELECT name, ${fc.oneof(fc.constant("1 AS one"), output(b, "b"))} FROM ${join} USING (name)`,
      sql`SELECT ${output(a, "a")} FROM ${a.table} a WHERE ${one("", "NOT")} EXISTS (SELECT 1 ${correlated})`,
      sql`SELECT a.name, (SELECT ${source.hasRowIds ? "group_concat" : "max"}(b.name) ${correlated}) AS found FROM ${a.table} a`,
    );
  });
}
