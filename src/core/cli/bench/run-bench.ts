import { done, failed, formatGoDuration, messageOf, type Outcome } from "../../base/mod.ts";
import { withDatabase } from "../../client/protocol/mod.ts";
import { bool, flagsText, type ParsedFlags, parseFlags, string, uint } from "../../config/mod.ts";
import { type ClientTls, type HttpClient, type RuntimePorts, readResponse } from "../../ports/mod.ts";
import {
  authorizationOf,
  connectionError,
  connectionOptions,
  databaseOf,
  readNodeUrls,
  readTls,
  readToken,
  tlsOfFlags,
} from "../connection/mod.ts";

/** Flags of `quolite bench`. Names and defaults are rqbench's, except for the connection options and flags that are marked `ours`. */
export const benchOptions = {
  ...connectionOptions,
  a: string("localhost:4001", "HOST:PORT", "Address of the node. For HTTPS, use -url instead."),
  b: uint(1n, "N", "Copies of the statement in each request."),
  c: uint(1n, "N", "Requests at a time, each on a connection of its own.", { ours: true }),
  m: uint(0n, "N", "Print the progress after every N requests; 0 = never."),
  n: uint(100n, "N", "Number of requests."),
  o: string("", "SQL", "Statement that is executed once, before the others."),
  p: string("/db/execute", "PATH", "Path that the statements are sent to. It may have a query string."),
  q: bool(false, "Send queued writes. At the end, wait until they are written."),
  t: string("http", "NAME", "Transport. There is only http."),
  x: bool(false, "Run each request as a transaction."),
};

/** Width of a bucket. Percentiles are exact to half of it. */
const ratio = 1.01;

/** Counts durations, in memory that does not grow with their number. */
export class Latencies {
  /** Number of durations by the rounded logarithm. */
  readonly #buckets = new Map<number, number>();
  #count = 0;
  #maxMs = 0;

  add(durationMs: number): void {
    const bucket = Math.round(Math.log(Math.max(durationMs, 1e-6)) / Math.log(ratio));
    this.#buckets.set(bucket, (this.#buckets.get(bucket) ?? 0) + 1);
    this.#count++;
    this.#maxMs = Math.max(this.#maxMs, durationMs);
  }

  get count(): number {
    return this.#count;
  }

  get maxMs(): number {
    return this.#maxMs;
  }

