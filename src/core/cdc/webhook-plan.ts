import { done, failed, isJsonObject, type JsonObject, messageOf, type Outcome, resembledKey } from "../base/mod.ts";
import { anyValue, durationMs, flag, integer, mismatch, parseConfig, parseObject, string } from "../base/schema/mod.ts";
import type { ClientTls, TransferTimeout } from "../ports/mod.ts";

/** The settings of `-cdc-config`, with the names and defaults of rqlite's file (docs/changes.md). */
export interface WebhookPlan {
  readonly endpoint: WebhookEndpoint;
  /** Identifies the sender to receivers. May be empty. */
  readonly serviceId: string;
  readonly rowIdsOnly: boolean;
  /** Null: all tables but internal ones. */
  readonly tables: RegExp | null;
  /** Maximum number of commits in one request. */
  readonly batchCommitsMax: number;
  /** How long a partial batch waits for more commits. */
  readonly batchDelayMs: number;
  readonly savePositionMs: number;
  readonly retries: RetryPlan;
}

export interface RetryPlan {
  /** Timeout for one request. */
  readonly timeout: TransferTimeout;
  /** Infinity: no batch is ever dropped. */
  readonly attemptsMax: number;
  /** Whether the retry delay doubles after each attempt. */
  readonly isExponential: boolean;
  readonly pauseMsMin: number;
  readonly pauseMsMax: number;
}

export type WebhookEndpoint =
  | { readonly type: "stdout"; readonly name: "stdout" }
  | {
      readonly type: "http";
      /** The scheme and the host, because any other part of the URL may be a secret. */
      readonly name: string;
      readonly url: string;
      readonly authorization: string | null;
      readonly tls: ClientTls | null;
    };

/** Access to the files and credentials that the configuration refers to. */
interface PlanSources {
  /** Reads a text file. */
  read(path: string): Outcome<string>;
  /** Returns the header for a name and a password. */
  basicHeader(username: string, password: string): string;
  /** Called with each unknown key that can't be meant as a restriction, such as a comment. */
  ignored(member: string): void;
}

const planFields = {
  endpoint: string,
  tls: anyValue,
  service_id: string,
  row_ids_only: flag,
  table_filter: string,
  max_batch_size: integer,
  max_batch_delay: durationMs,
  high_watermark_interval: durationMs,
  transmit_timeout: durationMs,
  transmit_max_retries: integer,
  transmit_retry_policy: anyValue,
  transmit_min_backoff: durationMs,
  transmit_max_backoff: durationMs,
};
const tlsFields = {
  cert_file: string,
  key_file: string,
  ca_cert_file: string,
  insecure_skip_verify: flag,
  server_name: string,
};

const retryPolicies: ReadonlyMap<unknown, boolean> = new Map<unknown, boolean>([
  ["linear", false],
  ["linearretrypolicy", false],
  ["exponential", true],
  ["exponentialretrypolicy", true],
]);

/** Parses the flag's value: `stdout`, a URL, a JSON object, or the name of a file with one. */
export function parseWebhookPlan(value: string, sources: PlanSources): Outcome<WebhookPlan> {
  const isEndpoint = value === "stdout" || /^https?:\/\//.test(value);
  if (isEndpoint) return planOf({ endpoint: value }, sources);
  const text = value.trimStart().startsWith("{") ? done(value) : sources.read(value);
  if (!text.ok) return text;
  const file = parseConfig(text.value);
  return file.ok ? planOf(file.value, sources) : file;
}

/** Zero and negative values select the default. */
const positiveOr = (value: number | undefined, fallback: number): number =>
  value !== undefined && value > 0 ? value : fallback;

const restrictionWords =
  /table|filter|column|row|only|database|^dbs?$|namespace|includ|exclud|allow|deny|ignor|skip|where/;

const mayBeRestriction = (key: string): boolean =>
  restrictionWords.test(key) || resembledKey(key, ["table_filter", "row_ids_only", "tables", "filter"]) !== null;

