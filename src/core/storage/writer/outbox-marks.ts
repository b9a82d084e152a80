/**
 * Runs a batch from a guest's outbox, and records the verdicts in the same log entry: the file's mark (`outbox-mark.ts`), and the writes
 * that were rejected (`kept-write.ts`). An operator's retry or discard of a kept write takes the same path, but has no mark.
 */
import { present } from "../../base/mod.ts";
import {
  type Admission,
  admitWrite,
  advanceMark,
  type BatchPart,
  decodeRejections,
  encodeOutboxAnswer,
  encodeRejections,
  type Fate,
  judgeObstacle,
  noMark,
  type Obstacle,
  type OutboxAnswer,
  type OutboxMark,
  type OutboxRun,
  outboxKeys,
  type ParsedBody,
  splitBatch,
  unadmitted,
} from "../../sql/request/mod.ts";
import {
  type GroupRunResult,
  type OutboxBatch,
  refusal,
  rerun,
  type TransactionScope,
  unavailable,
  type WriteNote,
  type WriteOrigin,
} from "../../sql/results/mod.ts";
import { ResultCode, type SqlConnection, type SqlError } from "../../sql/sqlite/mod.ts";
import { fateOf, keep, settle } from "./kept-writes.ts";
import { accountOf, charge, expireAfter, horizonMsOf } from "./outbox-books.ts";
import { bytesOf, type OutboxRow, OutboxRows } from "./outbox-rows.ts";

/** What the marks of one token may take in a database. That is enough for a new file every 30 s, until they expire. */
const accountBytesMax = 80 * 1024 * 1024;
const accountIsFull: Obstacle = {
  message: "this token has used up its room for the marks of outboxes on the hub: give the device a new token",
  code: "SQLITE_FULL",
  isSuspect: false,
};

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export interface OutboxJob {
  readonly connection: SqlConnection;
  /** The database's `bytes_max`, or null. */
  readonly quotaBytes: number | null;
  readonly batch: OutboxBatch;
  /** The writes, as they have arrived and parsed. */
  readonly bytes: Uint8Array;
  readonly body: ParsedBody;
  readonly scope: TransactionScope;
  /** Unix time. Marks expire by it only if it has run steadily for a while. */
  readonly nowMs: number;
  readonly isClockSteady: boolean;
  /** Its result is an `OutboxRun` as JSON. */
  runWrites(body: ParsedBody): GroupRunResult;
}

interface PlannedWrite {
  readonly bytes: Uint8Array;
  readonly note: WriteNote | undefined;
  readonly origin: WriteOrigin;
  readonly fate: Fate | null;
  readonly admission: Admission;
}

export function runOutboxBatch(job: OutboxJob): GroupRunResult {
  const rows = new OutboxRows(job.connection, job.nowMs);
  const { order } = job.batch;
  const outcome = order === undefined ? runDelivery(job, rows) : runOrder(job, rows, order);
  return rows.error === null || outcome.type === "undone" ? outcome : undo(rows.error, job.scope);
}

