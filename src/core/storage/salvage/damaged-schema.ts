/** Reads what is left of a schema, and restores the objects that have no B-tree: views, triggers and virtual tables. */
import { ownTables } from "../../sql/sqlite/mod.ts";
import {
  contentOf,
  eachToken,
  foldCase,
  innerEndings,
  moduleOf,
  nameOf,
  quotedName,
  quotedText,
  replaceTokens,
} from "../../sql/words/mod.ts";
import { catalogTables, uint16At } from "../databases/mod.ts";
import type { DamagedTrees, Row } from "./damaged-trees.ts";
import type { NewDatabase } from "./new-database.ts";
import { textOf, type Value } from "./records.ts";

export interface SchemaObject {
  readonly type: string;
  readonly name: string;
  readonly table: string;
  /** 0 for an object without a B-tree. */
  readonly root: number;
  /** Empty for the index of a constraint. */
  readonly sql: string;
}

export interface DamagedSchema {
  readonly objects: readonly SchemaObject[];
  readonly isWhole: boolean;
}

/** These replace the stored definitions, because a node refuses a file in which damage has altered one. */
const ownDefinitions: ReadonlyMap<string, string> = new Map(
  [...Object.values(ownTables), ...catalogTables.split(";")].map((sql) => [
    /sqlite_\w+/.exec(sql)?.[0] ?? "",
    sql.trim(),
  ]),
);

function objectOf({ values, isWhole }: Row): SchemaObject | null {
  const [type = "", name = "", table = "", , sql = ""] = values.map(textOf);
  const isValid = isWhole && values.length === 5 && ["table", "index", "view", "trigger"].includes(type);
  return isValid ? { type, name, table, root: Number(values[3]), sql: ownDefinitions.get(name) ?? sql } : null;
}

/** Unlike rows, definitions are also taken from pages that fail their checksum, because all tables depend on them. */
export function readSchema(trees: DamagedTrees): DamagedSchema {
  const objects = new Map<string, SchemaObject>();
  let isWhole = true;
  const doubt = (): void => {
    isWhole = false;
  };
  const add = (row: Row): void => {
    const object = objectOf(row);
    if (object === null) doubt();
    else objects.set(`${object.type} ${object.name}`, object);
  };
  const gaps = trees.walk(1, add, doubt);
  if (gaps.some(({ mayHaveOrphans }) => mayHaveOrphans))
    for (const { root, sample } of trees.orphans())
      if (sample !== null && objectOf(sample) !== null) trees.walk(root, add);
  return { objects: [...objects.values()], isWhole: isWhole && gaps.length === 0 };
}

/** Runs an object's CREATE statement, and nothing that follows it. Returns lines for the report. */
export function create(target: NewDatabase, object: SchemaObject, sql: string = object.sql): readonly string[] {
  const { connection } = target;
  const [verb] = eachToken(sql);
  if (nameOf(verb) !== "create" || connection.hasTable(object.name)) return [];
  void connection.run("PRAGMA writable_schema=ON");
  const created = connection.read(sql, () => undefined);
  void connection.run("PRAGMA writable_schema=OFF");
  if (!created.ok) {
    const simpler = object.type === "table" ? withoutUnknownFunction(sql, created.error.message) : sql;
    return simpler === sql ? [notCreated(object, created.error.message)] : create(target, object, simpler);
  }
  const row = `type = 'table' AND name = ${quotedText(object.name)}`;
  if (sql !== object.sql)
    target.run(`UPDATE sqlite_schema SET sql = ${quotedText(object.sql)} WHERE ${row}; PRAGMA writable_schema=RESET`);
  return [];
}

/** SQLite refuses to create a table that calls an unknown function, but accepts one in the schema. `char` takes any arguments. */
function withoutUnknownFunction(sql: string, error: string): string {
  const unknown = foldCase(/^no such function: (.*)$/.exec(error)?.[1] ?? "");
  const standIn = unknown === "regexp" ? "like" : "char";
  return unknown === "" ? sql : replaceTokens(sql, (token) => (nameOf(token) === unknown ? standIn : token.text));
}

const notCreated = ({ type, name, sql }: SchemaObject, reason: string): string =>
  `missing: ${type} ${name}, which can't be created (${reason}): ${JSON.stringify(sql)}`;

/** Adds an object to the schema table without running it, so that its module need not be loaded. */
function declare(target: NewDatabase, object: SchemaObject): readonly string[] {
  const texts = [object.type, object.name, object.table].map(quotedText).join();
  target.run(`INSERT INTO sqlite_schema VALUES(${texts}, 0, ${quotedText(object.sql)}); PRAGMA writable_schema=RESET`);
  const parsed = target.connection.read("SELECT 1 FROM sqlite_schema LIMIT 1", () => undefined);
  if (parsed.ok) return [];
  target.run("DELETE FROM sqlite_schema WHERE rowid = last_insert_rowid(); PRAGMA writable_schema=RESET");
  return [notCreated(object, parsed.error.message)];
}

