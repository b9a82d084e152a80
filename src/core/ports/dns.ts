/** DNS lookups. Both methods reject if the lookup fails. */
export interface Dns {
  /** Returns the IP addresses of a host, including those from the hosts file. */
  addresses(host: string): Promise<readonly string[]>;
  /** Returns the targets of SRV records, in any order. */
  services(name: string): Promise<readonly DnsService[]>;
}

/** Target of an SRV record. Priority and weight are left out: nodes try all targets. */
export interface DnsService {
  readonly host: string;
  readonly port: number;
}
