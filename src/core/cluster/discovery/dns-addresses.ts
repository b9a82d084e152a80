import * as z from "zod/mini";
import { done, goTime, messageOf, type Outcome } from "../../base/mod.ts";
import { type Config, isUnspecifiedIp, parseAddress, systemText } from "../../config/mod.ts";
import type { DnsService } from "../../ports/mod.ts";
import type { PlainObject } from "../../service/mod.ts";
import type { DiscoveryPorts, JoinAddresses } from "./address-source.ts";
import type { SettingsReader } from "./disco-settings.ts";

/** The records to look up. */
type DnsSettings =
  | { readonly mode: "dns"; readonly name: string; readonly port: number }
  | { readonly mode: "dns-srv"; readonly name: string; readonly service: string };

const nameField = (error: string): z.ZodMiniType<string> =>
  z._default(z.string(error).check(z.minLength(1, error)), "rqlite");
const portError = "port must be a number from 1 to 65535";
const portField = z.int(portError).check(z.gte(1, portError), z.lte(65_535, portError));

/** Reads the settings of the modes `dns` and `dns-srv` from `-disco-config`, with rqlite's names. */
export function readDnsSettings(
  read: SettingsReader,
  mode: DnsSettings["mode"],
  { raftAddress }: Pick<Config, "raftAddress">,
): Outcome<DnsSettings> {
  const name = nameField("name must be a host name");
  if (mode === "dns-srv") {
    const parsed = read({ name, service: nameField("service must be the name of a service") });
    return parsed.ok ? done({ mode, ...parsed.value }) : parsed;
  }
  const parsed = read({ name, port: z.prefault(portField, raftAddress.port ?? 0) });
  return parsed.ok ? done({ mode, ...parsed.value }) : parsed;
}

/**
 * Returns the absolute names under which a resolver looks a name up, in order. `text`: that of `resolv.conf`. The runtimes
 * apply the search list to addresses only, and not to SRV records.
 */
export function searchedNames(name: string, text: string, hostname: string): readonly string[] {
  if (name.endsWith(".")) return [name];
  let domains = [hostname.split(".").slice(1).join(".")];
  let dotsMin = 1;
  for (const line of text.split("\n")) {
    const [keyword, ...words] = line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/);
    if (keyword === "search") domains = words;
    else if (keyword === "domain") domains = words.slice(0, 1);
    else if (keyword === "options") dotsMin = Number(/.*\bndots:(\d+)/.exec(words.join(" "))?.[1] ?? dotsMin);
  }
  const searched = domains.map((domain) => domain.replace(/\.$/, "")).filter((domain) => domain !== "");
  const longer = searched.map((domain) => `${name}.${domain}.`);
  return name.split(".").length > dotsMin ? [`${name}.`, ...longer] : [...longer, `${name}.`];
}

/** Variable with a list of `host:port` that replaces the lookup of the mode `dns`, for tests without a name server. */
const hostsVariable = "RQLITE_DISCO_DNS_HOSTS";

/** Finds nodes by A, AAAA or SRV records. */
export class DnsAddresses implements JoinAddresses {
  readonly areFounders = false;
  readonly #settings: DnsSettings;
  readonly #config: Config;
  readonly #ports: DiscoveryPorts;
  /** All addresses, this node's own included. */
  #found: readonly string[] = [];
  #lastError: string | null = null;
  /** Unix time, or 0 before the first successful lookup. */
  #lastContactMs = 0;

  constructor(settings: DnsSettings, config: Config, ports: DiscoveryPorts) {
    this.#settings = settings;
    this.#config = config;
    this.#ports = ports;
  }

  get known(): readonly string[] {
    return this.#found.filter((address) => !this.#isOwn(address));
  }

  async update(): Promise<void> {
    const { clock, log } = this.#ports;
    try {
      const found = [...new Set(await this.#lookUp())].sort();
      if (found.join() !== this.#found.join()) log.log("disco", `resolved addresses: [${found.join(" ")}]`);
      this.#found = found;
      this.#lastContactMs = clock.nowMs();
      this.#lastError = null;
    } catch (error) {
      const reason = messageOf(error);
      if (reason !== this.#lastError) log.log("disco", `failed to look up the other nodes: ${reason}`);
      this.#lastError = reason;
    }
  }

  async #lookUp(): Promise<readonly string[]> {
    const { dns, process: system } = this.#ports;
    const settings = this.#settings;
    if (settings.mode === "dns-srv") {
      const services = await this.#services(serviceName(settings));
      const found = await Promise.all(
        services.map(async ({ host, port }) => (await dns.addresses(host)).map((ip) => joined(ip, port))),
      );
      return found.flat();
    }
    const hosts = system.env(hostsVariable);
    if (hosts === undefined) return (await dns.addresses(settings.name)).map((ip) => joined(ip, settings.port));
    const listed = hosts.split(",");
    const wrong = listed.find((host) => parseAddress(host) === null);
    if (wrong !== undefined) throw new Error(`${hostsVariable}: invalid address ${wrong}`);
    return listed;
  }

  /** Returns the records of the first name of the search list that has some. Rejects with the error of the name itself. */
  async #services(name: string): Promise<readonly DnsService[]> {
    const { dns, files, process: system } = this.#ports;
    let fault: unknown = new Error(`${name} has no SRV records`);
    // On Windows this path is an ordinary one, which any user may create.
    const settings = system.os === "windows" ? "" : systemText(files, "/etc/resolv.conf");
    for (const searched of searchedNames(name, settings, system.hostname)) {
      try {
        const services = await dns.services(searched);
        if (services.length > 0) return services;
      } catch (error) {
        if (searched === name || searched === `${name}.`) fault = error;
      }
    }
    throw fault;
  }

  /** The DNS name resolves to all nodes, including this one, which must not try to join itself. */
  #isOwn(address: string): boolean {
    const { raftAddress, raftAdvertised } = this.#config;
    if (address === raftAdvertised.text || address === raftAddress.text) return true;
    const found = parseAddress(address);
    if (found === null || found.port !== raftAddress.port) return false;
    // A node bound to one specific IP address may share its port number with other nodes on the machine.
    if (/^[\d.]+$|:/.test(raftAddress.host) && !isUnspecifiedIp(raftAddress.host)) return false;
    const { process: system } = this.#ports;
    const interfaces = system.networkInterfaces();
    return interfaces.some(({ addresses }) => addresses.some((cidr) => cidr.split("/")[0] === found.host));
  }

  status(): PlainObject {
    const settings = this.#settings;
    return {
      mode: settings.mode,
      name: settings.name,
      ...(settings.mode === "dns"
        ? { port: settings.port }
        : { service: settings.service, "dns_name:": `${serviceName(settings)}.` }),
      ...(this.#lastError === null ? {} : { last_error: this.#lastError }),
      ...(this.#lastContactMs === 0
        ? {}
        : { last_contact: goTime(this.#lastContactMs), last_addresses: [...this.#found] }),
    };
  }
}

const serviceName = ({ service, name }: Extract<DnsSettings, { mode: "dns-srv" }>): string =>
  `_${service}._tcp.${name}`;
const joined = (ip: string, port: number): string => (ip.includes(":") ? `[${ip}]:${port}` : `${ip}:${port}`);
