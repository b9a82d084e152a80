/**
 * Decides which nodes may give up their copy of the database: those that never vote.
 *
 * A running node knows that from its flags and its log (`mayVote`). But a damaged log can't tell, and flags can be wrong. So a healthy
 * node keeps a *replica record* for as long as both agree that it doesn't vote, and only a directory with that record is ever emptied
 * because of damage.
 *
 * A replica that is about to be promoted exchanges its record for a *pledge*, which counts like a voter's flags. The pledge ends when the
 * committed log has moved past the term or the configuration for which it was given, and lists no vote for the node.
 */
import { dataPaths, isJsonObject, parseJson } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { ClusterNode, ClusterState } from "../../consensus/node/mod.ts";
import { isVoter } from "../../consensus/raft/mod.ts";
import { FileError, type Files, readLenientText, replaceText, unlessDiskFull } from "../../ports/mod.ts";
import { removeDamagedData } from "../../storage/work/mod.ts";
import { type Identity, identityPath } from "../identity/mod.ts";
import { leaveMark, markPaths } from "./marks.ts";

/** What a replica needs to find its way back. Damage may have taken any part. */
interface StoredRecord {
  /** The text of `raft/node.json`. */
  readonly identity: string | null;
  /** Null until the node has had a copy. */
  readonly clusterId: string | null;
  readonly voterAddresses: readonly string[];
}

const recordOf = (dir: string): string => `${dir}/raft/replica.json`;
const pledgeOf = (dir: string): string => `${dir}/raft/pledge`;

/** The state of the cluster in which a leader may promote this node. */
export interface Pledge {
  readonly term: number;
  readonly configurationIndex: number;
}

/** A damaged pledge never ends by itself, which is the safe side. */
function readPledge(files: Files, dir: string): Pledge | null {
  const text = readLenientText(files, pledgeOf(dir));
  if (text === null) return null;
  const [, term = Infinity, configurationIndex = Infinity] = /^(\d{1,15}) (\d{1,15})$/.exec(text) ?? [];
  return { term: Number(term), configurationIndex: Number(configurationIndex) };
}

export const mayVote = (config: Config, cluster: ClusterState, identity: Identity): boolean =>
  config.voter || isVoter(cluster.configuration, identity.ownerId);

/** Returns whether the node is known never to vote, without reading its log. */
export const isRecordedReplica = (files: Files, { voter, dataDir }: Config): boolean =>
  !voter &&
  files.exists(recordOf(dataDir)) &&
  !files.exists(pledgeOf(dataDir)) &&
  !files.exists(`${dataDir}/raft/peers.json`);

export function readRecord(files: Files, dir: string): StoredRecord {
  const parsed = parseJson(readLenientText(files, recordOf(dir)) ?? "{}");
  const { identity, clusterId, voterAddresses } = parsed.ok && isJsonObject(parsed.value) ? parsed.value : {};
  return {
    identity: typeof identity === "string" ? identity : null,
    clusterId: typeof clusterId === "string" ? clusterId : null,
    voterAddresses: Array.isArray(voterAddresses) ? voterAddresses.map(String) : [],
  };
}

export function unlessFileError<T>(act: () => T, otherwise: T): T {
  try {
    return act();
  } catch (error) {
    if (error instanceof FileError) return otherwise;
    throw error;
  }
}

/** Makes the next start set the data aside. Returns false if the node may be a voter, or the disk refuses. */
export function markDamaged(files: Files, config: Config): boolean {
  return unlessFileError(() => {
    if (!isRecordedReplica(files, config)) return false;
    leaveMark(files, config.dataDir, "damaged");
    return true;
  }, false);
}

interface RecordedNode {
  readonly node: Pick<ClusterNode, "commitIndex" | "commitTerm" | "lastIndex">;
  readonly cluster: ClusterState;
  readonly clusterId: string | null;
}

