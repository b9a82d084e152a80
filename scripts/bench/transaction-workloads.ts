/** The workloads of `npm run bench -- transactions`, in SQL that both SQLite and PostgreSQL accept. */

/** Runs a statement, and returns the first value of its first row, if it has one. */
export type Run = (sql: string, ...values: number[]) => Promise<unknown>;

/** The body of a transaction. It is run again after a conflict. */
export type Work = (run: Run) => Promise<void>;

export interface Workload {
  /** `key` is the dialect's type of a generated primary key. */
  schema(key: string): string;
  /** Draws the input of one transaction. */
  next(): Work;
  /** Counts the transactions that have committed. */
  readonly committedSql: string;
  /** Returns 0 if the invariants hold. */
  readonly violationsSql: string;
}

const [accounts, customers, items] = [100_000, 30_000, 100_000];
const filler = `'${"x".repeat(84)}'`;

const pick = (max: number): number => 1 + Math.floor(Math.random() * max);

const fill = (table: string, count: number, columns: string): string =>
  `INSERT INTO ${table} WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count}) SELECT ${columns} FROM n;`;

export const transfers: Workload = {
  schema: () => `CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER, filler TEXT);
    CREATE TABLE history(payer INTEGER, payee INTEGER, amount INTEGER);
    ${fill("account", accounts, `i, 1000, ${filler}`)}`,
  next() {
    const [payer, payee] = [pick(accounts), pick(accounts)];
    return async (run) => {
      const balance = Number(await run("SELECT balance FROM account WHERE id = ?", payer));
      // Writing back what was read makes a lost update show in the sum.
      await run("UPDATE account SET balance = ? WHERE id = ?", balance - 1, payer);
      await run("UPDATE account SET balance = balance + 1 WHERE id = ?", payee);
      await run("INSERT INTO history VALUES(?, ?, 1)", payer, payee);
    };
  },
  committedSql: "SELECT count(*) FROM history",
  violationsSql: "SELECT sum(balance - 1000) FROM account",
};

const unusedTable = (name: string): string =>
  `CREATE TABLE ${name}(id INTEGER PRIMARY KEY, owner INTEGER NOT NULL, name TEXT NOT NULL, email TEXT,
    state TEXT DEFAULT 'new', price REAL, note TEXT, created INTEGER NOT NULL, updated INTEGER);
  CREATE INDEX ${name}_owner ON ${name}(owner, created); CREATE UNIQUE INDEX ${name}_email ON ${name}(email);`;

export const transfersAmong200Tables: Workload = {
  ...transfers,
  schema: (key) => transfers.schema(key) + Array.from({ length: 198 }, (_, n) => unusedTable(`t${n}`)).join(""),
};

/** Like TPC-C's new order in one warehouse, with 33 statements on average, but with generated IDs. */
export const orders: Workload = {
  schema: (key) => `CREATE TABLE district(id INTEGER PRIMARY KEY, tax INTEGER);
    CREATE TABLE customer(id INTEGER PRIMARY KEY, discount INTEGER, filler TEXT);
    CREATE TABLE item(id INTEGER PRIMARY KEY, price INTEGER);
    CREATE TABLE stock(id INTEGER PRIMARY KEY, quantity INTEGER, filler TEXT);
    CREATE TABLE orders(id ${key}, customer INTEGER, tax INTEGER);
    CREATE TABLE line(id ${key}, parent INTEGER, customer INTEGER, item INTEGER, quantity INTEGER);
    CREATE INDEX line_parent ON line(parent);
    ${fill("district", 10, "i, 7")} ${fill("customer", customers, `i, 3, ${filler}`)}
    ${fill("item", items, "i, i % 97")} ${fill("stock", items, `i, 1000000, ${filler}`)}`,
  next() {
    const [district, customer] = [pick(10), pick(customers)];
    // TPC-C's skewed distribution. The items are sorted so that PostgreSQL has no deadlocks.
    const draw = (): number => (((pick(8192) - 1) | pick(items)) % items) + 1;
    const ordered = Array.from({ length: 4 + pick(11) }, draw).sort((a, b) => a - b);
    return async (run) => {
      const tax = Number(await run("SELECT tax FROM district WHERE id = ?", district));
      await run("SELECT discount FROM customer WHERE id = ?", customer);
      const parent = Number(await run("INSERT INTO orders(customer, tax) VALUES(?, ?) RETURNING id", customer, tax));
      for (const item of ordered) {
        const quantity = Number(await run("SELECT quantity, price FROM item JOIN stock USING (id) WHERE id = ?", item));
        await run("UPDATE stock SET quantity = ? WHERE id = ?", quantity - 2, item);
        await run("INSERT INTO line(parent, customer, item, quantity) VALUES(?, ?, ?, 2)", parent, customer, item);
      }
    };
  },
  committedSql: "SELECT count(*) FROM orders",
  violationsSql: `SELECT abs((SELECT sum(1000000 - quantity) FROM stock) - (SELECT sum(quantity) FROM line))
    + (SELECT count(*) FROM line LEFT JOIN orders ON orders.id = parent WHERE orders.customer IS DISTINCT FROM line.customer)`,
};
