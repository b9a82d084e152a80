/** Tests migrations that turn foreign keys off in order to rebuild a table, on a whole node in this process. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { close, execute, StreamClient, script } from "../../../support/stream-client.ts";
import { open } from "../../../support/this-runtime.ts";

const schema = [
  "CREATE TABLE parents(id INTEGER PRIMARY KEY AUTOINCREMENT, name DEFAULT 'a')",
  "CREATE TABLE kids(parent REFERENCES parents(id) ON DELETE CASCADE)",
  "INSERT INTO parents(id) VALUES(1)",
  "INSERT INTO kids VALUES(1)",
];
const rebuild = (copy: string): readonly string[] => [
  `CREATE TABLE ${copy}(id INTEGER PRIMARY KEY AUTOINCREMENT, name DEFAULT 'z')`,
  `INSERT INTO ${copy} SELECT * FROM parents`,
  "DROP TABLE `Parents`;",
  `ALTER TABLE ${copy} RENAME TO parents`,
];

async function start() {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  await db.batch(schema);
  const send = (...requests: readonly object[]) => new StreamClient(db.fetch).send(...requests, close);
  const kids = async (): Promise<number> => (await db.query("SELECT * FROM kids")).length;
  return { db, send, kids };
}

const [off, on] = ["PRAGMA foreign_keys=OFF;", "PRAGMA foreign_keys=ON;"];

test.each(["__new_parents", "parents_v2"])(
  "rebuilding a table through %s in separate requests keeps the child rows and their foreign key",
  async (copy) => {
    const { send, kids } = await start();
    const [create = "", ...rest] = rebuild(copy);
    // The first ON comes from another program that connects during the rebuild.
    for (const sql of [off, create, on, ...rest]) expect(await send(execute(sql))).toEqual([]);
    expect(await send(execute("INSERT INTO kids VALUES(7)"))).toEqual(["SQLite error: FOREIGN KEY constraint failed"]);
    expect(await kids()).toBe(1);
    await send(execute(on));
    await send(execute("DROP TABLE parents"));
    expect(await kids()).toBe(0);
  },
);

test("DROP TABLE cascades to child rows unless foreign_keys=OFF is in effect for that database", async () => {
  const plain = await start();
  await plain.send(script(rebuild("__new_parents").join(";")));
  expect(await plain.kids()).toBe(0);

  const { db, send, kids } = await start();
  const other = await db.databases.create("other");
  await other.batch(schema);
  await send(execute(off));
  await other.execute("DROP TABLE parents");
  expect(await other.query("SELECT * FROM kids")).toEqual([]);
  await send(execute(on), execute("DROP TABLE parents"));
  expect(await kids()).toBe(0);
});

const refusal = "send PRAGMA foreign_keys=OFF";

test("PRAGMA foreign_keys=OFF applies only to the user who sent it, until that user sends ON", async () => {
  const auth = join(temporaryDir(), "users.json");
  writeFileSync(auth, JSON.stringify(["a", "b", "c"].map((username) => ({ username, password: "x", perms: ["all"] }))));
  const db = await open({ memory: true, auth });
  onTestFinished(() => db.close());
  const send = (user: string, sql: string) => {
    const headers = { authorization: `Basic ${btoa(`${user}:x`)}` };
    return new StreamClient((path, init) => db.fetch(path, { ...init, headers })).send(script(sql), close);
  };
  const kidsAfterDrop = async (user: string): Promise<number> => {
    await db.exec("DROP TABLE IF EXISTS kids");
    await db.batch(schema);
    // This ends the copying phase that the CREATE TABLE has begun.
    await send("b", "DROP TABLE IF EXISTS absent");
    expect(await send(user, "DROP TABLE parents")).toEqual([]);
    return (await db.query("SELECT * FROM kids")).length;
  };
  for (const user of "ab") await send(user, off);
  expect([await kidsAfterDrop("a"), await kidsAfterDrop("b"), await kidsAfterDrop("c")]).toEqual([1, 1, 0]);
  await send("a", on);
  expect([await kidsAfterDrop("b"), await kidsAfterDrop("a")]).toEqual([1, 0]);
});

function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Runs `before` on a new node with the schema, and returns the node after a restart. */
async function restartedAfter(before: (db: Awaited<ReturnType<typeof open>>) => Promise<unknown>) {
  const dir = temporaryDir();
  const first = await open({ dir });
  await first.batch(schema);
  await before(first);
  await first.close();
  const db = await open({ dir });
  onTestFinished(() => db.close());
  return db;
}

