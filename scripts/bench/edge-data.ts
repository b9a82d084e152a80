/** The data of the benchmarks `edge`, `guests` and `tenant-guests`. */
import { setTimeout as pause } from "node:timers/promises";
import { adminToken } from "../../test/support/cluster-key.ts";
import type { MemberProcess } from "../../test/support/cluster-process.ts";
import { execute, queryNumber } from "../../test/support/http-calls.ts";

/** Creates 100,000 products in about 10 MB. Their codes look random, but are the same for every contestant. */
export const productsSql: readonly string[] = [
  "CREATE TABLE products(id INTEGER PRIMARY KEY, code TEXT, name TEXT, price INTEGER, stock INTEGER, note TEXT)",
  `INSERT INTO products WITH RECURSIVE n(i, x) AS (SELECT 1, 7 UNION ALL SELECT i + 1, x * 48271 % 2147483647 FROM n LIMIT 100000)
      SELECT i, printf('%08x', x), printf('Product %d, size %d', x % 50021, x % 13), 200 + x % 9000, 2 + x % 100,
        printf('supplier %d, aisle %d, batch %016x%016x', x % 997, x % 41, x * x, x * (x % 1000000007)) FROM n`,
];

export const createProducts = ({ url }: MemberProcess): Promise<void> => execute(url, productsSql);

/** Returns whether a node's own copy answers a query with this number in time. */
export async function shows(node: MemberProcess, sql: string, expected: number, timeoutMs: number): Promise<boolean> {
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await pause(100)) {
    if ((await queryNumber(node.url, sql, "?level=none").catch(() => null)) === expected) return true;
  }
  return false;
}

/** Makes a request that must succeed. It is a GET unless it has a body. */
export async function askAsAdmin<T>(hub: MemberProcess, path: string, body?: unknown): Promise<T> {
  const headers = { authorization: `Bearer ${adminToken}`, "content-type": "application/json" };
  const sent = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(hub.url + path, { headers, ...sent });
  const text = await response.text();
  if (!response.ok || text.includes('"error"')) throw new Error(`${path}: ${text}`);
  return JSON.parse(text);
}

/** Creates a token for a guest of the database `db`, or of all databases. */
export const guestSecret = async (hub: MemberProcess, name: string, db?: string): Promise<string> =>
  (await askAsAdmin<{ secret: string }>(hub, `/tokens/${name}`, { perms: ["replicate"], db })).secret;
