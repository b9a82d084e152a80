import { done, failed, type Outcome } from "../base/mod.ts";
import { readNamedFile, WatchedFiles } from "../config/mod.ts";
import type { Logger } from "../ports/mod.ts";
import { CredentialStore } from "./credential-store.ts";
import { type CredentialsFile, parseCredentials } from "./credentials-file.ts";
import type { CredentialPorts, NodeCredentials } from "./node-credentials.ts";
import { PasswordChecks } from "./password-checks.ts";
import { readTokenKey, WebTokens } from "./web-tokens.ts";

/** Users, and what checks their tokens. */
interface Sources {
  readonly file: CredentialsFile;
  readonly tokens: WebTokens | null;
}

/** Reads the file of users, and again after each change. `keyFile`: null if there are no tokens. */
export function watchCredentials(
  ports: CredentialPorts,
  authFile: string,
  authTokenKeyFile: string | null,
  joinAs: string | null,
  log: Logger,
): Outcome<NodeCredentials> {
  const { files, timers, entropy, workers } = ports;
  const watched = new WatchedFiles(
    files,
    authTokenKeyFile === null ? [authFile] : [authFile, authTokenKeyFile],
    timers,
  );
  const warn = ({ file }: Sources): void => {
    for (const warning of file.warnings) log.log("auth", `${authFile}: ${warning}`);
  };
  const first = readSources(ports, authFile, authTokenKeyFile);
  if (!first.ok) return failed(`failed to get credential store: ${first.error}`);
  warn(first.value);
  const { file, tokens } = first.value;
  const store = new CredentialStore(file.users, tokens, joinAs, entropy, new PasswordChecks(workers, timers));
  if (store.own === "hashed")
    return failed(`-join-as needs the password of ${joinAs} itself, and ${authFile} has only a hash of it`);
  const listeners: (() => void)[] = [];
  watched.watch(() => {
    const renewed = readSources(ports, authFile, authTokenKeyFile);
    if (renewed.ok) store.replace(renewed.value.file.users, renewed.value.tokens);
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
  { files, clock, verifyEd25519 }: CredentialPorts,
  authFile: string,
  keyFile: string | null,
): Outcome<Sources> {
  const text = readNamedFile(files, authFile);
  if (!text.ok) return text;
  const file = parseCredentials(text.value);
  if (!file.ok) return failed(`${authFile}: ${file.error}`);
  if (keyFile === null) return done({ file: file.value, tokens: null });
  const key = readTokenKey(files, keyFile);
  return key.ok ? done({ file: file.value, tokens: new WebTokens(key.value, verifyEd25519, clock) }) : key;
}
