/** Creates the example's tables and rows. Only the welcome page needs them, so they are not part of the initial load. */
import { asOwnSql } from "../../core/client/protocol/mod.ts";
import { transact } from "../client/transaction.ts";
import { go, tableLink } from "../state/address.ts";
import { loadSchema } from "../state/schema.ts";
import { customers, products, purchases, sell } from "./shop.ts";
import { mark } from "./shop-tables.ts";

const pick = (list: string, index: string): string => `'${JSON.stringify(list.split(","))}' ->> (${index})`;

const numbers = (count: number): string =>
  `WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ${count - 1})`;

export const creation = [
  `CREATE TABLE product ( ${mark}
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  price REAL NOT NULL,
  stock INTEGER NOT NULL DEFAULT 0
)`,
  `CREATE TABLE customer ( ${mark}
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  country TEXT,
  since DATE
)`,
  `CREATE TABLE purchase ( ${mark}
  id INTEGER PRIMARY KEY,
  customer_id INTEGER NOT NULL REFERENCES customer(id),
  product_id INTEGER NOT NULL REFERENCES product(id),
  quantity INTEGER NOT NULL DEFAULT 1,
  total REAL NOT NULL,
  country TEXT,
  at DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP
)`,
  `INSERT INTO product (name, price, stock) VALUES ('Teapot', 34.5, 140), ('Cup', 8.9, 420), ('Kettle', 59, 125),
   ('Strainer', 6.5, 230), ('Sencha, 100 g', 9.8, 300), ('Assam, 100 g', 7.4, 410), ('Oolong, 100 g', 12.6, 260),
   ('Honey', 5.2, 190), ('Bamboo tray', 24, 135), ('Matcha whisk', 15.9, 180)`,
  `${numbers(customers)} INSERT INTO customer (name, country, since) SELECT
   (${pick("Ada,Ben,Chen,Dina,Emil,Fatima,Goran,Hana,Ivo,Jia", "i % 10")}) || ' ' ||
   (${pick("Berg,Costa,Diaz,Novak,Okoye,Sato", "(i + i / 10) % 6")}),
   ${pick("Japan,Germany,Portugal,Japan,Brazil,Norway,Germany,Nigeria,India,Japan,Canada,India,Ireland", "i * 5 % 13")},
   date('now', (i * 11 - 700) || ' days') FROM n`,
  purchases(
    `${numbers(240)} SELECT i, (i * 37 + i / 7) % ${customers} + 1 customer, (i * i + i / 3) % ${products} + 1 product,
     max(1, i * 7 % 11 - 7) quantity FROM n`,
    "datetime('now', ((i - 240) * 4321 + i * i % 997) || ' seconds')",
  ),
];

export async function openShop(): Promise<void> {
  await transact(creation.map(asOwnSql));
  await loadSchema();
  go(tableLink("purchase", { sort: "id", desc: "" }), "replace");
  sell(true);
}