  /** Returns the duration that this share of all durations does not exceed. `share`: 0.99 for the 99th percentile. */
  percentileMs(share: number): number {
    let missing = this.#count * share;
    for (const [bucket, count] of [...this.#buckets].sort(([a], [b]) => a - b)) {
      missing -= count;
      if (missing <= 0) return Math.min(ratio ** bucket, this.#maxMs);
    }
    return this.#maxMs;
  }
}

type Flags = ParsedFlags<typeof benchOptions>;
type Settings = Flags["values"];
type Ports = Pick<RuntimePorts, "process" | "clock" | "httpClient" | "files">;

/** The node under test. */
interface Connection {
  readonly httpClient: Pick<HttpClient, "request">;
  /** The API's URL, without a final slash. */
  readonly root: string;
  readonly database: string | null;
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: ClientTls | null;
}

/** Answers are kept in memory. */
const answerBytesMax = 1024 * 1024 * 1024;
const never = new AbortController().signal;

/** Sends one statement many times, and prints how fast a node answers. Returns the exit code. */
export async function runBench(ports: Ports, args: readonly string[]): Promise<number> {
  const { process: system } = ports;
  const parsed = parseFlags(benchOptions, args);
  if (!parsed.ok && parsed.error.type === "error") {
    system.writeError(`${parsed.error.message}\n`);
    return 2;
  }
  const [sql, ...excess] = parsed.ok ? parsed.value.rest : [];
  if (!parsed.ok || sql === undefined) {
    const name = system.program === "rqbench" ? "rqbench" : "quolite bench";
    const usage = `Usage: ${name} [flags] SQL\n\n${flagsText(benchOptions)}`;
    if (parsed.ok || system.program === "rqbench") system.writeError(usage);
    else system.writeOut(usage);
    return parsed.ok ? 1 : 0;
  }
  if (excess.length > 0) {
    system.writeError(`expected the SQL as one quoted argument after all flags, found more: ${excess.join(" ")}\n`);
    return 1;
  }
  const connection = connectionOf(ports, parsed.value);
  if (connection.ok) return runTest(ports, parsed.value.values, connection.value, sql);
  system.writeError(`${connection.error}\n`);
  return 2;
}

function connectionOf({ process: system, files, httpClient }: Ports, { values, given }: Flags): Outcome<Connection> {
  const error =
    given.has("a") && given.has("url") ? "expected only one of -a and -url" : connectionError(values, given);
  if (error !== null) return failed(error);
  const urls = readNodeUrls(values.url);
  if (!urls.ok) return urls;
  const { first, user } = urls.value;
  if (!/^https?:$/.test(first.protocol)) return failed(`expected http: or https: in -url, found ${first.protocol}`);
  const token = user !== "" || values.a.includes("@") ? done("") : readToken(system);
  if (!token.ok) return token;
  const root = given.has("url") ? first.origin + first.pathname.replace(/\/+$/, "") : `http://${values.a}`;
  const headers = { "Content-Type": "application/json", ...authorizationOf(user, token.value) };
  try {
    return done({
      httpClient,
      root,
      database: databaseOf(values) || null,
      headers,
      tls: readTls(files, tlsOfFlags(values)),
    });
  } catch (cause) {
    return failed(messageOf(cause));
  }
}

const urlOf = ({ root, database }: Connection, path: string): string => withDatabase(root + path, database);

async function runTest(ports: Ports, values: Settings, connection: Connection, sql: string): Promise<0 | 1> {
  const { process: system } = ports;
  if (values.t !== "http") system.writeError(`not a valid transport: ${values.t}\n`);
  const target = targetOf(connection, values);
  try {
    if (values.o !== "") await send(connection, urlOf(connection, "/db/execute"), JSON.stringify([values.o]));
  } catch (error) {
    system.writeOut(`failed to execute oneshot: ${messageOf(error)}\n`);
    return 1;
  }
  system.writeOut(`Test target: ${target}\n`);
  if (values.q) system.writeOut("using queued write tester\n");
  try {
    await measure(ports, values, connection, target, sql);
    return 0;
  } catch (error) {
    system.writeOut(`failed to run test: ${messageOf(error)}\n`);
    return 1;
  }
}

function targetOf(connection: Connection, { p, q, x }: Settings): string {
  const url = urlOf(connection, p.startsWith("/") ? p : `/${p}`);
  const parameter = q ? "queue" : x ? "transaction" : "";
  return parameter === "" ? url : `${url}${url.includes("?") ? "&" : "?"}${parameter}`;
}

async function measure(
  { process: system, clock }: Ports,
  values: Settings,
  connection: Connection,
  url: string,
  sql: string,
) {
  const requests = Number(values.n);
  const statements = Number(values.b);
  const clients = Math.max(1, Math.min(Number(values.c), requests));
  const progressStep = Number(values.m);
  const body = JSON.stringify(Array.from({ length: statements }, () => sql));
  const latencies = new Latencies();
  const startMs = clock.monotonicMs();
  let sent = 0;
  let endMs = startMs;
  const runClient = async (): Promise<void> => {
    while (sent < requests) {
      sent++;
      const sentMs = clock.monotonicMs();
      await send(connection, url, body);
      endMs = clock.monotonicMs();
      latencies.add(endMs - sentMs);
      if (progressStep > 0 && latencies.count % progressStep === 0)
        system.writeOut(`${latencies.count} requests completed in ${durationText(endMs - startMs)}\n`);
    }
  };
  await Promise.all(Array.from({ length: clients }, runClient));
  if (values.q) {
    const waitFromMs = clock.monotonicMs();
    await send(connection, `${url}&wait`, "");
    system.writeOut(`Queued tester wait request took ${durationText(clock.monotonicMs() - waitFromMs)}\n`);
  }
  const seconds = (endMs - startMs) / 1000;
  system.writeOut(`Total duration: ${durationText(endMs - startMs)}
Requests/sec: ${(requests / seconds).toFixed(2)}
Statements/sec: ${((requests * statements) / seconds).toFixed(2)}
`);
  if (latencies.count === 0) return;
  const shares = [0.5, 0.9, 0.99].map((share) => `p${share * 100} ${roundedText(latencies.percentileMs(share))}`);
  system.writeOut(`Latency: ${shares.join(", ")}, max ${roundedText(latencies.maxMs)}\n`);
}

/** Throws if the answer has an error or, unless the statements are queued, no result. */
async function send({ httpClient, headers, tls }: Connection, url: string, text: string): Promise<void> {
  const response = await httpClient.request(
    {
      method: "POST",
      url,
      headers,
      body: new TextEncoder().encode(text),
      tls,
      usesProxy: false,
    },
    never,
  );
  const answer = new TextDecoder().decode(await readResponse(response, answerBytesMax));
  if (response.status !== 200) throw new Error(`received ${response.status} ${response.statusText}`);
  const { error, results = [] }: ApiResponse = JSON.parse(answer);
  const fault = error ?? results.find((result) => result.error !== undefined)?.error;
  if (fault !== undefined) throw new Error(`received error: ${fault}`);
  if (results.length === 0 && !/[?&]queue/.test(url)) throw new Error("expected at least 1 result, got 0");
}

interface ApiResponse {
  readonly error?: string;
  readonly results?: readonly { readonly error?: string }[];
}

const durationText = (durationMs: number): string => formatGoDuration(BigInt(Math.round(durationMs * 1e6)));
/** Percentiles have no more than three valid digits. */
const roundedText = (durationMs: number): string => durationText(Number(durationMs.toPrecision(3)));
