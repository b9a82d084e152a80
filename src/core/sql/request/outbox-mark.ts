/**
 * The rules by which a hub runs the writes of a guest's outbox exactly once.
 *
 * The writes of one outbox file have consecutive positions. For each file the hub keeps a mark, which says how many of them have run and
 * which were rejected, and which commits together with them. A batch that overlaps the mark doesn't run. The device draws conclusions
 * only from a mark, so it may repeat a batch after any failure, and so may its clones.
 *
 * Only the hub rejects a write, even one that keeps timing out, because a delayed copy of the batch could otherwise still apply it.
 */
import { isJsonObject, type JsonObject, parseJson } from "../../base/mod.ts";

export const outboxLimits = {
  writeBytesMax: 1024 * 1024,
  batchWritesMax: 4_000,
  /** A batch ends after this many rejections, so that its mark has room for all of them. */
  batchRejectionsMax: 100,
  markRejectionsMax: 200,
  errorLengthMax: 500,
} as const;

export interface Rejection {
  readonly position: number;
  readonly error: string;
  /** Present if the batch had notes. An operator may then retry the write, so it must only be sent again with its `original`. */
  readonly code?: string | undefined;
}

export interface OutboxMark {
  /** The number of writes that have been applied or rejected. */
  readonly through: number;
  /** The mark has forgotten whether the writes before this position were rejected. */
  readonly knownFrom: number;
  /** In the order of their positions. */
  readonly rejections: readonly Rejection[];
}

export const noMark: OutboxMark = { through: 0, knownFrom: 0, rejections: [] };

/** Why a write has not run, although it may succeed later. */
export interface Obstacle {
  readonly message: string;
  /** Absent from a hub of 0.8.0. */
  readonly code?: string | undefined;
  /** True for a lack of time or memory, and for a crash. The write itself may be the cause, so it is not tried for ever. */
  readonly isSuspect: boolean;
}

/** What the executor has done with a batch. Positions count from the start of the batch. */
export interface OutboxRun {
  readonly count: number;
  readonly rejections: readonly Rejection[];
  /** Concerns the write at `count`. */
  readonly obstacle: Obstacle | null;
}

/** The hub's answer to a batch. It lists only the rejections from the start of that batch on. */
export interface OutboxAnswer extends OutboxMark {
  readonly obstacle: Obstacle | null;
  /** The number of earlier writes that a hub has confirmed, but that this one has no record of. */
  readonly lostCount: number;
  /** The sum of all `lostCount`s of the file, which the mark keeps in the column `failed`. Absent from a hub of 0.8.0. */
  readonly lostTotal?: number | undefined;
  /** The hub's Unix time, from which the device derives the births of its files. Absent from a hub of 0.8.0. */
  readonly hubTimeMs?: number | undefined;
}

/** A write that meets a suspect obstacle this often is rejected. The hub counts, because a device may not live long enough to. */
const triesMax = 5;
/** A database with less room under its quota is full, and all of its writes wait. One with more is only too small for a large write. */
const fullBelowBytes = 32 * 1024;

export interface ObstacleFacts {
  /** See `OutboxBatch`. */
  readonly isLastTry: boolean;
  readonly earlierTries: number;
  /** The size of the batch's first write. */
  readonly writeBytes: number;
  /** The database's `bytes_max` and what is left of it, or null without one. */
  readonly quota: { readonly bytes: number; readonly roomBytes: number } | null;
}

