import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createFleet } from "../../support/aged-fleet.ts";
import { ClusterProcess } from "../../support/cluster-process.ts";
import { execute, queryNumber } from "../../support/http-calls.ts";

test("aged tenants that take turns on a node each see their own rows, search index and migrations", async () => {
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-fleet-"));
  const cluster = await ClusterProcess.form({ runtimes: ["node"], tempDir });
  onTestFinished(async () => {
    await cluster.end();
    rmSync(tempDir, { recursive: true });
  });
  const { url } = await cluster.leader();
  const count = 12;
  await createFleet(url, count);
  for (let round = 1; round <= 4; round++)
    for (let number = 1; number <= count; number++) {
      const tenant = `?db=aged${number}`;
      const changes = [
        `INSERT INTO invoices(owner) VALUES(${number})`,
        `INSERT INTO search VALUES('added${number}')`,
        ...(round === 3 ? [`ALTER TABLE invoices ADD COLUMN rate DEFAULT ${number}`] : []),
      ];
      await execute(url, changes, tenant);
      const column = round >= 3 ? "rate" : "owner";
      expect(await queryNumber(url, `SELECT sum(${column}) FROM invoices`, tenant)).toBe(round * number);
      expect(await queryNumber(url, "SELECT count(*) FROM search('added*')", tenant)).toBe(round);
      expect(await queryNumber(url, "PRAGMA user_version", tenant)).toBe(number === 3 ? 2 : 3);
    }
});
