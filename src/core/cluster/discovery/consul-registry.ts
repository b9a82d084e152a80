import { basicHeader } from "../../auth/mod.ts";
import { done, failed, type Outcome } from "../../base/mod.ts";
import { flag, object, type Parsed, string } from "../../base/schema/mod.ts";
import { readNamedFile } from "../../config/mod.ts";
import { type ClientTls, FileError, type HttpClientRequest } from "../../ports/mod.ts";
import type { SettingsPorts, SettingsReader } from "./disco-settings.ts";
import {
  askStore,
  isRecord,
  type LeaderRecord,
  type LeaderRegistry,
  parseRecord,
  type RegistryPorts,
} from "./leader-registry.ts";

const consulFields = {
  address: string,
  scheme: string,
  token_file: string,
  token: string,
  basic_auth: object,
  datacenter: string,
  namespace: string,
  partition: string,
  tls_config: object,
};
const loginFields = { username: string, password: string };
const tlsFields = {
  cert_pem: string,
  cert_file: string,
  key_pem: string,
  key_file: string,
  ca_pem: string,
  ca_file: string,
  ca_path: string,
  insecure_skip_verify: flag,
  address: string,
};

interface ConsulSettings {
  /** Without a trailing slash. */
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  /** `dc=east&ns=x`, may be empty. */
  readonly query: string;
  readonly tls: ClientTls | null;
}

/** Reads the settings of the mode `consul-kv`. Missing ones come from the variables of Consul's own tools. */
export function readConsulSettings(read: SettingsReader, ports: SettingsPorts): Outcome<ConsulSettings> {
  const parsed = read(consulFields);
  if (!parsed.ok) return parsed;
  const fields = parsed.value;
  const basicAuth = read(loginFields, "basic_auth", fields.basic_auth);
  if (!basicAuth.ok) return basicAuth;
  const tlsConfig = read(tlsFields, "tls_config", fields.tls_config);
  if (!tlsConfig.ok) return tlsConfig;
  const { process: system } = ports;
  const env = (name: string): string => system.env(`CONSUL_${name}`) ?? "";
  if (fields.address.startsWith("http")) return failed("address should not contain HTTP or HTTPS");
  const address = fields.address || env("HTTP_ADDR") || "127.0.0.1:8500";
  const scheme = fields.scheme === "https" || /^(?:1|t|true)$/i.test(env("HTTP_SSL")) ? "https" : "http";
  const url = (address.includes("://") ? address : `${scheme}://${address}`).replace(/\/+$/, "");
  const tokenFile = fields.token_file || env("HTTP_TOKEN_FILE");
  const given = fields.token || env("HTTP_TOKEN");
  const token = given !== "" || tokenFile === "" ? done(given) : readNamedFile(ports.files, tokenFile);
  if (!token.ok) return token;
  const login = loginOf(basicAuth.value, env("HTTP_AUTH"));
  const parameters = [
    ["dc", fields.datacenter],
    ["ns", fields.namespace || env("NAMESPACE")],
    ["partition", fields.partition || env("PARTITION")],
  ] as const;
  const tls = readTls(tlsConfig.value, env, ports);
  const isSecure = /^https:/i.test(url);
  if (isSecure && !tls.ok) return tls;
  return done({
    url,
    headers: {
      ...(token.value.trim() === "" ? {} : { "X-Consul-Token": token.value.trim() }),
      ...(login === null ? {} : { Authorization: login }),
    },
    query: parameters
      .filter(([, value]) => value !== "")
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join("&"),
    tls: isSecure && tls.ok ? tls.value : null,
  });
}

/** Returns the value of `Authorization`, or null. `variable`: `USER:PASSWORD`. */
function loginOf({ username, password }: Parsed<typeof loginFields>, variable: string): string | null {
  if (username !== "" || password !== "") return basicHeader(username, password);
  const [user = "", ...rest] = variable.split(":");
  return variable === "" ? null : basicHeader(user, rest.join(":"));
}

/** Texts are in files, or in base64 in the settings. */
function readTls(
  fields: Parsed<typeof tlsFields>,
  env: (name: string) => string,
  ports: SettingsPorts,
): Outcome<ClientTls> {
  const pem = (name: "cert" | "key" | "ca", variable: string): Outcome<string | null> => {
    const [encoded, path] = [fields[`${name}_pem`], fields[`${name}_file`] || env(variable)];
    if (encoded === "") return path === "" ? done(null) : readNamedFile(ports.files, path);
    try {
      return done(new TextDecoder().decode(Uint8Array.fromBase64(encoded)));
    } catch {
      return failed(`"${name}_pem" is not base64`);
    }
  };
  const [cert, key, named] = [pem("cert", "CLIENT_CERT"), pem("key", "CLIENT_KEY"), pem("ca", "CACERT")];
  const dir = fields.ca_path || env("CAPATH");
  const authorities = named.ok && named.value === null && dir !== "" ? readDir(dir, ports) : named;
  const trustsAnyServer = fields.insecure_skip_verify || /^(?:0|f|false)$/i.test(env("HTTP_SSL_VERIFY"));
  const serverName = fields.address || env("TLS_SERVER_NAME") || null;
  if (!cert.ok) return cert;
  if (!key.ok) return key;
  if (!authorities.ok) return authorities;
  return done({ cert: cert.value, key: key.value, authorities: authorities.value, trustsAnyServer, serverName });
}

/** Returns the concatenated contents of all readable files in a directory. */
function readDir(dir: string, { files }: SettingsPorts): Outcome<string> {
  try {
    const read = files.list(dir).map((name) => readNamedFile(files, `${dir}/${name}`));
    const texts = read.flatMap((text) => (text.ok ? [text.value] : []));
    return texts.length === 0 ? failed(`there are no certificates in ${dir}`) : done(texts.join("\n"));
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return failed(`open ${dir}: ${error.message}`);
  }
}

/** A key in Consul's key/value store. */
export class ConsulRegistry implements LeaderRegistry {
  readonly #settings: ConsulSettings;
  readonly #path: string;
  readonly #ports: RegistryPorts;

  constructor(settings: ConsulSettings, prefix: string, ports: RegistryPorts) {
    this.#settings = settings;
    this.#path = `/v1/kv/${prefix.split("/").map(encodeURIComponent).join("/")}/leader`;
    this.#ports = ports;
  }

  async read(): Promise<LeaderRecord | null> {
    const { status, text } = await this.#ask("GET", null);
    if (status === 404) return null;
    const answer: unknown = JSON.parse(text);
    const [found]: readonly unknown[] = Array.isArray(answer) ? answer : [];
    return isRecord(found) && typeof found.Value === "string" ? parseRecord(found.Value) : null;
  }

  /** Consul writes with `cas=0` only if there is no key. */
  async claim(record: LeaderRecord): Promise<boolean> {
    return (await this.#ask("PUT", record, "cas=0")).text.trim() === "true";
  }

  async write(record: LeaderRecord): Promise<void> {
    await this.#ask("PUT", record);
  }

  async #ask(method: HttpClientRequest["method"], record: LeaderRecord | null, parameter = "") {
    const { url, headers, query, tls } = this.#settings;
    const parameters = [query, parameter].filter((part) => part !== "").join("&");
    const answer = await askStore(this.#ports, {
      method,
      url: `${url}${this.#path}${parameters === "" ? "" : `?${parameters}`}`,
      headers,
      body: record === null ? null : new TextEncoder().encode(JSON.stringify(record)),
      tls,
    });
    if (answer.status !== 200 && answer.status !== 404)
      throw new Error(`${url} answered ${answer.status}: ${answer.text.trim()}`);
    return answer;
  }
}
