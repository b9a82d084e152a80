import { expect, onTestFinished, test } from "vitest";
import { close, execute, StreamClient } from "../../../support/stream-client.ts";
import { open } from "../../../support/this-runtime.ts";

test("the node logs one warning for each PRAGMA that has no effect because its request ends", async () => {
  const lines: string[] = [];
  const db = await open({ memory: true, log: (line) => lines.push(line) });
  onTestFinished(() => db.close());
  const send = (...requests: readonly object[]) => new StreamClient(db.fetch).send(...requests, close);
  const warnings = (): readonly string[] => lines.flatMap((line) => /PRAGMA (\w+) has no effect/.exec(line)?.[1] ?? []);
  await new StreamClient(db.fetch).send(execute("PRAGMA foreign_keys=OFF"));
  await send(execute("PRAGMA foreign_keys=OFF"), execute("CREATE TABLE kids(x)"));
  await send(execute("PRAGMA user_version=3"), execute("PRAGMA table_info(kids)"));
  expect(warnings()).toEqual([]);
  for (let times = 0; times < 2; times++) await send(execute("PRAGMA foreign_keys=OFF"));
  await send(execute("PRAGMA synchronous=OFF"), execute("SELECT 1"));
  const headers = { "content-type": "application/json" };
  await db.fetch("/db/execute", { method: "POST", headers, body: '["PRAGMA recursive_triggers=1"]' });
  expect(warnings()).toEqual(["foreign_keys", "synchronous", "recursive_triggers"]);
});

test("a connection PRAGMA on a stream that closes immediately succeeds, and logs a warning", async () => {
  const lines: string[] = [];
  const db = await open({ memory: true, log: (line) => lines.push(line) });
  onTestFinished(() => db.close());
  for (const pragma of ["recursive_triggers = ON", "case_sensitive_like(1)", "main.legacy_alter_table='true'"]) {
    expect(await new StreamClient(db.fetch).send(execute(`PRAGMA ${pragma}`), close)).toEqual([]);
    const body = JSON.stringify({ stmt: { sql: `PRAGMA ${pragma}` } });
    expect((await db.fetch("/v1/execute", { method: "POST", body })).status).toBe(200);
  }
  expect(lines.filter((line) => line.includes("has no effect: it ends with its request"))).toHaveLength(3);
});

test("inspecting SQL doesn't count as the first write after a standalone PRAGMA foreign_keys=OFF", async () => {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  const send = (sql: string) => new StreamClient(db.fetch).send(execute(sql), close);
  await db.exec(`
    CREATE TABLE parent(id INTEGER PRIMARY KEY);
    CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE);
    INSERT INTO parent VALUES(1);
    INSERT INTO child VALUES(1)`);
  await send("PRAGMA foreign_keys=OFF");
  const headers = { "content-type": "application/json" };
  expect((await db.fetch("/db/sql", { method: "POST", headers, body: '["SELECT 1"]' })).status).toBe(200);
  // Another application connects before the migration has written anything.
  await send("PRAGMA foreign_keys=ON");
  await send("CREATE TABLE new_parent(id INTEGER PRIMARY KEY)");
  await send("DROP TABLE parent");
  expect(await db.query("SELECT id FROM child")).toEqual([{ id: 1 }]);
});
