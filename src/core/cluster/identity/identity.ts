import {
  damaged,
  done,
  failed,
  type Hasher,
  isPortless,
  type LogIndex,
  logIndex,
  type NodeId,
  nodeId,
  type Outcome,
  parseJson,
  type Verified,
} from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import { type Configuration, configuration, type Member } from "../../consensus/raft/mod.ts";
import { type Entropy, type Files, randomHex, readLenientText, readText, replaceText } from "../../ports/mod.ts";
import { memberListError } from "../replication/mod.ts";

/** An initial member of a cluster. */
export interface Founder {
  readonly id: NodeId;
  readonly address: string;
  /** Random for each data directory, so that no two clusters get the same ID. */
  readonly nonce: string;
  /** The cluster that the node already belongs to, if any. */
  readonly clusterId?: string | null;
}

/** Derives a new cluster's ID from its initial members: 16 hex digits, the same on each of them. */
export function foundedClusterId(founders: readonly Founder[], hasher: Hasher): string {
  return hashOf(
    "founded",
    founders.map(({ id, address, nonce }) => [id, address, nonce]),
    hasher,
  );
}

/**
 * Derives a new ID for a cluster recovered with `raft/peers.json`. The old ID would also match the excluded nodes, which may still run as a
 * cluster of their own. `nonce` is local to this node, so it is used only if there is a single member.
 */
function forcedClusterId(members: readonly Member[], nonce: string, hasher: Hasher): string {
  const kind = members.length === 1 ? `forced ${nonce}` : "forced";
  return hashOf(
    kind,
    members.map(({ id, address, voter }) => [id, address, voter]),
    hasher,
  );
}

type Row = readonly [NodeId, ...(string | boolean)[]];

function hashOf(kind: string, rows: readonly Row[], hasher: Hasher): string {
  const sorted = [...rows].sort(([left], [right]) => (left < right ? -1 : left > right ? 1 : 0));
  const text = JSON.stringify([kind, ...sorted]);
  return hasher.hash64(new TextEncoder().encode(text)).toString(16).padStart(16, "0");
}

/** Parses `[{"id": …, "address": …, "non_voter": …}]`. Field names are case-insensitive. */
function parseMembers(value: unknown): Outcome<readonly Member[]> {
  if (!Array.isArray(value)) return failed("not a JSON array of nodes");
  const members: Member[] = [];
  for (const item of value) {
    const member = parseMember(item);
    if (!member.ok) return member;
    const { id, address } = member.value;
    if (members.some((other) => other.id === id)) return failed(`found duplicate ID in configuration: ${id}`);
    if (members.some((other) => other.address === address))
      return failed(`found duplicate address in configuration: ${address}`);
    members.push(member.value);
  }
  if (!members.some(({ voter }) => voter)) return failed("need at least one voter in configuration: {[]}");
  return done(members);
}

function parseMember(item: unknown): Outcome<Member> {
  if (typeof item !== "object" || item === null) return failed("a node is not a JSON object");
  const fields = new Map<string, unknown>(Object.entries(item).map(([name, value]) => [name.toLowerCase(), value]));
  const id = fields.get("id") ?? "";
  const address = fields.get("address") ?? "";
  const nonVoter = fields.get("non_voter") ?? false;
  if (typeof id !== "string" || typeof address !== "string" || typeof nonVoter !== "boolean")
    return failed("id and address must be strings, non_voter true or false");
  if (id === "") return failed("empty ID in configuration");
  if (address === "") return failed("empty address in configuration");
  if (isPortless(address) && !nonVoter) return failed(`node ${id} has no Raft port, so it needs "non_voter": true`);
  return done({ id: nodeId(id), address, voter: !nonVoter });
}

/** Returns the members in the format that `parseMembers` reads. */
export const memberObjects = (members: readonly Member[]): readonly object[] =>
  members.map(({ id, address, voter }) => ({ id, address, non_voter: !voter }));

/** A node's ID, and what its data directory says about its cluster without reading the log. */
export interface Identity {
  readonly id: NodeId;
  /** The ID that the data directory belongs to. It differs from `id` only on a guest whose directory was a member's. */
  readonly ownerId: NodeId;
  /** 16 random hex digits, created with the data directory. They go into the ID of any cluster that this node bootstraps. */
  readonly nonce: string;
  /** ID of the cluster in `configuration`, or null. The log's newest membership entry takes precedence. */
  readonly clusterId: string | null;
  /** Applies if the log has no membership entry. Comes from `peers.json`, or from a data directory in format version 1. */
  readonly configuration: Configuration;
  /** `configuration` supersedes the membership entries through this index. */
  readonly configurationIndex: LogIndex;
  /** The members in `peers.json`, which must replace those in the log. Call `settlePeers` afterwards. */
  readonly forced: Configuration | null;
  /** Whether the data directory is new or was never written to. */
  readonly isNew: boolean;
  /** Messages for the node's log output. */
  readonly notices: readonly string[];
}

