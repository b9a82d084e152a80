import type { LogIndex } from "../../base/mod.ts";

/** Size limit for a response in the log. For a longer one, the log only records that it existed. */
const answerBytesMax = 1024;
/** Size limit for all responses of one entry. */
const entryAnswersBytesMax = 128 * 1024;

const kinds = ["json", "json-failed", "text"] as const;
const at = { key: 0, length: 8, kind: 12, bytes: 16 } as const;
/** Length that stands for a response over the limit. */
const tooLong = 0xffff_ffff;
const wordBytes = 8;

/** Response to a request that may have changed something. An entry stores it together with the changed pages. */
export interface LoggedReply {
  /** Key of 64 bits, which the forwarding node has chosen. All attempts of the request have the same key. */
  readonly key: bigint;
  /**
   * `json`: a response body without `raft_index`. `text`: the message of a response with status 500. Null: the response
   * was too long.
   */
  readonly response: { readonly kind: (typeof kinds)[number]; readonly bytes: Uint8Array } | null;
}

/** The responses in one entry, encoded. Can be sent between threads. */
export interface EntryAnswers {
  readonly index: LogIndex;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** Encoding of no responses. */
export const noAnswers = new Uint8Array(0);

const bytesOf = (length: number): number => at.bytes + Math.ceil(length / wordBytes) * wordBytes;

/** Encodes responses to a multiple of 8 bytes. Omits those over the limits. */
export function encodeAnswers(answers: readonly LoggedReply[]): Uint8Array<ArrayBuffer> {
  let left = entryAnswersBytesMax;
  let total = 0;
  const kept = answers.map(({ key, response }) => {
    const length = response?.bytes.length ?? 0;
    const isKept = response !== null && length <= answerBytesMax && length <= left;
    if (isKept) left -= length;
    total += bytesOf(isKept ? length : 0);
    return { key, response: isKept ? response : null };
  });
  const bytes = new Uint8Array(total);
  const view = new DataView(bytes.buffer);
  let start = 0;
  for (const { key, response } of kept) {
    view.setBigUint64(start + at.key, key, true);
    view.setUint32(start + at.length, response === null ? tooLong : response.bytes.length, true);
    if (response !== null) {
      view.setUint32(start + at.kind, kinds.indexOf(response.kind), true);
      bytes.set(response.bytes, start + at.bytes);
    }
    start += bytesOf(response?.bytes.length ?? 0);
  }
  return bytes;
}

/** Decodes responses, as views of `bytes`. Returns null if this version can't read them. */
export function decodeAnswers(bytes: Uint8Array): readonly LoggedReply[] | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const answers: LoggedReply[] = [];
  for (let start = 0; start < bytes.length; ) {
    if (start + at.bytes > bytes.length) return null;
    const key = view.getBigUint64(start + at.key, true);
    const length = view.getUint32(start + at.length, true);
    const kind = kinds[view.getUint32(start + at.kind, true)];
    const end = start + bytesOf(length === tooLong ? 0 : length);
    if (end > bytes.length || kind === undefined) return null;
    const from = start + at.bytes;
    answers.push({ key, response: length === tooLong ? null : { kind, bytes: bytes.subarray(from, from + length) } });
    start = end;
  }
  return answers;
}
