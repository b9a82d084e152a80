/** The data of the benchmarks `edge`, `fleet` and `guests`. */
import { setTimeout as pause } from "node:timers/promises";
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
