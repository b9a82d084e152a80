import { describe, expect, test } from "vitest";
import { asAdmin } from "../../support/secured-cluster.ts";
import { linkOf } from "../../support/slow-link.ts";
import { expectKilobytes, hubAndDevice, insertKilobytes, newLink } from "./slow-links.ts";

describe.each(["node", "bun", "deno"] as const)("on %s", (runtime) => {
  test("a replica on a satellite link gets the database and a large write once each", async () => {
    const link = newLink({ ...linkOf(2_000_000, 600), upBitsPerSecond: 256_000 });
    const { hub, device, launchDevice } = await hubAndDevice(runtime, link);
    await insertKilobytes(hub, 5000);
    await asAdmin(hub, "/snapshot", []);
    await launchDevice();
    await expectKilobytes(device, 5000);
    await insertKilobytes(hub, 3000);
    await expectKilobytes(device, 8000);
    expect(link.bytes).toBeLessThan(1.25 * 8_000_000);
  });
});
