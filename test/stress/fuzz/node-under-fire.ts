/** A real node under invalid input, with a normal client beside it. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../support/free-port.ts";
import { schema } from "../../support/generated-sql.ts";
import { type RuntimeName, type ServerPorts, ServerProcess } from "../../support/server-process.ts";

/** Limit for a normal request. The test machine may be busy. */
const waitMsMax = 100_000;
const honestPauseMs = 50;
/**
 * Allowed growth of the node's memory: `-sql-memory-max`, the caches of some readers, and garbage that Bun's collector
 * has not freed yet. 1,240 MB were seen on Bun and 800 MB on the others.
 */
const growthMbMax = 1_600;

/** The node under test. */
export class NodeUnderFire {
  readonly runtime: RuntimeName;
  readonly ports: ServerPorts;
  readonly #tempDir: string;
  readonly #flags: readonly string[];
  readonly #under: readonly string[];
  #server: ServerProcess;
  #startMb = 0;
  #fault: string | null = null;
  #isOver = false;
  #slowestMs = 0;
  #mostMb = 0;
  readonly #honest: Promise<void>;

  private constructor(
    runtime: RuntimeName,
    tempDir: string,
    flags: readonly string[],
    under: readonly string[],
    server: ServerProcess,
    raft: number,
  ) {
    this.runtime = runtime;
    this.#tempDir = tempDir;
    this.#flags = flags;
    this.#under = under;
    this.#server = server;
    this.ports = { http: server.port, raft };
    this.#startMb = this.residentMb;
    this.#honest = this.#beHonest();
  }

  /** `under`: see `ServerOptions`. */
  static async start(
    runtime: RuntimeName,
    flags: readonly string[] = [],
    under: readonly string[] = [],
  ): Promise<NodeUnderFire> {
    const tempDir = mkdtempSync(join(tmpdir(), "quolite-fuzz-"));
    const [http, raft] = [await freePort(), await freePort()];
    // As many threads, and as much memory, on every machine.
    const all = ["-readers=1", ...flags];
    const server = await ServerProcess.start({
      runtime,
      dir: join(tempDir, "data"),
      flags: all,
      under,
      ports: { http, raft },
    });
    return new NodeUnderFire(runtime, tempDir, all, under, server, raft);
  }

  get residentMb(): number {
    return this.#server.usage().residentBytes / 1e6;
  }

  /** The highest memory use so far. */
  get mostMb(): number {
    return this.#mostMb;
  }

  get slowestMs(): number {
    return this.#slowestMs;
  }

  /** The current fault, or null. */
  get fault(): string | null {
    if (this.#server.isOver && !this.#isOver) return `the node has ended: ${this.#server.output.slice(-3000)}`;
    const nowMb = this.residentMb;
    this.#mostMb = Math.max(this.#mostMb, nowMb);
    const grownMb = nowMb - this.#startMb;
    return this.#fault ?? (grownMb > growthMbMax ? `it has grown by ${grownMb.toFixed(0)} MB` : null);
  }

  /** Waits until a normal request that begins now is answered. Returns the fault, if there is one. */
  async settled(): Promise<string | null> {
    if (this.fault === null) await this.#ask();
    return this.fault;
  }

  /** Returns the number of rows with this mark. */
  async marks(mark: string): Promise<number> {
    const text = await this.#post("/db/query?level=strong", [["SELECT count(*) FROM seen WHERE mark = ?", mark]]);
    return Number(/"values":\[\[(\d+)/.exec(text)?.[1] ?? 0);
  }

  /** Starts a new node after a fault. */
  async renew(): Promise<void> {
    await this.#server.end("SIGKILL");
    rmSync(join(this.#tempDir, "data"), { recursive: true, force: true });
    const { ports, runtime } = this;
    this.#server = await ServerProcess.start({
      runtime,
      dir: join(this.#tempDir, "data"),
      flags: this.#flags,
      under: this.#under,
      ports,
    });
    this.#startMb = this.residentMb;
    this.#fault = null;
    await this.#prepare();
  }

  /** Stops the node in order. Returns the fault if that fails. */
  async end(): Promise<string | null> {
    const before = this.fault;
    this.#isOver = true;
    await this.#honest;
    const code = await Promise.race([this.#server.end("SIGTERM"), pause(waitMsMax)]);
    if (code === undefined) await this.#server.end("SIGKILL");
    rmSync(this.#tempDir, { recursive: true, force: true });
    return (
      before ?? (code === 0 ? null : `it ended with ${code ?? "nothing in time"}: ${this.#server.output.slice(-2000)}`)
    );
  }

  async #beHonest(): Promise<void> {
    await this.#prepare();
    while (!this.#isOver) {
      if (this.fault === null) await this.#ask();
      await pause(honestPauseMs);
    }
  }

  /** Generated statements may have dropped the tables. */
  async #prepare(): Promise<void> {
    await this.#post("/db/execute", ["CREATE TABLE IF NOT EXISTS seen(mark TEXT)", ...schema]);
  }

  async #ask(): Promise<void> {
    const startedMs = performance.now();
    try {
      const written = await this.#post("/db/execute", ["CREATE TABLE IF NOT EXISTS seen(mark TEXT)"]);
      const read = await this.#post("/db/query", ["SELECT 7 + 1"]);
      if (!written.startsWith('{"results":[{') || !read.includes("[[8]]"))
        this.#fault ??= `it answers ${written} ${read}`;
    } catch (error) {
      if (!this.#server.isOver)
        this.#fault ??= `an honest client hears ${error}, cause ${error instanceof Error ? error.cause : ""}`;
    }
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startedMs);
  }

  async #post(path: string, statements: readonly unknown[]): Promise<string> {
    const response = await fetch(this.#server.url + path, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(statements),
      signal: AbortSignal.timeout(waitMsMax),
    });
    return response.text();
  }
}

const pause = (delayMs: number): Promise<undefined> =>
  new Promise((resolve) => setTimeout(resolve, delayMs, undefined));
