/**
 * A program that uses the package `quolite` from its own `node_modules`, and prints the answers as JSON. It is copied there, so it
 * imports only types from this repository. Its arguments are the URL of a node, that of a hub, and the file of a guest's token.
 */
import type { Answer } from "./answers.ts";

type Library = typeof import("../../../../src/runtime/node/library.ts");
type Database = Awaited<ReturnType<Library["open"]>>;

const load = (entry: string) => import(`quolite${entry}`);
const library: Library = await load("");
const { sql } = library;
const answers: Answer[] = [];

/** Keeps the types that JSON would lose. */
function shown(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key];
  if (original instanceof Uint8Array) return `${original.constructor.name}(${original.join()})`;
  if (value instanceof Error) return { ...value, name: value.name, message: value.message };
  return typeof value === "bigint" ? `${value}n` : value === undefined ? "undefined" : value;
}

async function note(name: string, call: () => unknown): Promise<void> {
  const outcome = await (async () => ({ returns: await call() }))().catch((error) => ({ throws: error }));
  answers.push({ name, lines: [JSON.stringify(outcome, shown)] });
}

function noteMembers(name: string, object: object): void {
  const names = new Set<string>();
  for (let at = object; at !== null && at !== Object.prototype; at = Object.getPrototypeOf(at)) {
    for (const member of Object.getOwnPropertyNames(at)) names.add(member);
  }
  answers.push({ name, lines: [...names].sort(), mayGrow: true });
}

async function all<T>(items: AsyncIterable<T>): Promise<readonly T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item;
  return undefined;
}

async function copyStatusOf(db: Database): Promise<object> {
  const status = await db.copyStatus();
  return { ...status, ageMs: typeof status.ageMs };
}

const steps = ["CREATE TABLE tags(name TEXT)", "INSERT INTO tags VALUES('new')"];

const stepNamed = (name: string) => ({ name, sql: `CREATE TABLE ${name}(x)` });
const branchSteps = ["users", "posts"].map(stepNamed);
const mergedSteps = ["users", "likes", "posts"].map(stepNamed);

async function use(place: string, db: Database): Promise<void> {
  const calls: Record<string, () => unknown> = {
    exec: () =>
      db.exec("CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE); CREATE TABLE d(flag BOOLEAN, day DATE, n NUMERIC)"),
    execute: () =>
      db.execute("INSERT INTO t(v) VALUES(?), (?), (?), (?), (?)", "Köln", 1.5, 2n ** 60n, Uint8Array.of(0, 255), true),
    "named parameters": () => db.execute("INSERT INTO d VALUES(:flag, :day, 5)", { flag: false, day: "2026-01-31" }),
    query: async () => [await db.query("SELECT * FROM t"), await db.query("SELECT * FROM d")],
    template: () =>
      db.query(sql`SELECT ${sql.identifier("id")} FROM t WHERE id IN ${[1, 2]} AND id IN (${sql.join([2, 3])})`),
    iterate: () => all(db.iterate("SELECT id FROM t WHERE id > ?", 3)),
    batch: () => db.batch(["DELETE FROM d", ["INSERT INTO d(n) VALUES(?) RETURNING n", 7], sql`SELECT ${1} AS one`]),
    "a failing batch": () => db.batch(["DELETE FROM d", "SELEC"]),
    "a constraint": () => db.execute("INSERT INTO t(v) VALUES('Köln')"),
    "too few values": () => db.query("SELECT ?"),
    "two statements": () => db.query("SELECT 1; SELECT 2"),
    "an aborted call": () => db.query("SELECT 1", { signal: AbortSignal.abort(new Error("stop")) }),
    transaction: () =>
      db.transaction(async (tx) => [await tx.execute("UPDATE d SET n = 8"), await tx.query("SELECT n FROM d")]),
    "a transaction that throws": () =>
      db.transaction((tx) => tx.exec("DELETE FROM d").then(() => Promise.reject(new Error("mine")))),
    "a read-only transaction": () => db.transaction((tx) => tx.execute("DELETE FROM d"), "readonly"),
    "a transaction that SQLite rolls back": () =>
      db.transaction((tx) => tx.execute("INSERT OR ROLLBACK INTO t(v) VALUES('Köln')").catch(() => "caught")),
    ...Object.fromEntries(
      ["foreign_keys", "recursive_triggers", "case_sensitive_like", "legacy_alter_table"].map((name) => [
        `PRAGMA ${name}`,
        () => db.execute(`PRAGMA ${name}=ON`),
      ]),
    ),
    import: () => db.import("prices", "code;price\n0123;1,5\n", { separator: ";", decimal: "," }),
    live: () => first(db.live("SELECT n FROM d")),
    changes: () => first(db.changes({ tables: ["d"] })),
    fetch: async () => (await db.fetch("http://localhost/db/query?q=SELECT+1")).text(),
    "fetch with its own Origin": async () =>
      (
        await db.fetch(
          new Request("http://app.example.com/db/query?q=SELECT+1", { headers: { origin: "http://app.example.com" } }),
        )
      ).text(),
    "databases.create": async () =>
      (await db.databases.create("acme", { limits: { bytesMax: 1e6 } })).exec("CREATE TABLE o AS SELECT 1 AS x"),
    "a copy": async () => (await db.databases.create("copy", { from: "acme" })).query("SELECT * FROM o"),
    "databases.rename": () => db.databases.rename("copy", "beta"),
    "databases.setLimits": () => db.databases.setLimits("beta", { bytesMax: null, timeoutMs: 500 }),
    "databases.list": () => all(db.databases.list()),
    "databases.drop": async () => [await db.databases.drop("beta"), await db.databases.get("beta")],
    "a missing database": () => db.database("beta").query("SELECT 1"),
    Prisma: async () => {
      const connection = await (await load("/prisma")).adapter(db).connect();
      const query = {
        sql: "SELECT id, v FROM t WHERE id = ?",
        args: [1],
        argTypes: [{ scalarType: "int", arity: "scalar" }],
      };
      return [
        connection.provider,
        await connection.queryRaw(query),
        await connection.executeRaw({ ...query, sql: "DELETE FROM t WHERE id = ?" }),
      ];
    },
    "an idempotency key": async () => {
      const insert = () => db.batch(["INSERT INTO d(n) VALUES(9) RETURNING n"], { key: "order-1" });
      return [await insert(), await insert(), await db.query("SELECT count(*) FROM d WHERE n = 9")];
    },
    "a reused key": () => db.batch(["DELETE FROM d"], { key: "order-1" }),
    "a parallel transaction": () => db.transaction((tx) => tx.execute("UPDATE d SET n = n + 1"), "parallel"),
    lock: async () => {
      const lock = await db.lock("billing", { ttl: "1h", holder: "pod-7" });
      const held = await db.batch([lock.guard, "SELECT name, holder, ttl_ms FROM quolite_leases"]);
      await lock.release();
      return [held[1]?.rows, await db.query("SELECT name FROM quolite_leases")];
    },
    "tokens without a cluster key": () => db.tokens.create("shop", { perms: ["query"] }),
    "a setting in a later call": () => db.query("SELECT 'a' LIKE 'A' AS alike"),
    "an import with a key": async () => {
      const load = () => db.import("people", "name\nAda\n", { key: "import-1" });
      return [await load(), await load(), await db.query("SELECT count(*) FROM people")];
    },
    migrate: async () => [
      await db.migrate(steps.slice(0, 1), { baseline: 0 }),
      await db.migrate(steps),
      await db.migrate(steps),
    ],
    "a failing migration": () => db.migrate([...steps, "DELETE FROM missing"]),
    "a database that is ahead of its migrations": () => db.migrate(steps.slice(0, 1)),
    "databases.migrate": async () => {
      await db.databases.create("shop-1");
      return [
        await db.databases.migrate(steps, { prefix: "shop-" }),
        await db.database("shop-1").query("SELECT * FROM tags"),
      ];
    },
    "named migration steps": async () => (await db.databases.create("blog")).migrate(branchSteps),
    "a merged migration step": () => db.database("blog").migrate(mergedSteps),
    outOfOrder: () => db.database("blog").migrate(mergedSteps, { outOfOrder: true }),
    allowAhead: () => db.database("blog").migrate(branchSteps, { allowAhead: true }),
    repair: () => db.database("blog").migrate(branchSteps, { repair: 2 }),
    copyStatus: () => copyStatusOf(db),
    close: () => db.close(),
    "a call after close": () => db.query("SELECT 1"),
  };
  for (const [name, call] of Object.entries(calls)) await note(`${place}: ${name}`, call);
}

