import process from "node:process";
import {
  type Entropy,
  type Files,
  type HttpClient,
  type RuntimePorts,
  type ServeHttp,
  sampleCpu,
} from "../../core/ports/mod.ts";
import { clock, timers } from "./clock.ts";
import { compression } from "./compression.ts";
import { entropy } from "./entropy.ts";
import { files } from "./files.ts";
import { gunzip } from "./gunzip.ts";
import { createDialHub, NetPeers } from "./peers.ts";
import { createProcess, type ProcessQuirks } from "./process.ts";
import type { SocketQuirks } from "./sockets.ts";
import { type Collector, createWorkers, type RuntimeWorkers, type StartThread, useCollector } from "./threads.ts";

export type { StreamWriter } from "./standard-streams.ts";
export { descriptorWriter, isTerminal, libcWriter, reopen } from "./stream-writers.ts";

/** Where a runtime differs from the others. Each runtime explains its quirks where it defines them. */
export interface Quirks {
  /** The URL of a module in the same directory as the entry points `worker` and `serving`. */
  readonly moduleUrl: string;
  readonly process: ProcessQuirks;
  readonly sockets?: SocketQuirks;
  readonly entropy?: Entropy;
  readonly files?: Files;
  readonly collect?: Collector;
  threadsOf(worker: URL): StartThread;
  loadHttpServer(): Promise<{ readonly serveHttp: ServeHttp }>;
}

export interface Ports extends RuntimePorts {
  readonly workers: RuntimeWorkers;
}

/** Returns the ports of a runtime, and starts to compile SQLite in the background. */
export function createPorts(quirks: Quirks): Ports {
  const { moduleUrl, sockets = {} } = quirks;
  // The workers are TypeScript in a checkout, and JavaScript in a bundle. In Bun's executable, the URL is that of the executable.
  const extension = process.getBuiltinModule("node:path").extname(moduleUrl).replace(".exe", "");
  const threadsOf = (name: string): StartThread => quirks.threadsOf(new URL(`./${name}${extension}`, moduleUrl));
  const dns = () => process.getBuiltinModule("node:dns/promises");
  let loadedClient: HttpClient | undefined;
  const httpClient: HttpClient = {
    async request(request, signal) {
      const { NodeHttpClient } = await import("./http-client.ts");
      loadedClient ??= new NodeHttpClient(sockets);
      return loadedClient.request(request, signal);
    },
  };
  useCollector(quirks.collect);
  return {
    clock,
    compression,
    gunzip,
    dialHub: createDialHub(sockets),
    dns: {
      addresses: async (host) => (await dns().lookup(host, { all: true })).map(({ address }) => address),
      services: async (name) => (await dns().resolveSrv(name)).map(({ name: host, port }) => ({ host, port })),
    },
    entropy: quirks.entropy ?? entropy,
    files: quirks.files ?? files,
    findAwsKeys: async (region, signal) => (await import("./aws-keys.ts")).findAwsKeys(httpClient, region, signal),
    httpClient,
    loadOutputs: async () => (await import("./outputs.ts")).outputsOf(quirks.files ?? files),
    openTerminal: async (options) => (await import("./terminal.ts")).openTerminal(options),
    peers: new NetPeers(sockets),
    process: createProcess(quirks.process),
    profiler: {
      sampleCpu: async (intervalMs) => sampleCpu(new (await import("node:inspector")).Session(), intervalMs),
      heapSnapshot: async () => keepingAlive((await import("node:v8")).getHeapSnapshot()),
    },
    serveHttp: async (app, options) => (await quirks.loadHttpServer()).serveHttp(app, options),
    sftp: { connect: async (login) => (await import("./sftp.ts")).connectSftp(login) },
    timers,
    workers: createWorkers(threadsOf("worker"), threadsOf("serving")),
  };
}

/** Keeps the event loop alive until the last chunk, which the stream of a heap snapshot doesn't do itself. */
async function* keepingAlive(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const timer = setInterval(() => undefined, 1000);
  try {
    yield* chunks;
  } finally {
    clearInterval(timer);
  }
}

/**
 * Returns the ports for an application that has bundled the published package into one file. The worker and SQLite's WASM then
 * come from strings in the code.
 */
export async function portsInOneFile(
  ports: RuntimePorts,
  runtime: "node" | "bun" | "deno",
  threadsOf: (script: string) => StartThread,
): Promise<RuntimePorts> {
  const { compileWasm, workerScripts } = await import("./packed-files.ts");
  const wasm = compileWasm();
  return {
    ...ports,
    process: { ...ports.process, loadWasm: () => wasm },
    workers: createWorkers(threadsOf(workerScripts()[runtime])),
  };
}
