/** Tests that `timeout`, which limits forwarding, doesn't end a read's wait behind other reads, on a whole node in this process. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ActivityRow } from "../../../../src/core/service/mod.ts";
import { eventually } from "../../../support/cluster-fixture.ts";
import { freeAddress } from "../../../support/embedded-fleet.ts";
import { workspace } from "../../../support/node-fixture.ts";
import { open } from "../../../support/this-runtime.ts";

const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
const schema = `CREATE TABLE t(v); INSERT INTO t ${numbers} SELECT zeroblob(1000) FROM n LIMIT 1000`;

test("while a long read has the only thread, a read and a backup wait beyond their timeout", async () => {
  const httpAddr = await freeAddress();
  const db = await open({ dir: join(workspace(), "data"), schema, httpAddr, memoryMax: 128 * 2 ** 20, readers: 1 });
  onTestFinished(() => db.close());
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const activity = async (): Promise<readonly ActivityRow[]> =>
    JSON.parse(await (await fetch(`http://${httpAddr}/activity`)).text()).activity;
  db.query(`${numbers} SELECT count(*) FROM n`, { signal: stopping.signal }).catch(() => undefined);
  await eventually(async () => expect(await activity()).toMatchObject([{ state: "reading" }]));

  const statuses = ["/db/query?timeout=1ms&q=SELECT+v+FROM+t", "/db/backup?timeout=1ms"].map(async (path) => {
    const response = await db.fetch(path);
    await response.arrayBuffer();
    return response.status;
  });
  const hasWaited = eventually(async () =>
    expect((await activity()).filter((row) => row.age_ms >= 500)).toHaveLength(3),
  );
  await Promise.race([hasWaited, ...statuses]);
  stopping.abort();
  expect(await Promise.all(statuses)).toEqual([200, 200]);
});
