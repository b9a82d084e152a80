import { done, failed, type Outcome } from "../base/mod.ts";
import type { Config, ReadFiles } from "../config/mod.ts";
import type { Logger, RuntimePorts } from "../ports/mod.ts";
import type { Authorizer, FindUser } from "./credential-store.ts";

/** Permissions of clients, and this node's own credentials. */
export interface NodeCredentials {
  /** Null: everybody may do everything. */
  readonly authorizer: Authorizer | null;
  /** Without users it knows nobody. */
  readonly userOf: FindUser;
  /** The `Authorization` header for this node's own calls to others (`-join-as`); null: none. */
  readonly own: string | null;
  /** Calls `changed` after each change of the users or of the key for tokens. */
  onChange(changed: () => void): void;
}

export type CredentialPorts = Pick<RuntimePorts, "clock" | "timers" | "entropy" | "workers" | "verifyEd25519"> & {
  readonly files: ReadFiles;
};

export type CredentialConfig = Pick<Config, "authFile" | "authTokenKeyFile" | "authAudience" | "joinAs">;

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
