import { sameSecret } from "../../base/mod.ts";
import type { CallName } from "../wire/mod.ts";

// The cluster ID serves as a shared secret: only members and joining nodes know it, and no handshake reveals it.

/** Calls that members make on their own behalf rather than for a single client. */
const forMembers: ReadonlySet<CallName> = new Set([
  "heartbeat",
  "snapshot-describe",
  "snapshot-receipts",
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
  "clock",
  "guests",
  "queued",
  "prepare-vote",
]);

export const isForMembers = (name: CallName): boolean => forMembers.has(name);

/** Returns the `authorization` of a member's calls to others. */
export const membershipProof = (clusterId: string): string => `Cluster ${clusterId}`;

export const provesMembership = (authorization: string | null, clusterId: string | null): boolean =>
  clusterId !== null && sameSecret(membershipProof(clusterId), authorization ?? "");
