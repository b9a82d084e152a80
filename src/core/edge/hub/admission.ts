import { hasPermission, type Recognition } from "../../auth/mod.ts";
import { done, failed, isUnchecked, type Outcome } from "../../base/mod.ts";
import type { GuestHello, GuestRefusal } from "../../peers/wire/mod.ts";
import type { GuestDatabase } from "./guest.ts";

/** Leaves room for the connections that a device has lost without the hub noticing yet. */
const perTokenMax = 4;

export interface AdmissionFacts {
  readonly hello: GuestHello;
  readonly hasClusterKey: boolean;
  /** False with `-node-cert` but without `-node-verify-client`. */
  readonly verifiesPeers: boolean;
  readonly token: Recognition;
  /** Null unless the token is bound to a database that this node has found. */
  readonly database: GuestDatabase | null;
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
  // `all` has never let a bound token connect, and tenants may hold such tokens.
  if (token.database !== undefined && !token.permissions.has("replicate"))
    return refused(`the token ${token.name} is bound to a database, so it needs the permission replicate itself`);
  if (!hasPermission(token.permissions, "replicate"))
    return refused(`the token ${token.name} lacks the permission replicate`);
  return done(token.name);
}

const nameOfDatabase = (token: Recognition): string | undefined =>
  typeof token === "object" ? token.database : undefined;

/** Like `judgeToken`, for a guest that is connected. After a rename it must connect again, so that it is bound to the new name. */
export function judgeAgain(token: Recognition, database: GuestDatabase | null): Admission {
  const judged = judgeToken(token);
  return judged.ok && nameOfDatabase(token) !== database?.name ? refused("its database was renamed") : judged;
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
  if (!hello.abilities.includes("database-guests"))
    return refused(`quolite ${hello.version} is too old to follow this hub: upgrade the device`);
  // The two were read one after the other.
  if (nameOfDatabase(facts.token) !== facts.database?.name) return notCurrent;
  if (facts.guestsOfToken >= perTokenMax)
    return refused(`${perTokenMax} devices already use the token ${token.value}: give each device its own`);
  if (facts.guests >= guestsMax) return refused(`this node of the hub already has its maximum of ${guestsMax} guests`);
  return token;
}
