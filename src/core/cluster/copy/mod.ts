/** cluster/copy: owns this node's copy of the database, and the copies that the node saves before it gives one up. */

export { CopyErasure, doubtPrefix, readErasures } from "./copy-erasure.ts";
export { CopyKeeper, type CopyStatus } from "./copy-keeper.ts";
export { type DamagePolicy, firstDamagePolicy, nextDamagePolicy, stopOnDamage } from "./damage-policy.ts";
export { prepareCopy, withKnownVoters } from "./startup.ts";
