import type { LogIndex } from "../../base/mod.ts";

/**
 * Format of a transaction's changes. They are one stream of bytes, which may be cut anywhere and spread over the entries
 * of the transaction. It begins with the byte `rowsFormat`; records follow.
 *
 * `n` is an unsigned LEB128 number, `z` a signed one after zigzag encoding. A text is `n` and that many bytes of UTF-8.
 *
 * | record | bytes after its kind |
 * |---|---|
 * | `table` | n number, flags, text name, n columns; for each: flags, n position in the key or 0, text name |
 * | `sql` | text |
 * | `database` | text name; empty for the default database |
 * | `reset` | one byte: the index of its reason in `resetReasons` |
 * | `insert`, `delete` | n table, z row ID, values of all columns but virtual ones |
 * | `update` | n table, z old row ID, z new row ID, old values, new values |
 *
 * Tables without row IDs have none here. A table is described before its first change, and again after a change of the
 * schema. The newest description of a number counts. Changes belong to the default database, until a record `database` names
 * another.
 */
export const rowsFormat = 1;

/** First byte of a record. Changes of rows have SQLite's numbers of the operations. */
export const RecordKind = { table: 1, sql: 2, database: 3, reset: 4, delete: 9, insert: 18, update: 23 } as const;
export type RecordKind = (typeof RecordKind)[keyof typeof RecordKind];

/**
 * The reasons why a named database's whole content changes at once. A rename drops one name and creates another. It
 * writes `dropped` twice, so that erasure can tell it from a drop.
 */
export const resetReasons = ["load", "created", "dropped"] as const;
export type ResetReason = (typeof resetReasons)[number];

/**
 * First byte of a value. `z` follows an integer, 8 bytes follow a real (little-endian), and `n` and that many bytes a
 * text or blob. `same` stands for the old value.
 */
export const ValueKind = { integer: 1, real: 2, text: 3, blob: 4, null: 5, same: 6 } as const;

/** Bits of a table's flags. `internal`: SQLite's own tables, and those in which virtual tables keep their data. */
export const TableFlag = { withoutRowid: 1, internal: 2 } as const;

/** Bits of a column's flags. Virtual columns have no values in the records. */
export const ColumnFlag = { virtual: 1, real: 2 } as const;

/** A table as it was when its rows changed. */
export interface ChangedTable {
  readonly name: string;
  readonly hasRowIds: boolean;
  readonly isInternal: boolean;
  readonly columns: readonly ChangedColumn[];
}

export interface ChangedColumn {
  readonly name: string;
  /** A VIRTUAL generated column. */
  readonly isVirtual: boolean;
  /** Has REAL affinity. */
  readonly isReal: boolean;
  /** Position in the primary key, from 1; 0 outside of it. */
  readonly keyPosition: number;
}

/** Row changes of an entry that was just written to the log. */
export interface EntryRows {
  readonly index: LogIndex;
  /** Unix time at the leader; 0 for a load. */
  readonly timeMs: number;
  /** All changes (`rowsFormat`). `load`: the database was replaced. `large`: they are only in the log. */
  readonly changes: Uint8Array | "load" | "large";
}

/** The changes of larger entries are split into pieces, and are only available from the log and the archive. */
export const pieceBytesMax = 1024 * 1024;