/** Call it after all rows are copied. `isIntact` takes a table's name in lower case. Returns lines for the report. */
export function restoreRootless(
  target: NewDatabase,
  schema: DamagedSchema,
  isIntact: (table: string) => boolean,
): readonly string[] {
  const ordered = ["view", "table", "trigger"].flatMap((type) =>
    schema.objects.filter((one) => one.type === type && one.root === 0),
  );
  return ordered.flatMap((object) => {
    const inner = innerEndings(object.sql)?.map((ending) => foldCase(`${object.name}_${ending}`)) ?? [];
    const content = contentOf(object.sql);
    return [...inner, ...(content ? [content] : [])].every(isIntact) ? declare(target, object) : refill(target, object);
  });
}

/** The temporary copy of a shadow table. */
const saved = (ending: string): string => `quolite_salvaged_${ending}`;

/** Creates an FTS5 or R-tree table anew, and fills it from the remains of its shadow tables. */
function refill(target: NewDatabase, object: SchemaObject): readonly string[] {
  const endings = innerEndings(object.sql) ?? [];
  for (const ending of endings) {
    const table = quotedName(`${object.name}_${ending}`);
    void target.connection.run(`CREATE TABLE ${saved(ending)} AS SELECT * FROM ${table}; DROP TABLE ${table}`);
  }
  const refusal = create(target, object);
  const fill = moduleOf(object.sql) === "fts5" ? refillSearch : refillBoxes;
  const findings = refusal.length > 0 ? refusal : fill(target, object);
  for (const ending of endings) {
    const table = quotedName(`${object.name}_${ending}`);
    const action =
      refusal.length > 0 ? `ALTER TABLE ${saved(ending)} RENAME TO ${table}` : `DROP TABLE ${saved(ending)}`;
    void target.connection.run(action);
  }
  return findings;
}

function refillSearch({ connection }: NewDatabase, { name, sql }: SchemaObject): readonly string[] {
  if (contentOf(sql) === "") return [`missing: all rows of the contentless full-text index ${name}`];
  for (const ending of ["config", "content"])
    void connection.run(`INSERT OR IGNORE INTO ${quotedName(`${name}_${ending}`)} SELECT * FROM ${saved(ending)}`);
  const rebuilt = connection.run(`INSERT INTO ${quotedName(name)}(${quotedName(name)}) VALUES('rebuild')`);
  return [
    rebuilt.ok
      ? `rebuilt: the full-text index ${name}, from the saved rows`
      : `missing: the full-text index ${name} (${rebuilt.error.message})`,
  ];
}

/** A node has a 4-byte header with the number of cells. A cell has an 8-byte ID and 4 bytes for each coordinate. */
function refillBoxes(target: NewDatabase, { name, sql }: SchemaObject): readonly string[] {
  const columnsOf = (table: string): string[] =>
    target.query(`PRAGMA table_info(${quotedName(table)})`).map(([, column = ""]) => quotedName(column));
  const extras = columnsOf(`${name}_rowid`).slice(2);
  const columns = columnsOf(name);
  const boxColumns = columns.slice(0, columns.length - extras.length);
  const cellBytes = 4 + 4 * boxColumns.length;
  const isInteger = moduleOf(sql) === "rtree_i32";
  // A node is a leaf if it is the root of a tree of depth 0, if a row points to it, or if its sibling is a leaf.
  const named = `SELECT nodeno FROM ${saved("rowid")}`;
  const parents = `SELECT parentnode FROM ${saved("parent")} WHERE nodeno IN (${named})
    UNION SELECT 1 FROM ${saved("node")} WHERE nodeno = 1 AND substr(data, 1, 2) = x'0001'`;
  const leaves = `SELECT data FROM ${saved("node")} WHERE (nodeno = 1 AND substr(data, 1, 2) = x'0000')
    OR nodeno IN (${named} UNION SELECT nodeno FROM ${saved("parent")} WHERE parentnode IN (${parents}))`;
  let count = 0;
  void target.connection.read(leaves, (row) => {
    const node = row.columnBytes(0).slice();
    const view = new DataView(node.buffer);
    const coordinate = (at: number): Value => (isInteger ? view.getInt32(at) : view.getFloat32(at));
    const end = Math.min(node.length, 4 + uint16At(node, 2) * cellBytes);
    for (let at = 4; at + cellBytes <= end; at += cellBytes) {
      const values = boxColumns.map((_, nth) => (nth === 0 ? view.getBigInt64(at) : coordinate(at + 4 + 4 * nth)));
      if (target.insert(`${quotedName(name)}(${boxColumns.join()})`, values)) count++;
    }
  });
  const assignments = extras.map((extra, nth) => `${columns[boxColumns.length + nth]} = kept.${extra}`);
  if (extras.length > 0)
    void target.connection.run(
      `UPDATE ${quotedName(name)} AS box SET ${assignments.join()} FROM ${saved("rowid")} AS kept WHERE kept.rowid = box.${columns[0]}`,
    );
  return [`uncertain: the R-tree ${name} was rebuilt with ${count} rows, and may lack rows or auxiliary values`];
}
