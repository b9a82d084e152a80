import { Certificates, type ClusterKeys, readNodeTls } from "../auth/mod.ts";
import { done, type Outcome } from "../base/mod.ts";
import { type Config, isLoopback } from "../config/mod.ts";
import type { Logger, Peers, PeerTls, RuntimePorts } from "../ports/mod.ts";

/** How this node connects to other nodes. */
export interface PeerSecurity {
  readonly peers: Peers;
  /** Null: no TLS. */
  readonly tls: PeerTls | null;
  /** Calls `renewed` with each new certificate. */
  watch(renewed: (tls: PeerTls) => void): void;
}

/** Sets up TLS between nodes from the certificate flags or, without them, from the cluster key. */
export async function securePeers(
  ports: RuntimePorts,
  { nodeTls }: Config,
  keys: ClusterKeys | null,
  log: Logger,
): Promise<Outcome<PeerSecurity>> {
  const { files, timers, peers, entropy } = ports;
  if (nodeTls !== null) {
    const tls = readNodeTls(files, nodeTls);
    if (!tls.ok) return tls;
    const certificates = new Certificates(files, nodeTls, tls.value, timers, (text) => log.log("mux", text));
    return done({ peers, tls: tls.value, watch: (renewed) => certificates.watch(renewed) });
  }
  if (keys === null) return done({ peers, tls: null, watch: () => undefined });
  const { KeyCertificates, KeyedPeers, nodeName } = await import("./tls/mod.ts");
  const certificates = new KeyCertificates(keys, "nodes", [nodeName], entropy);
  const keyed = new KeyedPeers(ports, keys, await certificates.issue(), log);
  const watch: PeerSecurity["watch"] = (renewed) =>
    certificates.watch(log, (issued) => {
      keyed.renew(issued);
      renewed(keyed.tls);
    });
  return done({ peers: keyed, tls: keyed.tls, watch });
}

/** For a node without a cluster key, returns a warning if other machines can use one of its ports without credentials. */
export function exposureWarning({ authFile, httpAddress, httpTls, raftAddress, nodeTls }: Config): string | null {
  const unverified = [...(httpTls?.verifyClient ? [] : [httpAddress]), ...(nodeTls?.verifyClient ? [] : [raftAddress])];
  const exposed = unverified.filter((address) => !isLoopback(address)).map(({ text }) => text);
  if (authFile !== null || exposed.length === 0) return null;
  const cure = "run `quolite key > cluster.key` once, and start every node with -cluster-key cluster.key";
  return `warning: anyone who can reach ${exposed.join(" or ")} can read and change all data; to prevent that, ${cure}`;
}
