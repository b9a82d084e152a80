/**
 * Builds the SQL that fails a step if it violates a foreign key.
 *
 * Most databases have no violations, so the first attempt uses SQLite's own check. If that finds one, the step is rolled
 * back and runs again, between statements that compare the orphans before and after it. Rowids don't survive a rebuild, so
 * the comparison counts the orphans for each missing value. The old counts are kept in ordinary tables that exist only
 * within the transaction, because a request with temporary tables needs a session. A change stream reports them as `SCHEMA` changes.
 */
import { quotedName, quotedText } from "../../sql/words/mod.ts";
import { failure } from "../calls/mod.ts";
import { primaryKeyQuery, type StepScope } from "./scope.ts";
import { type MigrationTarget, raise, readRows } from "./target.ts";

/** Statements that run before and after those of a step. */
export interface Surrounding {
  readonly before: readonly string[];
  readonly after: readonly string[];
}

/** A row of `keysQuery`. Names are in lower case, and lists of columns are JSON arrays. */
export interface ForeignKey {
  readonly child: string;
  readonly parent: string;
  readonly columns: string;
  /** Has null for a column that doesn't exist. */
  readonly parentColumns: string;
  readonly primaryKey: string;
  /** The text with which the check fails. */
  readonly violation: string;
}

const violationText = (child: string, parent: string): string =>
  `'orphan: ' || ${child} || ' refers to a missing row of ' || ${parent}`;

const keysQuery = (tablesQuery: string): string => `SELECT lower(owner.name) AS child, lower(fk."table") AS parent,
  json_group_array(lower(fk."from")) AS columns,
  json_group_array((SELECT info.name FROM temp.pragma_table_xinfo(fk."table", 'main') AS info
    WHERE coalesce(lower(info.name) = lower(fk."to"), pk = fk.seq + 1))) AS parentColumns,
  (${primaryKeyQuery("owner.name")}) AS primaryKey, ${violationText("owner.name", 'fk."table"')} AS violation
  FROM (${tablesQuery}) AS owner CROSS JOIN temp.pragma_foreign_key_list(owner.name, 'main') AS fk GROUP BY owner.name, fk.id`;

/** Fails with "foreign key mismatch" if a parent key is not unique, and reads no row. */
const definitionCheck = (table: string): string => `EXPLAIN PRAGMA foreign_key_check(${quotedName(table)})`;

const isMismatch = (error: unknown): boolean => String(error).includes("foreign key mismatch");
const orphanOf = (error: unknown): string | undefined => /JSON path.* 'orphan: (.*)'$/s.exec(String(error))?.[1];

export const isViolation = (error: unknown): boolean => isMismatch(error) || orphanOf(error) !== undefined;

/** Converts the error of a check to the one that the application sees. */
export function checkFailure(error: Error): Error {
  const orphan = orphanOf(error);
  if (orphan === undefined) return error;
  return failure(
    "SQLITE_CONSTRAINT",
    `FOREIGN KEY constraint failed: a row of ${orphan}`,
    "SQLITE_CONSTRAINT_FOREIGNKEY",
  );
}

/** Returns a check that fails at any violation in the scope. Its first statement returns the keys for `comparingCheck`. */
export function strictCheck(scope: StepScope): Surrounding {
  const suspects = scope.suspectsQuery();
  if (suspects === null) return { before: [], after: [...scope.withEmptyKey].map(definitionCheck) };
  const rowCheck = `${raise(violationText("suspect.name", "parent"))}
    FROM (${suspects}) AS suspect CROSS JOIN temp.pragma_foreign_key_check(suspect.name, 'main')`;
  return { before: [], after: [keysQuery(suspects), rowCheck, ...[...scope.withEmptyKey].map(definitionCheck)] };
}

/** Returns a query with an `id` for each orphan. `hex` gives a number and its text the same id, as a rebuild may convert them. */
function orphansQuery(key: ForeignKey, withPrimaryKey: boolean): string {
  const inChild = (list: string): string[] => JSON.parse(list).map((name: string) => `c.${quotedName(name)}`);
  const columns = inChild(key.columns);
  const id = [...columns, ...(withPrimaryKey ? inChild(key.primaryKey) : [])].map((name) => `hex(${name})`);
  const rows = `SELECT ${id.join(" || ',' || ")} AS id FROM main.${quotedName(key.child)} AS c`;
  const isSet = columns.map((name) => `${name} NOTNULL`).join(" AND ");
  const names: readonly (string | null)[] = JSON.parse(key.parentColumns);
  if (!names.every((name) => name !== null)) return `${rows} WHERE ${isSet}`;
  const parentColumns = names.map((name) => `p.${quotedName(name)}`);
  // As in SQLite's check, the parent's collation and affinity apply. The plus removes the child's affinity.
  const matches = parentColumns.map((name, at) => `${name} = +${columns[at]}`).join(" AND ");
  return `${rows} LEFT JOIN main.${quotedName(key.parent)} AS p ON ${matches} WHERE ${isSet} AND ${parentColumns[0]} ISNULL`;
}

