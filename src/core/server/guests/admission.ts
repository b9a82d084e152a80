import { hasPermission, type Recognition } from "../../auth/mod.ts";
import { done, failed, isUnchecked, type Outcome } from "../../base/mod.ts";
import { type GuestHello, type GuestRefusal, guestAbilities } from "../../peers/wire/mod.ts";

/** Leaves room for the connections that a device has lost without the hub noticing yet. */
const perTokenMax = 4;

export interface AdmissionFacts {
  readonly hello: GuestHello;
  readonly hasClusterKey: boolean;
  /** False with `-node-cert` but without `-node-verify-client`. */
  readonly verifiesPeers: boolean;
  readonly token: Recognition;
  /** Whether this node has a leader and a recent copy. */
  readonly isCurrent: boolean;
  readonly guestsOfToken: number;
  readonly guests: number;
  readonly guestsMax: number;
}

type Admission = Outcome<string, GuestRefusal>;

const refused = (reason: string): Admission => failed({ type: "refused", reason });
export const notCurrent: Admission = failed({ type: "unavailable", reason: "the hub has no leader, or is not ready" });

/** Other secrets, such as the administrator's, can't be withdrawn from a single device. */
export const isTokenSecret = (secret: string): boolean => secret.startsWith("qlt_");

/** Returns the name of a token that may copy the database. */
export function judgeToken(token: Recognition): Admission {
  if (isUnchecked(token)) return notCurrent;
  if (token === "expired") return refused("the token has expired");
  if (typeof token === "string") return refused("the hub doesn't know the token, which may have been withdrawn");
  if (token.database !== undefined)
    return refused(`the token ${token.name} is bound to one database, but a guest holds them all`);
  if (!hasPermission(token.permissions, "replicate"))
    return refused(`the token ${token.name} lacks the permission replicate`);
  return done(token.name);
}

/** Returns the name of the token if the guest may connect. */
export function decideAdmission(facts: AdmissionFacts): Admission {
  const { hello, guestsMax } = facts;
  if (!facts.hasClusterKey) return refused("the hub needs -cluster-key to admit guests");
  // The log contains the cluster's ID, which is then all that the Raft port asks for.
  if (!facts.verifiesPeers) return refused("a hub with -node-cert needs -node-verify-client to admit guests");
  if (!isTokenSecret(hello.secret))
    return refused("the hub doesn't know the token: a guest needs a secret from POST /tokens, which begins with qlt_");
  if (!facts.isCurrent) return notCurrent;
  const token = judgeToken(facts.token);
  if (!token.ok) return token;
  if (!guestAbilities.every((ability) => hello.abilities.includes(ability)))
    return refused(`quolite ${hello.version} is too old to follow this hub: upgrade the device`);
  if (facts.guestsOfToken >= perTokenMax)
    return refused(`${perTokenMax} devices already use the token ${token.value}: give each device its own`);
  if (facts.guests >= guestsMax) return refused(`this node of the hub already has its maximum of ${guestsMax} guests`);
  return token;
}
