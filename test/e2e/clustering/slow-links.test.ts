import { expect, test } from "vitest";
import { linkOf } from "../../support/slow-link.ts";
import { runtimesFor } from "../../support/tier.ts";
import { expectKilobytes, hubAndDevice, insertKilobytes, newLink } from "./slow-links.ts";

test.each(runtimesFor("bun"))(
  "a write that occupies a replica's link for 12 s is sent once, on %s",
  async (runtime) => {
    const link = newLink();
    const { hub, device, launchDevice } = await hubAndDevice(runtime, link);
    await launchDevice();
    await insertKilobytes(hub, 1);
    await expectKilobytes(device, 1);
    link.shape = linkOf(1_000_000, 100);
    link.bytes = 0;
    await insertKilobytes(hub, 1500);
    await expectKilobytes(device, 1501);
    expect(link.bytes).toBeLessThan(1.25 * 1_500_000);
    expect(hub.server.output).not.toContain("no sign of life");
  },
);