/**
 * What no longer holds in the stored identity, because the node gives up its data: the `index` from which its members apply, or all that
 * it says about the `cluster`.
 */
export type OutdatedPart = "none" | "index" | "cluster";

export interface IdentityPorts {
  readonly files: Files;
  readonly entropy: Entropy;
  readonly hasher: Hasher;
}

export const identityPath = (dataDir: string): string => `${dataDir}/raft/node.json`;

const formatVersion = 2;
const noCluster = { cluster: null, members: [], index: logIndex(0) } as const;

/**
 * Reads the node's identity from `raft/node.json` and `raft/peers.json`, creating the directory and saving any changes. The error message
 * is meant to follow `failed to open store: `. Throws FileError.
 */
export function openIdentity(ports: IdentityPorts, config: Config, outdated: OutdatedPart): Outcome<Identity> {
  const { files } = ports;
  const dir = raftDir(config);
  files.makeDir(dir);
  const stored = readCurrent(files, config.dataDir, outdated);
  if (!stored.ok) return stored;
  if (lacksHub(config, stored.value))
    return failed(`${config.dataDir} belongs to a guest: add -hub and -hub-token, or use another data directory`);
  const nonce = stored.value?.nonce ?? makeNonce(ports.entropy);
  const guestId = config.hub === null ? null : guestIdOf(nonce);
  const own = chooseId(config, stored.value?.id ?? guestId);
  if (!own.ok) return own;
  const { id, notices } = own.value;
  const peers = readPeers(files, `${dir}/peers.json`, id);
  if (!peers.ok) return peers;
  const members = peers.value ?? stored.value?.members ?? [];
  const checked = configuration(withOwnAddress(members, id, config.raftAdvertised.text));
  if (!checked.ok) return checked;
  // A new directory must not keep an ID with which no cluster would have room for it.
  const self = { id, address: config.raftAdvertised.text, voter: true, dataDirId: nonce };
  const sizeError = memberListError(
    stored.value === null && peers.value === null ? { members: [self] } : checked.value,
  );
  if (sizeError !== null) return failed(sizeError);
  const forced = peers.value === null ? null : checked.value;
  // A single node needs no agreement about the ID.
  const found = stored.value?.cluster ?? (members.length > 0 ? nonce : null);
  const clusterId = forced === null ? found : forcedClusterId(forced.members, nonce, ports.hasher);
  const index = stored.value?.index ?? logIndex(0);
  const text = identityText({ id, nonce, cluster: clusterId, members: checked.value.members, index });
  if (text !== stored.value?.text) replaceText(files, identityPath(config.dataDir), text, "synced");
  if (forced !== null) notices.push(`cluster configuration set from ${dir}/peers.json`);
  return done({
    id: guestId ?? id,
    ownerId: id,
    nonce,
    clusterId,
    configuration: forced ?? checked.value,
    configurationIndex: index,
    forced,
    isNew: stored.value === null,
    notices,
  });
}

/** Records that the members of `peers.json` apply from `index` on, so that they are not forced again. Throws FileError. */
export function settlePeers(files: Files, config: Config, identity: Identity, index: LogIndex): void {
  const dir = raftDir(config);
  const { id, nonce, clusterId: cluster, configuration } = identity;
  const text = identityText({ id, nonce, cluster, members: configuration.members, index });
  replaceText(files, identityPath(config.dataDir), text, "synced");
  files.rename(`${dir}/peers.json`, `${dir}/peers.info`);
  files.syncDir(dir);
}

/** Returns whether `peers.json` is about to give this node a vote, which it does whatever the flags say. Throws FileError. */
export function isForcedToVote(files: Files, config: Config): boolean {
  const stored = readIdentity(files, config.dataDir);
  const own = (stored.ok ? stored.value?.id : null) ?? config.nodeId;
  const peers = readPeers(files, `${raftDir(config)}/peers.json`, own);
  return peers.ok && peers.value?.some(({ id, voter }) => id === own && voter) === true;
}

/** Removes from the identity what only makes sense together with the log. Throws FileError. */
export function forgetMembers(files: Files, dataDir: string): void {
  const stored = readIdentity(files, dataDir);
  if (!stored.ok || stored.value === null || stored.value.nonce === null) return;
  const text = identityText({ id: stored.value.id, nonce: stored.value.nonce, ...noCluster });
  if (text !== stored.value.text) replaceText(files, identityPath(dataDir), text, "synced");
}

/** Returns an error message if the data directory is rqlite's, as recognized by its log `raft.db`, or else null. Read-only. */
export function foreignDirError(files: Files, dataDir: string): string | null {
  if (!files.exists(`${dataDir}/raft.db`) || files.exists(identityPath(dataDir))) return null;
  return `${dataDir} is a data directory of rqlite, whose format is different: start with an empty data directory, and load a backup that rqlite has made`;
}

/** Returns the identity of a stopped node, or null if the directory has none. Read-only. Throws FileError. */
export const readIdentity = (files: Files, dataDir: string): Verified<StoredIdentity | null> =>
  readStored(files, identityPath(dataDir));