test("PRAGMA foreign_keys=OFF survives a restart, and protects a table rebuild only in its own database", async () => {
  const db = await restartedAfter(async (first) => {
    await (await first.databases.create("other")).batch(schema);
    await first.execute(off);
  });
  for (const sql of [on, "CREATE TABLE people AS SELECT id AS a, name AS b FROM parents", "DROP TABLE parents"])
    await db.execute(sql);
  expect(await db.query("SELECT * FROM kids")).toHaveLength(1);
  await db.database("other").exec("CREATE TABLE copy AS SELECT * FROM parents; DROP TABLE parents");
  expect(await db.database("other").query("SELECT * FROM kids")).toEqual([]);
});

test("after restarts, PRAGMA foreign_keys=OFF still applies only to the user who sent it", async () => {
  const dir = temporaryDir();
  const auth = join(temporaryDir(), "users.json");
  writeFileSync(auth, JSON.stringify(["ann", "bob"].map((username) => ({ username, password: "x", perms: ["all"] }))));
  const session = async (user: string, ...statements: readonly string[]): Promise<number> => {
    const db = await open({ dir, auth });
    const headers = { authorization: `Basic ${btoa(`${user}:x`)}` };
    try {
      for (const sql of statements) {
        const client = new StreamClient((path, init) => db.fetch(path, { ...init, headers }));
        expect(await client.send(sql.startsWith("PRAGMA") ? execute(sql) : script(sql), close)).toEqual([]);
      }
      return (await db.query("SELECT * FROM kids")).length;
    } finally {
      await db.close();
    }
  };
  const again = `DROP TABLE kids; ${schema.join(";")}; DROP TABLE IF EXISTS absent`;
  await session("ann", schema.join(";"), off);
  expect(await session("bob", on, "DROP TABLE parents")).toBe(0);
  expect(await session("bob", again, "DROP TABLE parents")).toBe(0);
  expect(await session("ann", again, "DROP TABLE parents")).toBe(1);
});

test("a cascading DROP TABLE is rejected if PRAGMA foreign_keys was set OFF before a restart and ON after it", async () => {
  const dir = temporaryDir();
  for (const statements of [[...schema, off], [on]]) {
    const earlier = await open({ dir });
    for (const sql of statements) await earlier.execute(sql);
    await earlier.close();
  }
  const db = await open({ dir });
  onTestFinished(() => db.close());
  await db.execute("CREATE TABLE IF NOT EXISTS kids(parent)");
  await expect(db.execute("DROP TABLE parents")).rejects.toThrow(refusal);
  for (const sql of [off, "DROP TABLE parents"]) await db.execute(sql);
  expect(await db.query("SELECT * FROM kids")).toHaveLength(1);
});

test("PRAGMA foreign_keys=ON after a restart doesn't make a table rebuild in progress lose child rows", async () => {
  const [create = "", ...rest] = rebuild("copy");
  const db = await restartedAfter(async (first) => {
    for (const sql of [off, create]) await first.execute(sql);
  });
  for (const sql of [on, ...rest]) await db.execute(sql);
  expect(await db.query("SELECT * FROM kids")).toHaveLength(1);
});

test("PRAGMA foreign_keys=ON after a finished table rebuild survives a restart", async () => {
  const db = await restartedAfter(async (first) => {
    for (const sql of [off, ...rebuild("copy"), on]) await first.execute(sql);
  });
  for (const sql of rebuild("copy").slice(0, 3)) await db.execute(sql);
  expect(await db.query("SELECT * FROM kids")).toEqual([]);
});

test("a new database doesn't inherit foreign_keys=OFF from a dropped one of the same name, even after a restart", async () => {
  const expectCascade = async (named: ReturnType<Awaited<ReturnType<typeof open>>["database"]>): Promise<void> => {
    await named.batch([...schema, "DROP TABLE parents"]);
    expect(await named.query("SELECT * FROM kids")).toEqual([]);
  };
  const db = await restartedAfter(async ({ databases }) => {
    for (const name of "ab") await (await databases.create(name)).execute(off);
    for (const name of "ab") await databases.drop(name);
    await expectCascade(await databases.create("a"));
  });
  await expectCascade(await db.databases.create("b"));
});

test("a cascading DROP TABLE is rejected after a restart if more databases had foreign_keys=OFF than the log can record", async () => {
  const db = await restartedAfter(async (first) => {
    for (const name of "abcdefgh") await (await first.databases.create(name)).execute(off);
    await first.execute(off);
  });
  const drop = "DROP TABLE IF EXISTS main.Parents";
  await expect(db.execute(drop)).rejects.toThrow(refusal);
  await expect(db.batch([drop])).rejects.toThrow(refusal);
  await expect(db.transaction((tx) => tx.execute(drop))).rejects.toThrow(refusal);
  for (const sql of [off, drop]) await db.execute(sql);
  expect(await db.query("SELECT * FROM kids")).toHaveLength(1);
});

