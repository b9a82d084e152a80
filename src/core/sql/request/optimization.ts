/**
 * Keeps the planner's statistics current. A large table is analyzed as by `PRAGMA optimize`. Full statistics of a small table would make the
 * planner scan it after it has grown, and without any it passes for larger than the analyzed tables, which reverses joins. So only its size
 * is recorded. Even that can make a join without an index quadratic once the table has grown, so no size is recorded where it gains
 * nothing: in a database without a large table, and for an empty table, which is usually waiting to be filled.
 *
 * This uses plain SQL, so `quolite migrate` can run it on nodes of any release.
 */
import { foldCase, quotedName, quotedText } from "../words/mod.ts";

/** Smaller named databases aren't visited. */
export const optimizedBytesMin = 1_048_576;
const analyzedRowsMin = 10_000;
/** With fewer rows on record, the planner prefers scans to lookups. */
const recordedRowsMin = 100;
/** SQLite also considers statistics outdated once a table has grown or shrunk by this factor. */
const outdatedFactor = 10;
/** Limits the work of one request, during which other writes wait. */
const tablesPerRequest = 50;

/** Only lists what `PRAGMA optimize` would analyze, among all tables. It changes nothing, but needs a connection that may write. */
const candidatesSql = "PRAGMA main.optimize=0x10003";
const candidate = /^ANALYZE "main"\."(.*)"$/s;
/** The `analysis_limit` of `PRAGMA optimize`. */
const analysisLimit = 2_000;
/** Creates `sqlite_stat1` if it is missing, and makes all connections load it. */
const reloadSql = "ANALYZE main.sqlite_schema";
const tablesSql =
  "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*'";
const recordedSize = "max(CAST(stat AS INTEGER))";

type Rows = readonly (readonly unknown[])[];

/** Both methods reject if a statement fails. */
export interface OptimizedDatabase {
  query(sql: string): Promise<Rows>;
  /** Runs statements in one request, and returns all their rows. */
  execute(statements: readonly string[]): Promise<Rows>;
}

type DatabaseKind = "default" | "named";

/**
 * Analyzes the large tables that need it, and replaces the statistics of small ones by their sizes, unless they still fit. A named database
 * gets no sizes, because each row of statistics makes a switch to it more expensive. Returns the number of tables whose statistics have
 * changed.
 */
export async function refreshStatistics(db: OptimizedDatabase, kind: DatabaseKind = "named"): Promise<number> {
  const candidates = new Set(await candidatesOf(db));
  const tables = kind === "named" ? [...candidates] : (await db.query(tablesSql)).map(([name]) => `${name}`);
  if (tables.length === 0) return 0;
  const recorded = await recordedRows(db);
  const groups: Rows[] = [];
  for (let from = 0; from < tables.length; from += tablesPerRequest) {
    const some = tables.slice(from, from + tablesPerRequest);
    groups.push(await db.query(some.map(countSql).join(" UNION ALL ")));
  }
  const recordsSizes = kind === "default" && groups.flat().some(([, rows]) => Number(rows) >= analyzedRowsMin);
  let changedCount = 0;
  for (const counts of groups) {
    const changes = counts.map(([name, rows]) => {
      const table = `${name}`;
      if (Number(rows) < analyzedRowsMin)
        return changesForSmall(table, Number(rows), recorded.get(foldCase(table)), recordsSizes);
      return candidates.has(table) ? [analyzeSql(table)] : [];
    });
    const creation = recordsSizes && recorded.size === 0 ? [reloadSql] : [];
    const changed = changes.filter((statements) => statements.length > 0);
    if (changed.length > 0)
      await db.execute([`PRAGMA analysis_limit=${analysisLimit}`, ...creation, ...changed.flat(), reloadSql]);
    changedCount += changed.length;
  }
  return changedCount;
}

/**
 * Analyzes the tables that `PRAGMA optimize` would, small ones included, and returns their number. `limit` is the approximate number of
 * rows to read of each index, or 0 for all.
 */
export async function analyzeCandidates(db: OptimizedDatabase, limit: number): Promise<number> {
  const tables = await candidatesOf(db);
  for (let from = 0; from < tables.length; from += tablesPerRequest) {
    const some = tables.slice(from, from + tablesPerRequest);
    await db.execute([`PRAGMA analysis_limit=${limit}`, ...some.map(analyzeSql)]);
  }
  return tables.length;
}

async function candidatesOf(db: OptimizedDatabase): Promise<readonly string[]> {
  const listed = await db.execute([candidatesSql]);
  return listed.flatMap(([sql]) => candidate.exec(`${sql}`)?.[1]?.replaceAll('""', '"') ?? []);
}

const analyzeSql = (table: string): string => `ANALYZE main.${quotedName(table)}`;

const countSql = (table: string): string =>
  `SELECT ${quotedText(table)} AS name, count(*) FROM (SELECT 1 FROM main.${quotedName(table)} LIMIT ${analyzedRowsMin})`;

/** Returns the size that each table has on record, by its name in lower case. */
async function recordedRows(db: OptimizedDatabase): Promise<ReadonlyMap<unknown, number>> {
  const found = await db.query("SELECT 1 FROM main.sqlite_schema WHERE name = 'sqlite_stat1'");
  if (found.length === 0) return new Map();
  const sizes = await db.query(`SELECT lower(tbl), ${recordedSize} FROM main.sqlite_stat1 GROUP BY 1`);
  return new Map(sizes.map(([table, rows]) => [table, Number(rows)]));
}

/** The statements spare statistics that somebody has written since `recorded` was read. */
function changesForSmall(
  table: string,
  rows: number,
  recorded: number | undefined,
  recordsSizes: boolean,
): readonly string[] {
  const size = Math.max(rows, recordedRowsMin);
  if (recorded !== undefined && rows <= recorded * outdatedFactor && recorded <= size * outdatedFactor) return [];
  const statistics = `main.sqlite_stat1 WHERE tbl = ${quotedText(table)} COLLATE NOCASE`;
  const deletion = `DELETE FROM ${statistics} AND (SELECT ifnull(${recordedSize}, 0) FROM ${statistics}) = ${recorded}`;
  const insertion = `INSERT INTO main.sqlite_stat1 SELECT ${quotedText(table)}, NULL, '${size}' WHERE NOT EXISTS (SELECT 1 FROM ${statistics})`;
  return [...(recorded === undefined ? [] : [deletion]), ...(recordsSizes && rows > 0 ? [insertion] : [])];
}
