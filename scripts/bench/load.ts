/** Sends load to one URL with `wrk`. */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";

export interface LoadRequest {
  /** Includes the query string. */
  readonly path: string;
  /** Body of the POST. Here and in the path, each request replaces every `randomMark` by a random number in [1, `randomMax`]. */
  readonly body: string;
  readonly randomMax?: number;
}

export interface Load extends LoadRequest {
  /** Other requests, each of which replaces a random `share` of the load's own. */
  readonly mix?: readonly (LoadRequest & { readonly share: number })[];
  /** Whether the random numbers follow Zipf's law, so that 1 is about twice as frequent as 2. By default they are uniform. */
  readonly isZipf?: boolean;
  readonly authorization?: string;
  readonly clients: number;
  readonly seconds: number;
}

export interface LoadResult {
  readonly requests: number;
  readonly seconds: number;
  /** Answers other than 2xx, and broken connections. */
  readonly errors: number;
  /** The 99th percentile of the time from a request to its response. */
  readonly p99Ms: number;
}

export const randomMark = "#random#";

/** Returns statements as JSON. A parameter that is just `randomMark` becomes an integer. */
export const bodyOf = (...statements: readonly unknown[]): string =>
  JSON.stringify(statements).replaceAll(`"${randomMark}"`, randomMark);

/** One thread makes about 70,000 requests a second, less than a node with many cores answers. */
const wrkThreads = Math.ceil(availableParallelism() / 4);

interface RequestTemplate extends Required<Pick<LoadRequest, "body" | "randomMax">> {
  /** Ends before the value of `Content-Length`, which depends on the random numbers. */
  readonly head: string;
  /** A random number in [0, 1) selects the first template whose `below` is larger. */
  readonly below: number;
}

function requestTemplates(host: string, load: Load): readonly RequestTemplate[] {
  const credentials = load.authorization === undefined ? "" : `Authorization: ${load.authorization}\r\n`;
  let below = 0;
  return [...(load.mix ?? []), { ...load, share: 1 }].map(({ path, body, share, randomMax = load.randomMax ?? 1 }) => {
    below += share;
    const head = `POST ${path} HTTP/1.1\r\nHost: ${host}\r\n${credentials}Content-Type: application/json\r\nContent-Length: `;
    return { head, body, randomMax, below };
  });
}

const lua = (text: string): string =>
  `"${text.replace(/[\\"\r\n]/g, (c) => `\\${c.charCodeAt(0).toString().padStart(3, "0")}`)}"`;

/** Returns a script for `wrk` that only joins strings and reads no responses. `wrk` counts their statuses itself. */
function wrkScript(host: string, load: Load): string {
  const choices = requestTemplates(host, load).map(({ head, body, randomMax, below }) => {
    const number = load.isZipf === true ? `math.floor(${randomMax + 1} ^ math.random())` : `math.random(${randomMax})`;
    const filled = (text: string): string => text.split(randomMark).map(lua).join(` .. ${number} .. `);
    return `if drawn < ${below} then local body = ${filled(body)}; return ${filled(head)} .. #body .. ${lua("\r\n\r\n")} .. body end`;
  });
  return `math.randomseed(os.time())
function request()
  local drawn = math.random()
  ${choices.join("\n  ")}
end
function done(summary, latency)
  local e = summary.errors
  io.write(string.format('LOAD {"requests":%d,"seconds":%f,"errors":%d,"p99Ms":%f}\\n', summary.requests,
    summary.duration / 1e6, e.connect + e.read + e.write + e.status + e.timeout, latency:percentile(99) / 1e3))
end
`;
}

function output([program = "", ...args]: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
    let text = "";
    child.stdout.on("data", (bytes: Buffer) => {
      text += bytes.toString();
    });
    child.once("error", ({ message }) => reject(new Error(`could not start ${program} (${message}): install it`)));
    child.once("close", (code) =>
      code === 0 ? resolve(text) : reject(new Error(`${program} ended with ${code}: ${text}`)),
    );
  });
}

function readResult(text: string): LoadResult {
  const line = text.match(/^LOAD (\{.*\})$/m)?.[1];
  if (line === undefined) throw new Error(`no result in: ${text}`);
  const result: LoadResult = JSON.parse(line);
  return result;
}

/** Sends load for `load.seconds`. Throws if the load could not be made at all. */
export async function drive(url: string, load: Load): Promise<LoadResult> {
  const { host } = new URL(url);
  const dir = mkdtempSync(join(tmpdir(), "quolite-load-"));
  try {
    const script = join(dir, "load.lua");
    writeFileSync(script, wrkScript(host, load));
    const counts = [
      "--threads",
      `${Math.min(wrkThreads, load.clients)}`,
      "--connections",
      String(load.clients),
      "--duration",
      `${load.seconds}s`,
    ];
    return readResult(await output(["wrk", ...counts, "--timeout", "30s", "--script", script, url]));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
