/** The day of a shop with a database for each customer: a migration, maintenance, growth, a reloaded dump and concurrent clients. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { Database } from "../../../../src/core/client/mod.ts";
import { download, execute, postFile, query } from "../../../support/http-calls.ts";
import { type Build, type Day, Site } from "./site.ts";

const range = (length: number): readonly number[] => Array.from({ length }, (_, nth) => nth);
const series = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

/** The lists give the schema the size of a real application's. */
const schema = `
  CREATE TABLE orders(id INTEGER PRIMARY KEY, note TEXT);
  CREATE TABLE items(id INTEGER PRIMARY KEY, order_id INTEGER REFERENCES orders ON DELETE CASCADE, cents INTEGER);
  CREATE INDEX items_by_order ON items(order_id);
  CREATE TABLE visits(id INTEGER PRIMARY KEY, page INTEGER);
  CREATE INDEX visits_by_page ON visits(page);
  CREATE TABLE files(body TEXT);
  ${range(36)
    .map(
      (
        nth,
      ) => `CREATE TABLE list${nth}(id INTEGER PRIMARY KEY, owner INTEGER NOT NULL, title TEXT, state TEXT DEFAULT 'new');
  CREATE INDEX list${nth}_by_owner ON list${nth}(owner, state);`,
    )
    .join("\n")}`;
const steps = [schema, "ALTER TABLE files ADD name TEXT; UPDATE orders SET note = upper(note);"];

const queries = {
  "the revenue report":
    "SELECT orders.id, sum(cents) FROM orders LEFT JOIN items ON order_id = orders.id GROUP BY orders.id ORDER BY 2 DESC, 1 LIMIT 3",
  "an order's items": "SELECT cents FROM items WHERE order_id = 7 ORDER BY id",
  "a page's visits": "SELECT count(*) FROM visits WHERE page = 7",
};

/** The databases that grow, and whose dumps and plans are compared. Null is the default database. */
const watched = [null, "shop-0", "shop-1", "shop-2"] as const;
const databaseOf = (db: Database, name: string | null) => (name === null ? db : db.database(name));
const clientCount = 24;

/** Every database has one trial order. The first two tenants have over 1 MiB, and the second also has a large table. */
async function populate(db: Database, tenants: readonly string[]): Promise<void> {
  const trial =
    "INSERT INTO orders VALUES(0, 'trial'); INSERT INTO items(order_id, cents) VALUES(0, 1), (0, 2), (0, 3)";
  for (const database of [db, await db.databases.create("template")])
    await database.exec(`BEGIN; ${schema} ${trial}; PRAGMA user_version=1; COMMIT`);
  for (const [nth, name] of tenants.entries()) {
    const tenant = await db.databases.create(name, { from: "template" });
    await tenant.execute("INSERT INTO files VALUES(printf('%.*c', ?, 'x'))", nth < 2 ? 1_100_000 : 4100 * (nth % 50));
  }
  await db.database("shop-1").execute(`${series(12_000)} INSERT INTO visits SELECT i, i % 500 FROM n`);
}

async function migrate(site: Site): Promise<void> {
  const dir = join(site.dir, "migrations");
  mkdirSync(dir, { recursive: true });
  for (const [nth, sql] of steps.entries()) writeFileSync(join(dir, `${nth + 1}_step.sql`), sql);
  await site.command("migrate", "-url", await site.proxy.listen("serial"), "-all", "-baseline", "1", dir);
}

/** Makes the daily pass overdue, so that it runs exactly once. A clean shutdown would empty the log, whose growth is being counted. */
async function maintain(site: Site): Promise<void> {
  const file = join(site.dataDir, "maintenance");
  await site.server.end("SIGKILL");
  writeFileSync(file, "optimize 1 \n");
  await site.start();
  await site.until("the daily pass", () => /^optimize \d+ \d+$/m.test(readFileSync(file, "utf8")));
}

/** Switching between tenants is cheapest if their schemas and root pages are equal. Their files also show the tables that a node hides. */
async function countLayouts(site: Site, tenants: readonly string[]): Promise<number> {
  const layouts = new Set<string>();
  for (const name of tenants) {
    const path = join(site.dir, `${name}.sqlite`);
    await writeFile(path, await download(`${site.url}/db/backup?db=${name}`));
    const file = new DatabaseSync(path);
    layouts.add(JSON.stringify(file.prepare("SELECT * FROM sqlite_schema").all()));
    file.close();
  }
  return layouts.size;
}

