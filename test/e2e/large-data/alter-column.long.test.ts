import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { execute, query, queryNumber } from "../../support/http-calls.ts";
import { ServerProcess } from "../../support/server-process.ts";

const rowCount = 200_000;
const [oldDefinition, newDefinition] = ["price INTEGER DEFAULT 500", "price REAL NOT NULL DEFAULT 7"];

test("ALTER COLUMN on 100 MB happens wholly or not at all, whenever the node is killed", {
  timeout: 600_000,
}, async () => {
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-alter-"));
  const options = { runtime: "bun", dir: join(tempDir, "data") } as const;
  let server = await ServerProcess.start(options);
  onTestFinished(async () => {
    await server.end("SIGKILL");
    rmSync(tempDir, { recursive: true, force: true });
  });
  const alter = (definition: string) => execute(server.url, [`ALTER TABLE orders ALTER COLUMN price TO ${definition}`]);
  const state = async () => {
    const sql = `SELECT (SELECT sql FROM sqlite_schema WHERE name = 'orders'), group_concat(DISTINCT quote(price)), count(*),
      (SELECT group_concat(integrity_check) FROM pragma_integrity_check) FROM orders NOT INDEXED`;
    return JSON.parse(await query(server.url, sql)).results[0].values[0];
  };
  const stateWith = (definition: string, price: string) => [expect.stringContaining(definition), price, rowCount, "ok"];

  // No row stores its price, so all of them must be written again.
  await execute(server.url, [
    "CREATE TABLE orders(id INTEGER PRIMARY KEY, note TEXT)",
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${rowCount}) INSERT INTO orders SELECT i, hex(randomblob(250)) FROM n`,
    `ALTER TABLE orders ADD ${oldDefinition}`,
    "CREATE INDEX by_price ON orders(price / 3)",
  ]);
  expect(await queryNumber(server.url, "SELECT sum(length(note)) FROM orders")).toBe(100_000_000);

  // Each attempt gets more time before the kill, until one is enough.
  let undone = 0;
  for (let waitMs = 100; ; waitMs *= 1.5) {
    const attempt = alter(newDefinition).then(
      () => "acknowledged",
      (error) => (error instanceof TypeError ? "killed" : error),
    );
    await Promise.race([attempt, delay(waitMs)]);
    await server.end("SIGKILL");
    const outcome = await attempt;
    expect(["acknowledged", "killed"]).toContain(outcome);
    server = await ServerProcess.start(options);
    const found = await state();
    if (outcome === "acknowledged" || found[0].includes(newDefinition)) {
      expect(found).toEqual(stateWith(newDefinition, "500.0"));
      break;
    }
    expect(found).toEqual(stateWith(oldDefinition, "500"));
    undone++;
  }
  expect(undone).toBeGreaterThan(0);

  await expect(alter("price TEXT")).rejects.toThrow("that would change stored values of price");
  for (const definition of ["price INTEGER", "price INTEGER DEFAULT 9", "price INTEGER NOT NULL CHECK (price > 0)"]) {
    await alter(definition);
    expect(await state()).toEqual(stateWith(definition, "500"));
  }
});
