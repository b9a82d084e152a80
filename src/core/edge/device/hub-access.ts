import { done, failed, messageOf, type Outcome, withoutSecrets } from "../../base/mod.ts";
import { type HubConfig, type ReadFiles, readNamedFile, WatchedFiles } from "../../config/mod.ts";
import { type Logger, type Timers, unlessAborted, withTimeLimit } from "../../ports/mod.ts";

const askMsMax = 10_000;

/** An application's function that returns the secret. */
export type AskToken = () => string | PromiseLike<string>;

export interface HubAccess {
  readonly secret: string;
  /** PEM. Null: the system's. */
  readonly authorities: string | null;
}

interface CredentialPorts {
  readonly files: ReadFiles;
  readonly timers: Timers;
  readonly log: Logger;
}

/** A guest's token and the authorities that it trusts. While they can't be read, the last good ones stay in use. */
export class HubCredentials {
  /** Null until they have been read. */
  access: HubAccess | null = null;
  /** Why the last reading has failed, or null. */
  fault: string | null = null;
  readonly #hub: HubConfig;
  readonly #ask: AskToken | null;
  readonly #ports: CredentialPorts;

  /** `ask` takes the place of the token's file. */
  constructor(hub: HubConfig, ask: AskToken | null, ports: CredentialPorts) {
    this.#hub = hub;
    this.#ask = ask;
    this.#ports = ports;
  }

  /** Reads them again whenever a file changes, and then calls `changed`. Must be called before the first `read`. */
  watch(changed: () => void): void {
    const { files, timers } = this.#ports;
    const paths = [this.#ask === null ? this.#hub.tokenFile : null, this.#hub.caFile].filter((path) => path !== null);
    if (paths.length > 0) new WatchedFiles(files, paths, timers).watch(() => void this.read().then(changed));
  }

  async read(): Promise<void> {
    const { files, timers, log } = this.#ports;
    const secret = this.#ask === null ? readSecret(files, this.#hub.tokenFile) : await askSecret(this.#ask, timers);
    const read = secret.ok ? withAuthorities(secret.value, files, this.#hub.caFile) : secret;
    if (!read.ok && read.error !== this.fault && this.access !== null)
      log.log("hub", `${read.error}; the previous one stays in use`);
    this.fault = read.ok ? null : read.error;
    if (read.ok) this.access = read.value;
  }
}

function readSecret(files: ReadFiles, path: string): Outcome<string> {
  const text = readNamedFile(files, path);
  if (!text.ok) return failed(`failed to read -hub-token: ${text.error}`);
  // PowerShell saves a command's output as UTF-16.
  return secretIn(text.value.replaceAll("\0", ""), "-hub-token", path);
}

async function askSecret(ask: AskToken, timers: Timers): Promise<Outcome<string>> {
  try {
    const text = await withTimeLimit(timers, askMsMax, (limit) => unlessAborted(limit, Promise.resolve().then(ask)));
    if (typeof text !== "string") return failed(`the function hubToken must return a string, found ${typeof text}`);
    return secretIn(text, "hubToken", "the function's result");
  } catch (error) {
    return failed(`the function hubToken has failed: ${withoutSecrets(messageOf(error))}`);
  }
}

/** The text may be the whole response of `POST /tokens/NAME`. */
function secretIn(text: string, option: string, source: string): Outcome<string> {
  const secrets = text.match(/\bqlt_[0-9a-f]{32,64}\b/g) ?? [];
  const [secret] = secrets;
  if (secret !== undefined && secrets.length === 1) return done(secret);
  return failed(
    `${option}: expected one secret from POST /tokens/NAME, which starts with qlt_, in ${source}, found ${secrets.length}`,
  );
}

function withAuthorities(secret: string, files: ReadFiles, caFile: string | null): Outcome<HubAccess> {
  if (caFile === null) return done({ secret, authorities: null });
  const authorities = readNamedFile(files, caFile);
  if (!authorities.ok) return failed(`failed to read -hub-ca-cert: ${authorities.error}`);
  if (!authorities.value.includes("BEGIN CERTIFICATE"))
    return failed(`-hub-ca-cert: expected a PEM certificate in ${caFile}`);
  return done({ secret, authorities: authorities.value });
}
