/**
 * Keeps the planner's statistics current. A large table is analyzed as by `PRAGMA optimize`. Full statistics of a small table would make the
 * planner scan it after it has grown, and without any it passes for larger than the analyzed tables, which reverses joins. So only its size
 * is recorded. This uses plain SQL, so `quolite migrate` can run it on nodes of any release.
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
/** The limit of `PRAGMA optimize`. */
const limitSql = "PRAGMA analysis_limit=2000";
/** Creates `sqlite_stat1` if it is missing, and makes all connections load it. */
const reloadSql = "ANALYZE main.sqlite_schema";
const tablesSql = "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0";
const recordedSize = "max(CAST(stat AS INTEGER))";

type Rows = readonly (readonly unknown[])[];

/** Both methods reject if a statement fails. */
export interface OptimizedDatabase {
  query(sql: string): Promise<Rows>;
  /** Runs statements in one request, and returns all their rows. */
  execute(statements: readonly string[]): Promise<Rows>;
}

/**
 * Analyzes the large tables that need it, and records the sizes of small ones, unless their statistics still fit. Named databases without
 * statistics can share prepared statements, so they get none until a large table needs them.
 */
export async function refreshStatistics(db: OptimizedDatabase, kind: "default" | "named" = "named"): Promise<void> {
  const listed = await db.execute([candidatesSql]);
  const candidates = new Set(listed.flatMap(([sql]) => candidate.exec(`${sql}`)?.[1]?.replaceAll('""', '"') ?? []));
  const tables = (await db.query(tablesSql)).map(([name]) => `${name}`);
  const recorded = await recordedRows(db, tables);
  const sizes = await countRows(
    db,
    tables.filter((table) => candidates.has(table)),
  );
  const large = sizes.filter(([, rows]) => rows >= analyzedRowsMin);
  if (kind === "named" && recorded.size === 0 && large.length === 0) return;
  const others = tables.filter((table) => !candidates.has(table) && !table.startsWith("sqlite_"));
  const small = [...sizes, ...(await countRows(db, others))].filter(([, rows]) => rows < analyzedRowsMin);
  const changes = [
    ...large.map(([table]) => [`ANALYZE main.${quotedName(table)}`]),
    ...small.map(([table, rows]) => sizeUpdate(table, rows, recorded.get(foldCase(table)))),
  ];
  for (const some of batches(changes.filter((statements) => statements.length > 0)))
    await db.execute([limitSql, ...(recorded.size === 0 ? [reloadSql] : []), ...some.flat(), reloadSql]);
}

function* batches<T>(items: readonly T[]): Generator<readonly T[]> {
  for (let from = 0; from < items.length; from += tablesPerRequest) yield items.slice(from, from + tablesPerRequest);
}

/** Counts only as far as it takes to tell that a table is large. */
async function countRows(db: OptimizedDatabase, tables: readonly string[]): Promise<(readonly [string, number])[]> {
  const countSql = (table: string): string =>
    `SELECT ${quotedText(table)} AS name, count(*) FROM (SELECT 1 FROM main.${quotedName(table)} LIMIT ${analyzedRowsMin})`;
  const counts: Rows[] = [];
  for (const some of batches(tables)) counts.push(await db.query(some.map(countSql).join(" UNION ALL ")));
  return counts.flat().map(([table, rows]) => [`${table}`, Number(rows)]);
}

/** Returns the size that each table has on record, by its name in lower case. */
async function recordedRows(db: OptimizedDatabase, tables: readonly string[]): Promise<ReadonlyMap<unknown, number>> {
  if (!tables.includes("sqlite_stat1")) return new Map();
  const sizes = await db.query(`SELECT lower(tbl), ${recordedSize} FROM main.sqlite_stat1 GROUP BY 1`);
  return new Map(sizes.map(([table, rows]) => [table, Number(rows)]));
}

/** Returns the statements that record a small table's size. They spare statistics that somebody has written since `recorded` was read. */
function sizeUpdate(table: string, rows: number, recorded: number | undefined): readonly string[] {
  const size = Math.max(rows, recordedRowsMin);
  if (recorded !== undefined && rows <= recorded * outdatedFactor && recorded <= size * outdatedFactor) return [];
  const statistics = `main.sqlite_stat1 WHERE tbl = ${quotedText(table)} COLLATE NOCASE`;
  const insert = `INSERT INTO main.sqlite_stat1 SELECT ${quotedText(table)}, NULL, '${size}' WHERE NOT EXISTS (SELECT 1 FROM ${statistics})`;
  if (recorded === undefined) return [insert];
  return [`DELETE FROM ${statistics} AND (SELECT ifnull(${recordedSize}, 0) FROM ${statistics}) = ${recorded}`, insert];
}
