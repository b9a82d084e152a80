import type { JWTPayload } from "jose";
import { done, failed, messageOf, type Outcome, parseJson } from "../../base/mod.ts";
import { queryOf } from "./aws-signature.ts";
import { busyError, exchange, StoreRefusal, type StoreRequest, withRetries } from "./exchange.ts";
import type { StorePorts } from "./object-store.ts";

/** The fields that we use from a service account's key file. */
export interface ServiceAccount {
  readonly email: string;
  /** PKCS#8 in PEM. */
  readonly privateKey: string;
  /** Null for Google's default address. */
  readonly tokenUrl: string | null;
}

/** URLs of the services that issue tokens. */
export interface GoogleAddresses {
  readonly tokens: string;
  /** Base URL without a trailing slash. */
  readonly metadata: string;
}

/** Tokens are renewed this long before they expire. */
const renewalMs = 2 * 60_000;
const lifetimeSeconds = 3600;
const scope = "https://www.googleapis.com/auth/devstorage.read_write";

export function parseServiceAccount(text: string): Outcome<ServiceAccount> {
  const parsed = parseJson(text);
  if (!parsed.ok) return parsed;
  const members = membersOf(parsed.value);
  const [email, privateKey, tokenUrl] = ["client_email", "private_key", "token_uri"].map((name) => members.get(name));
  if (typeof email !== "string") return failed(`expected a service account key, found no "client_email" string`);
  if (typeof privateKey !== "string") return failed(`expected a service account key, found no "private_key" string`);
  return done({ email, privateKey, tokenUrl: typeof tokenUrl === "string" ? tokenUrl : null });
}

/** Access tokens of a service account, or of the machine or pod on which this node runs. */
export class GoogleCredentials {
  readonly #ports: StorePorts;
  /** Null if the metadata server provides the account. */
  readonly #account: ServiceAccount | null;
  readonly #addresses: GoogleAddresses;
  #token: { readonly text: string; readonly expiresMs: number } | null = null;

  constructor(ports: StorePorts, account: ServiceAccount | null, addresses: GoogleAddresses) {
    this.#ports = ports;
    this.#account = account;
    this.#addresses = addresses;
  }

  /** Rejects with the reason if no token is available. */
  async current(signal: AbortSignal): Promise<string> {
    const nowMs = this.#ports.clock.nowMs();
    if (this.#token !== null && this.#token.expiresMs - renewalMs > nowMs) return this.#token.text;
    const account = this.#account;
    const attempt = async (): Promise<ReadonlyMap<string, unknown>> =>
      this.#ask(account === null ? this.#metadataRequest() : await this.#accountRequest(account), signal);
    const members = await withRetries(this.#ports, signal, attempt, account === null).catch((error: unknown) => {
      if (account !== null) throw error;
      throw new Error(`no key file is given, and this machine has no account (${messageOf(error)})`);
    });
    const text = String(members.get("access_token"));
    this.#token = { text, expiresMs: nowMs + Number(members.get("expires_in")) * 1000 };
    return text;
  }

  /** Discards the cached token, because a server has rejected it. */
  forget(): void {
    this.#token = null;
  }

  #metadataRequest(): StoreRequest {
    const url = `${this.#addresses.metadata}/computeMetadata/v1/instance/service-accounts/default/token`;
    return { method: "GET", url, headers: { "metadata-flavor": "Google" }, body: null, isMetadataService: true };
  }

  async #accountRequest({ email, privateKey, tokenUrl }: ServiceAccount): Promise<StoreRequest> {
    const url = tokenUrl ?? this.#addresses.tokens;
    const issuedSeconds = Math.floor(this.#ports.clock.nowMs() / 1000);
    const claims = { iss: email, scope, aud: url, iat: issuedSeconds, exp: issuedSeconds + lifetimeSeconds };
    const query = {
      grant_type: "urn:ietf:params:oauth:grant-type:jwt-bearer",
      assertion: await signedToken(claims, privateKey),
    };
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    return { method: "POST", url, headers, body: new TextEncoder().encode(queryOf(query)) };
  }

  async #ask(request: StoreRequest, signal: AbortSignal): Promise<ReadonlyMap<string, unknown>> {
    const response = await exchange(this.#ports, request, signal);
    const parsed = parseJson(response.text);
    const members = membersOf(parsed.ok ? parsed.value : null);
    if (response.status === 200 && members.has("access_token")) return members;
    const reason = members.get("error_description") ?? members.get("error") ?? "no token";
    const fault = `Google's token service: ${reason} (status ${response.status})`;
    throw busyError(response, fault) ?? new StoreRefusal(fault, response.status);
  }
}

const membersOf = (value: unknown): ReadonlyMap<string, unknown> =>
  new Map(value instanceof Object ? Object.entries(value) : []);

/** Returns a JSON Web Token, signed with RS256. */
async function signedToken(claims: JWTPayload, privateKey: string): Promise<string> {
  const [{ SignJWT }, { importPKCS8 }] = await Promise.all([import("jose/jwt/sign"), import("jose/key/import")]);
  const key = await importPKCS8(privateKey.trim(), "RS256");
  return new SignJWT(claims).setProtectedHeader({ alg: "RS256", typ: "JWT" }).sign(key);
}
