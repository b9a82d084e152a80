/**
 * Makes the nth operation of one kind fail. The hooks change only what the core's surroundings answer: the quota, the disk, the clock,
 * the allocator or the client. Everything that the core makes of it is real.
 */
import { done, failed } from "../../../src/core/base/mod.ts";
import { BufferedFile, FileError } from "../../../src/core/ports/mod.ts";
import { StatementAborted } from "../../../src/core/sql/bindings/crashes.ts";
import { ScratchBudget } from "../../../src/core/sql/bindings/scratch-file.ts";
import { Scope } from "../../../src/core/sql/executor/scope.ts";
import { schemaProbes } from "../../../src/core/sql/results/mod.ts";
import { Connection } from "../../../src/core/sql/sqlite/connection.ts";
import { DatabasePages, DatabaseRows } from "../../../src/core/storage/databases/mod.ts";
import { PendingPages } from "../../../src/core/storage/files/mod.ts";
import { TransactionWriter } from "../../../src/core/storage/files/transaction-writer.ts";
import { RequestLimit, StatementDeadline } from "../../../src/core/storage/work/mod.ts";
import { JobRunner } from "../../../src/core/storage/writer/job-runner.ts";
import { failAllocations } from "../harness/failing-allocator.ts";
import type { Simulation } from "../harness/simulation.ts";
import { type Fault, type FaultKind, timeLimitMs } from "./faults.ts";

/** Only requests of the innocent clients name this table. */
export const neighborTable = "neighbor";

/** Small enough that nearly every changed page is spilled before the commit. */
const cachePages = 4;
/** No statement has fewer steps, so SQLite checks its limit in each, and in each round of a loop. */
const stepsPerCheck = 3;
/** Long enough for an administrator to see a request, and for the main thread to notice a disconnect. */
const standStillMs = 400;

interface Surroundings {
  readonly sim: Simulation;
  /** The size of the scenario's database before it is written. */
  readonly bytesBefore: number;
  /** Lets the client disconnect, or the administrator end its request. */
  interrupt(): void;
}

/** Whose request the writer is running. */
let writerRuns: "scenario" | "neighbor" | null = null;
let armed: Injection | null = null;

/** One fault at one point. */
export class Injection {
  readonly fault: Fault;
  hasStruck = false;
  /** True if it has struck the writer between two requests, where it may have hit any of them. */
  hasStruckSharedWork = false;
  /** How many writes of the scenario's last run had succeeded when its time was up. */
  statementsInTime = 0;
  readonly #n: number;
  readonly #surroundings: Surroundings;
  #count = 0;
  #statements = 0;
  /** The count at which each run has begun, and the runs whose time is up. */
  readonly #runs = new WeakMap<object, number>();
  readonly #expired = new WeakSet<object>();
  #exhaustedInstance: object | null = null;

  constructor(fault: Fault, n: number, surroundings: Surroundings) {
    this.fault = fault;
    this.#n = n;
    this.#surroundings = surroundings;
  }

  async during<T>(work: () => Promise<T>): Promise<T> {
    armed = this;
    writerRuns = null;
    try {
      return await work();
    } finally {
      armed = null;
    }
  }

  /** The quota that the nth new page exceeds. */
  get bytesMax(): number | null {
    const isLifted = this.hasStruck && !this.fault.lasts;
    return isLifted ? null : this.#surroundings.bytesBefore + (this.#n - 1) * 4096;
  }

  /** Counts an operation, and returns whether it fails. */
  strikes(): boolean {
    const thread = this.#surroundings.sim.running?.name ?? "";
    if (writerRuns === "neighbor" || !thread.startsWith("n1/")) return false;
    const isDue = ++this.#count >= this.#n && (this.fault.lasts || !this.hasStruck);
    this.hasStruck ||= isDue;
    this.hasStruckSharedWork ||= isDue && this.#isBetweenRequests;
    return isDue;
  }

