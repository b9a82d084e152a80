// A till that sells and refunds, online or not. docs/edge.md sets up its hub.
//   node till.ts sell NUMBER SKU=QUANTITY…
//   node till.ts refund NUMBER
//   node till.ts
import { open, sql } from "quolite";

const db = await open({
  dir: "till-data",
  hub: process.env.HUB ?? "https://localhost:4000",
  hubToken: "till.token",
  hubCaCert: "hub.crt", // only for a private CA
  level: "none", // queries read the local copy, even offline
  outboxVisible: true, // and they see this till's pending writes
});

async function sell(number: string, wishes: string[]) {
  if (wishes.length === 0) throw new Error("a receipt needs a line, such as tea=2");
  const items = [];
  for (const wish of wishes) {
    const [sku = "", quantity = "1"] = wish.split("=");
    const [product] = await db.query(sql`SELECT cents FROM products_v1 WHERE sku = ${sku}`);
    if (product === undefined) throw new Error(`there is no product ${sku}`);
    if (!/^[1-9]\d*$/.test(quantity)) throw new Error(`${quantity} is no quantity`);
    items.push({ sku, quantity: Number(quantity), cents: product.cents });
  }
  const at = new Date().toISOString();
  const sale = sql`INSERT INTO sell_v1(number, at, items) VALUES (${number}, ${at}, ${JSON.stringify(items)})`;
  // Once this resolves, the sale is safe on the device's disk.
  return db.outbox.add([sale], { key: `sale-${number}` });
}

async function refund(number: string) {
  const [receipt] = await db.query(sql`SELECT is_refunded FROM receipts_v1 WHERE number = ${number}`);
  if (receipt === undefined || receipt.is_refunded) throw new Error(`there is no receipt ${number} to refund`);
  const at = new Date().toISOString();
  return db.outbox.add([sql`INSERT INTO refund_v1(number, at) VALUES (${number}, ${at})`], { key: `refund-${number}` });
}

async function report() {
  // A till that keeps running need not wait, because the outbox sends by itself. It would use live and outbox.watch here.
  await db.outbox
    .flush({ timeoutMs: Number(process.env.WAIT_MS ?? 3000) })
    .catch(({ message }) => console.log(message));
  const midnight = new Date(new Date().setHours(0, 0, 0, 0)).toISOString();
  for (const { number, cents, is_refunded } of await db.query(sql`SELECT * FROM receipts_v1 WHERE at >= ${midnight}`))
    console.log(`receipt ${number}: ${cents} cents${is_refunded ? ", refunded" : ""}`);
  for (const { name, stock } of await db.query("SELECT name, stock FROM products_v1"))
    console.log(`${name}: ${stock} left`);
  for await (const { key, state, error } of db.outbox.list())
    console.log(`${key} is ${state}${error === null ? "" : `: ${error}`}`);
}

const [command, number, ...wishes] = process.argv.slice(2);
try {
  if (command !== undefined) {
    if (number === undefined || !["sell", "refund"].includes(command))
      throw new Error("expected sell or refund, and a number");
    const { warning } = await (command === "sell" ? sell(number, wishes) : refund(number));
    if (warning !== undefined) console.log("warning:", warning);
  }
  await report();
} finally {
  await db.close();
}
