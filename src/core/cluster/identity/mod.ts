/** cluster/identity: who a node is, and what its data directory says about its cluster without the log. */
export {
  type Founder,
  foreignDirError,
  forgetMembers,
  foundedClusterId,
  type Identity,
  type IdentityPorts,
  identityPath,
  isForcedToVote,
  memberObjects,
  type OutdatedPart,
  openIdentity,
  readIdentity,
  type StoredIdentity,
  settlePeers,
} from "./identity.ts";
