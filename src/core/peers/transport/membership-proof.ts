import { sameSecret } from "../../base/mod.ts";
import type { CallName } from "../wire/mod.ts";

// Only members know their cluster's ID, and nodes that are joining. No node reveals it to a node that has not named it.

/** Calls that members make for themselves, and not for a client. */
const forMembers: ReadonlySet<CallName> = new Set([
  "heartbeat",
  "snapshot-describe",
  "snapshot-ask",
  "image-ask",
  "rows",
  "keep-capturing",
  "use-databases",
  "erased",
  "identity",
  "disk-room",
  "database-room",
  "node-state",
]);

export const isForMembers = (name: CallName): boolean => forMembers.has(name);

/** Returns the `authorization` of a member's calls to others. */
export const membershipProof = (clusterId: string): string => `Cluster ${clusterId}`;

export const provesMembership = (authorization: string | null, clusterId: string | null): boolean =>
  clusterId !== null && sameSecret(membershipProof(clusterId), authorization ?? "");
