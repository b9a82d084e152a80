/** The sweep's client. Unlike `wrk`, it verifies every response, and it runs in this process because only the nodes' CPU time counts. */
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import type { ClusterProcess } from "../../test/support/cluster-process.ts";
import { adminSecret } from "../../test/support/fixed-key.ts";
import { type RawResponse, readResponses } from "../../test/support/raw-http.ts";

export type HeaderValues = Readonly<Record<string, string>>;

/** A running cluster whose first node leads. */
export interface Site {
  readonly cluster: ClusterProcess;
  readonly usesTls: boolean;
}

export interface Call {
  readonly path: string;
  /** Sent as JSON, unless it is a string. A call without a body is a GET. */
  readonly body?: unknown;
  readonly headers?: HeaderValues;
  /** Every correct response contains this text. */
  readonly expected?: string;
}

export type Send = (call: Call) => Promise<RawResponse>;

export interface Workload {
  /** Sends one request, or all those of a transaction. No `serial` is used twice. */
  readonly run: (send: Send, serial: number) => Promise<unknown>;
  /** The number of rows that each run must add to the table `events`. */
  readonly addedRows: number;
  /** The named databases that get these rows, if not the default one. */
  readonly databases?: readonly string[];
  /** The number of runs after which the nodes have seen all its credentials. */
  readonly warmUpRuns?: number;
  readonly clients?: number;
  readonly isAtFollower?: boolean;
  readonly isQueued?: boolean;
}

/** The cost of one run of a workload, on all nodes together. */
export interface Cost {
  readonly cpuUs: number;
  readonly entries: number;
}

export const plainClients = 16;
export const tlsFile = (name: string): string => join(import.meta.dirname, `../../test/fixtures/tls/${name}.pem`);
export const basic = (user: string, password: string): HeaderValues => ({
  Authorization: `Basic ${btoa(`${user}:${password}`)}`,
});

const [ca, cert, key] = ["authority", "node", "node-key"].map((name) => readFileSync(tlsFile(name)));

/** A keep-alive connection with one request in progress. */
class Connection {
  readonly #socket: Socket;
  readonly #host: string;
  #response: PromiseWithResolvers<Buffer> | null = null;