function readCurrent(files: Files, dataDir: string, outdated: OutdatedPart): Verified<StoredIdentity | null> {
  const stored = readIdentity(files, dataDir);
  if (!stored.ok || stored.value === null || outdated === "none") return stored;
  return done({ ...stored.value, ...(outdated === "cluster" ? noCluster : { index: logIndex(0) }) });
}

/** A guest must never find itself among the members, whatever they are called. */
const guestIdOf = (nonce: string): NodeId => nodeId(`guest-${nonce}`);

const lacksHub = ({ hub }: Config, stored: StoredIdentity | null): boolean =>
  hub === null && stored !== null && stored.nonce !== null && stored.id === guestIdOf(stored.nonce);

const raftDir = ({ dataDir }: Config): string => `${dataDir}/raft`;

/** Content of `raft/node.json`. */
export interface StoredIdentity {
  readonly id: NodeId;
  /** Null in format version 1, which had none. */
  readonly nonce: string | null;
  readonly cluster: string | null;
  readonly members: readonly Member[];
  readonly index: LogIndex;
  readonly text: string;
}

function readStored(files: Files, path: string): Verified<StoredIdentity | null> {
  const text = readLenientText(files, path);
  if (text === null) return done(null);
  const parsed = parseJson(text);
  const value = parsed.ok ? parsed.value : null;
  const damage = damaged(
    `${path} is damaged: put raft/peers.json in its place, or remove it. If other files are damaged too, save the data with 'quolite check -salvage FILE DIR'`,
  );
  if (typeof value !== "object" || value === null || !("version" in value) || !("id" in value)) return damage;
  const { version, id } = value;
  if (typeof version !== "number" || typeof id !== "string" || id === "") return damage;
  if (version > formatVersion) return failed(`${path} is of a newer format (${version})`);
  const listed = "members" in value ? value.members : [];
  const members = Array.isArray(listed) && listed.length === 0 ? done([]) : parseMembers(listed);
  if (!members.ok) return damaged(`${path}: ${members.error}`);
  const nonce = "nonce" in value ? hexOf(value.nonce) : null;
  const cluster = "cluster" in value ? hexOf(value.cluster) : null;
  const index = "members_index" in value ? value.members_index : 0;
  if (typeof index !== "number" || !Number.isSafeInteger(index) || index < 0) return damage;
  return done({ id: nodeId(id), nonce, cluster, members: members.value, index: logIndex(index), text });
}

const hexOf = (value: unknown): string | null =>
  typeof value === "string" && /^[0-9a-f]{16}$/.test(value) ? value : null;

const makeNonce = (entropy: Entropy): string => randomHex(entropy, 8);

/** Chooses the node's ID. A data directory keeps its first ID forever, even one that was only the node's address by default. */
function chooseId(config: Config, stored: NodeId | null): Outcome<{ id: NodeId; notices: string[] }> {
  if (stored === null || stored === config.nodeId) return done({ id: config.nodeId, notices: [] });
  if (config.hub !== null) return done({ id: stored, notices: [] });
  if (config.nodeId !== config.raftAdvertised.text)
    return failed(
      `node ID is ${config.nodeId}, but this data directory belongs to node ${stored}: use -node-id ${stored}`,
    );
  return done({ id: stored, notices: [`this data directory belongs to node ${stored}, which keeps that ID`] });
}

function readPeers(files: Files, path: string, own: NodeId): Outcome<readonly Member[] | null> {
  const text = readText(files, path);
  if (text === null) return done(null);
  const value = parseJson(text);
  const members = value.ok ? parseMembers(value.value) : value;
  if (!members.ok) return failed(`failed to read peers file: ${members.error}`);
  const wrong = members.value.find(({ address }) => address.includes("://"));
  if (wrong !== undefined) return failed(`failed to recover node: protocol specified in address: ${wrong.address}`);
  const lost = members.value.find(({ address }) => !/^(?:\[[^\]]*\]|[^:]*):[^:]*$/.test(address));
  if (lost !== undefined) return failed(`failed to recover node: address ${lost.address}: missing port in address`);
  if (members.value.some(({ id }) => id === own)) return members;
  return failed(
    `${path} does not name this node, ${own}: add it if it belongs to the cluster, else start it with an empty data directory and -join`,
  );
}

/** Updates the address of a single node, which may have moved. A list of several members must stay identical on all of them. */
function withOwnAddress(members: readonly Member[], id: NodeId, address: string): readonly Member[] {
  const [only, ...others] = members;
  return only?.id === id && others.length === 0 ? [{ ...only, address }] : members;
}

interface IdentityFile {
  readonly id: NodeId;
  readonly nonce: string;
  readonly cluster: string | null;
  readonly members: readonly Member[];
  readonly index: LogIndex;
}

function identityText({ id, nonce, cluster, members, index }: IdentityFile): string {
  const known = { version: formatVersion, id, nonce, cluster, members: memberObjects(members) };
  return `${JSON.stringify(index === 0 ? known : { ...known, members_index: index }, null, 2)}\n`;
}
