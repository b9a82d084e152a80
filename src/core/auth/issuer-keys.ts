import type { JWK } from "jose";
import { done, failed, isJsonObject, messageOf, type Outcome, parseJson } from "../base/mod.ts";
import { type ReadFiles, readNamedFile, WatchedFiles } from "../config/mod.ts";
import { type Logger, type RuntimePorts, readResponse, withTimeLimit } from "../ports/mod.ts";

export type IssuerPorts = Pick<RuntimePorts, "clock" | "timers" | "httpClient"> & { readonly files: ReadFiles };

/** A public key, with the only algorithm that it may be used for (RFC 8725, section 3.1). */
export type IssuerKey = JWK & { readonly alg: string };

/** By a key's curve or, if it has none, by its type. */
const algorithms = new Map<unknown, string>(Object.entries({ RSA: "RS256", "P-256": "ES256", Ed25519: "EdDSA" }));

export const isAlgorithm = (alg: unknown): boolean => algorithms.values().some((known) => known === alg);

/** Pause between scheduled fetches, which bounds how long a key stays trusted after the issuer has removed it. */
const refreshMs = 300_000;
const retryMs = 10_000;
/** Shortest interval between fetches that clients cause. */
const cooldownMs = 10_000;
const fetchMsMax = 5_000;
const keySetBytesMax = 1024 * 1024;

const loopbackUrl = /^https?:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?\//;

/** The JSON Web Key Set (RFC 7517) of `-auth-jwks`. The last keys stay in use while it can't be read. */
export class IssuerKeys {
  /** Replaced only when the keys change. */
  current: readonly IssuerKey[] = [];
  /** Why the last attempt to read the keys failed; null if it succeeded. */
  failure: string | null = null;
  readonly #ports: IssuerPorts;
  readonly #source: string;
  readonly #log: Logger;
  #fetching: Promise<void> | null = null;
  /** The monotonic time from which a client may cause a fetch. */
  #mayFetchAtMs = 0;

  constructor(ports: IssuerPorts, source: string, log: Logger) {
    this.#ports = ports;
    this.#source = source;
    this.#log = log;
  }

  /** Returns an error message, or null. An issuer that is down does not prevent the start. */
  start(): string | null {
    const source = this.#source;
    if (!source.includes("://")) return this.#watchFile();
    if (!/^https:\/\/[^\s/@#]+\/[^\s#]*$/.test(source) && !loopbackUrl.test(source))
      return "expected a file, or a URL like https://HOST/PATH without credentials (http:// only on loopback)";
    void this.#fetchRegularly();
    return null;
  }

  /** Fetches the keys ahead of schedule, unless that was done recently. Returns whether `current` has every key published before the call. */
  async refresh(): Promise<boolean> {
    if (!this.#source.includes("://")) return this.failure === null;
    // The issuer may have answered a fetch that is under way before it added the key.
    if (this.#fetching !== null) {
      const before = this.current;
      await this.#fetching;
      if (this.failure !== null || this.current !== before) return false;
    }
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#mayFetchAtMs) return false;
    this.#mayFetchAtMs = nowMs + cooldownMs;
    await this.#reload();
    return this.failure === null;
  }

  #watchFile(): string | null {
    const { files, timers } = this.#ports;
    const watched = new WatchedFiles(files, [this.#source], timers);
    const read = (): Outcome<IssuerKey[]> => parseKeySet(readNamedFile(files, this.#source));
    const first = read();
    if (!first.ok) return first.error;
    this.#adopt(first);
    watched.watch(() => this.#adopt(read()));
    return null;
  }

  async #fetchRegularly(): Promise<void> {
    await this.#reload();
    const pauseMs = this.failure === null ? refreshMs : retryMs;
    this.#ports.timers.after(pauseMs, () => void this.#fetchRegularly(), "background");
  }

  #reload(): Promise<void> {
    this.#fetching ??= download(this.#ports, this.#source).then((text) => {
      this.#fetching = null;
      this.#adopt(parseKeySet(text));
    });
    return this.#fetching;
  }

  #adopt(read: Outcome<IssuerKey[]>): void {
    const failure = read.ok ? null : read.error;
    const hasChanged = read.ok && JSON.stringify(read.value) !== JSON.stringify(this.current);
    if (hasChanged) this.current = read.value;
    const event = failure === null ? "loaded -auth-jwks" : `failed to load -auth-jwks: ${failure}`;
    if (hasChanged || failure !== this.failure || (read.ok && read.value.length === 0))
      this.#log.log("auth", `${event}; RS256, ES256 and EdDSA public keys in use: ${this.current.length}`);
    this.failure = failure;
  }
}

function download({ httpClient, timers }: IssuerPorts, url: string): Promise<Outcome<string>> {
  const headers = { Accept: "application/jwk-set+json, application/json", "User-Agent": "quolite" };
  const request = { method: "GET", url, headers, body: null, tls: null, usesProxy: true };
  return withTimeLimit(timers, fetchMsMax, async (signal) => {
    const response = await httpClient.request(request, signal);
    const text = new TextDecoder().decode(await readResponse(response, keySetBytesMax));
    return response.status === 200 ? done(text) : failed(`expected the status 200, found ${response.status}`);
  }).catch((error: unknown) => failed(messageOf(error)));
}

/** Skips keys for other purposes and algorithms, which issuers publish in the same set. jose validates the rest when they are used. */
function parseKeySet(text: Outcome<string>): Outcome<IssuerKey[]> {
  if (!text.ok) return text;
  const json = parseJson(text.value);
  const keys = json.ok && isJsonObject(json.value) ? json.value.keys : null;
  if (!Array.isArray(keys)) return failed('expected a JSON Web Key Set, {"keys":[...]}, as at the issuer\'s jwks_uri');
  return done(
    keys.filter(isJsonObject).flatMap((key) => {
      const alg = algorithms.get(key.crv ?? key.kty);
      const isUsable = (key.alg ?? alg) === alg && (key.use ?? "sig") === "sig" && !("d" in key);
      return alg !== undefined && isUsable ? [{ ...key, alg }] : [];
    }),
  );
}
