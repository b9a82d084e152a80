import { assert, done, failed, type LogIndex, type NodeId, type Outcome, present } from "../../base/mod.ts";

/**
 * A server of the cluster. A non-voter receives entries and serves reads, but counts in no majority (thesis §4.2.1).
 */
export interface Member {
  readonly id: NodeId;
  /** Address for other nodes, `host:port`. Raft doesn't interpret it. */
  readonly address: string;
  readonly voter: boolean;
  /**
   * ID of the data directory, which holds the server's votes and acknowledged entries. The same `id` with another directory is a different
   * server. Undefined if unknown (after recovery with `raft/peers.json`), in which case only `id` is compared.
   */
  readonly dataDirId?: string | undefined;
}

/** The members of the cluster, in ascending order of `id`, without duplicates. Created by `configuration`. */
export interface Configuration {
  readonly members: readonly Member[];
}

/**
 * A configuration with the index of its entry. If the node was started with this configuration, the index is 0 or that
 * of a snapshot.
 */
export interface IndexedConfiguration {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/**
 * A change of at most one vote, so that any old majority overlaps any new one (thesis §4.1). `put` adds a member or changes its address or
 * vote. It can't change the data directory, because that would be a removal plus an addition. Removing an unknown member has no effect.
 */
export type ConfigurationChange =
  { readonly type: "put"; readonly member: Member } | { readonly type: "remove"; readonly id: NodeId };

const byId = (left: Member, right: Member): number => (left.id < right.id ? -1 : left.id > right.id ? 1 : 0);

/** Returns a configuration of these members, sorted by `id`. Fails on an empty or duplicate ID. */
export function configuration(members: readonly Member[]): Outcome<Configuration> {
  const sorted = [...members].sort(byId);
  for (const [position, member] of sorted.entries()) {
    if (member.id === "") return failed("a member has an empty id");
    if (position > 0 && sorted[position - 1]?.id === member.id) return failed(`member ${member.id} is there twice`);
  }
  return done({ members: sorted });
}

/** The configuration of a node that belongs to no cluster yet. */
export const noConfiguration: Configuration = { members: [] };

export const memberOf = (of: Configuration, id: NodeId): Member | undefined =>
  of.members.find((member) => member.id === id);

export const votersOf = (of: Configuration): readonly NodeId[] =>
  of.members.filter((member) => member.voter).map((member) => member.id);

export const isVoter = (of: Configuration, id: NodeId): boolean => memberOf(of, id)?.voter === true;

export const isOnlyVoter = (of: Configuration, id: NodeId): boolean => {
  const voters = votersOf(of);
  return voters.length === 1 && voters[0] === id;
};

/** Returns whether two members with the same `id` are different servers, because their data directories are known to differ. */
export const isOtherDataDir = (one: Pick<Member, "dataDirId">, other: Pick<Member, "dataDirId">): boolean =>
  one.dataDirId !== undefined && other.dataDirId !== undefined && one.dataDirId !== other.dataDirId;

/** Applies a change. Returns `before` itself if nothing changes. */
export function changed(
  before: Configuration,
  change: ConfigurationChange,
): Outcome<Configuration, "no voter left" | "another data directory"> {
  const id = change.type === "put" ? change.member.id : change.id;
  const known = memberOf(before, id);
  if (change.type === "remove" && known === undefined) return done(before);
  if (change.type === "put" && known !== undefined) {
    const { address, voter, dataDirId } = change.member;
    if (isOtherDataDir(known, change.member)) return failed("another data directory");
    if (known.address === address && known.voter === voter && known.dataDirId === dataDirId) return done(before);
  }
  const others = before.members.filter((member) => member.id !== id);
  const members = change.type === "put" ? [...others, change.member].sort(byId) : others;
  return members.some((member) => member.voter) ? done({ members }) : failed("no voter left");
}

/**
 * All configurations in the log. A server uses the latest one, committed or not, and falls back to the previous one if that entry is
 * truncated (thesis §4.1).
 *
 * Invariant: indexes increase strictly. The list is never empty, because its first configuration is the one in effect at the log's base.
 */
export class ConfigurationHistory {
  #configurations: IndexedConfiguration[];

  constructor(base: IndexedConfiguration) {
    this.#configurations = [base];
  }

  get latest(): IndexedConfiguration {
    return present(this.#configurations.at(-1), "a configuration is always known");
  }

  append(configurations: readonly IndexedConfiguration[]): void {
    for (const indexed of configurations) {
      assert(indexed.index > this.latest.index, `configuration ${indexed.index} after ${this.latest.index}`);
      this.#configurations.push(indexed);
    }
  }

  truncateFrom(index: LogIndex): void {
    while (this.#configurations.length > 1 && this.latest.index >= index) this.#configurations.pop();
  }

  dropThrough(index: LogIndex): void {
    this.#configurations = [...this.since(index)];
  }

  /** Returns the configuration in force at `index`, and all later ones. */
  since(index: LogIndex): readonly IndexedConfiguration[] {
    const first = this.at(index);
    return this.#configurations.filter((indexed) => indexed.index >= first.index);
  }

  /** Returns the configuration in force at `index`, which must not be before the base. */
  at(index: LogIndex): IndexedConfiguration {
    return present(
      this.#configurations.findLast((indexed) => indexed.index <= index) ?? this.#configurations[0],
      "a configuration is always known",
    );
  }
}

/**
 * Returns the number of servers that have a vote in only one of the configurations. A change may affect one vote at
 * most (thesis §4.1).
 */
export const votersChanged = (before: Configuration, after: Configuration): number =>
  votersOnlyIn(before, after) + votersOnlyIn(after, before);

function votersOnlyIn(one: Configuration, other: Configuration): number {
  const isMissing = (member: Member): boolean => {
    const same = memberOf(other, member.id);
    return same?.voter !== true || isOtherDataDir(same, member);
  };
  return one.members.filter((member) => member.voter && isMissing(member)).length;
}

/** Returns whether a configuration was forced at this index. Only such a configuration knows none of its members' data directories. */
export const isForcedAt = ({ index, configuration }: IndexedConfiguration, at: LogIndex): boolean =>
  index === at && configuration.members.every(({ dataDirId }) => dataDirId === undefined);