  get #isBetweenRequests(): boolean {
    return writerRuns === null && this.#surroundings.sim.running?.name.includes("engine") === true;
  }

  /** A lasting lack of memory concerns one instance, because the others and its successor have memory of their own. */
  allocationFails(instance: object): boolean {
    if ((this.#exhaustedInstance ?? instance) !== instance || !this.strikes()) return false;
    this.#exhaustedInstance = instance;
    return true;
  }

  /** A statement that is slow from then on is also slow when the writer runs it again. */
  beginRun(run: object): void {
    if (writerRuns === "neighbor") return;
    if (this.fault.lasts) this.#count = this.#runs.get(run) ?? this.#count;
    this.#runs.set(run, this.#count);
    this.#expired.delete(run);
    this.#statements = 0;
  }

  statementEnded(): void {
    this.#statements++;
  }

  /** Counts a check of a time limit, and returns whether it has let the time pass. */
  passesTime(run: object): boolean {
    // Between two requests, only the commit of their group has a limit, which the watchdog enforces.
    const isUnlimited = this.#isBetweenRequests && this.fault.kind !== "watchdog";
    if (this.#expired.has(run) || isUnlimited || !this.strikes()) return false;
    this.#expired.add(run);
    this.statementsInTime = this.#statements;
    this.#surroundings.sim.running?.spend(timeLimitMs + 1);
    return true;
  }

  /** Counts a check, and stops the thread there while somebody ends its request. */
  awaitInterruption(): void {
    const { sim, interrupt } = this.#surroundings;
    const thread = sim.running;
    if (thread === null || !this.strikes()) return;
    sim.after(0, interrupt);
    sim.standStill(thread, standStillMs);
  }
}

const injectionOf = (kind: FaultKind): Injection | null => (armed?.fault.kind === kind ? armed : null);

type Method = (...values: never[]) => unknown;
type ArgumentsOf<Member> = Member extends (...values: infer Values) => unknown ? Values : never;

/** Replaces a method by `hook`, which gets the object, a function that calls the original, and the arguments. */
function wrap<Owner, Name extends keyof Owner>(
  owner: Owner,
  name: Name,
  hook: (self: Owner, original: Owner[Name], ...values: ArgumentsOf<Owner[Name]>) => unknown,
): void {
  const original = owner[name] as Method;
  owner[name] = function (this: Owner, ...values: ArgumentsOf<Owner[Name]>) {
    return hook(this, original.bind(this) as Owner[Name], ...values);
  } as Owner[Name];
}

const fileError = (code: string) => new FileError(code, `${code}: an injected fault`);

function limitPages(): void {
  wrap(DatabaseRows.prototype, "find", (_, find, ...values) => {
    const database = find(...values);
    const bytesMax = injectionOf("quota")?.bytesMax ?? null;
    return database && bytesMax ? { ...database, limits: { ...database.limits, bytesMax } } : database;
  });
  wrap(DatabasePages.prototype, "refusePage", (_, refusePage) => {
    const injection = injectionOf("quota");
    if (injection !== null) injection.hasStruck = true;
    return refusePage();
  });
  // Overwriting a page needs no more space.
  wrap(PendingPages.prototype, "write", (pages, write, pgno, bytes) => {
    if (!pages.has(pgno) && injectionOf("full disk")?.strikes()) throw fileError("ENOSPC");
    write(pgno, bytes);
  });
  wrap(TransactionWriter.prototype, "append", (_, append, ...values) =>
    injectionOf("full disk")?.strikes() ? failed("the disk is full") : append(...values),
  );
}

function limitTime(): void {
  wrap(RequestLimit.prototype, "restart", (limit, restart, ms) => {
    injectionOf("time limit")?.beginRun(limit);
    restart(ms);
  });
  wrap(RequestLimit.prototype, "stopReason", (limit, stopReason) => {
    injectionOf("time limit")?.passesTime(limit);
    (injectionOf("cancellation") ?? injectionOf("disconnect"))?.awaitInterruption();
    return stopReason();
  });
  wrap(StatementDeadline.prototype, "stopReason", (deadline, stopReason) => {
    injectionOf("time limit")?.passesTime(deadline);
    return stopReason();
  });
  wrap(Connection.prototype, "shouldInterrupt", (connection, shouldInterrupt, isWatchdog) => {
    if (injectionOf("watchdog")?.passesTime(connection) && shouldInterrupt(true)) throw new StatementAborted();
    return shouldInterrupt(isWatchdog);
  });
  wrap(Connection.prototype, "setInterrupt", ({ heap, database, shared, number, closed }, setInterrupt, due) => {
    setInterrupt(due);
    if (due !== null && armed !== null && !closed)
      heap.exports.sqlite3_progress_handler(database, stepsPerCheck, shared.progressFunction, number);
  });
  wrap(Scope.prototype, "followSchema", (_, followSchema, statement, sql, hasSucceeded) => {
    if (hasSucceeded && !statement.readonly && writerRuns !== "neighbor") armed?.statementEnded();
    followSchema(statement, sql, hasSucceeded);
  });
}

function limitTemporaryFiles(): void {
  // Temporary files of this size would otherwise stay in memory.
  wrap(ScratchBudget.prototype, "allocate", (budget, allocate, owner) => {
    const { limits } = budget;
    if (armed?.fault.kind.endsWith("temporary file"))
      Object.assign(budget, { limits: { ...limits, scratchMemoryBytesMax: 0 } });
    const chunk = allocate(owner);
    Object.assign(budget, { limits });
    return chunk;
  });
  const breakFile = () => {
    if (injectionOf("broken temporary file")?.strikes()) throw fileError("EIO");
  };
  wrap(BufferedFile.prototype, "writeAt", (_, writeAt, ...values) => {
    if (injectionOf("full temporary file")?.strikes()) throw fileError("ENOSPC");
    breakFile();
    writeAt(...values);
  });
  wrap(BufferedFile.prototype, "readAt", (_, readAt, ...values) => {
    breakFile();
    return readAt(...values);
  });
  wrap(BufferedFile.prototype, "truncate", (_, truncate, sizeBytes) => {
    breakFile();
    truncate(sizeBytes);
  });
}

/** Installs the hooks for the rest of the process. Call it before the first instance of SQLite is created. */
export function installFaults(): void {
  // Each connection that may write runs this PRAGMA when it opens.
  wrap(Connection.prototype, "run", (_, run, sql) =>
    run(sql.includes("PRAGMA synchronous=OFF") ? `${sql}; PRAGMA cache_size=${cachePages}` : sql),
  );
  // The search for views that a loaded file can't use would take a fifth of the time, only to restore the database between two points.
  wrap(Connection.prototype, "read", (_, read, sql, onRow) =>
    armed === null && sql === schemaProbes ? done(null) : read(sql, onRow),
  );
  wrap(JobRunner.prototype, "run", (_, run, job, ...values) => {
    const isNeighbor = [...job.body.statements].some(({ sql }) => Buffer.from(sql).includes(neighborTable));
    writerRuns = isNeighbor ? "neighbor" : "scenario";
    try {
      return run(job, ...values);
    } finally {
      writerRuns = null;
    }
  });
  limitPages();
  limitTime();
  limitTemporaryFiles();
  failAllocations((instance) => injectionOf("no memory")?.allocationFails(instance) === true);
}
