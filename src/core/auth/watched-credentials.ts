import { done, failed, type Outcome } from "../base/mod.ts";
import type { Config, ReadFiles } from "../config/mod.ts";
import { readNamedFile, WatchedFiles } from "../config/mod.ts";
import type { Logger, RuntimePorts } from "../ports/mod.ts";
import type { ClusterKeys } from "./cluster-key.ts";
import type { Authorizer, DatabaseFacts, FindUser, OpenUse } from "./credential-store.ts";
import { CredentialStore } from "./credential-store.ts";
import { parseCredentials, type User } from "./credentials-file.ts";
import { type ForeignConfig, openForeignTokens } from "./foreign-tokens.ts";
import { IssuedCredentials, type RefusalListener, type TokenFinder } from "./issued-credentials.ts";
import type { IssuerPorts } from "./issuer-keys.ts";
import { PasswordChecks } from "./password-checks.ts";
import { readTokenKeys, WebTokens } from "./web-tokens.ts";

/** Permissions of clients, and this node's own credentials. */
export interface NodeCredentials {
  /** Null if authentication is disabled. */
  readonly authorizer: Authorizer | null;
  /** Always returns null if authentication is disabled. */
  readonly userOf: FindUser;
  /** The `Authorization` header for this node's calls to its peers (`-join-as`, or the cluster key), or null. */
  readonly own: string | null;
  /** Calls `changed` after each change of the users or of the key for tokens. */
  onChange(changed: () => void): void;
  /** Whether a token or a secret of the cluster key, which this node has accepted before, is definitely no longer valid for this use. */
  isRevoked(use: OpenUse): boolean | Promise<boolean>;
  /** Absent without a cluster key. */
  readonly keyed?: KeyedCredentials;
}

/** What the cluster's tokens need of a node's credentials. */
export interface KeyedCredentials {
  readonly uses: Pick<IssuedCredentials, "lastNameOf">;
  readonly keys: ClusterKeys;
  useTokens(tokens: TokenFinder): void;
  /** Returns why a token with this name and subject would not work, or null. */
  conflictOf(name: string, subject: string | null): string | null;
}

export type CredentialPorts = Pick<RuntimePorts, "clock" | "timers" | "entropy" | "workers"> &
  IssuerPorts & {
    readonly files: ReadFiles;
  };

export type CredentialConfig = Pick<Config, "authFile" | "authTokenKeyFile" | "joinAs"> & ForeignConfig;

/** The parsed contents of the watched files. */
interface Sources {
  readonly users: readonly User[];
  readonly tokens: WebTokens | null;
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
}

/** Loads the credentials file and the token keys, and reloads them when they change. */
export function watchCredentials(
  ports: CredentialPorts,
  config: CredentialConfig,
  log: Logger,
  databases: DatabaseFacts,
  keys: ClusterKeys | null,
  onRefused?: RefusalListener,
): Outcome<NodeCredentials> {
  const { authFile, authTokenKeyFile, joinAs } = config;
  const { files, timers, entropy, workers } = ports;
  const watched = new WatchedFiles(
    files,
    [authFile, authTokenKeyFile].filter((path) => path !== null),
    timers,
  );
  const warn = ({ refusals, warnings }: Sources): void => {
    for (const refusal of refusals) log.log("auth", `a user is locked out until this is corrected: ${refusal}`);
    for (const warning of warnings) log.log("auth", warning);
  };
  const first = readSources(ports, config);
  if (!first.ok) return failed(`failed to get credential store: ${first.error}`);
  if (first.value.refusals.length > 0)
    return failed(`failed to get credential store: ${first.value.refusals.join("; ")}`);
  warn(first.value);
  const { users, tokens } = first.value;
  const checks = new PasswordChecks(workers, timers, log);
  const foreign = openForeignTokens(ports, config, log);
  if (!foreign.ok) return foreign;
  const issued = new IssuedCredentials(keys, foreign.value, onRefused);
  const store = new CredentialStore(users, tokens, joinAs, entropy, checks, databases, issued);
  if (store.own === "hashed")
    return failed(`-join-as needs the password of ${joinAs} itself, and ${authFile} has only a hash of it`);
  const listeners: (() => void)[] = [];
  watched.watch(() => {
    // Keeping the previous file because of a refused user would leave that user the rights that the change takes away.
    const renewed = readSources(ports, config);
    if (renewed.ok) store.replace(renewed.value.users, renewed.value.tokens);
    for (const changed of listeners) changed();
    const end = renewed.ok
      ? "credentials reloaded"
      : "failed to reload credentials, so the previous ones remain in use";
    log.log("auth", renewed.ok ? `${end} from ${authFile ?? authTokenKeyFile}` : `${end}: ${renewed.error}`);
    if (renewed.ok) warn(renewed.value);
  });
  const useTokens = (finder: TokenFinder): void => {
    issued.tokens = finder;
  };
  return done({
    authorizer: store.authorize,
    userOf: store.userOf,
    isRevoked: store.isRevoked,
    ...(keys && { keyed: { keys, useTokens, uses: issued, conflictOf: store.conflictOf } }),
    onChange(changed) {
      listeners.push(changed);
      keys?.onChange(changed);
    },
    get own() {
      return (store.own === "hashed" ? null : store.own) ?? (keys && `Bearer ${keys.current[0].nodeSecret}`);
    },
  });
}

/** With only a cluster key, probes can still ask whether the node is ready. */
const withoutFile = '[{"username": "*", "perms": ["ready"]}]';

function readSources(
  { files, clock }: CredentialPorts,
  { authFile, authTokenKeyFile, authAudience, authJwks }: CredentialConfig,
): Outcome<Sources> {
  const text = authFile === null ? done(withoutFile) : readNamedFile(files, authFile);
  if (!text.ok) return text;
  const file = parseCredentials(text.value, (authTokenKeyFile ?? authJwks) !== null);
  if (!file.ok) return failed(`${authFile}: ${file.error}`);
  const { users } = file.value;
  const refusals = file.value.refusals.map((refusal) => `${authFile}: ${refusal}`);
  const warnings = file.value.warnings.map((warning) => `${authFile}: ${warning}`);
  if (authTokenKeyFile === null) return done({ users, tokens: null, refusals, warnings });
  const read = readTokenKeys(files, authTokenKeyFile);
  if (!read.ok) return read;
  const tokens = new WebTokens(read.value.keys, authAudience, clock);
  return done({ users, tokens, refusals, warnings: [...warnings, ...read.value.warnings] });
}
