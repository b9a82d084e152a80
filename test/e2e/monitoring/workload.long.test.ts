/** `/activity` and `/statements` with a member behind a slow link. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { asAdmin } from "../../support/secured-cluster.ts";
import { linkOf } from "../../support/slow-link.ts";
import { expectKilobytes, hubAndDevice, insertKilobytes, newLink } from "../clustering/slow-links.ts";

/** Returns a query as an ORM writes it. Its hashes keep the table from compressing so well that its transfer would take no time. */
function longQuery(number: number): string {
  const hashes = ["a", "b", "c", "d"].map((salt) => createHash("sha512").update(`${salt}${number}`).digest("hex"));
  const names = [...hashes, ...Array.from({ length: 40 }, (_, at) => `attribute_${at}`)];
  return `SELECT ${names.map((name) => `rowid AS customer_${name}`).join(", ")} FROM t`;
}

test.each(["node", "bun", "deno"] as const)(
  "a member behind 256 kbit/s with a round trip of 600 ms is included with all its statements, on %s",
  async (runtime) => {
    const link = newLink();
    const { hub, device, launchDevice } = await hubAndDevice(runtime, link);
    await launchDevice();
    await insertKilobytes(hub, 1);
    await expectKilobytes(device, 1);
    // An idle replica has no connection for calls, so its first question also pays for the handshakes.
    link.disconnect();
    await insertKilobytes(hub, 1);
    await expectKilobytes(device, 2);
    link.shape = linkOf(256_000, 600);
    const included = [{ status: "ok" }, { status: "ok" }];
    expect((await asAdmin(device, "/activity")).nodes).toMatchObject(included);

    const path = "/statements?limit=10000";
    const queries = Array.from({ length: 500 }, (_, number) => longQuery(number));
    const longRows = (report: { statements: { sql: string }[] }) =>
      report.statements.filter(({ sql }) => sql.includes("customer_"));
    let own: readonly object[] = [];
    // A thread records only so many new statements in a second.
    while (own.length < 400) {
      await asAdmin(device, "/db/query?level=none", queries);
      queries.push(...queries.splice(0, 50));
      own = longRows(await asAdmin(device, path));
    }
    const bytesBefore = link.bytes;
    const report = await asAdmin(hub, path);
    expect(report.nodes).toMatchObject(included);
    expect(longRows(report)).toEqual(own);
    expect(link.bytes - bytesBefore).toBeLessThan(JSON.stringify(own).length / 3);

    device.pause();
    expect((await asAdmin(hub, "/activity")).nodes).toMatchObject([{ status: "ok" }, { status: "unreachable" }]);
    device.resume();
    await expect.poll(async () => (await asAdmin(hub, path)).nodes, { timeout: 60_000 }).toMatchObject(included);
  },
);
