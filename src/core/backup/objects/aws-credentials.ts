import { homeOf, messageOf, parseJson } from "../../base/mod.ts";
import { type Files, readText } from "../../ports/mod.ts";
import { type AwsKeys, awsHost, queryOf } from "./aws-signature.ts";
import { busyError, exchange, type StoreRequest, type StoreResponse, withRetries } from "./exchange.ts";
import type { StorePorts } from "./object-store.ts";
import { xmlText } from "./xml-text.ts";

/** Credential sources that only AWS's own tools support. */
const unsupported = ["role_arn", "sso_session", "sso_start_url", "credential_process"];

/**
 * Reads keys from `~/.aws/credentials` and `~/.aws/config`. `env` returns an empty string for unset variables. Returns null if the profile
 * is in neither file, and throws if the profile has no keys.
 */
function readProfile(files: Pick<Files, "exists" | "open">, env: (name: string) => string): AwsKeys | null {
  const name = env("AWS_PROFILE") || "default";
  const dir = `${homeOf(env)}/.aws`;
  const read = (path: string, section: string): ReadonlyMap<string, string> | undefined =>
    parseIni(readText(files, path) ?? "").get(section);
  const settings = read(env("AWS_CONFIG_FILE") || `${dir}/config`, name === "default" ? name : `profile ${name}`);
  const secrets = read(env("AWS_SHARED_CREDENTIALS_FILE") || `${dir}/credentials`, name);
  const value = (key: string): string | null => secrets?.get(key) ?? settings?.get(key) ?? null;
  const [accessKeyId, secretAccessKey] = [value("aws_access_key_id"), value("aws_secret_access_key")];
  if (accessKeyId !== null && secretAccessKey !== null)
    return { accessKeyId, secretAccessKey, sessionToken: value("aws_session_token") };
  const other = unsupported.find((key) => value(key) !== null);
  if (other !== undefined) throw new Error(`the AWS profile ${name} uses ${other}, which is not supported: give keys`);
  if (env("AWS_PROFILE") !== "") throw new Error(`the AWS profile ${name} has no keys`);
  return null;
}

/** Parses sections of `key = value` lines. */
function parseIni(text: string): ReadonlyMap<string, ReadonlyMap<string, string>> {
  const sections = new Map<string, Map<string, string>>();
  let section = new Map<string, string>();
  for (const line of text.split(/\r?\n/)) {
    const name = /^\s*\[\s*(.*?)\s*\]/.exec(line)?.[1]?.replace(/\s+/g, " ");
    if (name !== undefined) {
      section = sections.get(name) ?? new Map();
      sections.set(name, section);
    }
    const [, key = "", value = ""] = /^([\w-]+)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (key !== "") section.set(key.toLowerCase(), value);
  }
  return sections;
}

/** Base URLs of the services that issue AWS credentials, without a trailing slash. */
interface AwsAddresses {
  /** The security token service, or null for Amazon's in the bucket's region. */
  readonly tokenService: string | null;
  /** For `AWS_CONTAINER_CREDENTIALS_RELATIVE_URI`. */
  readonly containers: string;
  readonly instanceMetadata: string;
}

/** The environment in which to look for AWS credentials. */
export interface AwsEnvironment {
  readonly files: Pick<Files, "exists" | "open">;
  readonly addresses: AwsAddresses;
  env(name: string): string | undefined;
}

interface FoundKeys extends AwsKeys {
  /** Unix time, or null if the keys don't expire. */
  readonly expiresMs: number | null;
}

/** Temporary keys are renewed this long before they expire. */
const renewalMs = 5 * 60_000;
const none = "no AWS credentials in the configuration, the environment or a profile";

/**
 * Finds credentials in the same order as AWS's own tools: environment, web identity, profile, container, instance. Temporary credentials
 * are renewed before they expire.
 */
export class AwsCredentials {
  readonly #ports: StorePorts;
  readonly #environment: AwsEnvironment;
  #found: FoundKeys | null = null;

  constructor(ports: StorePorts, environment: AwsEnvironment) {
    this.#ports = ports;
    this.#environment = environment;
  }

