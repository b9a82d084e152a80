/** The measured node: started when a row first needs it, filled once, loaded and ended. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { bigTableSql, deviceWrittenBytes, hasSqlite3, makeBigDatabase } from "../../test/support/disk-use.ts";
import { execute, postFile } from "../../test/support/http-calls.ts";
import { type RuntimeName, ServerProcess } from "../../test/support/server-process.ts";
import { drive, type Load } from "./load.ts";

export type Unit = "per second" | "ms" | "MB" | "MB per second" | "% of a core" | "writes" | "times";

/** One number of the table. */
export interface Result {
  readonly name: string;
  readonly value: number;
  readonly unit: Unit;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  /** CPU time per request, for all threads of all nodes together. */
  readonly cpuMicros?: number;
  /** The same for the main thread alone. */
  readonly mainMicros?: number;
  /** Rate at which the busiest thread would take a whole core. Computed, not measured. */
  readonly computedLimit?: number;
  /** Rate of a server with one thread that does nothing, in the same run. */
  readonly doNothing?: number;
  /** Bytes written to the disk for each unit that `value` counts, by all processes of the machine. */
  readonly diskBytes?: number;
  /** Bytes sent between nodes for each unit that `value` counts. */
  readonly wireBytes?: number;
  /** The same number for a single node in the same run. */
  readonly oneNode?: number;
  /** The same number for the other server in the same run. */
  readonly beside?: number;
  readonly note?: string;
}

export interface BenchContext {
  readonly runtime: RuntimeName;
  /** A running server to measure. The bench does not start or stop it. */
  readonly url: string | null;
  /** A folder on the measured disk. */
  readonly folder: string;
  readonly seconds: number;
  readonly flags: readonly string[];
  /** Another program with the same API and flags, used for the runtime `compiled`. */
  readonly binary?: string;
  /** Prefix of each server's command. See `ServerOptions`. */
  readonly under: readonly string[];
  /** The same for the program that makes the load. */
  readonly loadUnder?: readonly string[];
}

/** A target for load: a node, or a cluster through one of its nodes. */
export interface Driven {
  readonly context: BenchContext;
  /** Returns the URL for requests. */
  url(): Promise<string>;
  /** Runs the preparations of a row once, and returns the URL. */
  prepare(name: string, work: (url: string) => Promise<void>): Promise<string>;
  /** Sends load. `perRequest` is the number of counted units in one request. */
  load(name: string, load: Omit<Load, "seconds">, perRequest?: number): Promise<Result>;
}

/** The measured servers and the places where their costs show. */
export interface Subject {
  readonly url: string;
  /** Empty for a server that the bench does not run. */
  readonly servers: readonly ServerProcess[];
  /** A folder on the disk that the servers write to. */
  readonly folder: string;
  /** Returns the bytes sent between nodes so far. */
  sentBytes(): Promise<number>;
}

/** Returns the lower of the two middle values if their number is even. */
export const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? Number.NaN;

/** Measures the work in milliseconds. */
export async function elapsedMs(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}

/** The measured server and its data. A server starts when a row first needs it. */
export class Bench implements Driven {
  readonly context: BenchContext;
  #server: ServerProcess | null = null;
  #bigServer: ServerProcess | null = null;
  #folders = 0;
  #prepared = new Set<string>();

  constructor(context: BenchContext) {
    this.context = context;
  }

  /** Starts a node with a folder, by default a new one. */
  start(
    folder = join(this.context.folder, `data-${this.#folders++}`),
    more: readonly string[] = [],
  ): Promise<ServerProcess> {
    const { runtime, flags, binary, under } = this.context;
    return ServerProcess.start({ runtime, folder, flags: [...flags, ...more], binary, under });
  }

  async server(): Promise<ServerProcess | null> {
    if (this.context.url !== null) return null;
    this.#server ??= await this.start();
    return this.#server;
  }

  async url(): Promise<string> {
    return this.context.url ?? (await this.server())?.url ?? "";
  }

