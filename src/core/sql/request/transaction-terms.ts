/**
 * Decides on which terms a transaction runs: in which mode, and when it takes the write lock. Three things have a say.
 *
 * 1. The keyword of its BEGIN names a mode.
 * 2. Two flags change the modes that ordinary SQLite programs use. `-tx-immediate` makes a plain BEGIN immediate, and `-tx-parallel` makes
 *    an immediate transaction parallel, including one that the first flag has made so.
 * 3. The transaction's name, which SQLite ignores, lets a client say more in SQL that any libSQL server accepts. See `beginSql`.
 *
 * The terms follow from a request's keywords alone, and a wrong guess only costs time. A session asks for the lock whenever it needs it,
 * and the engine validates every COMMIT, with or without the lock.
 */
import { type BeginVerb, isOptimistic, type TransactionMode } from "../words/mod.ts";

/** The statements with which our own clients begin a transaction, so that it means the same whatever the node's flags are. */
export const beginSql = {
  /** The name `locked` exempts it from `-tx-parallel`. */
  immediate: "BEGIN IMMEDIATE TRANSACTION locked",
  /** Any name exempts it from `-tx-immediate`. */
  deferred: "BEGIN DEFERRED TRANSACTION unlocked",
  concurrent: "BEGIN CONCURRENT",
  parallel: "BEGIN CONCURRENT TRANSACTION parallel",
  readonly: "BEGIN READONLY",
  /** A deferred transaction that begins with the write lock, and gives it up if it only reads for long. */
  yielding: "BEGIN EXCLUSIVE TRANSACTION yielding",
} as const;

const isLocked = ({ keyword, name }: BeginVerb): boolean => keyword === "immediate" && name === "locked";
const isYielding = ({ keyword, name }: BeginVerb): boolean => keyword === "exclusive" && name === "yielding";
const isPlain = ({ keyword, name }: BeginVerb): boolean => (keyword ?? "deferred") === "deferred" && name === null;

/** Returns the mode that a BEGIN asks for, before the flags apply. */
export function modeOf(begin: BeginVerb): TransactionMode {
  if (begin.keyword === "concurrent" && begin.name === "parallel") return "parallel";
  if (isYielding(begin)) return "deferred";
  // libSQL's clients begin with BEGIN TRANSACTION READONLY.
  return begin.name === "readonly" ? "readonly" : (begin.keyword ?? "deferred");
}

/** What the BEGINs of one request have asked for. */
export interface Opening {
  /** The mode of the transaction that was open after the last BEGIN, even if it has ended since. */
  readonly mode: TransactionMode;
  /** True if the last BEGIN had neither a mode nor a name, and its transaction is still open. */
  readonly isPlain: boolean;
  readonly isLocked: boolean;
  readonly isYielding: boolean;
}

/** `mode` is that of the transaction which is open now. It differs from the BEGIN's own if that was open already. */
export const afterBegin = (before: Opening | null, begin: BeginVerb, mode: TransactionMode): Opening => ({
  mode,
  isPlain: isPlain(begin),
  isLocked: before?.isLocked === true || isLocked(begin),
  isYielding: isYielding(begin),
});

export const afterEnd = (before: Opening | null): Opening | null => before && { ...before, isPlain: false };

/** The part of a request's summary on which the terms depend. */
export interface TransactionFacts {
  /** True if a statement surely writes. Otherwise a reader tries the request first. */
  readonly writes: boolean;
  /** Mode of the transaction that stays open after the request, before the flags apply, or null. */
  readonly leavesOpen: TransactionMode | null;
  /** True if it creates temporary tables, views or triggers. These last as long as its stream. */
  readonly isTemporary: boolean;
  /** Null if it has no BEGIN. */
  readonly opening: Opening | null;
  /** True if the client has set a `busy_timeout`. Only its session knows the value. */
  readonly hasTimeout: boolean;
  /** True if all its keywords were read, and none of them commits anything but temporary objects. */
  readonly isRepeatable: boolean;
}

/** `-tx-immediate` and `-tx-parallel`. */
export interface TransactionFlags {
  readonly isImmediate?: boolean;
  readonly isParallel: boolean;
}

/** A request's place in its stream: the `first` one has no session yet, and a `waking` one finds its session between two transactions. */
export type StreamPlace = "first" | "waking" | "later";

export interface RequestStanding {
  readonly place: StreamPlace;
  /** False if the request was sent as a query. */
  readonly mayWrite: boolean;
}

/** The modes that a session uses in place of those that a request's BEGINs ask for. */
export type ModeOverrides = Readonly<Partial<Record<TransactionMode, TransactionMode>>>;

export interface TransactionTerms {
  /** The mode of the transaction that the request is expected to leave open, or null. */
  readonly mode: TransactionMode | null;
  /**
   * - `in-advance`: the node waits for the lock before it opens the session, so that the waiting occupies no thread.
   * - `as-precaution`: the node takes the lock before the request runs, and gives it up if the transaction only reads for long.
   * - `on-demand`: the session asks for the lock if a statement needs it.
   */
  readonly lock: "in-advance" | "as-precaution" | "on-demand";
  readonly overrides: ModeOverrides | undefined;
}

export function termsOf(facts: TransactionFacts, standing: RequestStanding, flags: TransactionFlags): TransactionTerms {
  const { opening } = facts;
  const becomesImmediate = flags.isImmediate === true && standing.mayWrite && opening?.isPlain === true;
  const staysImmediate = facts.leavesOpen === "immediate" && opening?.isLocked !== true;
  const mayBeParallel = flags.isParallel && standing.place === "first" && facts.isRepeatable;
  if (mayBeParallel && (becomesImmediate || staysImmediate)) {
    const overrides: ModeOverrides = { immediate: "parallel", ...(becomesImmediate && { deferred: "parallel" }) };
    return { mode: "parallel", lock: lockWithoutWriting(facts, standing), overrides };
  }
  if (becomesImmediate)
    return { mode: "immediate", lock: lockForWriting(facts, standing), overrides: { deferred: "immediate" } };
  const needsLock = facts.writes && !isOptimistic(opening?.mode ?? null);
  // A first request without any sign of a session comes here because it has unexpectedly left a transaction open.
  const isRerun = standing.place === "first" && !facts.isTemporary;
  return {
    mode: facts.leavesOpen ?? (isRerun ? "deferred" : null),
    lock: needsLock ? lockForWriting(facts, standing) : lockWithoutWriting(facts, standing),
    overrides: undefined,
  };
}

/** The node can't wait for a client's own timeout, and a write may turn out to touch only temporary objects. */
function lockForWriting(facts: TransactionFacts, standing: RequestStanding): TransactionTerms["lock"] {
  const isCertain = standing.mayWrite && !facts.isTemporary && !facts.hasTimeout;
  return isCertain && standing.place === "first" ? "in-advance" : lockWithoutWriting(facts, standing);
}

function lockWithoutWriting({ opening }: TransactionFacts, standing: RequestStanding): TransactionTerms["lock"] {
  const isPrecautious = opening?.isYielding === true && standing.mayWrite && standing.place !== "later";
  return isPrecautious ? "as-precaution" : "on-demand";
}