test("a cascading DROP TABLE is rejected after foreign_keys=OFF, ON and CREATE, as the ON may be another client's", async () => {
  const { db, send, kids } = await start();
  for (const sql of [off, on, "CREATE TABLE copy(other)"]) await db.exec(sql);
  for (let times = 0; times < 2; times++)
    expect(await send(execute("DROP TABLE parents"))).toEqual([expect.stringContaining(refusal)]);
  expect(await kids()).toBe(1);
  await db.exec(`${on} DROP TABLE parents`);
  expect(await kids()).toBe(0);
});

test("DROP TABLE cascades after foreign_keys=OFF and ON with no CREATE TABLE in between", async () => {
  const { db, kids } = await start();
  for (const sql of [off, on, "DROP TABLE parents"]) await db.execute(sql);
  expect(await kids()).toBe(0);
});

test("PRAGMA foreign_keys=OFF from an earlier request also applies to a table rebuild in a transaction", async () => {
  const { db, kids } = await start();
  // This is how the request arrives over a WebSocket.
  await new StreamClient(db.fetch).send(execute(off));
  await db.batch([on, ...rebuild("copy")]);
  await db.transaction((tx) => tx.exec(rebuild("copy").join(";")));
  expect(await kids()).toBe(1);
});

test("PRAGMA foreign_keys=OFF inside a transaction applies until the transaction ends", async () => {
  const { db, kids } = await start();
  const named = await db.databases.create("named");
  await named.batch(schema);
  const orphan = "INSERT INTO kids VALUES(7)";
  for (const each of [db, named]) {
    await each.batch([off, ...rebuild("copy")]);
    await each.transaction(async (tx) => {
      for (const sql of [off, ...rebuild("copy"), on]) await tx.execute(sql);
      await expect(tx.execute(orphan)).rejects.toThrow("FOREIGN KEY");
    });
    for (const end of ["COMMIT", "ROLLBACK"])
      await expect(each.exec(`BEGIN; ${off} ${end}; ${orphan}`)).rejects.toThrow("FOREIGN KEY");
    // Drizzle's migrations have an ON between their rebuilds.
    await each.exec(`${off} BEGIN; ${off} ${on} ${rebuild("copy").join(";")}; COMMIT`);
    expect(await each.query("SELECT * FROM kids")).toHaveLength(1);
  }
  await db.execute("DELETE FROM parents");
  expect(await kids()).toBe(0);
});

test("a table rebuild through /db/execute with -fk keeps the child rows after PRAGMA foreign_keys=OFF", async () => {
  const db = await open({ memory: true, fk: true });
  onTestFinished(() => db.close());
  await db.batch(schema);
  const post = async (statements: readonly string[], query = ""): Promise<string> => {
    const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(statements) };
    return (await db.fetch(`/db/execute${query}`, init)).text();
  };
  expect(await post([off, ...rebuild("copy")], "?transaction")).not.toContain("error");
  for (const sql of [off, ...rebuild("copy"), on]) expect(await post([sql])).not.toContain("error");
  expect(await post(["INSERT INTO kids VALUES(7)"])).toContain("FOREIGN KEY");
  expect(await db.query("SELECT * FROM kids")).toHaveLength(1);
});

test("a rebuild that would fill a column with its own name fails in every kind of request", async () => {
  const { db: node, send } = await start();
  const named = await node.databases.create("acme");
  await named.batch(schema);
  const sql = 'INSERT INTO `__new_parents`("title") SELECT "title" FROM `parents`';
  const message = "no such column: title. This table rebuild";
  for (const db of [node, named]) {
    await db.exec("CREATE TABLE __new_parents(id INTEGER PRIMARY KEY, title)");
    await expect(db.execute(`${sql} WHERE id = ?`, 1)).rejects.toThrow(message);
    await expect(db.batch([sql, "DROP TABLE parents"])).rejects.toThrow(message);
    await expect(db.exec(`SELECT 1; ${sql}; DROP TABLE parents`)).rejects.toThrow(message);
    for (const mode of ["immediate", "deferred", "concurrent", "parallel"] as const) {
      await expect(db.transaction((tx) => tx.execute(sql), mode)).rejects.toThrow(message);
      await db.transaction((tx) => tx.execute(`${sql} WHERE id = ?`, 2), mode);
    }
    for (const path of ["execute", "load"]) {
      const response = await db.fetch(`/db/${path}`, {
        method: "POST",
        headers: { "content-type": "text/plain" },
        body: sql,
      });
      expect(await response.text()).toContain(`"error":"${message}`);
    }
    expect(await db.query("SELECT * FROM __new_parents")).toEqual([]);
  }
  expect(await send(execute(sql))).toEqual([expect.stringContaining(message)]);
});
