/**
 * Lets a node that never votes give up a damaged copy of the database.
 *
 * A damaged log can't tell whether its node votes, and flags can be wrong. So a healthy node keeps a *replica record* for as long as its
 * flags and its log agree that it doesn't, and only a directory with that record is ever emptied. A run that meets damage leaves a mark,
 * and the next one moves the data into `damaged/`, where it can still be salvaged. That run serves nothing, and gets a whole database
 * through `CopyReplacement`. The download takes over the old pages, so nothing is destroyed before another node has offered its own.
 */
import { dataPaths, isJsonObject, parseJson } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { ClusterNode, ClusterState } from "../../consensus/node/mod.ts";
import { isVoter } from "../../consensus/raft/mod.ts";
import { clearFiles, FileError, type Files, readText, replaceText, unlessDiskFull } from "../../ports/mod.ts";
import { removeDamagedData } from "../../storage/work/mod.ts";
import { forgetMembers, type Identity, isForcedToVote, readIdentity } from "./identity.ts";

/** What a replica needs to find its way back. Damage may have taken any part. */
interface StoredRecord {
  /** The text of `raft/node.json`. */
  readonly identity: string | null;
  /** Null until the node has had a copy. */
  readonly clusterId: string | null;
  readonly voterAddresses: readonly string[];
}

const { damagedDir, setAsideMark } = dataPaths;
const recordOf = (dir: string): string => `${dir}/raft/replica.json`;
const markOf = (dir: string): string => `${dir}/raft/damaged`;
const identityOf = (dir: string): string => `${dir}/raft/node.json`;

/** True from the end of `setAside` until the node has a new copy. */
const isSetAside = (files: Files, dir: string): boolean => files.exists(setAsideMark(dir));

const neverVotes = (files: Files, { voter, dataDir }: Config): boolean =>
  !voter && files.exists(recordOf(dataDir)) && !files.exists(`${dataDir}/raft/peers.json`);

function readRecord(files: Files, dir: string): StoredRecord {
  const parsed = parseJson(readText(files, recordOf(dir)) ?? "{}");
  const { identity, clusterId, voterAddresses } = parsed.ok && isJsonObject(parsed.value) ? parsed.value : {};
  return {
    identity: typeof identity === "string" ? identity : null,
    clusterId: typeof clusterId === "string" ? clusterId : null,
    voterAddresses: Array.isArray(voterAddresses) ? voterAddresses.map(String) : [],
  };
}

function unlessFileError<T>(act: () => T, otherwise: T): T {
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
    if (!neverVotes(files, config)) return false;
    replaceText(files, markOf(config.dataDir), "", "synced");
    return true;
  }, false);
}

/** Gives a damaged replica without `-join` the addresses that were in its log. */
export function withKnownVoters(files: Files, config: Config): Config {
  const { voter, hub, join, discovery, dataDir } = config;
  if (voter || hub !== null || join.length > 0 || discovery !== null) return config;
  return unlessFileError(() => {
    const isDamaged = files.exists(markOf(dataDir)) || isSetAside(files, dataDir);
    return isDamaged ? { ...config, join: readRecord(files, dataDir).voterAddresses } : config;
  }, config);
}

/** Restores a replica's damaged identity, and sets marked data aside. Returns why the node must not start, or null. Throws FileError. */
export function clearDamage(files: Files, config: Config): string | null {
  const { dataDir: dir } = config;
  const isMarked = files.exists(markOf(dir));
  if ((isMarked || isSetAside(files, dir)) && (config.voter || isForcedToVote(files, config)))
    return `${dir} belongs to a read replica or guest whose copy was damaged: start it with -raft-non-voter or -hub and without a vote in peers.json, so that it gets a new one. If its cluster is gone, save the data with 'quolite check -salvage FILE ${isMarked ? dir : damagedDir(dir)}'`;
  if (neverVotes(files, config) && "isDamage" in readIdentity(files, dir)) {
    const { identity } = readRecord(files, dir);
    if (identity === null) files.remove(identityOf(dir));
    else replaceText(files, identityOf(dir), identity, "synced");
  }
  if (isMarked) setAside(files, dir);
  return null;
}

/** Can be repeated after any interruption. Data that is set aside already stays, because no copy has been served since. */
function setAside(files: Files, dir: string): void {
  const aside = damagedDir(dir);
  const keeps = !isSetAside(files, dir);
  const kinds = ["log", "spare", "checkpoint", "image", "vote", "replacement"] as const;
  clearFiles(files, dir, kinds, { moveTo: aside, deleting: keeps ? ["spare"] : kinds });
  files.makeDir(`${aside}/raft`);
  if (keeps) replaceText(files, identityOf(aside), readText(files, identityOf(dir)) ?? "", "synced");
  forgetMembers(files, dir);
  files.rename(markOf(dir), setAsideMark(dir));
  files.syncDir(`${dir}/raft`);
}

interface RecordedNode {
  readonly node: Pick<ClusterNode, "commitIndex" | "lastIndex">;
  readonly cluster: ClusterState;
  readonly clusterId: string | null;
}

/** Keeps the replica record of a node whose log is recovered. Throws FileError. */
export class ReplicaRecord {
  /** Whether the node has had a copy before this run. */
  readonly hadCopy: boolean;
  /** Whether nothing is left of that copy. */
  readonly hasLostCopy: boolean;
  /** The cluster of that copy, if it is known. */
  readonly clusterId: string | null;
  readonly #host: RecordedNode;
  readonly #files: Files;
  readonly #config: Config;
  readonly #identity: Identity;
  readonly #identityText: string | null;
  #text: string | null;

  constructor(host: RecordedNode, files: Files, config: Config, identity: Identity) {
    const { dataDir } = config;
    this.#host = host;
    this.#files = files;
    this.#config = config;
    this.#identity = identity;
    this.#identityText = config.voter ? null : readText(files, identityOf(dataDir));
    this.#text = readText(files, recordOf(dataDir));
    this.clusterId = readRecord(files, dataDir).clusterId;
    const isAside = isSetAside(files, dataDir);
    this.hadCopy = !this.#mayVote && (this.clusterId !== null || isAside);
    this.hasLostCopy = this.hadCopy && host.node.lastIndex === 0 && host.cluster.configuration.members.length === 0;
    if (isAside && host.node.commitIndex > 0) {
      removeDamagedData(files, dataDir);
      files.remove(identityOf(damagedDir(dataDir)));
      files.remove(setAsideMark(dataDir));
      files.syncDir(`${dataDir}/raft`);
    }
    this.update();
  }

  get #mayVote(): boolean {
    return this.#config.voter || isVoter(this.#host.cluster.configuration, this.#identity.ownerId);
  }

  /** Call it when the members have changed, and when a commit mark is saved. It writes only if the record changes. */
  update(): void {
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
    if (this.#mayVote) return null;
    // A log that doesn't list this node may be that of a voter which is being added or removed.
    const isUnlisted = !cluster.isGuest && cluster.own === null && node.lastIndex > 0;
    // A voter whose demotion is not committed may get its vote back.
    const isUndecided = this.#text === null && cluster.configurationIndex > node.commitIndex;
    if (isUnlisted || isUndecided || this.hasLostCopy) return this.#text;
    const record: StoredRecord = {
      identity: this.#identityText,
      clusterId: node.commitIndex > 0 ? clusterId : this.clusterId,
      voterAddresses: cluster.others.filter(({ voter }) => voter).map(({ address }) => address),
    };
    return JSON.stringify(record);
  }
}
