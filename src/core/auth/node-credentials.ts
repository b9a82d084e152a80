import { done, failed, isPromise, type Outcome } from "../base/mod.ts";
import type { Logger } from "../ports/mod.ts";
import type { ClusterKeys } from "./cluster-key.ts";
import type { DatabaseFacts, FindUser } from "./credential-store.ts";
import type { RefusalListener } from "./issued-credentials.ts";
import type { CredentialConfig, CredentialPorts, NodeCredentials } from "./watched-credentials.ts";

/**
 * Loads the `-auth` file and the token keys, and reloads them when they change. If a reload fails, the previous ones stay in use.
 */
export async function openCredentials(
  ports: CredentialPorts,
  config: CredentialConfig,
  log: Logger,
  databases: DatabaseFacts = { areUsed: () => true, vacatedMs: () => "unavailable" },
  keys: ClusterKeys | null = null,
  onRefused?: RefusalListener,
): Promise<Outcome<NodeCredentials>> {
  const { authFile, authTokenKeyFile, authAudience } = config;
  const hasIssuer = (config.authJwks ?? config.authIssuer) !== null;
  if (authTokenKeyFile === null && !hasIssuer && authAudience !== null)
    return failed("-auth-audience needs -auth-jwt-key or -auth-jwks, because only tokens have an audience");
  if (authFile !== null || keys !== null) {
    // Loaded lazily, because most embedded databases have no users.
    const { watchCredentials } = await import("./watched-credentials.ts");
    return watchCredentials(ports, config, log, databases, keys, onRefused);
  }
  if (hasIssuer || authTokenKeyFile !== null)
    return failed(
      `${hasIssuer ? "-auth-jwks" : "-auth-jwt-key"} needs -auth or -cluster-key: without them everything is allowed`,
    );
  return done({ authorizer: null, userOf: () => null, own: null, onChange: () => undefined, isRevoked: () => false });
}

/** Like `userOf`, but also names a token that has been withdrawn since it sent its request, and never rejects. Only for the logs. */
export function loggedUserOf({ userOf, keyed }: NodeCredentials): FindUser {
  return (origin) => {
    const user = keyed?.uses.lastNameOf(origin.authorization) ?? userOf(origin);
    return isPromise(user) ? user.catch(() => null) : user;
  };
}
