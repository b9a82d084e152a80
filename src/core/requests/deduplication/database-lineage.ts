/**
 * Finds out what the receipts say about a write, across the renames, copies and loads of its database.
 *
 * A record is filed under the name that its database had at the time. Whenever a database gets a name, a rename record says where its data
 * came from, so a lookup walks back through these records. A new, empty database is its own source, which ends the walk and hides the
 * receipts of the name's former holder.
 *
 * A load brings data without receipts, so it may add or undo any earlier write. An *early* load, before the cluster's first receipt, can't
 * have moved or undone a write of this history, but it can bring one from another cluster. So `wasLoaded` counts it, and `lastLoad` doesn't.
 *
 * Loads matter when an application repeats a call with `error.key`. The outcome of a write from before a load record stays unknown,
 * unless that load was early.
 */
import { partitionPoint, present } from "../../base/mod.ts";
import type { AutomaticKey } from "../../base/protocol/mod.ts";
import {
  defaultScope,
  isNewer,
  isOfWrite,
  type KeyRecord,
  recordIdOf,
  rulesOut,
  subjects,
  type WriteRecord,
} from "../../storage/log/mod.ts";
import type { WriteFacts } from "./automatic-key-rules.ts";
import type { KeySubjects } from "./key-subjects.ts";
import type { Item, ReceiptTable } from "./receipt-table.ts";

/** The most renames that a lookup follows. A table full of them would otherwise block the main thread for 14 ms per write. */
const renamesMax = 100;

interface Lookup {
  readonly record: KeyRecord | undefined;
  /** A write that began after this entry has no newer receipt than `record`. That of an earlier write may have been evicted. */
  readonly forgottenIndex: number;
}

export interface Evidence
  extends Pick<WriteFacts, "forgottenIndex" | "forgottenSeq" | "completeMs" | "hasRun" | "isHiddenByLoad"> {
  /** The receipt that keeps the write from running again, if it is a repetition. */
  readonly known: WriteRecord | undefined;
}

/** Returns what the table knows about a key's write in the database that now has this scope. */
export function evidenceFor(
  table: ReceiptTable,
  { seq, ticket }: AutomaticKey,
  { hashed, plain }: KeySubjects,
  scope: bigint,
): Evidence {
  const { record, forgottenIndex } = lookUp(table, hashed, scope, plain);
  const loadIndex = ticket?.isResumed ? lastLoad(table, scope) : 0;
  const runs = itemsAbout(table, scope, hashed, plain).filter((item) => rulesOut(item.record, seq));
  return {
    known: record !== undefined && isOfWrite(record) && rulesOut(record, seq) ? record : undefined,
    forgottenIndex,
    forgottenSeq: table.forgottenSeq,
    completeMs: table.completeMs(forgottenIndex),
    hasRun: runs.length > 0,
    isHiddenByLoad: ticket !== null && ticket.index < loadIndex && !runs.some(({ index }) => index > loadIndex),
  };
}

/** Returns the index of the last load into the database with this scope or into all databases. 0 if none came after a receipt. */
export function lastLoad(table: ReceiptTable, scope: bigint): number {
  const loads = [defaultScope, scope].map((one) => lookUp(table, subjects.load, one).record);
  return Math.max(...loads.map((load) => (load?.type === "loaded" ? load.index : 0)));
}

/** Returns whether any load may have reached the database with this scope, even before the first receipt. */
export function wasLoaded(table: ReceiptTable, scope: bigint): boolean {
  const hasEarlyLoad = (one: bigint): boolean => lookUp(table, subjects.earlyLoad, one).record !== undefined;
  const mayLackRecord = lookUp(table, subjects.load, scope).forgottenIndex > table.forgottenIndex;
  return mayLackRecord || [defaultScope, scope].some(hasEarlyLoad) || lastLoad(table, scope) > 0;
}

/**
 * Finds the newest record about a subject in the database that now has this scope, including those from before a rename or copy. If that
 * takes more than `renamesMax` renames, evicts everything older. The records about `alias` count as those of `subject`.
 */
export function lookUp(table: ReceiptTable, subject: bigint, scope: bigint, alias?: bigint): Lookup {
  let trimmedIndex = 0;
  let source = scope;
  let end = { position: Number.POSITIVE_INFINITY, index: Number.POSITIVE_INFINITY };
  // Each step covers the time from `rename` to `end`, in which the database or its original had the scope `source`.
  for (let followed = 0; followed <= renamesMax; followed++) {
    const renames = table.itemsOf(recordIdOf(subjects.name, source));
    const rename = renames[countBefore(renames, end.position) - 1];
    const newest = newestBetween(itemsAbout(table, source, subject, alias), rename?.position ?? 0, end.position);
    // An owner loses its oldest receipts first, so only the steps before this one can have had a newer receipt.
    if (newest !== undefined) {
      // A receipt without an owner is never trimmed, so it can outlast a newer one under the key's other subject.
      const lostIndex = newest.owner === 0 && alias !== undefined ? table.lastLoss(source, end.index) : 0;
      return { record: newest.record, forgottenIndex: Math.max(trimmedIndex, lostIndex) };
    }
    const original = rename?.record.type === "renamed" ? rename.record.source : source;
    const isInherited = rename !== undefined && original !== source;
    if (isInherited && followed === renamesMax) table.evictThrough(rename);
    trimmedIndex = Math.max(trimmedIndex, table.lastLoss(source, end.index));
    if (!isInherited) break;
    source = original;
    end = rename;
  }
  return { record: undefined, forgottenIndex: Math.max(trimmedIndex, table.forgottenIndex) };
}

/** Oldest first. */
function itemsAbout(table: ReceiptTable, scope: bigint, subject: bigint, alias?: bigint): readonly Item[] {
  const items = table.itemsOf(recordIdOf(subject, scope));
  const others = alias === undefined ? [] : table.itemsOf(recordIdOf(alias, scope));
  return others.length === 0 ? items : [...items, ...others].sort((left, right) => left.position - right.position);
}

/** Returns how many items of a list, which is oldest first, come before a position. */
const countBefore = (items: readonly Item[], position: number): number =>
  partitionPoint(0, items.length, (at) => present(items[at], "the place is in the list").position < position);

function newestBetween(items: readonly Item[], startPosition: number, endPosition: number): Item | undefined {
  let newest: Item | undefined;
  for (const item of items.slice(countBefore(items, startPosition), countBefore(items, endPosition)))
    if (isNewer(item.record, newest?.record)) newest = item;
  return newest;
}
