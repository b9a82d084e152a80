import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { ask, eventually, idleCluster, write } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { WrongClock } from "../../support/wrong-clock.ts";
import { restore } from "./restore-command.ts";

const yearMs = 365 * 86_400_000;

test("a new leader with a wrong clock uses its peers' clocks to timestamp the backup's restore points", async () => {
  const tempDir = workspace();
  const [clock, replica] = [new WrongClock(tempDir), `file://${tempDir}/replica`];
  const cluster = await idleCluster(
    ["node", "node", "node"],
    [...longRaftTimeouts, "-replicate", replica],
    clock.under,
  );
  await cluster.formUp();
  const [first, second] = [await cluster.leader(), await cluster.follower()];
  const times: string[] = [];
  async function createTable(leader: typeof first): Promise<string> {
    await write(leader, `CREATE TABLE t${times.length} (a)`);
    const status = await eventually(async () => {
      const { text } = await ask(leader, "/status?key=replication");
      expect(text).toContain('"shipping":true');
      expect(text).not.toContain("lacks_since");
      return text;
    });
    times.push(new Date(Date.now() + 100).toISOString());
    await new Promise((resolve) => setTimeout(resolve, 1_500));
    return status;
  }
  await createTable(first);
  clock.set(yearMs, second.server.pid);
  await eventually(async () => expect((await ask(first, "/cluster")).text).toMatch(/"clock_offset_ms":3153\d{7}/));
  await ask(first, "/leader?wait", { method: "POST", body: JSON.stringify({ id: second.id }) });
  expect(await createTable(second)).toContain("this node's clock is 8760h0m0s ahead of the others");
  clock.set(0, second.server.pid);
  expect(await createTable(second)).not.toContain("clock_warning");
  for (const [at, time] of times.entries()) {
    expect(restore("bun", "-force", "-timestamp", time, "-o", `${tempDir}/out.db`, replica).status).toBe(0);
    expect(Number(execFileSync("sqlite3", [`${tempDir}/out.db`, "SELECT count(*) FROM sqlite_schema"]))).toBe(at + 1);
  }
  expect(restore("bun", "-verify", replica).status).toBe(0);
});
