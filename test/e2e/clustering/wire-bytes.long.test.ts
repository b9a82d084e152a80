import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { asAdmin } from "../../support/secured-cluster.ts";
import { linkOf } from "../../support/slow-link.ts";
import { hubAndDevice, newLink } from "./slow-links.ts";

const fill = `INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000)
  SELECT 2, hex(randomblob(4)), randomblob(60) FROM n`;

test.each([
  { runtime: "node", database: "" },
  { runtime: "bun", database: "shop" },
  { runtime: "deno", database: "shop" },
] as const)(
  "large writes reach a replica in few bytes: $runtime, database $database",
  async ({ runtime, database }) => {
    const link = newLink();
    const { hub, device, launchDevice } = await hubAndDevice(runtime, link);
    const within = database === "" ? "" : `&db=${database}`;
    const write = (...statements: readonly string[]) => asAdmin(hub, `/db/execute?transaction${within}`, statements);
    const shows = (sql: string, value: number): Promise<void> =>
      eventually(async () => {
        expect(await asAdmin(device, `/db/query?level=none${within}`, [sql])).toMatchObject({
          results: [{ values: [[value]] }],
        });
      });
    const lastStock = "SELECT stock FROM t WHERE rowid = 100000";
    if (database !== "") await asAdmin(hub, `/databases/${database}`, {});
    await write("CREATE TABLE t(stock, code, pad)", fill);
    await launchDevice();
    // Until it has its copy, the replica passes reads on to the leader.
    await eventually(async () =>
      expect(await asAdmin(device, "/status?key=store.raft.copy_age_ms")).toBeTypeOf("number"),
    );
    await shows(lastStock, 2);

    // The replica misses the update, and returns on a new connection after a checkpoint.
    await device.kill();
    await write("UPDATE t SET stock = 3");
    await asAdmin(hub, "/snapshot", {});
    link.shape = linkOf(5e6);
    link.bytes = 0;
    await launchDevice();
    await shows(lastStock, 3);
    expect(link.bytes).toBeLessThan(600_000);

    link.bytes = 0;
    await write("CREATE INDEX by_code ON t(code)");
    await shows("SELECT count(*) FROM sqlite_schema WHERE name = 'by_code'", 1);
    expect(link.bytes).toBeLessThan(1_100_000);
  },
);
