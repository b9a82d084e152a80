import { Certificates, type ClusterKeys, readNodeTls } from "../auth/mod.ts";
import { done, type Outcome } from "../base/mod.ts";
import { type Config, isLoopback } from "../config/mod.ts";
import type { Logger, Peers, PeerTls, Process, RuntimePorts } from "../ports/mod.ts";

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

/** What follows from the addresses of a node that has no cluster key. */
export type Exposure =
  { readonly type: "protected" } | { readonly type: "allowed" | "refused"; readonly message: string };

/** Refuses a port that other machines can use without credentials, unless the operator allows it. `rqlited` starts open, as rqlite does. */
export function exposureOf(
  config: Config,
  program: Process["program"],
  closedPorts: readonly ("http" | "raft")[],
): Exposure {
  const { authFile, httpAddress, httpTls, raftAddress, nodeTls, isKeyWaived } = config;
  const isHttpOpen = !closedPorts.includes("http") && !httpTls?.verifyClient;
  const isRaftOpen = !closedPorts.includes("raft") && !nodeTls?.verifyClient;
  const open = [...(isHttpOpen ? [httpAddress] : []), ...(isRaftOpen ? [raftAddress] : [])];
  const exposed = open.filter((address) => !isLoopback(address)).map(({ text }) => text);
  if (authFile !== null || exposed.length === 0) return { type: "protected" };
  const anyone = `anyone who can reach ${exposed.join(" or ")}`;
  const cure = "run `quolite key > cluster.key` once, and start every node with -cluster-key cluster.key";
  if (isKeyWaived || program === "rqlited")
    return { type: "allowed", message: `warning: ${anyone} can read and change all data; to prevent that, ${cure}` };
  const others = "add users with -auth instead, or pass -without-cluster-key if you trust the whole network";
  return { type: "refused", message: `${anyone} could read and change all data: ${cure}; ${others}` };
}
