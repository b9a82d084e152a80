import type { LogIndex } from "../../base/mod.ts";

/** Size limit for a reply stored in the log. For a larger one, the log only records that it existed. */
const answerBytesMax = 1024;
/** Size limit for all replies in one entry. */
const entryRepliesBytesMax = 128 * 1024;

const kinds = ["json", "json-failed", "text"] as const;
const at = { forwardId: 0, length: 8, kind: 12, bytes: 16 } as const;
/** The length value that marks a reply as over the limit. */
const tooLong = 0xffff_ffff;
const wordBytes = 8;

/** The reply to an idempotent request that may have changed data. It is stored in the entry with the changed pages, for retries. */
export interface LoggedReply {
  /** The 64-bit forward ID, chosen by the forwarding node. It is the same for all attempts of the request. */
  readonly forwardId: bigint;
  /**
   * `json`: a response body without `raft_index`. `text`: the message of a response with status 500. Null: the response
   * was too long.
   */
  readonly response: { readonly kind: (typeof kinds)[number]; readonly bytes: Uint8Array } | null;
}

/** The encoded replies in one entry. Can be sent between threads. */
export interface EntryReplies {
  readonly index: LogIndex;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** Begins a reply that has the layout of a receipt (`receipt-codec.ts`). No other reply can, because the byte is invalid in UTF-8. */
export const receiptMark = 0xff;
/** The length of a receipt without its answer. */
export const receiptHeadBytes = 24;

export const isReceipt = (bytes: Uint8Array): boolean => bytes.length >= receiptHeadBytes && bytes[0] === receiptMark;

/** The encoding of no replies. */
export const noReplies = new Uint8Array(0);

const bytesOf = (length: number): number => at.bytes + Math.ceil(length / wordBytes) * wordBytes;

/** Returns what is stored of a response. A receipt has its own limit, and never loses more than its answer. */
function within(response: NonNullable<LoggedReply["response"]>, leftBytes: number): LoggedReply["response"] {
  const { kind, bytes } = response;
  if (!isReceipt(bytes)) return bytes.length <= Math.min(answerBytesMax, leftBytes) ? response : null;
  return bytes.length <= leftBytes ? response : { kind, bytes: bytes.subarray(0, receiptHeadBytes) };
}

/** Returns whether encoded replies include a receipt. */
export const hasReceipts = (bytes: Uint8Array): boolean =>
  bytes.length > 0 && (decodeReplies(bytes) ?? []).some(({ response }) => response && isReceipt(response.bytes));

/** Encodes replies, padded to a multiple of 8 bytes. Omits the content of those over the limits. */
export function encodeReplies(
  answers: readonly LoggedReply[],
  bytesMax = entryRepliesBytesMax,
): Uint8Array<ArrayBuffer> {
  let left = bytesMax;
  let total = 0;
  const kept = answers.map(({ forwardId, response }) => {
    const fitting = response && within(response, left);
    const length = fitting?.bytes.length ?? 0;
    left -= length;
    total += bytesOf(length);
    return { forwardId, response: fitting };
  });
  const bytes = new Uint8Array(total);
  const view = new DataView(bytes.buffer);
  let start = 0;
  for (const { forwardId, response } of kept) {
    view.setBigUint64(start + at.forwardId, forwardId, true);
    view.setUint32(start + at.length, response === null ? tooLong : response.bytes.length, true);
    if (response !== null) {
      view.setUint32(start + at.kind, kinds.indexOf(response.kind), true);
      bytes.set(response.bytes, start + at.bytes);
    }
    start += bytesOf(response?.bytes.length ?? 0);
  }
  return bytes;
}

/** Decodes replies as views of `bytes`. Returns null if this release can't read them. */
export function decodeReplies(bytes: Uint8Array): readonly LoggedReply[] | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const answers: LoggedReply[] = [];
  for (let start = 0; start < bytes.length;) {
    if (start + at.bytes > bytes.length) return null;
    const forwardId = view.getBigUint64(start + at.forwardId, true);
    const length = view.getUint32(start + at.length, true);
    const kind = kinds[view.getUint32(start + at.kind, true)];
    const end = start + bytesOf(length === tooLong ? 0 : length);
    if (end > bytes.length || kind === undefined) return null;
    const from = start + at.bytes;
    answers.push({
      forwardId,
      response: length === tooLong ? null : { kind, bytes: bytes.subarray(from, from + length) },
    });
    start = end;
  }
  return answers;
}
