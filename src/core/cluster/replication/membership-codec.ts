import { done, failed, type LogIndex, nodeId, type Outcome } from "../../base/mod.ts";
import { type Configuration, configuration, type EntryId, eraOf, type Member } from "../../consensus/raft/mod.ts";
import { membershipBytesMax } from "../../storage/log/mod.ts";

/** Content of a membership entry: the cluster's ID, and its members from this entry on. */
interface StoredConfiguration {
  readonly clusterId: string;
  readonly configuration: Configuration;
}

const version = 1;

/**
 * Returns whether a membership entry replaces the members that were forced at an index. `base` is a checkpoint or snapshot that has the
 * entry. A survivor that has got the leader's snapshot has entries of the recovered cluster even below its own forced index.
 */
export const supersedes = (entry: EntryId, forced: LogIndex, base: EntryId): boolean =>
  forced === 0 ||
  entry.index > forced ||
  (base.index > forced && eraOf(base.term) > 0 && eraOf(entry.term) === eraOf(base.term));

export function encodeConfiguration({ clusterId, configuration }: StoredConfiguration): Uint8Array<ArrayBuffer> {
  const members = configuration.members.map(({ id, address, voter, dataDirId }) => [id, address, voter, dataDirId]);
  return new TextEncoder().encode(JSON.stringify({ version, cluster: clusterId, members }));
}

/** Returns why these members don't fit into a membership entry, or null if they do. */
export function memberListError(configuration: Configuration): string | null {
  // Every cluster's ID has this length.
  const { length } = encodeConfiguration({ clusterId: "0".repeat(16), configuration });
  if (length <= membershipBytesMax) return null;
  return `the member list would take ${length} bytes, but is limited to ${membershipBytesMax}: use fewer nodes, or shorter node IDs and addresses`;
}

/** Decodes a body that `encodeConfiguration` wrote on any node. */
export function decodeConfiguration(body: Uint8Array): Outcome<StoredConfiguration> {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch {
    return failed("a membership entry is not valid JSON");
  }
  if (typeof value !== "object" || value === null || !("version" in value) || value.version !== version)
    return failed("a membership entry is of a newer version");
  if (!("cluster" in value) || typeof value.cluster !== "string") return failed("a membership entry without a cluster");
  if (!("members" in value) || !Array.isArray(value.members)) return failed("a membership entry without members");
  const members: Member[] = [];
  for (const row of value.members) {
    const member = parseRow(row);
    if (member === null) return failed("a membership entry with a broken member");
    members.push(member);
  }
  const checked = configuration(members);
  return checked.ok ? done({ clusterId: value.cluster, configuration: checked.value }) : checked;
}

function parseRow(row: unknown): Member | null {
  if (!Array.isArray(row)) return null;
  const [id, address, voter, dataDirId]: unknown[] = row;
  if (typeof id !== "string" || typeof address !== "string" || typeof voter !== "boolean") return null;
  // JSON encodes an unknown directory ID as null.
  return { id: nodeId(id), address, voter, dataDirId: typeof dataDirId === "string" ? dataDirId : undefined };
}