/** Runs a batch unless it overlaps the mark of its file, and answers with the mark. */
function runDelivery(job: OutboxJob, rows: OutboxRows): GroupRunResult {
  const { batch } = job;
  const key = outboxKeys.mark(batch.file);
  const before = rows.find(key);
  if (before === null && batch.mayExpire === true && job.isClockSteady) expireAfter(rows, key);
  const horizonMs = horizonMsOf(rows);
  const answer = (row: OutboxRow | null, obstacle: Obstacle | null): GroupRunResult => {
    const mark = markOf(row);
    const rejections = mark.rejections.filter(({ position }) => position >= batch.after);
    const lostTotal = row?.failed ?? 0;
    const lostCount = lostTotal - (before?.failed ?? 0);
    // If the clock was ahead for a while, new files must still be younger than the horizon.
    const hubTimeMs = Math.max(Math.floor(job.nowMs), horizonMs + 1);
    return answered({ ...mark, rejections, obstacle, lostCount, lostTotal, hubTimeMs });
  };
  const mark = markOf(before);
  if (batch.after < mark.through) return answer(before, null);
  if (accountOf(rows, batch.account).markBytes >= accountBytesMax) return answer(before, accountIsFull);

  const birthMs = batch.details?.birthMs ?? before?.tenure?.birthMs ?? null;
  const isDoubtful = before === null ? isPast(birthMs, horizonMs) : before.tenure?.isDoubtful === true;
  const writes = planWrites(job, rows, { birthMs, horizonMs, isFileExpired: isDoubtful });
  if (rows.error !== null) return undo(rows.error, job.scope);
  const reported = runWrites(job, withAdmissions(job.body, writes));
  if ("type" in reported) return reported;
  const { run, tries } = judgeObstacle(reported, {
    isLastTry: batch.isLastTry,
    earlierTries: batch.after === mark.through ? (before?.tenure?.tries ?? 0) : 0,
    writeBytes: writes[0]?.bytes.length ?? 0,
    quota: reported.obstacle === null ? null : quotaOf(job),
  });
  if (run.count === 0 && tries === 0) return answer(before, run.obstacle);

  // A code tells the device that it must name the write when it sends it again.
  const told = batch.details === undefined ? withoutCodes(run) : run;
  const { through, knownFrom, rejections } = advanceMark(mark, batch.after, told);
  const row: OutboxRow = {
    key,
    seq: through,
    digest: knownFrom,
    failed: (before?.failed ?? 0) + (isDoubtful ? 0 : batch.after - mark.through),
    tenure: { account: before?.tenure?.account ?? batch.account, birthMs, tries, isDoubtful },
    answer: encoder.encode(encodeRejections(rejections)),
  };
  rows.change(() => {
    rows.store(row);
    charge(rows, batch.account, { markBytes: bytesOf(row) - bytesOf(before) });
    recordFates(job, rows, writes.slice(0, run.count), run);
  });
  return overflowOf(job, rows, writes, run) ?? answer(row, run.obstacle);
}

/**
 * Undoes a single write that fits under the quota, but not together with its mark. After a failure the device sends one write at a time,
 * so this one would otherwise never get a verdict.
 */
function overflowOf(
  { scope, quotaBytes }: OutboxJob,
  { error }: OutboxRows,
  [first]: readonly PlannedWrite[],
  { count, rejections }: OutboxRun,
): GroupRunResult | null {
  if (error?.code !== ResultCode.full || quotaBytes === null || scope === "group") return null;
  const hasAppliedOne = count === 1 && rejections.length === 0 && first?.admission === "run";
  return hasAppliedOne ? { type: "undone", result: unstored(error), overflow: error.message } : null;
}

/** Answers as if the write were the only one of a file. If it fails again, it stays as it was. */
function runOrder(job: OutboxJob, rows: OutboxRows, order: NonNullable<OutboxBatch["order"]>): GroupRunResult {
  const { file, after: position, account } = job.batch;
  const origin = { file, position, birthMs: order.birthMs };
  const fate = fateOf(rows, origin);
  if (rows.error !== null) return undo(rows.error, job.scope);
  if (fate !== "open" && !(fate === "doubtful" && order.type === "discard"))
    return { type: "done", result: refusal("NO_SUCH_WRITE", "this write has just been applied or discarded") };
  const run = order.type === "retry" ? runWrites(job, job.body) : { count: 1, rejections: [], obstacle: null };
  if ("type" in run) return run;
  if (run.count === 1 && run.rejections.length === 0)
    rows.change(() => settle(rows, origin, order.type === "retry" ? "applied" : "discarded", account));
  return answered({ ...advanceMark(noMark, 0, run), obstacle: run.obstacle, lostCount: 0 });
}

const isPast = (birthMs: number | null, horizonMs: number): boolean => birthMs !== null && birthMs <= horizonMs;

interface FileFacts {
  readonly birthMs: number | null;
  readonly horizonMs: number;
  readonly isFileExpired: boolean;
}

/** The plan ends before a second attempt of one write, which has to see the fate of the first. */
function planWrites({ batch, bytes }: OutboxJob, rows: OutboxRows, facts: FileFacts): readonly PlannedWrite[] {
  const { file, after, details } = batch;
  const { birthMs, horizonMs, isFileExpired } = facts;
  const bodies = splitBatch(bytes) ?? [];
  // A clone may have given up these writes and sent them again before they first arrive.
  const hasFates = rows.find(outboxKeys.fate(file, after), outboxKeys.fate(file, 2 ** 32 - 1)) !== null;
  const writes = new Map<string, PlannedWrite>();
  for (const [nth, body] of bodies.entries()) {
    const note = details?.notes[nth];
    // An empty write stands for a damaged one, which says nothing about its original.
    const original = body.length === 0 ? null : (note?.original ?? null);
    const origin = original ?? { file, position: after + nth, birthMs };
    const name = `${origin.file} ${origin.position}`;
    if (writes.has(name) || origin.position >= 2 ** 32) break;
    const fate = original !== null || (hasFates && body.length > 0) ? fateOf(rows, origin) : null;
    const isOriginExpired = original !== null && isPast(original.birthMs, horizonMs);
    writes.set(name, {
      bytes: body,
      note,
      origin,
      fate,
      admission: admitWrite({ fate, isFileExpired, isOriginExpired }),
    });
  }
  return [...writes.values()];
}

