import { done, failed, type Outcome } from "../base/mod.ts";
import type { Logger } from "../ports/mod.ts";
import type { CredentialConfig, CredentialPorts, NodeCredentials } from "./watched-credentials.ts";

/**
 * Loads the `-auth` file and the token keys, and reloads them when they change. If a reload fails, the previous ones stay in use.
 * `usesDatabases` tells whether the cluster may have named databases.
 */
export async function openCredentials(
  ports: CredentialPorts,
  config: CredentialConfig,
  log: Logger,
  usesDatabases = (): boolean => true,
): Promise<Outcome<NodeCredentials>> {
  const { authFile, authTokenKeyFile, authAudience } = config;
  if (authTokenKeyFile === null && authAudience !== null)
    return failed("-auth-audience needs -auth-jwt-key, because only tokens have an audience");
  if (authFile === null && authTokenKeyFile !== null)
    return failed("-auth-jwt-key needs -auth, which names the users: without it everything is allowed");
  if (authFile === null) return done({ authorizer: null, userOf: () => null, own: null, onChange: () => undefined });
  // Loaded lazily, because most embedded databases have no users.
  const { watchCredentials } = await import("./watched-credentials.ts");
  return watchCredentials(ports, { ...config, authFile }, log, usesDatabases);
}