const countsQuery = (key: ForeignKey, withPrimaryKey: boolean): string =>
  `SELECT id, count(*) AS count FROM (${orphansQuery(key, withPrimaryKey)}) GROUP BY id`;

/** Finds what each key was before the step. The closest matches are paired first, and no old key is used twice. */
function pairKeys(
  keys: readonly ForeignKey[],
  oldKeys: readonly ForeignKey[],
  { tables }: StepScope,
): Map<ForeignKey, ForeignKey> {
  const pairs = new Map<ForeignKey, ForeignKey>();
  const unpaired = new Set(oldKeys);
  for (const fields of [["child", "parent", "columns"], ["columns"], []] as const)
    for (const key of keys.filter((one) => !pairs.has(one))) {
      const old = [...unpaired].find(
        (one) =>
          tables.of(key.child).includes(one.child) &&
          tables.of(key.parent).includes(one.parent) &&
          fields.every((field) => one[field] === key[field]),
      );
      if (old === undefined) continue;
      pairs.set(key, old);
      unpaired.delete(old);
    }
  return pairs;
}

async function mismatchedTables(target: MigrationTarget, keys: readonly ForeignKey[]): Promise<string[]> {
  const tables: string[] = [];
  for (const table of new Set(keys.map(({ child }) => child)))
    await readRows(target, definitionCheck(table)).catch((error) => {
      if (!isMismatch(error)) throw error;
      tables.push(table);
    });
  return tables;
}

/**
 * Returns a check that fails only at new violations, or null if there are no old ones. `keys` are those that `strictCheck` has found
 * after the step.
 */
export async function comparingCheck(
  target: MigrationTarget,
  scope: StepScope,
  keys: readonly ForeignKey[],
): Promise<Surrounding | null> {
  const tables = [...new Set([...keys.map(({ child }) => child), ...scope.withEmptyKey])];
  const names = tables.flatMap((table) => scope.tables.of(table)).map(quotedText);
  const oldTables = `SELECT name FROM sqlite_schema WHERE type = 'table' AND lower(name) IN (${names})`;
  const oldKeys = await readRows<ForeignKey>(target, keysQuery(oldTables));
  const mismatched = (await mismatchedTables(target, oldKeys)).flatMap((table) => scope.tables.of(table));
  const oldOrphan = `SELECT 1 FROM (${oldTables}) AS old CROSS JOIN temp.pragma_foreign_key_check(old.name, 'main') LIMIT 1`;
  if (mismatched.length === 0 && (await readRows(target, oldOrphan)).length === 0) return null;
  const pairs = pairKeys(keys, oldKeys, scope);
  const before: string[] = [];
  const after = tables.filter((table) => !mismatched.includes(table)).map(definitionCheck);
  for (const [at, key] of keys.entries()) {
    const old = pairs.get(key);
    // SQLite might evaluate a constant before it has found a row.
    const fail = raise(`${quotedText(key.violation)} || substr(id, 1, 0)`);
    if (old === undefined) {
      after.push(`${fail} FROM (${orphansQuery(key, false)})`);
      continue;
    }
    const keepsRows = !scope.removed.has(old.child) && !scope.renumbered.has(old.child);
    // Where rows keep their identity, the primary key tells apart two orphans that lack the same parent.
    const withPrimaryKey = keepsRows && old.primaryKey === key.primaryKey;
    const counts = `main.quolite_orphans_${at}`;
    const both = `${countsQuery(key, withPrimaryKey)} UNION ALL SELECT id, -count FROM ${counts}`;
    before.push(`CREATE TABLE ${counts} AS ${countsQuery(old, withPrimaryKey)}`);
    after.push(`${fail} FROM (${both}) GROUP BY id HAVING sum(count) > 0`, `DROP TABLE ${counts}`);
  }
  return { before, after };
}
