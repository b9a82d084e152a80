import type { NodeId } from "../../base/mod.ts";
import {
  type Configuration,
  type ConfigurationChange,
  isOtherDataDir,
  type Member,
  memberOf,
  votersOf,
} from "../../consensus/raft/mod.ts";

/** Next step for a node that wants to join. */
type JoinDecision =
  /** The node is already a member. Joining again never changes whether it votes. */
  | { readonly type: "member" }
  | { readonly type: "change"; readonly change: ConfigurationChange }
  /** First remove a defunct member, then decide again. That is one with the joiner's address, or one with its ID that has lost its disk. */
  | { readonly type: "replace"; readonly change: ConfigurationChange }
  | { readonly type: "refused"; readonly reason: string };

/** What the leader has found out about the joiner. */
interface JoinEvidence {
  /** The node that responded at the joiner's address, if any. */
  readonly found: NodeId | null;
  /** Whether a member with the joiner's ID and another data directory is still running. */
  readonly isRunning: boolean;
}

/**
 * Returns whether a leaderless node may redirect a member's Raft messages to the address that it rejoins from. The data directory ID shows
 * that the joiner is that member or a copy of it. With two voters every majority needs both, so one copy can't create a second leader. With
 * more voters, only a leader may change an address.
 */
export function mayFollow(configuration: Configuration, self: NodeId, joiner: Member): boolean {
  const known = memberOf(configuration, joiner.id);
  const voters = votersOf(configuration);
  if (known === undefined || known.dataDirId === undefined || known.dataDirId !== joiner.dataDirId) return false;
  return voters.length === 2 && voters.includes(self) && known.voter && known.id !== self;
}

/**
 * Returns why a caller who may only add read replicas must not make this join, or null. A voter may come back unchanged, but any other
 * join with its ID or address would remove it or take over its vote.
 */
export function readOnlyJoinError({ members }: Configuration, joiner: Member): string | null {
  const isUnchanged = ({ id, address, dataDirId }: Member): boolean =>
    id === joiner.id && address === joiner.address && dataDirId === joiner.dataDirId;
  const voter = members.find(
    (member) => member.voter && (member.id === joiner.id || member.address === joiner.address) && !isUnchanged(member),
  );
  if (voter === undefined) return null;
  return `node ${voter.id} at ${voter.address} is a voter, and replacing or moving it needs the permission join: choose another -node-id and -raft-addr`;
}

/** `leader` is the node that decides. */
export function decideJoin(
  configuration: Configuration,
  leader: NodeId,
  joiner: Member,
  { found, isRunning }: JoinEvidence,
): JoinDecision {
  const known = memberOf(configuration, joiner.id);
  if (known !== undefined && isOtherDataDir(known, joiner)) {
    if (known.id === leader)
      return { type: "refused", reason: `node ${leader} leads, and has a different data directory` };
    if (isRunning) {
      const where = `node ${known.id} is running at ${known.address} with a different data directory`;
      return { type: "refused", reason: `${where}: choose another -node-id, or stop it first` };
    }
    return { type: "replace", change: { type: "remove", id: known.id } };
  }
  if (known?.address === joiner.address && known.dataDirId === joiner.dataDirId) return { type: "member" };
  const holder = configuration.members.find(({ id, address }) => address === joiner.address && id !== joiner.id);
  if (holder === undefined) {
    // A node with a new address, or whose data directory was unknown, keeps its vote.
    const voter = known?.voter ?? joiner.voter;
    return { type: "change", change: { type: "put", member: { ...joiner, voter } } };
  }
  // Removing a dead voter is safe: the others have elected a leader without it.
  if (holder.id !== leader && found === joiner.id)
    return { type: "replace", change: { type: "remove", id: holder.id } };
  return { type: "refused", reason: `found duplicate address in configuration: ${joiner.address}` };
}
