import type { ClusterNode, ClusterState } from "../../consensus/node/mod.ts";
import { memberOf, type PreVote } from "../../consensus/raft/mod.ts";
import type { Network } from "../../peers/transport/mod.ts";
import type { Logger } from "../../ports/mod.ts";

const askMs = 2_000;

type VotingNode = { readonly cluster: ClusterState; readonly node: ClusterNode; readonly network: Network };

/**
 * Returns a handler for pre-votes, with which a leaderless node finds a voter whose move it has missed. A candidate at another address may
 * be a copy of that voter's data directory, and a copy and its original could each complete a majority. So the old address must be silent,
 * and the operator must vouch for the new one in this node's own `-join`; a copy would bring its flags along. That flag may date from before
 * a move and name a copy that was left behind, but such a copy's log lacks the move. The link itself checks the data directory's ID.
 */
export function followMissedMoves({ cluster, node, network }: VotingNode, join: readonly string[], log: Logger) {
  const logged = new Map<string, string>();
  return async ({ from: id, lastLogIndex, lastLogTerm }: PreVote): Promise<void> => {
    const [old, address] = [network.memberAddress(id), network.addressOf(id)];
    if (cluster.leader !== null || old === undefined || address === null || address === old) return;
    const there = await network.call(old, "node-meta", {}, { timeoutMs: askMs });
    if (cluster.leader !== null || (there.type === "answered" && there.value.id === id)) return;
    const isOutdated = lastLogIndex < cluster.configurationIndex || lastLogTerm < node.raftStatus.last.term;
    const follows = address === memberOf(cluster.configuration, id)?.address || (!isOutdated && join.includes(address));
    if (follows) network.memberMoved(id, address);
    const remedy = `if it has moved and no copy of it runs, restart this node with -join ${address}`;
    const refusal = `gets none: ${isOutdated ? "its log is too old, so it may be an outdated copy" : remedy}`;
    const text = `node ${id} asks for votes from ${address} instead of ${old}, and ${follows ? "is followed" : refusal}`;
    if (logged.get(id) !== text) log.log("cluster", text);
    logged.set(id, text);
  };
}
