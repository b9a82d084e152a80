/** What the log remembers for automatic keys. `receipt-codec.ts` has the stored forms. */

import type { LogIndex } from "../../base/mod.ts";
import type { Receipt } from "../../sql/results/mod.ts";

/** An `uncommitted` receipt has no answer. Its write can still run, while delayed copies of the client's earlier writes are refused. */
export type WriteRecord = Receipt & { readonly type: "receipt" | "uncommitted"; readonly seq: number };

export type KeyRecord =
  | WriteRecord
  /** A name now belongs to another database, which inherits the earlier records of the scope `source`, or none if that is its own. */
  | { readonly type: "renamed"; readonly source: bigint }
  /** A database has got data from elsewhere, so earlier receipts no longer tell which writes it contains. */
  | { readonly type: "loaded"; readonly index: number };

export interface LoggedRecord {
  /** See `recordIdOf`. */
  readonly id: bigint;
  /** The `ownerOf` its database. 0 for a rename, a load of all databases, and a stored record that names none. */
  readonly owner: number;
  readonly index: LogIndex;
  readonly record: KeyRecord;
}

/** The content of a `ReceiptTable` as of the entry `index`. That class explains the other fields. */
export interface ReceiptSnapshot {
  readonly index: LogIndex;
  /** Oldest first. Only uncommitted receipts come from later entries. */
  readonly items: readonly LoggedRecord[];
  readonly forgottenIndex: LogIndex;
  readonly forgottenSeq: number;
  readonly trimmed: ReadonlyMap<number, LogIndex>;
}

export const noAnswer = new Uint8Array(0);

export const isOfWrite = (record: KeyRecord): record is WriteRecord =>
  record.type === "receipt" || record.type === "uncommitted";

/** Returns what replaces the receipt of a write that is not committed. */
export const uncommitted = (record: WriteRecord): WriteRecord => ({ ...record, type: "uncommitted", answer: noAnswer });

/** Returns whether a record forbids its key's write with this number to run, because that write has run or a later one has begun. */
export const rulesOut = (record: KeyRecord, seq: number): boolean =>
  isOfWrite(record) && (record.seq > seq || (record.seq === seq && record.type === "receipt"));

/** Orders the receipts of one key, or the loads of one database. `other` is undefined if there is none yet. */
export function isNewer(record: KeyRecord, other: KeyRecord | undefined): boolean {
  if (record.type === "renamed") return false;
  if (record.type === "loaded") return other?.type !== "loaded" || record.index > other.index;
  if (other === undefined || !isOfWrite(other)) return record.seq > 0;
  return other.type === "uncommitted" ? rulesOut(record, other.seq) : record.seq > other.seq;
}
