/** Plain requests to a node, for tests, benchmarks and stress tests. */
import { createReadStream, statSync } from "node:fs";
import { Readable } from "node:stream";
import { type HttpClientResponse, readResponse, type StreamedBody } from "../../src/core/ports/mod.ts";
import { ports as nodePorts } from "../../src/runtime/node/ports.ts";

const { httpClient } = nodePorts;

const answerBytesMax = 1024 * 1024;

/** SQL, alone or with its parameters. */
type Statement = string | readonly [sql: string, ...values: unknown[]];

/** Posts statements. Throws if the answer has any error. */
export async function execute(url: string, statements: readonly Statement[], parameters = ""): Promise<void> {
  const response = await fetch(`${url}/db/execute${parameters}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(statements),
  });
  const text = await response.text();
  if (!response.ok || text.includes(`"error"`))
    throw new Error(`${statements[0]?.slice(0, 80)}: ${response.status} ${text.slice(0, 300)}`);
}

/** Returns the answer to one query as text. Throws if it has any error. */
export async function query(url: string, sql: Statement, parameters = ""): Promise<string> {
  const response = await fetch(`${url}/db/query${parameters}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify([sql]),
  });
  const text = await response.text();
  if (!response.ok || text.includes(`"error"`)) throw new Error(`${sql}: ${response.status} ${text.slice(0, 300)}`);
  return text;
}

/** Returns the single integer that a query yields. */
export async function queryNumber(url: string, sql: string, parameters = ""): Promise<number> {
  const text = await query(url, sql, parameters);
  const value = text.match(/"values":\[\[(\d+)\]\]/)?.[1];
  if (value === undefined) throw new Error(`${sql}: no number in ${text}`);
  return Number(value);
}

/** Streams a file into a POST. */
export async function postFile(url: string, path: string): Promise<void> {
  // `openAsBlob` reports a wrong size for files of 4 GiB or more.
  const stream = Readable.toWeb(createReadStream(path)) as ReadableStream<Uint8Array>;
  const response = await request("POST", url, { stream, sizeBytes: statSync(path).size });
  const text = Buffer.from(await readResponse(response, answerBytesMax)).toString();
  if (response.status !== 200) throw new Error(`${response.status} ${text}`);
}

/** Returns the response to a request with a JSON body or none, however long it takes. `fetch` gives up after five minutes. */
export async function requestWithoutTimeout(method: string, url: string, json?: unknown) {
  const body = json === undefined ? null : new TextEncoder().encode(JSON.stringify(json));
  const response = await request(method, url, body, "application/json");
  return { status: response.status, text: Buffer.from(await readResponse(response, answerBytesMax)).toString() };
}

/** Returns the body of a GET, however long it takes. Throws unless the status is 200. */
export async function download(url: string): Promise<AsyncIterable<Uint8Array>> {
  const response = await request("GET", url, null);
  if (response.status === 200) return response.body;
  throw new Error(`${url}: ${response.status} ${Buffer.from(await readResponse(response, answerBytesMax))}`);
}

/** Reads an answer to its end and returns its length in bytes. */
export async function countBytes(url: string): Promise<number> {
  let bytes = 0;
  for await (const chunk of await download(url)) bytes += chunk.length;
  return bytes;
}

/** Sends a request that may take any time. */
function request(
  method: string,
  url: string,
  body: StreamedBody | Uint8Array<ArrayBuffer> | null,
  type = "application/octet-stream",
): Promise<HttpClientResponse> {
  const headers = body === null ? {} : { "content-type": type };
  return httpClient.request({ method, url, headers, body, tls: null, usesProxy: false }, new AbortController().signal);
}
