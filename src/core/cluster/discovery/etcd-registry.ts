import * as z from "zod/mini";
import { done, type Outcome } from "../../base/mod.ts";
import { string } from "../../base/schema/mod.ts";
import type { SettingsReader } from "./disco-settings.ts";
import {
  askStore,
  isRecord,
  type LeaderRecord,
  type LeaderRegistry,
  parseRecord,
  type RegistryPorts,
  toBase64,
} from "./leader-registry.ts";

const endpointsError = "endpoints must be a list of addresses";
const endpointsField = z.array(z.string(endpointsError), endpointsError).check(z.minLength(1, endpointsError));
const etcdFields = { endpoints: z._default(endpointsField, ["localhost:2379"]), username: string, password: string };

interface EtcdSettings {
  /** URLs without a trailing slash. */
  readonly endpoints: readonly string[];
  readonly username: string;
  readonly password: string;
}

/** Reads the settings of the mode `etcd-kv`. Others of etcd's Go client have no effect. */
export function readEtcdSettings(read: SettingsReader): Outcome<EtcdSettings> {
  const parsed = read(etcdFields);
  if (!parsed.ok) return parsed;
  const urls = parsed.value.endpoints.map((url) => (url.includes("://") ? url : `http://${url}`).replace(/\/+$/, ""));
  return done({ ...parsed.value, endpoints: urls });
}

/** A key in etcd, over its JSON API (etcd 3.4 and newer). */
export class EtcdRegistry implements LeaderRegistry {
  readonly #settings: EtcdSettings;
  readonly #key: string;
  readonly #ports: RegistryPorts;

  constructor(settings: EtcdSettings, prefix: string, ports: RegistryPorts) {
    this.#settings = settings;
    this.#key = toBase64(`/${prefix}/leader`);
    this.#ports = ports;
  }

  async read(): Promise<LeaderRecord | null> {
    const { kvs } = await this.#call("kv/range", { key: this.#key });
    const [found]: readonly unknown[] = Array.isArray(kvs) ? kvs : [];
    return isRecord(found) && typeof found.value === "string" ? parseRecord(found.value) : null;
  }

  async claim(record: LeaderRecord): Promise<boolean> {
    const key = this.#key;
    const { succeeded } = await this.#call("kv/txn", {
      compare: [{ key, target: "VERSION", result: "EQUAL", version: "0" }],
      success: [{ requestPut: { key, value: toBase64(JSON.stringify(record)) } }],
    });
    return succeeded === true;
  }

  async write(record: LeaderRecord): Promise<void> {
    await this.#call("kv/put", { key: this.#key, value: toBase64(JSON.stringify(record)) });
  }

  /** Tries the endpoints in order until one responds. */
  async #call(path: string, body: object): Promise<Readonly<Record<string, unknown>>> {
    let fault: unknown = null;
    for (const endpoint of this.#settings.endpoints) {
      try {
        const token = await this.#logIn(endpoint);
        return await this.#post(`${endpoint}/v3/${path}`, body, token === null ? {} : { Authorization: token });
      } catch (error) {
        fault = error;
      }
    }
    throw fault;
  }

  /** Returns a token, or null if no user is set. */
  async #logIn(endpoint: string): Promise<string | null> {
    const { username, password } = this.#settings;
    if (username === "") return null;
    const { token } = await this.#post(`${endpoint}/v3/auth/authenticate`, { name: username, password }, {});
    if (typeof token !== "string") throw new Error(`${endpoint} gave no token`);
    return token;
  }

  async #post(
    url: string,
    body: object,
    headers: Readonly<Record<string, string>>,
  ): Promise<Readonly<Record<string, unknown>>> {
    const { status, text } = await askStore(this.#ports, {
      method: "POST",
      url,
      headers: { "Content-Type": "application/json", ...headers },
      body: new TextEncoder().encode(JSON.stringify(body)),
      tls: null,
    });
    if (status !== 200) throw new Error(`${url} answered ${status}: ${text.trim()}`);
    const answer: unknown = JSON.parse(text);
    if (!isRecord(answer)) throw new Error(`${url} answered ${text}`);
    return answer;
  }
}
