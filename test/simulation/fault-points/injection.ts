/**
 * Makes the nth operation of one kind fail. It acts only on the core's surroundings: the port for files, the passing of time, SQLite's C
 * interface and the client. Everything that the core makes of it is real, and no refactoring of the core has to be followed here.
 */
import type { FileCall, FileJudge } from "../harness/process-files.ts";
import type { Simulation } from "../harness/simulation.ts";
import { watchSqlite } from "../harness/watched-sqlite.ts";
import { type Fault, type FaultKind, timeLimitMs } from "./faults.ts";
import { neighborTable, scenarioTables } from "./workloads.ts";

/** Long enough for an administrator to see a request, and for the main thread to notice a disconnect. */
const standStillMs = 400;
/** Longer than the watchdog waits for SQLite to stop by itself. */
const graceMs = 150;

interface Surroundings {
  readonly sim: Simulation;
  /** The scenario's statements. */
  readonly statements: readonly string[];
  readonly hasNeighbors: boolean;
  /** Lets the client disconnect, or the administrator end its request. */
  interrupt(): void;
}

/**
 * Whose work the writer does, as far as its SQL shows. A client's turn begins with a statement on one of its tables, and includes whatever
 * the writer runs after that, until it prepares for the next request or commits.
 */
type Turn = "scenario" | "neighbor" | "next request" | "commit";

function turnAfter(sql: string, turn: Turn): Turn {
  if (/^(?:BEGIN|SAVEPOINT)/.test(sql)) return "next request";
  if (sql.startsWith("COMMIT")) return "commit";
  if (sql.includes(neighborTable)) return "neighbor";
  return scenarioTables.test(sql) ? "scenario" : turn;
}

/** The first three words, which stay the same when the core replaces literals by parameters. */
const openingOf = (sql: string): string => sql.split(/[ (]/, 3).join(" ");

let armed: Injection | null = null;

/** One fault at one point. */
export class Injection {
  readonly fault: Fault;
  hasStruck = false;
  /** True if it has struck the writer between two requests, where it may have hit any of them. */
  hasStruckSharedWork = false;
  /** How many of the scenario's statements had ended when its time was up. */
  statementsInTime = 0;
  readonly #n: number;
  readonly #surroundings: Surroundings;
  #count = 0;
  #turn: Turn = "next request";
  /** The number of the scenario's statements before the one that has begun last. */
  #statementsEnded = 0;
  /** The running statement, and how often it has made progress. */
  #place = { sql: "", checks: 0 };
  #slowPlace: { readonly sql: string; readonly checks: number } | null = null;
  #exhaustedInstance: object | null = null;

  constructor(fault: Fault, n: number, surroundings: Surroundings) {
    this.fault = fault;
    this.#n = n;
    this.#surroundings = surroundings;
  }

  async during<T>(work: () => Promise<T>): Promise<T> {
    armed = this;
    try {
      return await work();
    } finally {
      armed = null;
    }
  }

  begins(sql: string): void {
    if (!this.#isOnLeader) return;
    if (this.#isInWriter) this.#turn = turnAfter(sql, this.#turn);
    const number = this.#surroundings.statements.findIndex((one) => openingOf(one) === openingOf(sql));
    if (number >= 0) this.#statementsEnded = number;
    this.#place = { sql, checks: 0 };
  }

  progresses(checkLoop: (() => void) | null): void {
    if (!this.#isOnLeader) return;
    this.#place.checks++;
    const { kind } = this.fault;
    if (kind === "time limit") this.#passTime();
    else if (kind === "watchdog" && checkLoop !== null) this.#loopForLong(checkLoop);
    else if ((kind === "cancellation" || kind === "disconnect") && checkLoop !== null) this.#awaitInterruption();
  }

  /** A lasting lack of memory concerns one instance, because the others and its successor have memory of their own. */
  allocationFails(instance: object): boolean {
    if (this.fault.kind !== "no memory" || (this.#exhaustedInstance ?? instance) !== instance) return false;
    if (!this.#strikes()) return false;
    this.#exhaustedInstance = instance;
    return true;
  }

  fileError(call: FileCall, path: string): ReturnType<FileJudge> {
    const error = errorOf(this.fault.kind, call, path);
    if (error === null || !this.#strikes()) return null;
    // One file has the row changes of a whole group.
    this.hasStruckSharedWork ||= this.#isInWriter && path.endsWith("-rows");
    return error;
  }

  get #thread(): string {
    return this.#surroundings.sim.running?.name ?? "";
  }

  get #isOnLeader(): boolean {
    return this.#thread.startsWith("n1/");
  }

  get #isInWriter(): boolean {
    return this.#thread.includes("engine");
  }

  /** Counts an operation, and returns whether it fails. */
  #strikes(): boolean {
    if (!this.#isOnLeader || (this.#isInWriter && this.#turn === "neighbor")) return false;
    const isDue = ++this.#count >= this.#n && (this.fault.lasts || !this.hasStruck);
    this.hasStruck ||= isDue;
    this.hasStruckSharedWork ||= isDue && this.#isInWriter && this.#turn !== "scenario";
    return isDue;
  }

  /** False while the time that passes could count against a neighbor's limit. */
  get #isScenariosTime(): boolean {
    return !this.#isInWriter || this.#turn !== "next request" || !this.#surroundings.hasNeighbors;
  }

  /** If the fault lasts, the statement is slow at the same place whenever it runs again. */
  #passTime(): void {
    // Only the watchdog limits the commit of a group.
    if (!this.#isScenariosTime || (this.#isInWriter && this.#turn === "commit")) return;
    const slow = this.#slowPlace;
    const { sql, checks } = this.#place;
    if ((slow !== null && (slow.sql !== sql || slow.checks !== checks)) || !this.#strikes()) return;
    this.#slowPlace = { sql, checks };
    this.statementsInTime = this.#statementsEnded;
    this.#surroundings.sim.running?.spend(timeLimitMs + 1);
  }

  #loopForLong(checkLoop: () => void): void {
    if (!this.#isScenariosTime || !this.#strikes()) return;
    for (const ms of [timeLimitMs + 1, graceMs]) {
      this.#surroundings.sim.running?.spend(ms);
      checkLoop();
    }
  }

  /** Stops the thread while somebody ends its request. The main thread can't stop, because it would have to do that. */
  #awaitInterruption(): void {
    const { sim, interrupt } = this.#surroundings;
    const thread = sim.running;
    if (thread === null || thread.name.endsWith("/main") || !this.#strikes()) return;
    sim.after(0, interrupt);
    sim.standStill(thread, standStillMs);
  }
}

/** Returns the error with which a fault of this kind answers a call, if it concerns that call. */
function errorOf(kind: FaultKind, call: FileCall, path: string): ReturnType<FileJudge> {
  const isTemporary = path.includes("/temporary-");
  if (kind === "broken temporary file") return isTemporary ? "EIO" : null;
  if (kind === "full temporary file") return isTemporary && call === "extend" ? "ENOSPC" : null;
  return kind === "full disk" && !isTemporary && (call === "extend" || call === "space") ? "ENOSPC" : null;
}

/** For the leader's `FileFaults`. */
export const judgeFiles: FileJudge = (call, path) => armed?.fileError(call, path) ?? null;

/** Watches SQLite for the rest of the process. Call it before the first instance is created. */
export function installFaults(): void {
  watchSqlite({
    allocationFails: (instance) => armed?.allocationFails(instance) === true,
    begins: (sql) => armed?.begins(sql),
    progresses: (checkLoop) => armed?.progresses(checkLoop),
  });
}
