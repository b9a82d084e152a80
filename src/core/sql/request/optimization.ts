/**
 * Keeps the planner's statistics current, like `PRAGMA optimize`, but only for large tables. The statistics of a small table gain little,
 * and once it has grown, they make the planner scan it. This uses plain SQL, so `quolite migrate` can run it on nodes of any release.
 */
import { quotedName, quotedText } from "../words/mod.ts";

/** Smaller named databases aren't visited. */
export const optimizedBytesMin = 1_048_576;
const analyzedRowsMin = 10_000;
/** SQLite also considers statistics outdated once a table has grown or shrunk by this factor. */
const outdatedFactor = 10;
/** Limits the work of one request, during which other writes wait. */
const tablesPerRequest = 50;

/** Only lists what `PRAGMA optimize` would analyze, among all tables. It changes nothing, but needs a connection that may write. */
const candidatesSql = "PRAGMA main.optimize=0x10003";
const candidate = /^ANALYZE "main"\."(.*)"$/s;
/** The limit of `PRAGMA optimize`. */
const limitSql = "PRAGMA analysis_limit=2000";

type Rows = readonly (readonly unknown[])[];

/** Both methods reject if a statement fails. */
export interface OptimizedDatabase {
  query(sql: string): Promise<Rows>;
  /** Runs statements in one request, and returns all their rows. */
  execute(statements: readonly string[]): Promise<Rows>;
}

/** Analyzes the large tables that need it, and removes the outdated statistics of small ones. Writes nothing if there are neither. */
export async function refreshStatistics(db: OptimizedDatabase): Promise<void> {
  const listed = await db.execute([candidatesSql]);
  const tables = listed.flatMap(([sql]) => candidate.exec(`${sql}`)?.[1]?.replaceAll('""', '"') ?? []);
  if (tables.length === 0) return;
  const recorded = await recordedRows(db);
  for (let from = 0; from < tables.length; from += tablesPerRequest) {
    const some = tables.slice(from, from + tablesPerRequest);
    const counts = await db.query(some.map(countSql).join(" UNION ALL "));
    const changes = counts.flatMap(([table, rows]) => changesFor(`${table}`, Number(rows), recorded.get(table)));
    // The last statement makes all connections load the statistics, even if some were only deleted.
    if (changes.length > 0) await db.execute([limitSql, ...changes, "ANALYZE main.sqlite_schema"]);
  }
}

const countSql = (table: string): string =>
  `SELECT ${quotedText(table)} AS name, count(*) FROM (SELECT 1 FROM main.${quotedName(table)} LIMIT ${analyzedRowsMin})`;

/** Returns the size that each table had when it was last analyzed. */
async function recordedRows(db: OptimizedDatabase): Promise<ReadonlyMap<unknown, number>> {
  const found = await db.query("SELECT 1 FROM main.sqlite_schema WHERE name = 'sqlite_stat1'");
  if (found.length === 0) return new Map();
  const sizes = await db.query("SELECT tbl, max(CAST(stat AS INTEGER)) FROM main.sqlite_stat1 GROUP BY tbl");
  return new Map(sizes.map(([table, rows]) => [table, Number(rows)]));
}

function changesFor(table: string, rows: number, recorded: number | undefined): readonly string[] {
  if (rows >= analyzedRowsMin) return [`ANALYZE main.${quotedName(table)}`];
  if (recorded === undefined) return [];
  const isOutdated = rows > recorded * outdatedFactor || recorded > rows * outdatedFactor;
  return isOutdated ? [`DELETE FROM main.sqlite_stat1 WHERE tbl = ${quotedText(table)}`] : [];
}
