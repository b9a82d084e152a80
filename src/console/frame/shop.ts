/** The example for an empty database: a tea shop whose customers buy while somebody looks. */
import { computed, signal } from "@preact/signals";
import { literal } from "../../core/tabular/writing/mod.ts";
import { run, succeeded } from "../client/statements.ts";
import { transact } from "../client/transaction.ts";
import { go } from "../state/address.ts";
import { loadSchema } from "../state/schema.ts";
import { mark, shopTables } from "./shop-tables.ts";

/** Time after which a forgotten tab stops writing. */
const sellingMs = 600_000;

export const [customers, products] = [60, 10];

export const purchases = (from: string, time: string): string =>
  `INSERT INTO purchase (customer_id, product_id, quantity, total, country, at)
   SELECT c.id, p.id, quantity, round(p.price * quantity, 2), c.country, ${time}
   FROM (${from}) n JOIN customer c ON c.id = n.customer JOIN product p ON p.id = n.product ORDER BY 6`;

export const removal = computed(() => shopTables.value.map((name) => `DROP TABLE ${name}`));
export const isSelling = signal(false);

let timer: ReturnType<typeof setTimeout> | undefined;

/** A hidden tab has an old schema, so each purchase checks that the tables are still those of the example. */
const isShopSql = `(SELECT count(*) FROM sqlite_schema
  WHERE name IN ('purchase', 'customer', 'product') AND instr(sql, ${literal(mark)})) = 3`;

function purchase(): readonly string[] {
  const any = (count: number): number => 1 + Math.floor(Math.random() * count);
  const [product, quantity] = [any(products), any(any(3))];
  return [
    purchases(
      `SELECT ${any(customers)} customer, ${product} product, ${quantity} quantity WHERE ${isShopSql}`,
      "datetime('now')",
    ),
    `UPDATE product SET stock = iif(stock < ${quantity}, 200, stock) - ${quantity} WHERE id = ${product} AND ${isShopSql}`,
  ];
}

/** Starts or stops the purchases, which this tab writes. */
export function sell(isOn: boolean): void {
  const endMs = performance.now() + sellingMs;
  async function next(): Promise<void> {
    if (shopTables.peek().length < 3 || performance.now() > endMs) return sell(false);
    const own = timer;
    // A purchase that fails, for example during an election, is left out.
    await run(purchase(), true)
      .then(succeeded)
      .catch(() => undefined);
    if (timer === own && isSelling.peek()) timer = setTimeout(next, 700 + Math.random() * 1100);
  }
  clearTimeout(timer);
  isSelling.value = isOn;
  timer = isOn ? setTimeout(next, 900) : undefined;
}

export async function removeShop(): Promise<void> {
  sell(false);
  // Somebody may have put own tables in their place.
  await loadSchema();
  await transact(removal.peek());
  await loadSchema();
  go("#data");
}