/** Keeps the replica record of a node whose log is recovered. Throws FileError. */
export class ReplicaRecord {
  /** Whether the node has had a copy before this run. */
  readonly hadCopy: boolean;
  /** Whether nothing is left of that copy. */
  readonly isCopyLost: boolean;
  /** The cluster of that copy, if it is known. */
  readonly clusterId: string | null;
  readonly #host: RecordedNode;
  readonly #files: Files;
  readonly #config: Config;
  readonly #identity: Identity;
  readonly #identityText: string | null;
  #text: string | null;
  #pledge: Pledge | null;

  constructor(host: RecordedNode, files: Files, config: Config, identity: Identity) {
    const { dataDir } = config;
    this.#host = host;
    this.#files = files;
    this.#config = config;
    this.#identity = identity;
    this.#identityText = config.voter ? null : readLenientText(files, identityPath(dataDir));
    this.#text = readLenientText(files, recordOf(dataDir));
    this.#pledge = readPledge(files, dataDir);
    this.clusterId = readRecord(files, dataDir).clusterId;
    const isAside = files.exists(markPaths.setAside(dataDir));
    this.hadCopy = !this.mayVote && (this.clusterId !== null || isAside);
    this.isCopyLost = this.hadCopy && host.node.lastIndex === 0 && host.cluster.configuration.members.length === 0;
    if (isAside && host.node.commitIndex > 0) {
      removeDamagedData(files, dataDir);
      const aside = dataPaths.damagedDir(dataDir);
      files.remove(identityPath(aside));
      if (files.exists(`${aside}/raft`)) files.syncDir(`${aside}/raft`);
      files.remove(markPaths.setAside(dataDir));
      files.syncDir(`${dataDir}/raft`);
    }
    this.update();
  }

  get mayVote(): boolean {
    return this.#pledge !== null || mayVote(this.#config, this.#host.cluster, this.#identity);
  }

  /** Returns whether the pledge has replaced the record on the disk. A full disk can prevent that. */
  pledge(pledge: Pledge): boolean {
    const text = `${pledge.term} ${pledge.configurationIndex}`;
    const save = (): boolean => {
      replaceText(this.#files, pledgeOf(this.#config.dataDir), text, "synced");
      this.#pledge = pledge;
      this.update();
      return this.#text === null;
    };
    return unlessDiskFull(save, () => false);
  }

  #endSpentPledge(): void {
    const { node, cluster } = this.#host;
    const pledge = this.#pledge;
    if (pledge === null || cluster.configurationIndex > node.commitIndex) return;
    if (isVoter(cluster.configuration, this.#identity.ownerId)) return;
    if (node.commitTerm <= pledge.term && cluster.configurationIndex <= pledge.configurationIndex) return;
    this.#files.remove(pledgeOf(this.#config.dataDir));
    this.#pledge = null;
  }

  /** Call it when the members have changed, and when a commit mark is saved. It writes only if the record changes. */
  update(): void {
    this.#endSpentPledge();
    const text = this.#wantedText();
    if (text === this.#text) return;
    const { dataDir } = this.#config;
    const save = (): string | null => {
      if (text === null) {
        this.#files.remove(recordOf(dataDir));
        this.#files.syncDir(`${dataDir}/raft`);
      } else replaceText(this.#files, recordOf(dataDir), text, "synced");
      return text;
    };
    this.#text = unlessDiskFull(save, () => this.#text);
  }

  #wantedText(): string | null {
    const { node, cluster, clusterId } = this.#host;
    if (this.mayVote) return null;
    // A log that doesn't list this node may be that of a voter which is being added or removed.
    const isUnlisted = !cluster.isGuest && cluster.own === null && node.lastIndex > 0;
    // A voter whose demotion is not committed may get its vote back.
    const isUndecided = this.#text === null && cluster.configurationIndex > node.commitIndex;
    if (isUnlisted || isUndecided || this.isCopyLost) return this.#text;
    const record: StoredRecord = {
      identity: this.#identityText,
      clusterId: node.commitIndex > 0 ? clusterId : this.clusterId,
      voterAddresses: cluster.others.filter(({ voter }) => voter).map(({ address }) => address),
    };
    return JSON.stringify(record);
  }
}