function planOf(file: JsonObject, sources: PlanSources): Outcome<WebhookPlan> {
  const unknownKeys: string[] = [];
  const parsed = parseObject(planFields, file, (key) => unknownKeys.push(key));
  if (!parsed.ok) return parsed;
  const restriction = unknownKeys.find(mayBeRestriction);
  if (restriction !== undefined)
    return failed(
      `unknown member ${JSON.stringify(restriction)}, so the receiver would get all tables and values: limit them with "table_filter", a regular expression, and "row_ids_only", or remove it`,
    );
  for (const key of unknownKeys) sources.ignored(key);
  const fields = parsed.value;
  const tables = tablesOf(fields.table_filter);
  if (!tables.ok) return tables;
  const isExponential = isExponentialPolicy(fields.transmit_retry_policy);
  if (!isExponential.ok) return isExponential;
  const endpoint = endpointOf(fields.endpoint, fields.tls, sources);
  if (!endpoint.ok) return endpoint;
  return done({
    endpoint: endpoint.value,
    serviceId: fields.service_id,
    rowIdsOnly: fields.row_ids_only,
    tables: tables.value,
    batchCommitsMax: positiveOr(fields.max_batch_size, 10),
    batchDelayMs: positiveOr(fields.max_batch_delay, 200),
    savePositionMs: positiveOr(fields.high_watermark_interval, 1_000),
    retries: {
      timeout: {
        of: (fields.transmit_timeout ?? 0) > 0 ? "duration" : "silence",
        limitMs: positiveOr(fields.transmit_timeout, 5_000),
      },
      attemptsMax: positiveOr(fields.transmit_max_retries, Number.POSITIVE_INFINITY),
      isExponential: isExponential.value,
      pauseMsMin: positiveOr(fields.transmit_min_backoff, 1_000),
      pauseMsMax: positiveOr(fields.transmit_max_backoff, 30_000),
    },
  });
}

/** Go's regular expressions are nearly the same as JavaScript's, except that they begin with their flags. */
function tablesOf(pattern: string): Outcome<RegExp | null> {
  if (pattern === "") return done(null);
  const [, flags = "", rest = pattern] = /^\(\?([ims]+)\)(.*)$/s.exec(pattern) ?? [];
  try {
    return done(new RegExp(rest, `${flags}u`));
  } catch (error) {
    return failed(`invalid regexp ${JSON.stringify(pattern)}: ${messageOf(error)}`);
  }
}

/** A number is one of rqlite's constants: 1 means exponential, and any other value means linear. */
function isExponentialPolicy(policy: unknown): Outcome<boolean> {
  if (policy === undefined || typeof policy === "number") return done(policy === 1);
  const isExponential = retryPolicies.get(String(policy).toLowerCase());
  return isExponential === undefined ? failed(`unknown transmit_retry_policy "${policy}"`) : done(isExponential);
}

function endpointOf(text: string, tls: unknown, sources: PlanSources): Outcome<WebhookEndpoint> {
  if (text.toLowerCase() === "stdout") return done({ type: "stdout", name: "stdout" });
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || (url.protocol !== "http:" && url.protocol !== "https:"))
    return failed(text === "" ? `"endpoint" is missing` : `cdc: unsupported scheme "${schemeOf(text)}"`);
  const { username, password } = url;
  const authorization =
    username === "" && password === "" ? null : sources.basicHeader(decoded(username), decoded(password));
  url.hash = "";
  url.username = "";
  url.password = "";
  const settings = tlsOf(tls, sources);
  return settings.ok
    ? done({ type: "http", name: url.origin, url: url.href, authorization, tls: settings.value })
    : settings;
}

/** Decodes a URL's percent escapes, leaving invalid ones unchanged. */
const decoded = (text: string): string => text.replace(/(?:%[0-9a-f]{2})+/gi, (bytes) => decodeBytes(bytes) ?? bytes);

function decodeBytes(escapes: string): string | null {
  try {
    return decodeURIComponent(escapes);
  } catch {
    return null;
  }
}

const schemeOf = (text: string): string => /^([a-z][a-z0-9+.-]*):/i.exec(text)?.[1] ?? "";

function tlsOf(value: unknown, sources: PlanSources): Outcome<ClientTls | null> {
  if (value === undefined) return done(null);
  if (!isJsonObject(value)) return failed(`"tls": ${mismatch("an object", value)}`);
  const parsed = parseObject(tlsFields, value, (key) => sources.ignored(`tls.${key}`));
  if (!parsed.ok) return failed(`tls: ${parsed.error}`);
  const fields = parsed.value;
  const pems: (string | null)[] = [];
  for (const path of [fields.cert_file, fields.key_file, fields.ca_cert_file]) {
    const pem = path === "" ? done(null) : sources.read(path);
    if (!pem.ok) return failed(`tls: ${pem.error}`);
    pems.push(pem.value);
  }
  const [cert = null, key = null, authorities = null] = pems;
  if ((cert === null) !== (key === null)) return failed(`tls: "cert_file" and "key_file" must be set together`);
  const serverName = fields.server_name || null;
  return done({ cert, key, authorities, trustsAnyServer: fields.insecure_skip_verify, serverName });
}