/** Rejects the first write of a run if it is itself the cause of its obstacle. `tries` is the count that the mark has to keep. */
export function judgeObstacle(
  run: OutboxRun,
  facts: ObstacleFacts,
): { readonly run: OutboxRun; readonly tries: number } {
  const { isLastTry, earlierTries, writeBytes, quota } = facts;
  const { count, obstacle } = run;
  if (obstacle === null || count > 0) return { run, tries: 0 };
  const { message, code } = obstacle;
  const rejected = (error: string) => ({
    run: { count: 1, rejections: [{ position: 0, error, code }], obstacle: null },
    tries: 0,
  });
  const isFull = code === "SQLITE_FULL";
  if (isFull && quota !== null) {
    const isTooLarge = quota.roomBytes >= fullBelowBytes || writeBytes > quota.bytes;
    const error = `${message}: this write doesn't fit into the ${quota.roomBytes} bytes that are left of the database's bytes_max`;
    return isTooLarge ? rejected(error) : { run: { ...run, obstacle: { ...obstacle, isSuspect: false } }, tries: 0 };
  }
  // A full disk can't store the count either. If the count fits, the write is too large, or its table has no row IDs left.
  if (!obstacle.isSuspect && !isFull) return { run, tries: 0 };
  const tries = earlierTries + 1;
  if (isLastTry || tries >= triesMax) return rejected(message);
  return { run: { ...run, obstacle: { ...obstacle, isSuspect: true } }, tries };
}

/** Returns the mark after a run that began at the position `after`. */
export function advanceMark(mark: OutboxMark, after: number, run: OutboxRun): OutboxMark {
  const added = run.rejections.map((rejection) => ({ ...rejection, position: after + rejection.position }));
  const all = [...mark.rejections, ...added];
  const forgotten = all.at(-outboxLimits.markRejectionsMax - 1);
  return {
    through: after + run.count,
    knownFrom: forgotten === undefined ? mark.knownFrom : forgotten.position + 1,
    rejections: all.slice(-outboxLimits.markRejectionsMax),
  };
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** SQLite's messages end at a NUL, so none of them looks like this. */
const codedPattern = /^([A-Z_]+)\0(.*)$/s;

/**
 * Encodes rejections as JSON with each message once, such as `[["no such table: t",[0,2]]]`. This is part of the data format.
 * A code precedes its message in the same string, where it survives a leader of 0.8.0.
 */
export function encodeRejections(rejections: readonly Rejection[]): string {
  const positions = new Map<string, number[]>();
  for (const { position, error, code } of rejections)
    positions.getOrInsert(code === undefined ? error : `${code}\0${error}`, []).push(position);
  return JSON.stringify([...positions]);
}

/** Reverses `encodeRejections`. Returns null for anything else, which a loaded file may have in a mark. */
export function decodeRejections(text: string): readonly Rejection[] | null {
  const parsed = parseJson(text);
  if (!parsed.ok || !Array.isArray(parsed.value)) return null;
  const rejections: Rejection[] = [];
  for (const group of parsed.value) {
    const [error, positions]: readonly unknown[] = Array.isArray(group) ? group : [];
    if (typeof error !== "string" || !Array.isArray(positions) || !positions.every(Number.isSafeInteger)) return null;
    const [, code, message = ""] = codedPattern.exec(error) ?? [];
    const reason = code === undefined ? { error } : { error: message, code };
    for (const position of positions) rejections.push({ position, ...reason });
  }
  return rejections.sort((left, right) => left.position - right.position);
}

export const encodeOutboxAnswer = (answer: OutboxAnswer): Uint8Array<ArrayBuffer> =>
  encoder.encode(JSON.stringify({ ...answer, rejections: encodeRejections(answer.rejections) }));

/** Returns null if the body is not an answer, as after a failure of the whole batch. */
export function decodeOutboxAnswer(body: Uint8Array): OutboxAnswer | null {
  const parsed = parseJson(decoder.decode(body));
  if (!parsed.ok || !isJsonObject(parsed.value)) return null;
  const { through, knownFrom, lostCount, lostTotal, obstacle, hubTimeMs } = parsed.value;
  const rejections = decodeRejections(String(parsed.value.rejections));
  if (typeof through !== "number" || typeof knownFrom !== "number" || rejections === null) return null;
  return {
    through,
    knownFrom,
    rejections,
    lostCount: Number(lostCount),
    obstacle: isJsonObject(obstacle) ? obstacleOf(obstacle) : null,
    lostTotal: typeof lostTotal === "number" ? lostTotal : undefined,
    hubTimeMs: typeof hubTimeMs === "number" ? hubTimeMs : undefined,
  };
}

const obstacleOf = ({ message, code, isSuspect }: JsonObject): Obstacle => ({
  message: String(message),
  code: typeof code === "string" ? code : undefined,
  isSuspect: isSuspect === true,
});
