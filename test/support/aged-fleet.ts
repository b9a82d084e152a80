/** Tenants as they look after a year: copies of one template that have grown apart, and were then migrated one by one. */
import { execute } from "./http-calls.ts";

export const fullFleetCount = 10_000;
/** The largest tenant of the full fleet has 200 MB. A smaller fleet has smaller tenants too. */
const largestBytesPerTenant = 20_000;
const rowBytes = 1000;
/** Larger tenants are created alone, because other writes could time out while they wait for the writer. */
const concurrentRowsMax = 1000;

/** The 30 tables of a new tenant. Requests use `events`, which no migration changes. */
export const templateSql: readonly string[] = [
  "CREATE TABLE events(id INTEGER PRIMARY KEY, name TEXT)",
  ...Array.from({ length: 29 }, (_, at) => [
    `CREATE TABLE t${at}(id INTEGER PRIMARY KEY, owner INTEGER NOT NULL, title TEXT NOT NULL DEFAULT '', body TEXT, amount REAL,
      status TEXT CHECK(status IN ('new', 'done')), created TEXT DEFAULT CURRENT_TIMESTAMP)`,
    `CREATE INDEX t${at}_owner ON t${at}(owner, created)`,
  ]).flat(),
];

const migrations: readonly (readonly string[])[] = [
  ["CREATE TABLE invoices(id INTEGER PRIMARY KEY, owner INTEGER, total REAL)", "ALTER TABLE t1 ADD COLUMN due TEXT"],
  [
    "CREATE VIRTUAL TABLE search USING fts5(title)",
    "INSERT INTO search(rowid, title) SELECT id, title FROM t0 LIMIT 1000",
  ],
  ["CREATE TABLE tags(id INTEGER PRIMARY KEY, name TEXT UNIQUE)", "CREATE INDEX invoices_owner ON invoices(owner)"],
];

export const insertEvent = "INSERT INTO events(name) VALUES('fiona')";

/** Sizes follow a power law, independently of the tenant's number. */
function rowCountOf(number: number, count: number): number {
  const sizeRank = ((number * 7919) % count) + 1;
  return Math.ceil((largestBytesPerTenant * count) / sizeRank ** 1.5 / rowBytes);
}

/** Returns the history of the tenant with this number, from 1 to `count`. Every 20th is empty, and every 10th lacks the last migration. */
export function historySql(number: number, count: number): readonly string[] {
  const rows = rowCountOf(number, count);
  const growth = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows})
    INSERT INTO t0(owner, title, body) SELECT i % 97, 'tenant${number} note' || i, printf('%.*c', ${rowBytes - 80}, 'x') FROM n`;
  const applied = migrations.slice(0, number % 10 === 3 ? -1 : undefined);
  const content = number % 20 === 7 ? [] : [insertEvent, growth];
  return [...content, ...applied.flat(), `PRAGMA user_version=${applied.length}`, "ANALYZE"];
}

async function create(url: string, name: string, parameters = ""): Promise<void> {
  const response = await fetch(`${url}/databases/${name}${parameters}`, { method: "POST" });
  const text = await response.text();
  if (!response.ok) throw new Error(`creating ${name}: ${response.status} ${text}`);
}

/** Creates `template`, the aged tenants `aged1` and so on, and the tenants `new1` and so on, which have one row and no migration. */
export async function createFleet(url: string, agedCount: number, newCount = 0): Promise<void> {
  await create(url, "template");
  await execute(url, templateSql, "?db=template&transaction");
  const add = async (name: string, sql: readonly string[]): Promise<void> => {
    await create(url, name, "?from=template");
    await execute(url, sql, `?db=${name}&transaction`);
  };
  const addAged = async (numbers: Iterable<number>): Promise<void> => {
    for (const number of numbers) await add(`aged${number}`, historySql(number, agedCount));
  };
  const numbers = Array.from({ length: agedCount }, (_, at) => at + 1);
  const isLarge = (number: number): boolean => rowCountOf(number, agedCount) > concurrentRowsMax;
  await addAged(numbers.filter(isLarge));
  const small = numbers.filter((number) => !isLarge(number)).values();
  await Promise.all(Array.from({ length: 4 }, () => addAged(small)));
  for (let number = 1; number <= newCount; number++) await add(`new${number}`, [insertEvent]);
}
