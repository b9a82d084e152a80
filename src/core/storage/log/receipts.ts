/** What the log remembers about the write of an automatic key. See `AutomaticKeys`. */

import type { Receipt } from "../../sql/results/mod.ts";

const at = { failed: 1, owner: 2, size: 4, seq: 8, digest: 16, answer: 24 } as const;

/** The length of a receipt without its answer. */
export const receiptHeadBytes = at.answer;

/** A receipt is stored as a `LoggedReply`, which older releases can read. No other reply begins with this byte, which is invalid in UTF-8. */
const mark = 0xff;

export const isReceipt = (bytes: Uint8Array): boolean => bytes.length >= at.answer && bytes[0] === mark;

/**
 * Returns the 16 bits, never 0, by which a receipt tells its database. A few databases share them. The calculation is part of the log's
 * format.
 */
export const ownerOf = (scope: bigint): number => 1 + (Number(scope >> 48n) % 0xffff);

/** Returns 0 for a link, a load mark, and a receipt that a release up to 0.4.0 has written or saved. */
export const ownerIn = (bytes: Uint8Array): number => (bytes[at.owner] ?? 0) | ((bytes[at.owner + 1] ?? 0) << 8);

/** `seq` must not be null, which holds for automatic keys. */
export function encodeReceipt({ seq, digest, failed, size, answer }: Receipt, owner = 0): Uint8Array {
  const bytes = new Uint8Array(at.answer + answer.length);
  const view = new DataView(bytes.buffer);
  bytes[0] = mark;
  bytes[at.failed] = Number(failed);
  view.setUint16(at.owner, owner, true);
  view.setUint32(at.size, size, true);
  view.setFloat64(at.seq, seq ?? 0, true);
  view.setBigInt64(at.digest, digest, true);
  bytes.set(answer, at.answer);
  return bytes;
}

/** The result shares no memory with `bytes`. */
export function decodeReceipt(bytes: Uint8Array): Receipt & { readonly seq: number } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return {
    seq: view.getFloat64(at.seq, true),
    digest: view.getBigInt64(at.digest, true),
    failed: bytes[at.failed] === 1,
    size: view.getUint32(at.size, true),
    answer: new Uint8Array(bytes.subarray(at.answer)),
  };
}

/**
 * Returns the even number that stands for a database's name, or 0 for the default database. The forward ID of a receipt is its odd key XOR this
 * scope. The calculation is part of the log's format.
 */
export const scopeOf = (name: string): bigint =>
  [...name].reduce(
    (sum, letter) => BigInt.asUintN(64, (sum ^ BigInt(2 * letter.charCodeAt(0))) * 0x9e3779b97f4a7c15n),
    0n,
  );

/**
 * Encodes a link, which says that a name now belongs to another database. That database inherits the earlier receipts of `source`, or none
 * if `source` is the name itself. A link has the form of a receipt with the number 0, and its forward ID is the scope of the name.
 */
export const encodeLink = (source: string): Uint8Array =>
  encodeReceipt({ seq: 0, digest: scopeOf(source), failed: false, size: 0, answer: new Uint8Array(0) });

/** The forward ID of a load mark is this number XOR the scope. It is even, so that 0.3.0 takes the mark for the link of a name that nobody has. */
export const loadMarkKey = 2n;

/** A load mark says that a database has got data from elsewhere, so that earlier receipts no longer tell which writes it contains. */
export const loadMark = encodeReceipt({ seq: 0, digest: 0n, failed: true, size: 0, answer: new Uint8Array(0) });