  async prepare(name: string, work: (url: string) => Promise<void>): Promise<string> {
    const url = await this.url();
    if (!this.#prepared.has(name)) await work(url);
    this.#prepared.add(name);
    return url;
  }

  async load(name: string, load: Omit<Load, "seconds">, perRequest = 1): Promise<Result> {
    const [url, server] = [await this.url(), await this.server()];
    const { folder, seconds } = this.context;
    const subject = { url, servers: server === null ? [] : [server], folder, sentBytes: async () => 0 };
    return measure(subject, name, { ...load, seconds }, perRequest);
  }

  /** Returns the node with the large database, after `boot`. */
  async bigServer(): Promise<ServerProcess> {
    this.#bigServer ??= (await this.boot()).server;
    return this.#bigServer;
  }

  replaceBigServer(server: ServerProcess): void {
    this.#bigServer = server;
  }

  /** Loads the large database into a new node, through `/boot`, or row by row if there is no `sqlite3`. */
  async boot(): Promise<{ readonly server: ServerProcess; readonly tookMs: number; readonly note?: string }> {
    const server = await this.start(join(this.context.folder, "big"));
    this.#bigServer = server;
    if (!hasSqlite3) {
      const rows = bigTableSql.replace(
        /FROM generate_series\(1, (\d+)\)/,
        "FROM (WITH RECURSIVE n(value) AS (SELECT 1 UNION ALL SELECT value + 1 FROM n WHERE value < $1) SELECT value FROM n)",
      );
      return {
        server,
        tookMs: await elapsedMs(() => execute(server.url, rows.split(";\n"))),
        note: "made by SQL: no sqlite3 here",
      };
    }
    const path = join(this.context.folder, "big.sqlite");
    if (!this.#prepared.has(path)) makeBigDatabase(path);
    this.#prepared.add(path);
    const tookMs = await elapsedMs(() => postFile(`${server.url}/boot`, path));
    return { server, tookMs, note: `${Math.round(statSync(path).size / 1e6)} MB` };
  }

  /** Ends everything that this bench started. */
  async end(): Promise<void> {
    await Promise.all([this.#server?.end("SIGKILL"), this.#bigServer?.end("SIGKILL")]);
    this.#server = null;
    this.#bigServer = null;
  }

  /** Ends the first node, so that it takes no CPU time from the one with the large database. */
  async endFirst(): Promise<void> {
    await this.#server?.end("SIGKILL");
    this.#server = null;
    this.#prepared = new Set([...this.#prepared].filter((name) => name.endsWith(".sqlite")));
  }
}

const quietMs = 300;
const quietWaitMsMax = 10_000;

const total = (servers: readonly ServerProcess[], part: "cpuMs" | "writtenBytes"): number =>
  servers.reduce((sum, server) => sum + server.usage()[part], 0);

/**
 * Waits until the processes write nothing to disk. Otherwise a load would pay for earlier work, such as the zeros of
 * the first log segments.
 */
async function quiet(servers: readonly ServerProcess[]): Promise<void> {
  const endMs = performance.now() + quietWaitMsMax;
  for (let before = -1; before !== total(servers, "writtenBytes") && performance.now() < endMs; ) {
    before = total(servers, "writtenBytes");
    await new Promise((resolve) => setTimeout(resolve, quietMs));
  }
}

/**
 * Sends load to servers and measures its cost. `perRequest` is the number of counted units in one request. Throws if no
 * request was answered.
 */
export async function measure(
  { url, servers, folder, sentBytes }: Subject,
  name: string,
  load: Load,
  perRequest: number,
): Promise<Result> {
  await quiet(servers);
  const take = async () => [total(servers, "cpuMs"), deviceWrittenBytes(folder), await sentBytes()] as const;
  const before = await take();
  const driven = await drive(url, load);
  const after = await take();
  if (driven.requests === 0) throw new Error(`${name}: no request was answered`);
  const counted = driven.requests * perRequest;
  const [cpuMs, diskBytes, wireBytes] = [after[0] - before[0], after[1] - before[1], after[2] - before[2]];
  const writes = load.path.startsWith("/db/execute");
  return {
    name,
    value: counted / driven.seconds,
    unit: "per second",
    p50Ms: driven.p50Ms,
    p99Ms: driven.p99Ms,
    ...(servers.length > 0 && { cpuMicros: (cpuMs * 1000) / driven.requests }),
    ...(servers.length > 0 && writes && { diskBytes: diskBytes / counted }),
    ...(wireBytes > 0 && { wireBytes: wireBytes / counted }),
    ...(driven.errors > 0 && { note: `${driven.errors} errors` }),
  };
}
