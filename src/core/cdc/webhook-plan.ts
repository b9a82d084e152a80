import {
  done,
  failed,
  MemberReader,
  type Members,
  membersOf,
  messageOf,
  type Outcome,
  parseMembers,
} from "../base/mod.ts";
import type { ClientTls } from "../ports/mod.ts";

/** The settings of `-cdc-config`, with the names and defaults of rqlite's file (docs/changes.md). */
export interface WebhookPlan {
  readonly endpoint: WebhookEndpoint;
  /** Tells receivers who sends. May be empty. */
  readonly serviceId: string;
  readonly rowIdsOnly: boolean;
  /** Null: all tables but internal ones. */
  readonly tables: RegExp | null;
  /** Commits in one request. */
  readonly batchCommitsMax: number;
  /** Time for which a batch that is not full waits for more. */
  readonly batchDelayMs: number;
  readonly savePositionMs: number;
  readonly retries: RetryPlan;
}

export interface RetryPlan {
  /** For one request. */
  readonly timeoutMs: number;
  /** Infinity: no batch is ever dropped. */
  readonly attemptsMax: number;
  /** Whether each pause is twice as long as the one before. */
  readonly isExponential: boolean;
  readonly pauseMsMin: number;
  readonly pauseMsMax: number;
}

export type WebhookEndpoint =
  | { readonly type: "stdout"; readonly name: "stdout" }
  | {
      readonly type: "http";
      /** The URL without its password. */
      readonly name: string;
      readonly url: string;
      readonly authorization: string | null;
      readonly tls: ClientTls | null;
    };

/** Sources of what the configuration names. */
export interface PlanSources {
  /** Reads a text file. */
  read(path: string): Outcome<string>;
  /** Returns the header for a name and a password. */
  basicHeader(username: string, password: string): string;
  /** Called with each member that has no meaning, which may be misspelt. */
  ignored(member: string): void;
}

const defaults = {
  batchCommits: 10,
  batchDelayMs: 200,
  savePositionMs: 1_000,
  timeoutMs: 5_000,
  pauseMsMin: 1_000,
  pauseMsMax: 30_000,
} as const;
const retryPolicies: ReadonlyMap<unknown, boolean> = new Map<unknown, boolean>([
  ["linear", false],
  ["linearretrypolicy", false],
  ["exponential", true],
  ["exponentialretrypolicy", true],
]);

/** Parses the flag's value: `stdout`, a URL, a JSON object, or the name of a file with one. */
export function parseWebhookPlan(value: string, sources: PlanSources): Outcome<WebhookPlan> {
  const isEndpoint = value === "stdout" || /^https?:\/\//.test(value);
  if (isEndpoint) return planOf(new Map([["endpoint", value]]), sources);
  const text = value.trimStart().startsWith("{") ? done(value) : sources.read(value);
  if (!text.ok) return text;
  const members = parseMembers(text.value, null);
  return members.ok ? planOf(members.value, sources) : members;
}

function planOf(members: Members, sources: PlanSources): Outcome<WebhookPlan> {
  const reader = new MemberReader(members);
  const positive = (value: number, initial: number): number => (value > 0 ? value : initial);
  const durationMs = (name: string, initialMs: number): number => positive(reader.durationMs(name, 0), initialMs);
  const tables = tablesOf(reader.text("table_filter"));
  if (!tables.ok) return tables;
  const isExponential = isExponentialPolicy(reader.value("transmit_retry_policy"));
  if (!isExponential.ok) return isExponential;
  const endpoint = endpointOf(reader.text("endpoint"), reader.value("tls"), sources);
  if (!endpoint.ok) return endpoint;
  const plan: WebhookPlan = {
    endpoint: endpoint.value,
    serviceId: reader.text("service_id"),
    rowIdsOnly: reader.flag("row_ids_only"),
    tables: tables.value,
    batchCommitsMax: positive(reader.integer("max_batch_size"), defaults.batchCommits),
    batchDelayMs: durationMs("max_batch_delay", defaults.batchDelayMs),
    savePositionMs: durationMs("high_watermark_interval", defaults.savePositionMs),
    retries: {
      timeoutMs: durationMs("transmit_timeout", defaults.timeoutMs),
      attemptsMax: positive(reader.integer("transmit_max_retries"), Number.POSITIVE_INFINITY),
      isExponential: isExponential.value,
      pauseMsMin: durationMs("transmit_min_backoff", defaults.pauseMsMin),
      pauseMsMax: durationMs("transmit_max_backoff", defaults.pauseMsMax),
    },
  };
  for (const name of reader.unknownNames) sources.ignored(name);
  return reader.fault === null ? done(plan) : failed(reader.fault);
}

/** Go's syntax differs little. It begins with its flags. */
function tablesOf(pattern: string): Outcome<RegExp | null> {
  if (pattern === "") return done(null);
  const [, flags = "", rest = pattern] = /^\(\?([ims]+)\)(.*)$/s.exec(pattern) ?? [];
  try {
    return done(new RegExp(rest, `${flags}u`));
  } catch (error) {
    return failed(`invalid regexp ${JSON.stringify(pattern)}: ${messageOf(error)}`);
  }
}

/** A number is one of rqlite's constants: 1 is exponential, and all others are linear. */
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
  url.password = password === "" ? "" : "xxxxx";
  const name = url.href;
  url.username = "";
  url.password = "";
  const settings = tlsOf(tls, sources);
  return settings.ok ? done({ type: "http", name, url: url.href, authorization, tls: settings.value }) : settings;
}

/** Replaces the escapes of a URL. Others stay as they are. */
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
  const members = membersOf(value);
  if (members === null) return failed(`"tls" is no object`);
  const reader = new MemberReader(members);
  let fault: string | null = null;
  const pem = (name: string): string | null => {
    const path = reader.text(name);
    const text = path === "" ? null : sources.read(path);
    if (text?.ok === false) fault ??= `tls: ${text.error}`;
    return text?.ok === true ? text.value : null;
  };
  const tls = {
    cert: pem("cert_file"),
    key: pem("key_file"),
    authorities: pem("ca_cert_file"),
    trustsAnyServer: reader.flag("insecure_skip_verify"),
    serverName: reader.text("server_name") || null,
  };
  for (const name of reader.unknownNames) sources.ignored(`tls.${name}`);
  if ((tls.cert === null) !== (tls.key === null)) fault ??= `tls: "cert_file" and "key_file" need each other`;
  fault ??= reader.fault === null ? null : `tls: ${reader.fault}`;
  return fault === null ? done(tls) : failed(fault);
}