  constructor({ cluster, usesTls }: Site, node: number) {
    const address = { host: "127.0.0.1", port: cluster.node(node).ports.http };
    let received: Buffer = Buffer.alloc(0);
    this.#host = `${address.host}:${address.port}`;
    this.#socket = usesTls ? connectTls({ ...address, ca, cert, key }) : connect(address);
    this.#socket.setNoDelay().setTimeout(120_000, () => this.#socket.destroy());
    this.#socket.on("error", (error) => this.#response?.reject(error));
    this.#socket.on("close", () => this.#response?.reject(new Error("expected a response, but the connection ended")));
    this.#socket.on("data", (bytes: Buffer) => {
      received = received.length === 0 ? bytes : Buffer.concat([received, bytes]);
      if (responseLength(received) < 0) return;
      this.#response?.resolve(received);
      received = Buffer.alloc(0);
    });
  }

  readonly send: Send = async ({ path, body, headers, expected = "" }) => {
    const content = typeof body === "string" ? body : (JSON.stringify(body) ?? "");
    const all = {
      Host: this.#host,
      "Content-Type": "application/json",
      "Content-Length": Buffer.byteLength(content),
      ...headers,
    };
    const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
    this.#response = Promise.withResolvers();
    this.#socket.write(`${body === undefined ? "GET" : "POST"} ${path} HTTP/1.1\r\n${lines.join("")}\r\n${content}`);
    const [response] = readResponses(await this.#response.promise);
    const text = response?.body.toString() ?? "";
    if (response !== undefined && response.status < 300 && text.includes(expected) && !text.includes('"error"'))
      return response;
    throw new Error(`${path}: expected ${expected || "success"}, found ${response?.status} ${text.slice(0, 300)}`);
  };

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

/** Sends one call to the leader as the administrator. */
export async function administer(site: Site, call: Call): Promise<RawResponse> {
  using connection = new Connection(site, 1);
  return await connection.send({ headers: basic("admin", adminSecret), ...call });
}

/** Returns the path of a route in each database, or in the default one. */
export const pathsIn = (path: string, databases?: readonly string[]): readonly string[] =>
  databases?.map((name) => `${path}?db=${name}`) ?? [path];

async function progress(site: Site, { databases }: Workload): Promise<{ rows: number; entries: number }> {
  const ask = async (call: Call): Promise<string> => (await administer(site, call)).body.toString();
  let rows = 0;
  for (const path of pathsIn("/db/query", databases))
    rows += JSON.parse(await ask({ path, body: ["SELECT coalesce(max(id), 0) FROM events"] })).results[0].values[0][0];
  const { state, commit_index: entries } = JSON.parse(await ask({ path: "/status" })).store.raft;
  if (state !== "Leader") throw new Error(`expected the first node to lead, found it as a ${state}`);
  return { rows, entries };
}

let serial = 0;

/** Runs a workload until it has reached all of `least`. Throws if a response is wrong or a row is missing. */
export async function takeTurn(
  site: Site,
  workload: Workload,
  least: { readonly cpuMs: number; readonly wallMs?: number; readonly runs?: number | undefined },
): Promise<Cost> {
  const { run, addedRows, clients = plainClients, isAtFollower, isQueued } = workload;
  const usedMs = (): number => site.cluster.nodes.reduce((sum, { server }) => sum + server.usage().cpuMs, 0);
  using stack = new DisposableStack();
  const connections = Array.from({ length: clients }, () => stack.use(new Connection(site, isAtFollower ? 2 : 1)));
  // Handshakes are no part of a warm request.
  await Promise.all(connections.map(({ send }) => send({ path: "/readyz?noleader" })));
  const before = await progress(site, workload);
  const beforeMs = usedMs();
  const endMs = performance.now() + (least.wallMs ?? 0);
  let runs = 0;
  let isOver = false;
  using _watch = setInterval(() => {
    isOver = usedMs() - beforeMs >= least.cpuMs && runs >= (least.runs ?? 0) && performance.now() >= endMs;
  }, 20);
  await Promise.all(
    connections.map(async ({ send }) => {
      for (; !isOver; runs++) await run(send, ++serial);
    }),
  );
  if (isQueued) await administer(site, { path: "/db/execute?queue&wait", body: [] });
  const cpuUs = (1000 * (usedMs() - beforeMs)) / runs;
  const after = await progress(site, workload);
  if (after.rows - before.rows !== runs * addedRows)
    throw new Error(`expected ${runs * addedRows} new rows, found ${after.rows - before.rows}`);
  return { cpuUs, entries: (after.entries - before.entries) / runs };
}

/**
 * Returns the length of the response that begins `bytes`, or -1 if more must come. It walks a chunked body chunk by
 * chunk, because the body may contain bytes that look like its end.
 */
function responseLength(bytes: Buffer): number {
  const headEnd = bytes.indexOf("\r\n\r\n");
  if (headEnd < 0) return -1;
  const head = bytes.toString("latin1", 0, headEnd).toLowerCase();
  const length = head.match(/\r\ncontent-length: *(\d+)/)?.[1];
  let at = headEnd + 4;
  if (length !== undefined) return bytes.length >= at + Number(length) ? at + Number(length) : -1;
  if (!head.includes("\r\ntransfer-encoding: chunked")) return at;
  for (;;) {
    const lineEnd = bytes.indexOf("\r\n", at);
    if (lineEnd < 0) return -1;
    const size = Number.parseInt(bytes.toString("latin1", at, lineEnd), 16);
    at = lineEnd + 2 + size + 2;
    if (at > bytes.length) return -1;
    if (size === 0) return at;
  }
}
