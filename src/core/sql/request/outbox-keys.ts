/**
 * Where a hub stores what it knows about outboxes: in rows of `sqlite_requests`, in the database that the writes are for. So they commit,
 * replicate and are backed up with those writes, reach the device in its copy, and are erased with their tenant. This is part of the data format.
 *
 *     ffffffff FILE               the mark of a file
 *     ffffffff FILE POSITION      the fate of a write that was rejected
 *     ffffffff ACCOUNT            the room that a token's marks and kept writes take
 *     fffffffe 00                 the horizon of expiry, and the latest NUMBER
 *     fffffffe 01 NUMBER          a kept write, numbered in the order of rejection
 *     fffffffe 02 ID              the number of the kept write with this ID
 *     fffffffe 03 NUMBER NTH      a piece of its body
 *
 * The keys are in hexadecimal. An idempotency key's hash has 16 bytes, and none of these has, so no client can construct an equal one. They sort
 * after nearly all such hashes, because a new idempotency key removes expired ones only among its next neighbors.
 */

const hex = (value: number, bytes: number): string => value.toString(16).padStart(2 * bytes, "0");

export const outboxKeys = {
  mark: (file: string): string => `ffffffff${file}`,
  fate: (file: string, position: number): string => `ffffffff${file}${hex(position, 4)}`,
  account: (account: string): string => `ffffffff${account}`,
  horizon: "fffffffe00",
  kept: (number: number): string => `fffffffe01${hex(number, 6)}`,
  keptId: (id: string): string => `fffffffe02${new TextEncoder().encode(id.padEnd(12)).toHex()}`,
  piece: (number: number, nth: number): string => `fffffffe03${hex(number, 6)}${hex(nth, 2)}`,
} as const;

/** The `time` of these rows is at least this, so that no release takes them for expired idempotency keys. */
export const lastingTime = 2 ** 42;

/** The `seq` of a fate once the write is settled. Until then, it is the number of the kept write. */
export const settledSeqs = { applied: -1, discarded: -2 } as const;
export type Settlement = keyof typeof settledSeqs;

/** A rejected write that has since been applied, by whoever retried it, or discarded by an operator. */
export interface SettledWrite {
  /** The hash of the file to which it was first added. */
  readonly file: string;
  readonly position: number;
  readonly settlement: Settlement;
}

/** Returns a query for the settled writes of the files with these hashes. It fails in a database that has no `sqlite_requests` yet. */
export const settledWritesQuery = (files: readonly string[]): readonly [sql: string, files: string] => [
  `SELECT file.value, hex(substr(fate.key, 21)), fate.seq FROM json_each(?1) AS file CROSS JOIN main.sqlite_requests AS fate
  WHERE fate.key BETWEEN unhex('ffffffff' || file.value || '00000000') AND unhex('ffffffff' || file.value || 'ffffffff') AND fate.seq < 0`,
  JSON.stringify(files),
];

/** Reads a row of `settledWritesQuery`. */
export const settledWriteOf = ([file, position, seq]: readonly unknown[]): SettledWrite => ({
  file: String(file),
  position: Number.parseInt(String(position), 16),
  settlement: Number(seq) === settledSeqs.discarded ? "discarded" : "applied",
});
