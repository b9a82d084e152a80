/** Measures databases and tables, one request at a time, so that it never occupies more than one reader. */
import { literal } from "../../core/tabular/writing/mod.ts";
import { sendWithRetries } from "../client/connection.ts";
import { read, succeeded } from "../client/statements.ts";
import { counted, grouped, sizeText } from "../parts/wording.ts";

export interface Size {
  readonly name: string;
  /** Null if it could not be measured. */
  readonly bytes: number | null;
  readonly remark?: string;
}

/** The result so far. */
export interface Sizes {
  readonly largest: readonly Size[];
  readonly summary: string;
}

interface ListPage {
  readonly databases: readonly { readonly name: string; readonly bytes: number }[];
  readonly next: string | null;
}

const shownMax = 20;
const pageLength = 5000;
const tableTimeoutMs = 300_000;

/** An unknown size comes first, because the likely reason is a table that is too large to measure in time. */
const largestOf = (sizes: readonly Size[]): readonly Size[] =>
  sizes.toSorted((a, b) => (b.bytes ?? Number.MAX_VALUE) - (a.bytes ?? Number.MAX_VALUE)).slice(0, shownMax);

const cutNote = (count: number): string => (count > shownMax ? ` These are the ${shownMax} largest.` : "");

/** Pages through all named databases. Shows nothing if there is none. */
export async function measureDatabases(show: (sizes: Sizes) => void, signal: AbortSignal): Promise<void> {
  let largest: readonly Size[] = [];
  let count = 0;
  let totalBytes = 0;
  for (let after: string | null = ""; after !== null;) {
    const page: ListPage = await sendWithRetries(`databases?limit=${pageLength}&after=${after}`, { signal });
    after = page.next;
    largest = largestOf([...largest, ...page.databases]);
    count += page.databases.length;
    for (const { bytes } of page.databases) totalBytes += bytes;
    const total = `${sizeText(totalBytes)} in ${counted(count, "named database")}`;
    if (count > 0) show({ largest, summary: after === null ? `${total}.${cutNote(count)}` : `${total} so far…` });
  }
}

const overview = [
  "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0",
  "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size",
];

/**
 * Returns a query for the bytes of a table with its indexes, and of the indexes alone. `/db/tables` gives up on the large tables
 * that matter here. The query sums single pages, because SQLite can't interrupt the aggregating mode of `dbstat`.
 */
const bytesQuery = (table: string): string =>
  `SELECT sum(pgsize), sum(pgsize * (part.type = 'index')) FROM sqlite_schema AS part CROSS JOIN dbstat('main') AS page
   WHERE part.tbl_name = ${literal(table)} AND part.rootpage > 0 AND page.name = part.name`;

async function measureTable(db: string | null, name: string, signal: AbortSignal): Promise<Size> {
  const [result] = await read([bytesQuery(name)], { db, signal, timeoutMs: tableTimeoutMs });
  const [bytes, indexBytes] = result?.values?.[0] ?? [];
  if (typeof bytes !== "number") return { name, bytes: null, remark: result?.error ?? "dropped meanwhile" };
  return { name, bytes, remark: indexBytes === 0 ? "" : `${sizeText(Number(indexBytes))} of it in indexes` };
}

/** Reads every page of the tables of a database. Null is the default database. */
export async function measureTables(
  db: string | null,
  show: (sizes: Sizes) => void,
  signal: AbortSignal,
): Promise<void> {
  const [names = [], free = []] = succeeded(await read(overview, { db, signal })).map(({ values }) => values?.flat());
  let largest: readonly Size[] = [];
  let totalBytes = 0;
  for (const [at, name] of names.entries()) {
    show({ largest, summary: `Measuring table ${grouped(at + 1)} of ${grouped(names.length)}…` });
    const size = await measureTable(db, String(name), signal);
    largest = largestOf([...largest, size]);
    totalBytes += size.bytes ?? 0;
  }
  const total = `${largest[0]?.bytes === null ? "At least " : ""}${sizeText(totalBytes)} in ${counted(names.length, "table")}`;
  show({ largest, summary: `${total}, and ${sizeText(Number(free[0]))} in free pages.${cutNote(names.length)}` });
}
