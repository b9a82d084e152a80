import type { LogIndex, Term } from "../../base/mod.ts";
import type { GuestPosition } from "../../peers/wire/mod.ts";

/**
 * How a guest's copy relates to this node's log.
 * - `in-log`: the log has the entries that follow it.
 * - `before-log`: it needs a snapshot, because it is empty or the log has moved on.
 * - `ahead`: either this node lags, or the cluster has gone back in time.
 * - `other-history`: it is no earlier state of this database.
 */
export type Standing = "in-log" | "before-log" | "ahead" | "other-history";

export interface HubLog {
  readonly clusterId: string | null;
  readonly currentTerm: Term;
  readonly commitIndex: LogIndex;
  /** The term and the database's checksum at the guest's index, where this node still knows them. */
  readonly term: Term | null;
  readonly checksum: bigint | null;
}

export function standingOf(guest: GuestPosition, hub: HubLog): Standing {
  if (guest.state === "contradicted") return "other-history";
  if (guest.clusterId !== null && guest.clusterId !== hub.clusterId) return "other-history";
  if (guest.index > hub.commitIndex || guest.currentTerm > hub.currentTerm) return "ahead";
  // Only a snapshot is sure to name the present members and the cluster's ID.
  if (guest.index === 0 || hub.term === null) return "before-log";
  const isSame = guest.term === hub.term && (hub.checksum === null || guest.checksum === hub.checksum);
  return isSame ? "in-log" : "other-history";
}
