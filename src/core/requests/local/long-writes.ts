import { isBytes, takeOut } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import { parseDatabaseCommand } from "../../sql/request/mod.ts";
import type { CancelTokenPool, ReaderPool } from "../../storage/threads/mod.ts";
import {
  type NamedPiece,
  type NamedTransaction,
  type PageChanges,
  type SessionStep,
  type StatementRequest,
  WriterCell,
} from "../../storage/work/mod.ts";
import { CommitPieces } from "./commit-pieces.ts";
import { LockRequest } from "./lock-request.ts";
import type { Task } from "./task.ts";
import type { WriteLock } from "./write-lock.ts";
import type { WriterShares } from "./writer-shares.ts";

export interface LongWriteSizes {
  /** How long a write to a named database may keep other databases from the writer. With 0, it does not even begin there. */
  readonly yieldAfterMs: number;
  /** Bytes of pages in one piece of a large commit. */
  readonly pieceBytes: number;
}

interface LongWritesHost {
  readonly cancelTokens: CancelTokenPool;
  readonly writeLock: WriteLock;
  readonly writerShares: WriterShares;
  readonly pool: Pick<ReaderPool, "longWritesMax" | "runLongWrite">;
  readonly isCapturing: boolean;
  /** Bytes by which the database can grow on this node and on most voters. */
  readonly growthBytesMax: number;
  nowMs(): number;
}

/** Keeps sweeps from a hidden copy while `work` runs. `write` returns whether a piece was committed. */
export interface PieceWriter {
  withKey<T>(work: (key: number) => Promise<T>): Promise<T>;
  write(piece: NamedPiece): Promise<boolean>;
}

/** A catalog command or a load that waits for earlier writes. */
interface Waiter {
  readonly turn: LockRequest;
  mustWait(): boolean;
}

/** A transaction of at most this many pieces is committed at once. */
const piecesAtOnceMax = 4;
/**
 * A commit in pieces needs this multiple of its pages on the disk, for the copy and for the log of the pieces and of their merge. Finding
 * that out halfway would be too late, because the database file does not shrink again.
 */
const diskFactor = 5;
/** The pieces may take this many times as long as the SQL did. Without that much time, a single commit is more likely to finish. */
const piecesTimeFactor = 2;
/** A database that has written this recently is likely to write again during a large commit. */
const neighbourMs = 60_000;
/** A drop waits only for this share of its timeout, because it is the only way to end another client's endless write. */
const dropWaitShare = 2 / 3;

/**
 * Keeps a named database's long writes from stopping the others. The writer gives such a write up when others wait. It then runs in a
 * reader thread, under its database's lock, and its pages are committed in pieces between the others' writes.
 *
 * The pieces go into a hidden copy, which the last piece puts in the database's place, together with the answer. Each piece checks that
 * the original is unchanged. After any refusal, the writer runs the request.
 */
export class LongWrites {
  readonly sizes: LongWriteSizes;
  readonly #host: LongWritesHost;
  /** The writes that wait for a thread, oldest first. */
  readonly #waiting: LockRequest[] = [];
  #running = 0;
  /** The databases with a commit in pieces, which has no task between two of them. */
  readonly #committing = new Set<string>();
  /** The callers of `after` that have not begun, oldest first. */
  readonly #waiters = new Set<Waiter>();
  #isWakeScheduled = false;
  readonly #tasks: () => readonly Task[];
  readonly #timers: Timers;
  readonly #pieceWriter: () => PieceWriter;

  constructor(
    host: LongWritesHost,
    sizes: LongWriteSizes,
    tasks: () => readonly Task[],
    timers: Timers,
    pieceWriter: () => PieceWriter,
  ) {
    this.#pieceWriter = pieceWriter;
    this.#tasks = tasks;
    this.#timers = timers;
    this.#host = host;
    this.sizes = sizes;
    host.writeLock.onDefaultChange = () => this.wake();
  }

