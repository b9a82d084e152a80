import { expect, test } from "vitest";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { compareDays } from "./ordinary-day/day.ts";
import { buildIn } from "./ordinary-day/site.ts";

const olderFor = releaseCheckout("0.5.0");
const newerFor = releaseCheckout("0.6.0");

test("an ordinary day reveals the scans, the unshared schemas and the stopped backup of 0.6.0", async (context) => {
  const differences = await compareDays(buildIn(await olderFor(context)), buildIn(await newerFor(context)));
  expect(differences).toEqual(
    expect.arrayContaining([
      "plan of the revenue report in shop-0: a new scan of items",
      "schema layouts among the tenants: 12 instead of 1",
      expect.stringMatching(/^writes not uploaded while the bucket refuses reads: \d+ instead of 0$/),
    ]),
  );
}, 900_000);
