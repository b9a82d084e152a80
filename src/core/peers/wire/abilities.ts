import type { NodeAddress } from "./calls.ts";

/**
 * Abilities that nodes of earlier releases lack. A cluster relies on one only once all its members have it. New
 * abilities are added here, and never removed.
 * - `row-changes`: reads settings entries, and entries with row changes.
 * - `disk-room`, `database-room`: answers the call of that name.
 * - `databases`: knows named databases, and the settings entry that says so.
 * - `log-differences`: starts on a log with differences of pages.
 */
const known = ["row-changes", "disk-room", "databases", "log-differences", "database-room"] as const;
export type Ability = (typeof known)[number];

/** The abilities of this node. */
export const abilities: readonly string[] = known;

export const lacksAbility = ({ id, address }: NodeAddress): string =>
  `node ${id} at ${address} runs a version of quolite that is too old for this: upgrade it first`;
