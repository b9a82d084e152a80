/** Stores rejected writes and their fates, by the rules of `kept-write.ts`. */
import { parseJson } from "../../base/mod.ts";
import {
  type Fate,
  type KeptWrite,
  outboxKeys,
  type Settlement,
  settledSeqs,
  unadmitted,
} from "../../sql/request/mod.ts";
import type { WriteOrigin } from "../../sql/results/mod.ts";
import { accountOf, charge, nextKeptNumber } from "./outbox-books.ts";
import { bytesOf, emptyRow, type OutboxRow, type OutboxRows } from "./outbox-rows.ts";

/** Once a token's kept writes take this much, further ones are kept without their bodies, and at twice as much not at all. */
const keptBytesMax = 16 * 1024 * 1024;
/** A search in `sqlite_requests` loads each whole row that it passes, so a body is stored in pieces that need no overflow page. */
const pieceBytes = 900;
/** The ID and the fate of a kept write. */
const indexBytes = 128;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

const fateRowOf = (rows: OutboxRows, { file, position }: WriteOrigin): OutboxRow | null =>
  rows.find(outboxKeys.fate(file, position));

export function fateOf(rows: OutboxRows, origin: WriteOrigin): Fate | null {
  const row = fateRowOf(rows, origin);
  if (row === null) return null;
  if (row.seq < 0) return row.seq === settledSeqs.discarded ? "discarded" : "applied";
  return row.tenure?.isDoubtful === true ? "doubtful" : "open";
}

/** `digest` is the length of the body, or 0 if that isn't kept. */
const costOf = (head: OutboxRow): number => indexBytes + bytesOf(head) + head.digest;

/** Keeps a write, in place of its earlier attempt. Its body stays only if it takes at most `roomBytes`. Returns the bytes that it took. */
export function keep(rows: OutboxRows, write: KeptWrite, body: Uint8Array, roomBytes: number): number {
  const { origin, account } = write;
  const earlier = removeKept(rows, origin);
  const { keptBytes } = accountOf(rows, account);
  if (earlier === null && keptBytes >= 2 * keptBytesMax) return 0;
  const number = earlier ?? nextKeptNumber(rows);
  const bodyBytes = body.length <= Math.min(roomBytes, keptBytesMax - keptBytes) ? body.length : 0;
  // Two devices can have the same ID by chance, or because one of them lies.
  const id = rows.find(outboxKeys.keptId(write.id)) === null ? write.id : `${write.id}.${number}`;
  const answer = encoder.encode(JSON.stringify({ ...write, id }));
  const head = { ...emptyRow(outboxKeys.kept(number)), seq: number, digest: bodyBytes, answer };
  const tenure = { account, birthMs: null, tries: 0, isDoubtful: write.code === unadmitted.expired.code };
  rows.store(head);
  rows.store({ ...emptyRow(outboxKeys.keptId(id)), seq: number });
  rows.store({ ...emptyRow(outboxKeys.fate(origin.file, origin.position)), seq: number, tenure });
  for (let at = 0; at < bodyBytes; at += pieceBytes)
    rows.store({ ...emptyRow(outboxKeys.piece(number, at / pieceBytes)), answer: body.subarray(at, at + pieceBytes) });
  charge(rows, account, { keptBytes: costOf(head) });
  return costOf(head);
}

/** Records that a write must never run again, and stops keeping it. */
export function settle(rows: OutboxRows, origin: WriteOrigin, settlement: Settlement, account: string): void {
  removeKept(rows, origin);
  const tenure = { account, birthMs: origin.birthMs, tries: 0, isDoubtful: false };
  const row = { ...emptyRow(outboxKeys.fate(origin.file, origin.position)), seq: settledSeqs[settlement], tenure };
  rows.store(row);
  charge(rows, account, { markBytes: bytesOf(row) });
}

/** Removes a kept write, except for its fate. Returns its number, or null if there is none. */
function removeKept(rows: OutboxRows, origin: WriteOrigin): number | null {
  const fate = fateRowOf(rows, origin);
  if (fate === null || !Number.isSafeInteger(fate.seq) || fate.seq <= 0) return null;
  const number = fate.seq;
  const head = rows.find(outboxKeys.kept(number));
  // A loaded file may have anything in the row.
  const parsed = parseJson(decoder.decode(head?.answer));
  const { id } = Object(parsed.ok && parsed.value);
  if (typeof id === "string") rows.remove(outboxKeys.keptId(id));
  rows.remove(outboxKeys.kept(number));
  rows.remove(outboxKeys.piece(number, 0), outboxKeys.piece(number, 0xffff));
  if (head !== null && fate.tenure !== null) charge(rows, fate.tenure.account, { keptBytes: -costOf(head) });
  return number;
}
