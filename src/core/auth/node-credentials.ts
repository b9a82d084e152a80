import { done, failed, type Outcome } from "../base/mod.ts";
import type { Logger } from "../ports/mod.ts";
import type { CredentialConfig, CredentialPorts, NodeCredentials } from "./watched-credentials.ts";

/**
 * Reads the `-auth` file and the keys for tokens, and again after each change. If one is invalid then, the last ones stay in use.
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
  // Most databases within a program do without.
  const { watchCredentials } = await import("./watched-credentials.ts");
  return watchCredentials(ports, { ...config, authFile }, log, usesDatabases);
}
