/** Rolling upgrades from the releases before the last one, which `rolling-upgrade.test.ts` covers. */
import { test } from "vitest";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { lastVersion, versions } from "./releases.ts";
import { upgradeUnderLoad } from "./upgrade-under-load.ts";

for (const version of versions.filter((version) => version !== lastVersion)) {
  const checkoutFor = releaseCheckout(version);
  test(`a cluster of release ${version} is upgraded node by node under load`, { timeout: 400_000 }, async (context) =>
    upgradeUnderLoad(await checkoutFor(context)),
  );
}
