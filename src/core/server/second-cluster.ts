/**
 * Stops a node that has created a second cluster by mistake. A cluster's first node has no `-join`, so if it loses its disk, it starts
 * like any new single node, and would serve an empty database beside the real one. The other members keep calling it by its ID, which gives
 * the mistake away within a second. The node then stops, and leaves a mark so that its supervisor can't start it again.
 *
 * Only the run that has created the cluster does this, so no caller can stop an established node, nor one recovered with `peers.json`.
 */
import { dataPaths } from "../base/mod.ts";
import type { NodeHost } from "../cluster/host/mod.ts";
import type { Config } from "../config/mod.ts";
import type { MembershipClaim } from "../peers/transport/mod.ts";
import { FileError, type Files, readLenientText, replaceText } from "../ports/mod.ts";

/** The cluster that this run has created. */
interface NewCluster {
  readonly id: string | null;
  readonly memberCount: number;
  /** Whether it began with a backup. */
  readonly isRestored: boolean;
}

/** Returns whether a call for this node shows that it should be in the caller's cluster. */
export function isSecondCluster(own: NewCluster, { clusterId, role }: Omit<MembershipClaim, "by">): boolean {
  if (clusterId === own.id || own.memberCount > 1) return false;
  switch (role) {
    case "leader":
      return true;
    case "candidate":
      // A voter without a quorum has data that an empty node lacks, but a restore is meant to replace such a cluster.
      return !own.isRestored;
    case "other":
      // Read replicas outlive their voters, and can't always be stopped.
      return false;
  }
}

const markOf = ({ dataDir }: Config): string => `${dataDir}/raft/second-cluster`;

/** `caller` is the Raft address of a member of the real cluster. */
const refusalOf = (config: Config, caller: string): string =>
  `this node has created a new cluster, but the node at ${caller} knows it as a member of an existing one, so it has probably lost its data. ` +
  `To rejoin, move ${config.dataDir} aside and start with -join ${caller}. ` +
  `To keep the new cluster, stop the old one's nodes or choose another -raft-addr, and delete ${markOf(config)}`;

/** Returns why a data directory must not be served, or null. */
export function secondClusterError(files: Files, config: Config): string | null {
  const caller = readLenientText(files, markOf(config));
  return caller === null ? null : refusalOf(config, caller);
}

/** Returns why a node that `quolite repair` has emptied must not create a cluster alone, or null. Its cluster has removed it, so nobody would call it. */
export function repairedNodeError(files: Files, { dataDir, join, discovery }: Config): string | null {
  if (join.length > 0 || discovery !== null) return null;
  const isOldData = (name: string): boolean =>
    dataPaths.savedNames.repair.test(name) && files.exists(`${dataDir}/${name}/raft/node.json`);
  const name = files.list(dataDir, "directories").find(isOldData);
  if (name === undefined) return null;
  return `this node has left its cluster in a repair, and would now create a second one. To rejoin, start with -join and the addresses of the other nodes. To create a new cluster, move ${dataDir}/${name} away`;
}

interface Founder {
  readonly files: Files;
  readonly config: Config;
  readonly host: NodeHost;
  readonly isRestored: boolean;
  /** Ends the node. */
  fail(message: string): void;
}

/** Watches the calls for a node that has just created its cluster. */
export function stopIfSecondCluster({ files, config, host, isRestored, fail }: Founder): void {
  host.network.watchClaims((claim) => {
    const own = { id: host.clusterId, memberCount: host.cluster.configuration.members.length, isRestored };
    if (!host.isOpen || !isSecondCluster(own, claim)) return;
    let message = refusalOf(config, claim.by.address);
    try {
      replaceText(files, markOf(config), claim.by.address, "synced");
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      message += ` (failed to write that file: ${error.message})`;
    }
    fail(message);
  });
}