for (const entry of ["", "/client", "/prisma"]) noteMembers(`exports of quolite${entry}`, await load(entry));
await use("embedded", await library.open({ dir: "embedded" }));
await use("remote", await (await load("/client")).open({ url: process.argv[2] }));
await note("a function as auth", async () => {
  const sent = new Set<string | null>();
  const watching: typeof fetch = (url, init) => {
    sent.add(new Headers(init?.headers).get("authorization"));
    return fetch(url, init);
  };
  const db = await (await load("/client")).open({ url: process.argv[2], auth: async () => "a-token", fetch: watching });
  return [await db.query("SELECT 1").finally(() => db.close()), [...sent]];
});
await note("an unknown option", () => library.open({ memory: true, ...{ colour: 1 } }));
await note("a database in memory with a schema", async () => {
  const db = await library.open({ memory: true, schema: "CREATE TABLE IF NOT EXISTS s(x)" });
  return db.query("SELECT name FROM sqlite_schema").finally(() => db.close());
});
await note("level and freshness", async () => {
  const db = await (await load("/client")).open({ url: process.argv[2], level: "none", freshness: "1h" });
  return db.query("SELECT * FROM tags").finally(() => db.close());
});
const guest = await library.open({ dir: "guest", hub: process.argv[3], hubToken: process.argv[4], level: "none" });
await note("guest: a write", () => guest.execute("INSERT INTO sales VALUES('tea')"));
await note("guest: a refused write", () => guest.execute("DELETE FROM prices"));
await note("guest: query", () => guest.query("SELECT * FROM sales JOIN prices USING(item)"));
await note("guest: copyStatus", () => copyStatusOf(guest));
await note("guest: databases.create", () => guest.databases.create("acme"));
await note("guest: outbox.add", () => guest.outbox.add([["INSERT INTO sales VALUES(?)", "milk"]]));
await note("guest: outbox.add of a refused write", () => guest.outbox.add(["DELETE FROM prices"]));
await note("guest: outbox.flush", () => guest.outbox.flush());
await note("guest: outbox.forgetRejected", () => guest.outbox.forgetRejected());
await guest.close();
console.log(JSON.stringify(answers));