  /** Rejects with the reason if there are no keys. */
  async current(region: string, signal: AbortSignal): Promise<AwsKeys> {
    const limitMs = this.#ports.clock.nowMs() + renewalMs;
    if (this.#found === null || (this.#found.expiresMs ?? Number.POSITIVE_INFINITY) < limitMs)
      this.#found = await this.#find(region, signal);
    return this.#found;
  }

  /** Discards the cached keys, because a server has rejected them as expired. */
  forget(): void {
    this.#found = null;
  }

  #find(region: string, signal: AbortSignal): Promise<FoundKeys> {
    const { files } = this.#environment;
    const env = (name: string): string => this.#environment.env(name) ?? "";
    const [accessKeyId, secretAccessKey] = [env("AWS_ACCESS_KEY_ID"), env("AWS_SECRET_ACCESS_KEY")];
    if (accessKeyId !== "" && secretAccessKey !== "") {
      const sessionToken = env("AWS_SESSION_TOKEN") || null;
      return Promise.resolve({ accessKeyId, secretAccessKey, sessionToken, expiresMs: null });
    }
    if (env("AWS_WEB_IDENTITY_TOKEN_FILE") !== "") return this.#assumeRole(region, signal);
    const profile = readProfile(files, env);
    if (profile !== null) return Promise.resolve({ ...profile, expiresMs: null });
    const container = env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const url =
      container === ""
        ? env("AWS_CONTAINER_CREDENTIALS_FULL_URI")
        : `${this.#environment.addresses.containers}${container}`;
    if (url !== "") return this.#fromContainer(url, signal);
    if (env("AWS_EC2_METADATA_DISABLED").toLowerCase() === "true") return Promise.reject(new Error(none));
    return this.#fromInstance(signal).catch((error: unknown) => {
      throw new Error(`${none}, and no role of an instance (${messageOf(error)})`);
    });
  }

  /** Exchanges the token of a Kubernetes service account (EKS) for keys. */
  async #assumeRole(region: string, signal: AbortSignal): Promise<FoundKeys> {
    const { addresses, env } = this.#environment;
    const query = {
      Action: "AssumeRoleWithWebIdentity",
      Version: "2011-06-15",
      RoleArn: env("AWS_ROLE_ARN") ?? "",
      RoleSessionName: env("AWS_ROLE_SESSION_NAME") || "quolite",
      WebIdentityToken: this.#readToken(env("AWS_WEB_IDENTITY_TOKEN_FILE") ?? ""),
    };
    const { text } = await this.#ask("the AWS token service", signal, {
      method: "POST",
      url: `${addresses.tokenService ?? `https://${awsHost("sts", region)}`}/`,
      headers: { "content-type": "application/x-www-form-urlencoded" },
      body: new TextEncoder().encode(queryOf(query)),
    });
    return foundKeys("the AWS token service", (name) => xmlText(text, name), "SessionToken");
  }

  async #fromContainer(url: string, signal: AbortSignal): Promise<FoundKeys> {
    const { env } = this.#environment;
    const file = env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") ?? "";
    const token = file === "" ? (env("AWS_CONTAINER_AUTHORIZATION_TOKEN") ?? "") : this.#readToken(file);
    const headers: StoreRequest["headers"] = token === "" ? {} : { authorization: token };
    const source = "the container's AWS role";
    return jsonKeys(
      source,
      await this.#ask(source, signal, { method: "GET", url, headers, body: null, isMetadataService: true }),
    );
  }

  /** Asks the EC2 instance metadata service (IMDSv2). */
  async #fromInstance(signal: AbortSignal): Promise<FoundKeys> {
    const source = "the instance's AWS role";
    const base = `${this.#environment.addresses.instanceMetadata}/latest`;
    const ask = (method: string, path: string, headers: StoreRequest["headers"]): Promise<StoreResponse> =>
      this.#ask(source, signal, { method, url: `${base}/${path}`, headers, body: null, isMetadataService: true });
    const { text: token } = await ask("PUT", "api/token", { "x-aws-ec2-metadata-token-ttl-seconds": "300" });
    const headers = { "x-aws-ec2-metadata-token": token };
    const roles = "meta-data/iam/security-credentials/";
    const [role = ""] = (await ask("GET", roles, headers)).text.split("\n");
    return jsonKeys(source, await ask("GET", `${roles}${role.trim()}`, headers));
  }

  #readToken(path: string): string {
    const text = readText(this.#environment.files, path)?.trim() ?? "";
    if (text === "") throw new Error(`the token file ${path} is missing or empty`);
    return text;
  }

  #ask(source: string, signal: AbortSignal, request: StoreRequest): Promise<StoreResponse> {
    const attempt = async (): Promise<StoreResponse> => {
      const response = await exchange(this.#ports, request, signal);
      if (response.status === 200) return response;
      const message = xmlText(response.text, "Message") ?? "no credentials";
      const fault = `${message} (status ${response.status})`;
      throw busyError(response, fault) ?? new Error(fault);
    };
    return withRetries(this.#ports, signal, attempt, request.isMetadataService).catch((error: unknown) => {
      throw new Error(`${source}: ${messageOf(error)}`);
    });
  }
}

function jsonKeys(source: string, { text }: StoreResponse): FoundKeys {
  const parsed = parseJson(text);
  const value = parsed.ok && parsed.value instanceof Object ? new Map(Object.entries(parsed.value)) : new Map();
  return foundKeys(source, (name) => (value.has(name) ? String(value.get(name)) : null), "Token");
}

function foundKeys(source: string, read: (name: string) => string | null, tokenName: string): FoundKeys {
  const [accessKeyId, secretAccessKey] = [read("AccessKeyId"), read("SecretAccessKey")];
  if (accessKeyId === null || secretAccessKey === null) throw new Error(`${source}: the response has no keys`);
  const expiresMs = Date.parse(read("Expiration") ?? "");
  return { accessKeyId, secretAccessKey, sessionToken: read(tokenName), expiresMs: expiresMs || null };
}
