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

/** Reads the `-auth` file and the key for tokens, and again after each change. If one is invalid then, the last ones stay in use. */
export async function openCredentials(
  ports: CredentialPorts,
  { authFile, authTokenKeyFile, joinAs }: Pick<Config, "authFile" | "authTokenKeyFile" | "joinAs">,
  log: Logger,
): Promise<Outcome<NodeCredentials>> {
  if (authFile === null && authTokenKeyFile !== null)
    return failed("-auth-jwt-key needs -auth, which names the users: without it everything is allowed");
  if (authFile === null) return done({ authorizer: null, userOf: () => null, own: null, onChange: () => undefined });
  // Most databases within a program do without.
  const { watchCredentials } = await import("./watched-credentials.ts");
  return watchCredentials(ports, authFile, authTokenKeyFile, joinAs, log);
}
