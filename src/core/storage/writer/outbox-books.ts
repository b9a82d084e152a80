/**
 * Limits what outboxes store in a database. Each token has an account for its marks and its kept writes, and marks and fates expire.
 *
 * An image of a device can be restored years later, so a forgotten mark must never pass for that of a new file. Each file has a birth, and the
 * horizon is the latest birth among the rows that have expired. A file that has no mark, and is not younger than the horizon, never runs.
 * The clock only chooses what to forget, so a wrong one can cause rejections, but no repetition.
 */
import { outboxKeys } from "../../sql/request/mod.ts";
import { bytesOf, emptyRow, type OutboxRow, type OutboxRows } from "./outbox-rows.ts";

/** How many rows a new mark removes at most. */
const expiredMax = 32;

export interface Account {
  readonly markBytes: number;
  readonly keptBytes: number;
}

/** In the row of an account, `seq` and `digest` are its two sums. */
export function accountOf(rows: OutboxRows, account: string): Account {
  const row = rows.find(outboxKeys.account(account));
  return { markBytes: row?.seq ?? 0, keptBytes: row?.digest ?? 0 };
}

/** A negative number of bytes is a credit. */
export function charge(rows: OutboxRows, account: string, { markBytes = 0, keptBytes = 0 }: Partial<Account>): void {
  if (markBytes === 0 && keptBytes === 0) return;
  const before = accountOf(rows, account);
  const seq = Math.max(0, before.markBytes + markBytes);
  const digest = Math.max(0, before.keptBytes + keptBytes);
  const key = outboxKeys.account(account);
  if (seq === 0 && digest === 0) rows.remove(key);
  else rows.store({ ...emptyRow(key), seq, digest });
}

/** `seq` is the horizon, or -1 if nothing has expired, and `digest` the number of the latest kept write. */
const summaryOf = (rows: OutboxRows): OutboxRow =>
  rows.find(outboxKeys.horizon) ?? { ...emptyRow(outboxKeys.horizon), seq: -1 };

export const horizonMsOf = (rows: OutboxRows): number => summaryOf(rows).seq;

export function nextKeptNumber(rows: OutboxRows): number {
  const summary = summaryOf(rows);
  rows.store({ ...summary, digest: summary.digest + 1 });
  return summary.digest + 1;
}

/** Removes the expired marks and fates among the successors of a key. Keys are hashes, so new files sweep the whole range over time. */
export function expireAfter(rows: OutboxRows, key: string): void {
  for (let count = 0; count < expiredMax; count++) {
    const row = rows.findExpired(key);
    const birthMs = row?.tenure?.birthMs ?? null;
    if (row === null || row.tenure === null || birthMs === null) return;
    const { account } = row.tenure;
    const summary = summaryOf(rows);
    rows.change(() => {
      rows.remove(row.key);
      charge(rows, account, { markBytes: -bytesOf(row) });
      if (birthMs > summary.seq) rows.store({ ...summary, seq: birthMs });
    });
  }
}
