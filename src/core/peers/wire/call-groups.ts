import { done, failed, type Outcome } from "../../base/mod.ts";

/** One forwarded request of a group. */
export interface GroupedCall {
  readonly id: number;
  /** `ForwardAttempt.id`, or 0 without a forward ID. */
  readonly forwardId: bigint;
  readonly bodyBytes: number;
}

/** One reply in a group, with a complete JSON body. See `StatementsValue`. */
export interface GroupedReply {
  readonly id: number;
  readonly bodyBytes: number;
  readonly statements: number;
  readonly served: boolean;
}

// Little-endian: f64 ID (which may exceed 32 bits) and u32 body size, then u64 forward ID for a call, or u32 statements and u8 served for a reply.
const callBytes = 20;
const answerBytes = 17;

/** Uses 20 bytes for each call. */
export function packCalls(calls: readonly GroupedCall[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(calls.length * callBytes));
  let at = 0;
  for (const { id, forwardId, bodyBytes } of calls) {
    view.setFloat64(at, id, true);
    view.setUint32(at + 8, bodyBytes, true);
    view.setBigUint64(at + 12, forwardId, true);
    at += callBytes;
  }
  return new Uint8Array(view.buffer);
}

/** `tailBytes` is the size of all bodies together. */
export function unpackCalls(packed: Uint8Array, tailBytes: number): Outcome<readonly GroupedCall[]> {
  return unpack(packed, callBytes, tailBytes, (view, at, id, bodyBytes) => ({
    id,
    bodyBytes,
    forwardId: view.getBigUint64(at + 12, true),
  }));
}

/** Uses 17 bytes for each reply. */
export function packReplies(answers: readonly GroupedReply[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(answers.length * answerBytes));
  let at = 0;
  for (const { id, bodyBytes, statements, served } of answers) {
    view.setFloat64(at, id, true);
    view.setUint32(at + 8, bodyBytes, true);
    view.setUint32(at + 12, statements, true);
    view.setUint8(at + 16, served ? 1 : 0);
    at += answerBytes;
  }
  return new Uint8Array(view.buffer);
}

/** `tailBytes` is the size of all bodies together. */
export function unpackReplies(packed: Uint8Array, tailBytes: number): Outcome<readonly GroupedReply[]> {
  return unpack(packed, answerBytes, tailBytes, (view, at, id, bodyBytes) => ({
    id,
    bodyBytes,
    statements: view.getUint32(at + 12, true),
    served: view.getUint8(at + 16) === 1,
  }));
}

function unpack<T>(
  packed: Uint8Array,
  itemBytes: number,
  tailBytes: number,
  read: (view: DataView, at: number, id: number, bodyBytes: number) => T,
): Outcome<readonly T[]> {
  if (packed.length === 0 || packed.length % itemBytes !== 0) return failed("a truncated group of calls");
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  const items: T[] = [];
  let bodiesBytes = 0;
  for (let at = 0; at < packed.length; at += itemBytes) {
    const id = view.getFloat64(at, true);
    if (!Number.isSafeInteger(id) || id < 0) return failed(`expected a non-negative integer call ID, found ${id}`);
    const bodyBytes = view.getUint32(at + 8, true);
    bodiesBytes += bodyBytes;
    items.push(read(view, at, id, bodyBytes));
  }
  return bodiesBytes === tailBytes ? done(items) : failed(`expected ${bodiesBytes} body bytes, found ${tailBytes}`);
}
