import type { SqlConnection } from "../../sql/sqlite/mod.ts";

/**
 * Offsets in page 1 that only matter to a transaction that adds or frees pages (sqlite.org/fileformat2.html §1.3): the
 * change counter, the page count, the freelist, and the SQLite version that wrote them.
 */
export const sizeFieldOffsets: readonly number[] = Array.from({ length: 100 }, (_, at) => at).filter(
  (at) => (at >= 24 && at < 40) || at >= 92,
);

/** Whether two versions of page 1 differ only in `sizeFieldOffsets`. */
export function hasOnlyNewSizes(before: Uint8Array, now: Uint8Array): boolean {
  return before.every((byte, at) => byte === now[at] || sizeFieldOffsets.includes(at));
}

/** The fields of page 1 that a transaction can change, by the PRAGMAs that read them. */
const fieldOffsets = { page_count: 28, freelist_count: 36, schema_version: 40, user_version: 60, application_id: 68 };

/** Predicts whether the open transaction will change page 1 of a database, which SQLite writes only at its COMMIT. */
export function changesFirstPage(connection: SqlConnection, quotedAlias: string, before: Uint8Array): boolean {
  const fields = new DataView(before.buffer, before.byteOffset);
  return Object.entries(fieldOffsets).some(
    ([pragma, at]) => Number(connection.firstColumn(`PRAGMA ${quotedAlias}.${pragma}`)[0]) !== fields.getInt32(at),
  );
}
