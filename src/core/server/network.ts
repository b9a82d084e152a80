import { done, failed, type Hasher, type Outcome } from "../base/mod.ts";
import type { Identity } from "../cluster/identity/mod.ts";
import type { Address, Config } from "../config/mod.ts";
import { type Network, type NetworkEvents, PeerNetwork } from "../peers/transport/mod.ts";
import type { RuntimePorts } from "../ports/mod.ts";
import { listenError } from "./error-hints.ts";
import type { PeerSecurity } from "./peer-security.ts";

interface NetworkUser {
  /** Null until the data directory is open, which happens after the port is opened. */
  identity(): Identity | null;
  /** Null if the node is not in a cluster. */
  clusterId(): string | null;
  readonly events: NetworkEvents;
}

/** Creates the connections to other nodes. Listens only after `listenToPeers`. */
export function createNetwork(
  ports: RuntimePorts,
  { raftAddress, raftAdvertised, nodeId, connectTimeoutMs }: Config,
  hasher: Hasher,
  { peers, tls }: PeerSecurity,
  user: NetworkUser,
): Network {
  const options = {
    get id() {
      return user.identity()?.id ?? nodeId;
    },
    get dataDirId() {
      return user.identity()?.nonce;
    },
    address: raftAdvertised.text,
    listenHost: raftAddress.host,
    listenPort: raftAddress.port ?? 0,
    connectTimeoutMs,
    tls,
    hasher,
    clusterId: () => user.clusterId(),
  };
  return new PeerNetwork({ ...ports, peers }, options, user.events);
}

/** Opens the port for other nodes. */
export async function listenToPeers(network: Network, { raftAddress }: Config, os: string): Promise<Outcome<null>> {
  try {
    portOf(raftAddress);
    await network.listen();
    return done(null);
  } catch (error) {
    return failed(`failed to listen on ${raftAddress.text}: ${listenError(error, "-raft-addr", os)}`);
  }
}

/** Throws Go's error if the address has no port number. */
export function portOf({ text, port }: Address): number {
  if (port === null) throw new Error(`listen tcp: address ${text}: invalid port`);
  return port;
}