function withAdmissions(body: ParsedBody, writes: readonly PlannedWrite[]): ParsedBody {
  const parts = writes.map(({ admission }, nth): BatchPart => {
    if (admission === "run") return present(body.parts?.[nth], "each write was parsed");
    if (admission === "applied") return { statements: [], fault: null };
    return { statements: [], fault: unadmitted[admission].error, code: unadmitted[admission].code };
  });
  return { ...body, parts };
}

/** Returns the result of the whole job if the writes have not run to a verdict or an obstacle. */
function runWrites(job: OutboxJob, body: ParsedBody): OutboxRun | GroupRunResult {
  const outcome = job.runWrites(body);
  if (outcome.type !== "done" || outcome.result.type !== "json") return outcome;
  if (outcome.result.failure === null) return JSON.parse(decoder.decode(outcome.result.body));
  return job.scope === "group" ? rerun("cannot_share", true) : { ...outcome, type: "undone" };
}

function recordFates(job: OutboxJob, rows: OutboxRows, writes: readonly PlannedWrite[], run: OutboxRun): void {
  const { account, format, token = "" } = job.batch;
  const rejections = new Map(run.rejections.map((rejection) => [rejection.position, rejection]));
  // Bodies must not take the room that the next writes need.
  let roomBytes = rejections.size === 0 ? 0 : (quotaOf(job)?.roomBytes ?? Number.POSITIVE_INFINITY) / 3;
  for (const [nth, { bytes, note, origin, fate, admission }] of writes.entries()) {
    const rejection = rejections.get(nth);
    if (bytes.length === 0 || (admission !== "run" && fate !== null)) continue;
    if (rejection === undefined) {
      if (fate !== null || origin === note?.original) settle(rows, origin, "applied", account);
      continue;
    }
    const { id, key, addedMs } = note ?? {
      id: `0-${origin.position}-${origin.file.slice(-8)}`,
      key: null,
      addedMs: null,
    };
    const { error, code = "FAILED" } = rejection;
    const rejectedMs = Math.floor(job.nowMs);
    const isNoted = note !== undefined;
    const write = { id, key, token, account, origin, addedMs, rejectedMs, code, error, format, isNoted };
    roomBytes -= keep(rows, write, bytes, roomBytes);
  }
}

function quotaOf({ connection, quotaBytes }: OutboxJob): { readonly bytes: number; readonly roomBytes: number } | null {
  if (quotaBytes === null) return null;
  const pragma = (name: string): number => Number(connection.firstColumn(`PRAGMA main.${name}`)[0] ?? 0);
  const pageBytes = pragma("page_size");
  const ungrownBytes = Math.max(0, quotaBytes - pragma("page_count") * pageBytes);
  return { bytes: quotaBytes, roomBytes: ungrownBytes + pragma("freelist_count") * pageBytes };
}

const withoutCodes = (run: OutboxRun): OutboxRun => ({
  ...run,
  rejections: run.rejections.map(({ position, error }) => ({ position, error })),
});

/** In the row of a mark, `seq` is `through`, `digest` is `knownFrom`, `failed` is `lostTotal`, and `answer` has the rejections. */
function markOf(row: OutboxRow | null): OutboxMark {
  if (row === null) return noMark;
  const rejections = decodeRejections(decoder.decode(row.answer));
  return { through: row.seq, knownFrom: rejections === null ? row.seq : row.digest, rejections: rejections ?? [] };
}

const answered = (answer: OutboxAnswer): GroupRunResult => ({
  type: "done",
  result: { type: "json", body: encodeOutboxAnswer(answer), failure: null },
});

const unstored = ({ message }: SqlError) => unavailable(`the hub can't store the outbox's mark: ${message}`);

const undo = (error: SqlError, scope: TransactionScope): GroupRunResult =>
  scope === "group" ? rerun("cannot_share", true) : { type: "undone", result: unstored(error) };