  /**
   * Calls `begin`, perhaps synchronously, after the writes that are now under way in a named database, or in all of them. Any of these may
   * step aside, and would then be overtaken. This takes no lock, and does not wait for an open transaction in that database. After
   * `limitMs`, it calls `begin` anyway.
   */
  after(name: string | undefined, begin: () => void, limitMs = Number.POSITIVE_INFINITY): LockRequest {
    const { writeLock } = this.#host;
    const isMeant = (other?: string): boolean => other !== undefined && other === (name ?? other);
    const writes = this.#tasks().filter((task) => isMeant(task.namedDatabase) && task.writeStage !== null);
    const committing = [...this.#committing].filter(isMeant);
    const mustWait = (): boolean =>
      committing.some((other) => this.#committing.has(other)) ||
      writes.some(({ writeStage }) => (writeStage === "locked-out" ? writeLock.isWantedIn([]) : writeStage !== null));
    return this.#waitWhile(mustWait, begin, limitMs);
  }

  #waitWhile(mustWait: () => boolean, begin: () => void, limitMs: number): LockRequest {
    let cancelTimer: (() => void) | null = null;
    const forget = (): void => {
      this.#waiters.delete(waiter);
      cancelTimer?.();
    };
    const turn = new LockRequest(() => {
      forget();
      begin();
    }, forget);
    const waiter: Waiter = { turn, mustWait };
    this.#waiters.add(waiter);
    if (limitMs <= 0 || !mustWait()) turn.start();
    else if (Number.isFinite(limitMs)) cancelTimer = this.#timers.after(limitMs, () => turn.start());
    return turn;
  }

  /**
   * Called on each event that may end a wait in `after`: a write has ended or restarted, a commit in pieces has ended, or the queue for
   * the default database's lock has changed. The check is deferred, because the caller is still in the middle of that change.
   */
  wake(): void {
    if (this.#waiters.size === 0 || this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    this.#timers.soon(() => {
      this.#isWakeScheduled = false;
      for (const { turn, mustWait } of this.#waiters) if (!mustWait()) turn.start();
    });
  }

  /** Like `after`, for a catalog command. A copy does not wait, and takes the state before a running write. */
  orderCommand(body: Uint8Array, begin: () => void, timeoutMs = Number.POSITIVE_INFINITY): LockRequest | undefined {
    const parsed = parseDatabaseCommand(body);
    if (!parsed.ok || !("name" in parsed.value) || parsed.value.type === "create") return void begin();
    return this.after(parsed.value.name, begin, parsed.value.type === "drop" ? dropWaitShare * timeoutMs : undefined);
  }

  /** Tells the writer whether several databases want it. Returns whether it has run a write that can step aside since the last call. */
  check(isContended: boolean): boolean {
    const { cancelTokens, pool } = this.#host;
    if (pool.longWritesMax === 0) return false;
    // A write that is slow only because the machine is busy should not have to wait for a thread.
    const yieldAfterMs = this.sizes.yieldAfterMs * (this.#running < pool.longWritesMax ? 1 : 2);
    Atomics.store(cancelTokens.flags, WriterCell.yieldAfterMs, isContended ? yieldAfterMs : 0);
    return Atomics.exchange(cancelTokens.flags, WriterCell.mayYield, 0) === 1;
  }

  /**
   * Runs a write beside the writer, and calls `commit` at most once, with the commit that makes it visible. Returns null if that was not
   * called, in which case the write has had no effect. `dueMs` is the monotonic time at which its client stops waiting.
   */
  async run<T>(
    request: StatementRequest,
    dueMs: number,
    signal: StopSignal,
    commit: (last: PageChanges) => Promise<T>,
  ): Promise<T | null> {
    const { writeLock, pool } = this.#host;
    const cleanUps: (() => void)[] = [];
    const queue = (enter: (granted: () => void) => LockRequest): Promise<void> =>
      new Promise((resolve) => {
        if (signal.aborted) return resolve();
        signal.addEventListener("abort", resolve);
        const turn = enter(() => resolve());
        cleanUps.push(() => turn.leave());
      });
    try {
      await queue((granted) => writeLock.acquire(granted, [request.options.target.database ?? ""]));
      await queue((granted) => this.#enter(granted));
      if (signal.aborted) return null;
      const beganMs = this.#host.nowMs();
      const step = await new Promise<SessionStep | null>((stepped) => {
        const broken = (): void => stepped(null);
        const session = pool.runLongWrite({ request, isCapturing: this.#host.isCapturing }, { stepped, broken });
        if (session === null) return broken();
        cleanUps.push(() => session.command({ type: "end" }, false));
      });
      const body = step?.type === "commit" ? step.body : null;
      if (body === null || isBytes(body) || body.type !== "transaction") return null;
      const commitInTurn = async (last: PageChanges): Promise<T | null> => {
        await queue((granted) => writeLock.enter(granted));
        return signal.aborted ? null : commit(last);
      };
      const nowMs = this.#host.nowMs();
      const hasTime = dueMs - nowMs >= piecesTimeFactor * (nowMs - beganMs);
      return await (hasTime ? this.commit(body, signal, commitInTurn) : commitInTurn(body));
    } finally {
      for (const cleanUp of cleanUps.reverse()) cleanUp();
    }
  }

  /**
   * Writes a large transaction in pieces, and calls `commit` with the last one. Calls it with the whole transaction instead if pieces are
   * not worth their cost, or if one was refused. Without the database's lock, any write to that database would cause a refusal.
   */
  commit<T>(
    whole: NamedTransaction,
    signal: Pick<StopSignal, "aborted">,
    commit: (last: PageChanges) => Promise<T>,
  ): Promise<T> {
    const [changes, other] = whole.databases;
    if (changes === undefined || other !== undefined) return commit(whole);
    const host = this.#host;
    const pieces = new CommitPieces(whole, changes, this.sizes.pieceBytes);
    const isWorthIt = pieces.count > piecesAtOnceMax && host.writerShares.hasNeighbours(changes.name, neighbourMs);
    if (!isWorthIt || diskFactor * pieces.bytes > host.growthBytesMax) return commit(whole);
    const writer = this.#pieceWriter();
    this.#committing.add(changes.name);
    const committed = writer.withKey(async (key) => {
      for (let place = 0; place < pieces.count; place++)
        if (signal.aborted || !(await writer.write(pieces.at(place, key)))) return commit(whole);
      return commit(pieces.at(pieces.count, key));
    });
    return committed.finally(() => {
      this.#committing.delete(changes.name);
      this.wake();
    });
  }

  /** Calls `granted` when the write may have a thread. */
  #enter(granted: () => void): LockRequest {
    const turn = new LockRequest(granted, (_, hasBegun) => {
      if (hasBegun) this.#running--;
      else takeOut(this.#waiting, turn);
      this.#advance();
    });
    this.#waiting.push(turn);
    this.#advance();
    return turn;
  }

  #advance(): void {
    if (this.#waiting.length === 0 || this.#running >= this.#host.pool.longWritesMax) return;
    this.#running++;
    this.#waiting.shift()?.start();
  }
}
