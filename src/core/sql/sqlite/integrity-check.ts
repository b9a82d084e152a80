/**
 * FTS5 caches the list of its segments, and notices another connection's writes only when it opens a cursor. Its part of
 * an integrity check opens none, and would call a healthy table corrupt.
 */

import { quotedName } from "../words/mod.ts";
import type { SqlConnection } from "./api.ts";
import { Action } from "./codes.ts";
import type { Heap } from "./heap.ts";
import { virtualTablesOf } from "./inner-tables.ts";
import { moduleOf } from "./virtual-table.ts";

const checks = new Set(["integrity_check", "quick_check", "pragma_integrity_check", "pragma_quick_check"]);
const lowerCaseP = 0x70;

/** Returns whether an authorizer call announces an integrity check, as a PRAGMA or as a table. `name` is a pointer. */
export function isIntegrityCheck(heap: Heap, action: number, name: number): boolean {
  const mayBeOne =
    action === Action.pragma || (action === Action.read && ((heap.bytes[name] ?? 0) | 0x20) === lowerCaseP);
  return mayBeOne && checks.has(heap.string(name).toLowerCase());
}

/** Searches each FTS5 table for an empty phrase, which reads no content. Errors are left for the check to report. */
export function refreshSearchIndexes(connection: SqlConnection): void {
  const tables = virtualTablesOf(connection);
  for (const { name, sql } of tables.ok ? tables.value : [])
    if (moduleOf(sql) === "fts5") connection.read(`SELECT 1 FROM main.${quotedName(name)}('""')`, () => undefined);
}
