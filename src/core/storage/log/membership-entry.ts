import type { LogIndex, Term } from "../../base/mod.ts";

/** An entry that defines the cluster's members from its index on. The host defines the body's format. */
export interface MembershipEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly body: Uint8Array<ArrayBuffer>;
}

/** Size limit of the body, which must fit into the checkpoint record once its entry is compacted away. */
export const membershipBytesMax = 3584;
