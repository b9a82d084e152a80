import { done, type Outcome } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { DiscoveryPorts, JoinAddresses } from "./address-source.ts";
import { ConsulRegistry, readConsulSettings } from "./consul-registry.ts";
import { readDiscoSettings } from "./disco-settings.ts";
import { DnsAddresses, readDnsSettings } from "./dns-addresses.ts";
import { EtcdRegistry, readEtcdSettings } from "./etcd-registry.ts";
import type { LeaderRecord, LeaderRegistry } from "./leader-registry.ts";
import { RegisteredLeader } from "./registered-leader.ts";

/** Returns the source that `-disco-mode` asks for. See `createJoinAddresses`. */
export function createDiscoveredAddresses(
  discovery: NonNullable<Config["discovery"]>,
  config: Config,
  self: LeaderRecord,
  ports: DiscoveryPorts,
): Outcome<JoinAddresses> {
  const { mode, key } = discovery;
  if (mode === "dns" || mode === "dns-srv") {
    const settings = readDiscoSettings(discovery, ports, (reader) => readDnsSettings(reader, mode, config));
    return settings.ok ? done(new DnsAddresses(settings.value, config, ports)) : settings;
  }
  const registered = (registry: LeaderRegistry): Outcome<JoinAddresses> =>
    done(new RegisteredLeader(mode, registry, self, ports));
  if (mode === "etcd-kv") {
    const settings = readDiscoSettings(discovery, ports, readEtcdSettings);
    return settings.ok ? registered(new EtcdRegistry(settings.value, key, ports)) : settings;
  }
  const settings = readDiscoSettings(discovery, ports, (reader) => readConsulSettings(reader, ports));
  return settings.ok ? registered(new ConsulRegistry(settings.value, key, ports)) : settings;
}
