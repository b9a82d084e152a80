import { done, type Outcome } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { DiscoveryPorts, JoinAddresses } from "./address-source.ts";
import type { LeaderRecord } from "./leader-registry.ts";

/** Returns the address source that the flags select. `self` is this node's registry record. An error is fatal. */
export async function createJoinAddresses(
  config: Config,
  self: LeaderRecord,
  ports: DiscoveryPorts,
): Promise<Outcome<JoinAddresses>> {
  const { join, discovery } = config;
  if (discovery === null)
    return done({ known: join, areFounders: true, update: async () => undefined, status: () => null });
  const { createDiscoveredAddresses } = await import("./discovered-addresses.ts");
  return createDiscoveredAddresses(discovery, config, self, ports);
}
