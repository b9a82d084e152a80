/** Sends load to one URL from a separate process: `wrk` if it is installed, else `client.ts`. */
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";

export interface LoadRequest {
  /** Includes the query string. */
  readonly path: string;
  /** Body of the POST. Each request replaces `#######` by a random number of seven digits in [1, `randomMax`]. */
  readonly body: string;
}

export interface Load extends LoadRequest {
  /** Other requests, each of which replaces a random `share` of the load's own. */
  readonly mix?: readonly (LoadRequest & { readonly share: number })[];
  readonly randomMax?: number;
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

export const randomMark = "#######";

/** One thread makes about 70,000 requests a second, less than a node with many cores answers. */
const wrkThreads = Math.ceil(availableParallelism() / 4);

export const hasWrk: boolean = spawnSync("wrk", ["--version"], { stdio: "ignore" }).error === undefined;

/** Returns the whole request as text. Numbers of fixed width keep its length constant. */
export function requestText(host: string, load: Load): string {
  const length = Buffer.byteLength(load.body);
  const credentials = load.authorization === undefined ? "" : `Authorization: ${load.authorization}\r\n`;
  return `POST ${load.path} HTTP/1.1\r\nHost: ${host}\r\n${credentials}Content-Type: application/json\r\nContent-Length: ${length}\r\n\r\n${load.body}`;
}

/** Returns the load's requests as text. A random number in [0, 1) selects the first one whose `below` is larger. */
export function requestTexts(host: string, load: Load): readonly { readonly text: string; readonly below: number }[] {
  let below = 0;
  return [...(load.mix ?? []), { share: 1 }].map((one) => {
    below += one.share;
    return { text: requestText(host, { ...load, ...one }), below };
  });
}

const lua = (text: string): string =>
  `"${text.replace(/[\\"\r\n]/g, (c) => `\\${c.charCodeAt(0).toString().padStart(3, "0")}`)}"`;

/** Returns a script for `wrk` that only joins strings and reads no responses. `wrk` counts their statuses itself. */
function wrkScript(host: string, load: Load): string {
  const number = ` .. string.format("%07d", math.random(${load.randomMax ?? 1})) .. `;
  const choices = requestTexts(host, load).map(
    ({ text, below }) => `if drawn < ${below} then return ${text.split(randomMark).map(lua).join(number)} end`,
  );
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
    child.once("error", reject);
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
  if (!hasWrk) {
    const client = join(import.meta.dirname, "client.ts");
    return readResult(await output([process.execPath, client, url, JSON.stringify(load)]));
  }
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
