import { describe, expect, test } from "vitest";
import { later } from "../../support/cluster-fixture.ts";
import { asAdmin } from "../../support/secured-cluster.ts";
import { linkOf } from "../../support/slow-link.ts";
import { expectKilobytes, hubAndDevice, insertKilobytes, newLink } from "./slow-links.ts";

describe.each(["node", "bun", "deno"] as const)("on %s", (runtime) => {
  test.each([
    ["an ordinary", []],
    ["an outbound-only", ["-raft-outbound-only"]],
  ])("%s replica on a satellite link gets the database and a large write once each", async (_, flags) => {
    const link = newLink({ ...linkOf(2_000_000, 600), upBitsPerSecond: 256_000 });
    const { hub, device, launchDevice } = await hubAndDevice(runtime, link, flags);
    await insertKilobytes(hub, 5000);
    await asAdmin(hub, "/snapshot", []);
    await launchDevice();
    await expectKilobytes(device, 5000);
    await insertKilobytes(hub, 3000);
    if (flags.length > 0) expect((await asAdmin(hub, "/cluster")).nodes[1]).toMatchObject({ role: "replica" });
    await expectKilobytes(device, 8000);
    expect(link.bytes).toBeLessThan(1.25 * 8_000_000);
  });
});

test("an idle outbound-only replica uses less than 10 MB a day while clients poll /nodes, and recovers when its NAT forgets it", async () => {
  const link = newLink();
  const { hub, device, launchDevice } = await hubAndDevice("bun", link, ["-raft-outbound-only"]);
  await launchDevice();
  await insertKilobytes(hub, 1);
  await expectKilobytes(device, 1);
  link.bytes = 0;
  const seconds = 60;
  for (let second = 0; second < seconds; second++) await Promise.all([later(1000), asAdmin(hub, "/nodes?nonvoters")]);
  expect((link.bytes / seconds) * 86_400).toBeLessThan(10_000_000);
  link.forget();
  await insertKilobytes(hub, 1);
  await expectKilobytes(device, 2);
});
