/**
 * Stores the marks of guests' outboxes (see `outbox-mark.ts`) as rows of `sqlite_requests`, in the database that the writes are for.
 *
 * An outage can last any time, and an image of a device can be restored years later, so these rows have a time at which no release finds
 * them expired. Instead, each token has an account, which is another such row, and its batches have to wait once that is used up.
 */
import { done, type Outcome } from "../../base/mod.ts";
import {
  advanceMark,
  decodeRejections,
  encodeOutboxAnswer,
  encodeRejections,
  noMark,
  type Obstacle,
  type OutboxMark,
  type OutboxRun,
  settleLastTry,
} from "../../sql/request/mod.ts";
import {
  type GroupRunResult,
  type OutboxBatch,
  rerun,
  type TransactionScope,
  unavailable,
} from "../../sql/results/mod.ts";
import { ownTables, type SqlConnection, type SqlError, type SqlStatement } from "../../sql/sqlite/mod.ts";

const findSql = "SELECT seq, digest, answer FROM main.sqlite_requests WHERE key = ?1";
const storeSql = `REPLACE INTO main.sqlite_requests VALUES(?1, ?2, ?3, ${2 ** 42}, 0, 0, ?4)`;

/** What the marks of one token may take in a database, which is enough for 250,000 files without rejections. */
const accountBytesMax = 16 * 1024 * 1024;
const rowBytes = 64;
const accountIsFull: Obstacle = {
  message: "this token has used up its room for the marks of outboxes on the hub: give the device a new token",
  isSuspect: false,
};

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** For a mark, `seq` is `through`, `digest` is `knownFrom`, and `answer` has the rejections. For an account, `seq` is the bytes used. */
interface Row {
  readonly seq: number;
  readonly digest: number;
  readonly answer: Uint8Array;
}

/**
 * These keys are longer than the hashes of idempotency keys, so that no client can construct an equal one. They sort after nearly all of
 * them, because a new idempotency key removes expired ones only among its next neighbors.
 */
const keyOf = (hash: string): Uint8Array => Uint8Array.fromHex(`ffffffff${hash}`);

/** Runs a batch unless it overlaps the mark of its file, and answers with the mark. `runWrites` returns an `OutboxRun` as JSON. */
export function runOutboxBatch(
  connection: SqlConnection,
  batch: OutboxBatch,
  scope: TransactionScope,
  runWrites: () => GroupRunResult,
): GroupRunResult {
  const markRow = find(connection, batch.file);
  if (!markRow.ok) return undo(markRow.error, scope);
  const before = markOf(markRow.value);
  if (batch.after < before.through) return answer(before, batch);
  const account = find(connection, batch.account);
  if (!account.ok) return undo(account.error, scope);
  const usedBytes = account.value?.seq ?? 0;
  if (usedBytes >= accountBytesMax) return answer(before, batch, accountIsFull);

  const outcome = runWrites();
  if (outcome.type !== "done" || outcome.result.type !== "json") return outcome;
  if (outcome.result.failure !== null)
    return scope === "group" ? rerun("cannot_share", true) : { ...outcome, type: "undone" };
  const reported: OutboxRun = JSON.parse(decoder.decode(outcome.result.body));
  const run = settleLastTry(reported, batch);
  if (run.count === 0) return answer(before, batch, run.obstacle);

  const mark = advanceMark(before, batch.after, run);
  const row = { seq: mark.through, digest: mark.knownFrom, answer: encoder.encode(encodeRejections(mark.rejections)) };
  const addedBytes = sizeOf(row) - sizeOf(markRow.value);
  const rows = new Map([[batch.file, row]]);
  if (addedBytes > 0) rows.set(batch.account, { seq: usedBytes + addedBytes, digest: 0, answer: new Uint8Array(0) });
  const stored = store(connection, rows);
  return stored.ok ? answer(mark, batch, run.obstacle, batch.after - before.through) : undo(stored.error, scope);
}

const sizeOf = (row: Row | null): number => (row === null ? 0 : rowBytes + row.answer.length);

function markOf(row: Row | null): OutboxMark {
  if (row === null) return noMark;
  const rejections = decodeRejections(decoder.decode(row.answer));
  return { through: row.seq, knownFrom: rejections === null ? row.seq : row.digest, rejections: rejections ?? [] };
}

function answer(
  mark: OutboxMark,
  { after }: OutboxBatch,
  obstacle: Obstacle | null = null,
  lostCount = 0,
): GroupRunResult {
  const rejections = mark.rejections.filter(({ position }) => position >= after);
  const body = encodeOutboxAnswer({ ...mark, rejections, obstacle, lostCount });
  return { type: "done", result: { type: "json", body, failure: null } };
}

function undo({ message }: SqlError, scope: TransactionScope): GroupRunResult {
  if (scope === "group") return rerun("cannot_share", true);
  return { type: "undone", result: unavailable(`the hub can't store the outbox's mark: ${message}`) };
}

function find(connection: SqlConnection, hash: string): Outcome<Row | null, SqlError> {
  if (!connection.hasTable("sqlite_requests")) return done(null);
  const read = (row: SqlStatement): Row => ({
    seq: row.columnNumber(0),
    digest: row.columnNumber(1),
    answer: row.columnBytes(2).slice(),
  });
  return connection.runNested(findSql, (statement) => statement.bindBlob(1, keyOf(hash)), read);
}

/** Creates the table if necessary, and leaves `changes()` and `last_insert_rowid()` as they were. */
function store(connection: SqlConnection, rows: ReadonlyMap<string, Row>): Outcome<null, SqlError> {
  const counters = connection.counters();
  let outcome = connection.hasTable("sqlite_requests") ? done(null) : connection.runOnSchema(ownTables.sqlite_requests);
  for (const [hash, { seq, digest, answer }] of rows) {
    const bind = (statement: SqlStatement): void => {
      statement.bindBlob(1, keyOf(hash));
      statement.bindInteger(2, seq);
      statement.bindInteger(3, digest);
      statement.bindBlob(4, answer);
    };
    if (outcome.ok) outcome = connection.runNested(storeSql, bind, () => null);
  }
  connection.restoreCounters(counters);
  return outcome;
}