async function readPoints(site: Site, tenants: readonly string[]): Promise<void> {
  const client = async (first: number): Promise<void> => {
    for (const name of [...tenants.slice(first), ...tenants.slice(0, first)])
      await query(site.url, "SELECT note FROM orders WHERE id = 0", `?db=${name}`);
  };
  await Promise.all(range(4).map((nth) => client(Math.floor((nth * tenants.length) / 4))));
}

async function grow(db: Database): Promise<void> {
  for (const name of watched)
    await databaseOf(db, name).batch([
      `${series(1000)} INSERT INTO orders SELECT i, 'paid' FROM n`,
      `${series(3000)} INSERT INTO items(order_id, cents) SELECT 1 + i % 1000, i FROM n`,
      "DELETE FROM orders WHERE id = 13",
    ]);
}

async function report({ day }: Site, db: Database): Promise<void> {
  for (const name of watched)
    for (const [title, sql] of Object.entries(queries)) {
      const database = databaseOf(db, name);
      const subject = `${title} in ${name ?? "the default database"}`;
      day.data[`result of ${subject}`] = (await database.query(sql)).map((row) => JSON.stringify(row));
      day.plans[`plan of ${subject}`] = (await database.query(`EXPLAIN QUERY PLAN ${sql}`)).map(({ detail }) =>
        String(detail),
      );
    }
}

/** Moves a tenant to a new database by its SQL dump. */
async function reload(site: Site, db: Database, url: string): Promise<void> {
  const path = join(site.dir, "dump");
  await db.databases.create("moved");
  await writeFile(path, await download(`${url}/db/backup?db=shop-2&fmt=sql`));
  await postFile(`${url}/db/load?db=moved`, path);
}

/** Undoes a mistake by loading a tenant's file. The node goes on writing in the background, so no step after this one can be counted. */
async function restore({ dir, url }: Site, db: Database): Promise<void> {
  const path = join(dir, "backup");
  await writeFile(path, await download(`${url}/db/backup?db=shop-0`));
  await db.database("shop-0").execute("DELETE FROM items");
  await postFile(`${url}/db/load?db=shop-0`, path);
}

/** Holds the write lock until all clients wait for it, so that their group commits don't depend on when each request arrives. */
async function writeTogether(site: Site, db: Database, write: (client: number) => Promise<unknown>): Promise<void> {
  const { writes } = await db.transaction(async (tx) => {
    await tx.query("SELECT 1");
    const writes = Promise.all(range(clientCount).map(write));
    await Promise.race([
      writes,
      site.until("the writes to queue up", async () => (await site.metric("requests_active")) >= clientCount),
    ]);
    return { writes };
  });
  await writes;
}

async function serveClients(site: Site, db: Database, url: string): Promise<void> {
  const update = (client: number): string => `UPDATE items SET cents = cents + 1 WHERE id = ${100 * client + 1}`;
  for (const options of ["transaction", "db_timeout=60s"]) {
    const write = (client: number) => execute(url, [update(client)], `?${options}`);
    await site.measure(`concurrent writes with ${options}`, () => writeTogether(site, db, write), 5);
  }
  await site.measure(
    "concurrent writes with keys",
    (round) => writeTogether(site, db, (client) => db.batch([update(client)], { key: `${round}-${client}` })),
    5,
  );
  await site.measure("concurrent linearizable reads", () =>
    Promise.all(range(clientCount).map(() => query(url, queries["an order's items"], "?level=linearizable"))),
  );
  // The counts of these depend on timing, so only the dumps check them.
  for (const options of ["?queue&wait", "?db=shop-2"])
    await Promise.all(range(clientCount).map((client) => execute(url, [update(client)], options)));
  await Promise.all(range(clientCount).map((client) => db.transaction((tx) => tx.execute(update(client)), "parallel")));
}

export function runTenants(build: Build, day: Day, tenantCount: number): Promise<void> {
  const tenants = range(tenantCount).map((nth) => `shop-${nth}`);
  return Site.use(build, day, {}, async (site) => {
    await site.start();
    const db = await site.connect();
    const url = await site.proxy.listen();
    await site.measure("creating tenants", () => populate(db, tenants));
    await site.measure("migration", () => migrate(site));
    site.recordMemory("until the migration");
    await site.measure("maintenance", () => maintain(site));
    day.counts["schema layouts among the tenants"] = await countLayouts(site, tenants);
    await site.measure("point reads", () => readPoints(site, tenants), 5);
    await site.measure("growth", () => grow(db));
    await site.measure("reports", () => report(site, db));
    await site.measure("reloading a dump", () => reload(site, db, url));
    await site.measure("migration without new steps", () => migrate(site));
    await serveClients(site, db, url);
    await restore(site, db);
    site.recordMemory("after the migration");
    for (const name of [...watched, "moved"]) await site.recordDump("at night", name);
  });
}
