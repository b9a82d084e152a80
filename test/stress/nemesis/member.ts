import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../support/free-port.ts";
import { commandFor, type RuntimeName, threadFlags } from "../../support/server-process.ts";
import type { HistoryFile } from "./history.ts";

/** The reason why a process may end, or null. */
export type ExitCause = "kill" | "stop" | "damage" | "full";

/** The end of a process. */
export interface Exit {
  readonly code: number | null;
  readonly signal: string | null;
  readonly output: string;
}

const setpriv = "/usr/bin/setpriv";
/** Small limits, so that checkpoints and snapshots for slow followers happen often. */
const standardFlags = ["-raft-snap", "400", "-raft-snap-wal-size", "1000000", "-raft-snap-int", "2s"];

/** One node. Its name, ports and directory stay; its processes change. */
export class Member {
  readonly id: string;
  readonly runtime: RuntimeName;
  readonly dir: string;
  readonly httpPort: number;
  readonly raftPort: number;
  /** The port of the proxy in front of this node. */
  readonly proxyPort: number;
  /** Whether it is a read replica. */
  isReplica = false;
  /** Whether it is in no cluster yet and has to join when it starts. */
  isNew = true;
  /** Whether it should be a member. */
  isWanted = true;
  /** Whether a fault is using it. Other faults leave it alone. */
  isClaimed = false;
  /** The reason for which its process may end before its next start. */
  excuse: ExitCause | null = null;
  incarnation = 0;
  isPaused = false;
  readonly #history: HistoryFile;
  readonly #logPath: string;
  #child: ChildProcess | null = null;
  #ended: Promise<Exit> = Promise.resolve({ code: null, signal: null, output: "" });

  private constructor(
    id: string,
    runtime: RuntimeName,
    tempDir: string,
    ports: readonly [http: number, raft: number, proxy: number],
    history: HistoryFile,
  ) {
    this.id = id;
    this.runtime = runtime;
    this.dir = join(tempDir, id, "data");
    this.#logPath = join(tempDir, `${id}.log`);
    [this.httpPort, this.raftPort, this.proxyPort] = ports;
    this.#history = history;
    mkdirSync(join(tempDir, id), { recursive: true });
  }

  static async make(id: string, runtime: RuntimeName, tempDir: string, history: HistoryFile): Promise<Member> {
    const ports = [await freePort(), await freePort(), await freePort()] as const;
    return new Member(id, runtime, tempDir, ports, history);
  }

  get url(): string {
    return `http://127.0.0.1:${this.httpPort}`;
  }

  /** Its address for the other nodes. */
  get address(): string {
    return `localhost:${this.proxyPort}`;
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  /** Whether it runs and can answer. */
  get isUp(): boolean {
    return this.isRunning && !this.isPaused;
  }

  get processName(): string {
    return `${this.id}#${this.incarnation}`;
  }

  /** Starts a process. It always ends with this one. */
  start(flags: readonly string[] = []): void {
    if (this.#child !== null) return;
    this.incarnation++;
    this.isPaused = false;
    this.excuse = null;
    this.#history.add({ type: "start", node: this.id, incarnation: this.incarnation, flags });
    const command = [
      ...this.#program,
      ...["-node-id", this.id, "-http-addr", `localhost:${this.httpPort}`],
      ...["-raft-addr", `localhost:${this.raftPort}`, "-raft-adv-addr", this.address],
      ...standardFlags,
      ...threadFlags(),
      ...flags,
      this.dir,
    ];
    const log = openSync(this.#logPath, "a");
    const logFrom = statSync(this.#logPath).size;
    const [name = "", ...args] = command;
    const child = spawn(name, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      const end = (code: number | null, signal: string | null): void => {
        this.#child = null;
        const cause = this.excuse;
        const output = this.#outputSince(logFrom);
        const isOdd = cause === null || (cause !== "kill" && code !== 0);
        this.#history.add({ type: "exit", node: this.id, code, signal, cause, output: isOdd ? output : "" });
        resolve({ code, signal, output });
      };
      child.once("error", () => end(null, null));
      child.once("exit", end);
    });
  }

  /**
   * Runs `quolite repair` repeatedly until the time is over. The node does not run. Returns false if no other node
   * could remove it; it keeps its data then.
   */
  async repair(addresses: string, limitMs: number): Promise<boolean> {
    const [name = "", ...args] = [...this.#program, "repair", "-join", addresses];
    const flags = ["-node-id", this.id, "-raft-addr", `localhost:${this.raftPort}`, "-raft-adv-addr", this.address];
    const endMs = performance.now() + limitMs;
    while (performance.now() < endMs) {
      const log = openSync(this.#logPath, "a");
      const child = spawn(name, [...args, ...flags, this.dir], { stdio: ["ignore", log, log] });
      closeSync(log);
      const code = await new Promise((resolve) => child.once("exit", resolve).once("error", resolve));
      if (code === 0) {
        this.isNew = true;
        // An operator would delete this later. A small disk has room for only one.
        rmSync(join(this.dir, "damaged-1"), { recursive: true, force: true });
        return true;
      }
      await new Promise((resolve) => setTimeout(resolve, 300));
    }
    return false;
  }

  get #program(): readonly string[] {
    return [
      ...(existsSync(setpriv) ? [setpriv, "--pdeathsig", "KILL", "--"] : []),
      ...(this.runtime === "compiled"
        ? [join(import.meta.dirname, "../../../dist/quolite")]
        : commandFor(this.runtime, `src/runtime/${this.runtime}/main.ts`)),
    ];
  }

  /** Returns the end of the log since it had this many bytes. */
  #outputSince(logFrom: number): string {
    return readFileSync(this.#logPath).subarray(logFrom).toString().slice(-2_000);
  }

  /** Sends SIGKILL and resolves when the process has ended. */
  kill(cause: ExitCause = "kill"): Promise<Exit> {
    this.excuse = cause;
    this.#child?.kill("SIGKILL");
    return this.#ended;
  }

  /** Sends SIGTERM. Resolves to null if the process still runs after this time. */
  async stop(limitMs: number): Promise<Exit | null> {
    this.excuse = "stop";
    this.resume();
    this.#child?.kill("SIGTERM");
    return this.#within(limitMs);
  }

  /** Resolves when the process has ended, or to null after this time. */
  ended(limitMs: number): Promise<Exit | null> {
    return this.#within(limitMs);
  }

  pause(): void {
    this.isPaused = this.#child?.kill("SIGSTOP") ?? false;
  }

  resume(): void {
    if (this.isPaused) this.#child?.kill("SIGCONT");
    this.isPaused = false;
  }

  /** Deletes its directory. */
  wipe(): void {
    this.isNew = true;
    rmSync(this.dir, { recursive: true, force: true });
  }

  #within(limitMs: number): Promise<Exit | null> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<null>((resolve) => {
      timer = setTimeout(() => resolve(null), limitMs);
    });
    return Promise.race([this.#ended, late]).finally(() => clearTimeout(timer));
  }
}
