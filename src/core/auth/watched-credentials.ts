import { done, failed, type Outcome } from "../base/mod.ts";
import type { Config, ReadFiles } from "../config/mod.ts";
import { readNamedFile, WatchedFiles } from "../config/mod.ts";
import type { Logger, RuntimePorts } from "../ports/mod.ts";
import type { Authorizer, FindUser } from "./credential-store.ts";
import { CredentialStore } from "./credential-store.ts";
import { parseCredentials, type User } from "./credentials-file.ts";
import { PasswordChecks } from "./password-checks.ts";
import { readTokenKeys, WebTokens } from "./web-tokens.ts";

/** Permissions of clients, and this node's own credentials. */
export interface NodeCredentials {
  /** Null if authentication is disabled. */
  readonly authorizer: Authorizer | null;
  /** Always returns null if authentication is disabled. */
  readonly userOf: FindUser;
  /** The `Authorization` header for this node's calls to its peers (`-join-as`), or null. */
  readonly own: string | null;
  /** Calls `changed` after each change of the users or of the key for tokens. */
  onChange(changed: () => void): void;
}

export type CredentialPorts = Pick<RuntimePorts, "clock" | "timers" | "entropy" | "workers"> & {
  readonly files: ReadFiles;
};

export type CredentialConfig = Pick<Config, "authFile" | "authTokenKeyFile" | "authAudience" | "joinAs">;

/** The parsed contents of the watched files. */
interface Sources {
  readonly users: readonly User[];
  readonly tokens: WebTokens | null;
  readonly warnings: readonly string[];
}

type WatchedConfig = CredentialConfig & { readonly authFile: string };

/** Loads the credentials file and the token keys, and reloads them when they change. */
export function watchCredentials(
  ports: CredentialPorts,
  config: WatchedConfig,
  log: Logger,
  usesDatabases: () => boolean,
): Outcome<NodeCredentials> {
  const { authFile, authTokenKeyFile, joinAs } = config;
  const { files, timers, entropy, workers } = ports;
  const watched = new WatchedFiles(
    files,
    authTokenKeyFile === null ? [authFile] : [authFile, authTokenKeyFile],
    timers,
  );
  const warn = ({ warnings }: Sources): void => {
    for (const warning of warnings) log.log("auth", warning);
  };
  const first = readSources(ports, config);
  if (!first.ok) return failed(`failed to get credential store: ${first.error}`);
  warn(first.value);
  const { users, tokens } = first.value;
  const checks = new PasswordChecks(workers, timers, log);
  const store = new CredentialStore(users, tokens, joinAs, entropy, checks, usesDatabases);
  if (store.own === "hashed")
    return failed(`-join-as needs the password of ${joinAs} itself, and ${authFile} has only a hash of it`);
  const listeners: (() => void)[] = [];
  watched.watch(() => {
    const renewed = readSources(ports, config);
    if (renewed.ok) store.replace(renewed.value.users, renewed.value.tokens);
    for (const changed of listeners) changed();
    const end = renewed.ok ? "credentials reloaded" : "failed to reload credentials, the last ones stay in force";
    log.log("auth", renewed.ok ? `${end} from ${authFile}` : `${end}: ${renewed.error}`);
    if (renewed.ok) warn(renewed.value);
  });
  return done({
    authorizer: store.authorize,
    userOf: store.userOf,
    onChange: (changed) => void listeners.push(changed),
    get own() {
      return store.own === "hashed" ? null : store.own;
    },
  });
}

function readSources(
  { files, clock }: CredentialPorts,
  { authFile, authTokenKeyFile, authAudience }: WatchedConfig,
): Outcome<Sources> {
  const text = readNamedFile(files, authFile);
  if (!text.ok) return text;
  const file = parseCredentials(text.value);
  if (!file.ok) return failed(`${authFile}: ${file.error}`);
  const { users } = file.value;
  const warnings = file.value.warnings.map((warning) => `${authFile}: ${warning}`);
  if (authTokenKeyFile === null) return done({ users, tokens: null, warnings });
  const read = readTokenKeys(files, authTokenKeyFile);
  if (!read.ok) return read;
  const tokens = new WebTokens(read.value.keys, authAudience, clock);
  return done({ users, tokens, warnings: [...warnings, ...read.value.warnings] });
}
