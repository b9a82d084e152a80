/** Sends HTTP cases to a node, and turns the responses into answers. */
import { once } from "node:events";
import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { gunzipSync } from "node:zlib";
import { type Answer, linesOf, masked, protobufLine } from "./answers.ts";

/** One request. `{NAME}` in its path, headers or text stands for a value that an earlier case has kept. */
export interface HttpCase {
  readonly method: string;
  readonly path: string;
  /** By default the request itself is the name. */
  readonly name?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** Values to keep: the first group of each pattern, in the body or the cookie. */
  readonly keep?: Readonly<Record<string, RegExp>>;
  /** Sends the body of the latest response with the form `file`. */
  readonly sendsFile?: true;
  /** A stream is read until its text matches. */
  readonly until?: RegExp;
  /**
   * The part of the body that is compared, if not all of it. `members`: paths and types in JSON. `metrics`: their names and types.
   * `file`: the signature of a file. `none`: nothing, because the body belongs to the build or the runtime.
   */
  readonly form?: "members" | "metrics" | "file" | "none";
}

export interface Exchange {
  readonly sent: HttpCase;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

const silenceMsMax = 120_000;

/** Sends the cases one after the other to a port of 127.0.0.1. */
export async function runHttpCases(port: number, cases: readonly HttpCase[]): Promise<readonly Exchange[]> {
  const kept = new Map<string, string>();
  const filled = (text: string): string => text.replace(/\{([A-Z]+)\}/g, (whole, name) => kept.get(name) ?? whole);
  const exchanges: Exchange[] = [];
  for (const sent of cases) {
    const headers = Object.fromEntries(Object.entries(sent.headers ?? {}).map(([name, text]) => [name, filled(text)]));
    const given = sent.sendsFile ? exchanges.findLast((earlier) => earlier.sent.form === "file")?.body : sent.body;
    const payload = typeof given === "string" ? Buffer.from(filled(given)) : given;
    if (payload !== undefined) headers["content-length"] = String(payload.length);
    const call = request({ host: "127.0.0.1", port, method: sent.method, path: filled(sent.path), headers });
    call.setTimeout(silenceMsMax, () => call.socket?.destroy(new Error(`${sent.path} got no further bytes`)));
    const response: IncomingMessage = (await once(call.end(payload), "response"))[0];
    const chunks: Buffer[] = [];
    for await (const chunk of response) {
      chunks.push(chunk);
      if (sent.until?.test(Buffer.concat(chunks).toString())) break;
    }
    const whole = Buffer.concat(chunks);
    const end = sent.until?.exec(whole.toString());
    const body = end ? Buffer.from(end.input.slice(0, end.index + end[0].length)) : whole;
    for (const [name, pattern] of Object.entries(sent.keep ?? {})) {
      kept.set(name, pattern.exec(`${response.headers["set-cookie"] ?? ""}${body}`)?.[1] ?? "");
    }
    exchanges.push({ sent, status: response.statusCode ?? 0, headers: response.headers, body });
  }
  return exchanges;
}

/** These headers belong to the connection or the clock. */
const transportHeaders = new Set(["date", "connection", "keep-alive", "transfer-encoding", "content-length", "etag"]);

/** Nearly every response has these headers, so an answer mentions them only if they are missing or different. */
const usualHeaders = [
  "access-control-allow-headers: Content-Type, Authorization, Last-Event-ID",
  "access-control-allow-methods: OPTIONS, GET, POST",
  "x-rqlite-version: VERSION",
];

/** Returns the status and the headers that carry meaning. */
export function headLines(status: number, headers: IncomingHttpHeaders): readonly string[] {
  const lines = Object.entries(headers).flatMap(([name, value]) =>
    transportHeaders.has(name) ? [] : masked(`${name}: ${value}`),
  );
  const missing = usualHeaders.filter((line) => !lines.includes(line)).map((line) => `without ${line.split(":")[0]}`);
  return [String(status), ...lines.filter((line) => !usualHeaders.includes(line)).sort(), ...missing];
}

/** Returns the path and type of every value in a JSON document. */
function membersOf(value: unknown, path = ""): readonly string[] {
  if (value === null || typeof value !== "object") return [`${path}: ${value === null ? "null" : typeof value}`];
  const step = (name: string): string => (Array.isArray(value) ? "[]" : `.${name}`);
  return Object.entries(value).flatMap(([name, member]) => membersOf(member, path + step(name)));
}

function bodyLines({ sent, status, headers, body }: Exchange): readonly string[] {
  switch (status === 200 ? sent.form : undefined) {
    case "members":
      return [...new Set(membersOf(JSON.parse(body.toString())))].sort();
    case "metrics":
      return body.toString().match(/^# TYPE .*/gm) ?? [];
    case "file": {
      const isGzip = body[0] === 0x1f;
      return linesOf(`${isGzip ? "gzip of " : ""}${(isGzip ? gunzipSync(body) : body).subarray(0, 16)}`);
    }
    case "none":
      return [];
    case undefined:
      return headers["content-type"]?.includes("protobuf") ? [protobufLine(body)] : linesOf(body.toString());
  }
}

/** Returns the answer of an exchange, with the name of its case. */
export function answerOf(exchange: Exchange): Answer {
  const { method, path, name, body, form } = exchange.sent;
  const text = typeof body === "string" ? JSON.stringify(body.slice(0, 160)).slice(1, -1).replaceAll('\\"', '"') : "";
  return {
    name: name ?? `${method} ${path} ${text}`.trim(),
    lines: [...headLines(exchange.status, exchange.headers), ...bodyLines(exchange)],
    mayGrow: form === "members" || form === "metrics",
  };
}

type Options = Omit<HttpCase, "method" | "path">;

export const call = (method: string, path: string, options: Options = {}): HttpCase => ({ method, path, ...options });

export const get = (path: string, options: Options = {}): HttpCase => call("GET", path, options);

/** Returns a GET of `/db/query`. `parameters` begins with `&`. */
export const read = (sql: string, parameters = "", options: Options = {}): HttpCase =>
  get(`/db/query?${new URLSearchParams({ q: sql })}${parameters}`, {
    name: `query ${sql} ${parameters}`.trim(),
    ...options,
  });

/** Returns a POST. An array or object is sent as JSON. */
export function post(path: string, body: string | object = "", options: Options = {}): HttpCase {
  if (typeof body === "string" || body instanceof Uint8Array) return call("POST", path, { body, ...options });
  const headers = { "content-type": "application/json", ...options.headers };
  return call("POST", path, { body: JSON.stringify(body), ...options, headers });
}
