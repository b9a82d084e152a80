/** One build's node, client and commands, with the means to measure what they do. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { Database } from "../../../../src/core/client/mod.ts";
import { freePort } from "../../../support/free-port.ts";
import { download } from "../../../support/http-calls.ts";
import { pauseBetweenPolls } from "../../../support/polling.ts";
import { commandFor, ServerProcess } from "../../../support/server-process.ts";
import type { Observations } from "./comparison.ts";
import { type Mock, proxyTo } from "./mocks.ts";

export interface Build {
  /** The command `quolite`. */
  readonly program: readonly string[];
  /** The file of `quolite/client`. */
  readonly client: string;
}

export const buildIn = (checkout = join(import.meta.dirname, "../../../..")): Build => ({
  program: commandFor("node", "src/runtime/node/main.ts", checkout),
  client: join(checkout, "src/runtime/web/client.ts"),
});

/** The costs depend on the machine, so only the benchmark compares them. */
export interface Day extends Observations {
  readonly costsMs: Record<string, number>;
  readonly costsMb: Record<string, number>;
}

const environment = [
  "AWS_ACCESS_KEY_ID=day",
  "AWS_SECRET_ACCESS_KEY=day",
  "AWS_EC2_METADATA_DISABLED=true",
  "NO_PROXY=127.0.0.1",
  "no_proxy=127.0.0.1",
];
/** Without checkpoints, the log's growth is what was written. A busy machine must not end a transaction. */
const steadyFlags = [
  "-raft-snap=1000000",
  "-raft-snap-wal-size=0",
  "-raft-snap-int=1h",
  "-tx-idle-max=1m",
  "-tx-lock-max=1m",
  "-tx-wait-max=2m",
];
const waitMsMax = 600_000;

export class Site {
  readonly dir: string = mkdtempSync(join(tmpdir(), "quolite-day-"));
  readonly dataDir: string = join(this.dir, "data");
  readonly day: Day;
  /** The node's own address, at which requests aren't counted. */
  readonly url: string;
  readonly proxy: Mock;
  readonly #build: Build;
  readonly #ports: { readonly http: number; readonly raft: number };
  readonly #mocks: Record<string, Mock>;
  #server: ServerProcess | null = null;
  #client: Database | null = null;

  private constructor(build: Build, day: Day, mocks: Record<string, Mock>, http: number, raft: number) {
    this.#build = build;
    this.day = day;
    this.#ports = { http, raft };
    this.url = `http://127.0.0.1:${http}`;
    this.proxy = proxyTo(this.url);
    this.#mocks = { node: this.proxy, ...mocks };
  }

  /** Runs `work`, and then ends the node, its client and the mocks. */
  static async use(
    build: Build,
    day: Day,
    mocks: Record<string, Mock>,
    work: (site: Site) => Promise<void>,
  ): Promise<void> {
    const site = new Site(build, day, mocks, await freePort(), await freePort());
    try {
      await work(site);
    } finally {
      await site.#client?.close();
      await site.#server?.end("SIGKILL");
      for (const mock of Object.values(site.#mocks)) mock.close();
      rmSync(site.dir, { recursive: true, force: true });
    }
  }

  get server(): ServerProcess {
    if (this.#server === null) throw new Error("the node was not started");
    return this.#server;
  }

  async start(flags: readonly string[] = []): Promise<void> {
    const addresses = Object.entries(this.#ports).map(([name, port]) => `-${name}-addr=127.0.0.1:${port}`);
    const command = [
      "env",
      ...environment,
      ...this.#build.program,
      ...addresses,
      ...steadyFlags,
      ...flags,
      this.dataDir,
    ];
    this.#server = await ServerProcess.start({
      runtime: "node",
      dir: this.dataDir,
      ports: this.#ports,
      command: () => command,
    });
  }

  /** Opens the build's own client with two addresses, as for a cluster. */
  async connect(): Promise<Database> {
    const { open }: typeof import("../../../../src/runtime/web/client.ts") = await import(
      pathToFileURL(this.#build.client).href
    );
    this.#client = await open({ url: [await this.proxy.listen(), await this.proxy.listen()] });
    return this.#client;
  }

  async command(...args: readonly string[]): Promise<void> {
    await promisify(execFile)("env", [...environment, ...this.#build.program, ...args]);
  }

  async read(path: string): Promise<string> {
    return text(await download(this.url + path));
  }

  async metric(name: string): Promise<number> {
    const value = new RegExp(`^quolite_${name} (.+)`, "m").exec(await this.read("/metrics"))?.[1];
    if (value === undefined) throw new Error(`expected quolite_${name} in /metrics, but it is missing`);
    return Number(value);
  }

  async until(event: string, hasHappened: () => boolean | Promise<boolean>): Promise<void> {
    const sinceMs = performance.now();
    while (!(await hasHappened())) {
      if (this.server.isOver || performance.now() > sinceMs + waitMsMax)
        throw new Error(`gave up waiting for ${event}\n${this.server.report}`);
      await pauseBetweenPolls(sinceMs, 20);
    }
  }

  /** Records the counts and costs of a step. Timers only add to them, so a step that they affect takes the least of several rounds. */
  async measure(step: string, work: (round: number) => Promise<unknown>, rounds = 1): Promise<void> {
    const keepLeast = (figures: Record<string, number>, name: string, value: number): void => {
      figures[`${step}, ${name}`] = Math.min(value, figures[`${step}, ${name}`] ?? value);
    };
    for (let round = 0; round < rounds; round++) {
      const { server } = this;
      const before = await this.#counters();
      const { cpuMs } = server.usage();
      await work(round);
      keepLeast(this.day.costsMs, "CPU time", this.server.usage().cpuMs - (server === this.server ? cpuMs : 0));
      for (const [name, value] of Object.entries(await this.#counters())) {
        const count = value - (before[name] ?? 0);
        if (count < 0) throw new Error(`${step}: expected the ${name} to grow, found ${count}`);
        keepLeast(this.day.counts, name, count);
      }
    }
  }

  /** Records a dump table by table, so that an accepted difference in one table hides none in another. */
  async recordDump(moment: string, database: string | null): Promise<void> {
    // Unlike `db`, this header can name the default database in the last release too.
    const response = await fetch(`${this.url}/db/backup?fmt=sql`, {
      headers: { "x-namespace": database ?? "default" },
    });
    const dump = await response.text();
    if (!response.ok) throw new Error(`the dump of ${database} has failed: ${response.status} ${dump}`);
    const tableOf = (line: string): string =>
      /^(?:INSERT INTO|DELETE FROM|CREATE TABLE(?: IF NOT EXISTS)?|ANALYZE) "?(\w+)/.exec(line)?.[1] ??
      "other statements";
    const statementsAndComments = dump
      .split(";\n")
      .flatMap((text) => /^(-- .*)\n([\s\S]*)/.exec(text)?.slice(1) ?? text);
    for (const [table, lines] of Map.groupBy(statementsAndComments, tableOf))
      this.day.data[`dump of ${database ?? "the default database"} ${moment}, ${table}`] = lines;
  }

  recordMemory(moment: string): void {
    this.day.costsMb[`peak memory ${moment}`] = this.server.usage().peakResidentBytes / 1e6;
  }

  async #counters(): Promise<Record<string, number>> {
    const requests = Object.entries(this.#mocks).map(([name, mock]) => [`requests to the ${name}`, mock.requestCount]);
    return {
      "log entries": await this.metric("raft_last_index"),
      "bytes written": await this.metric("log_bytes"),
      ...Object.fromEntries(requests),
    };
  }
}
