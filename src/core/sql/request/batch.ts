/** Error messages, each with the positions of the requests that failed with it. */
export type BatchErrors = ReadonlyMap<string, readonly number[]>;

/**
 * Marks the requests of a batch that did not start because its database's time limit was used up. The queue resends
 * them. SQL can't forge this error, because SQLite's messages end at a NUL.
 */
export const notBegun = "\0not begun";

const encoder = new TextEncoder();
export const lengthBytes = 4;
/** Size limit for errors sent to clients that wait for a batch: SQL can produce messages of any length. */
const sentBytesMax = 1024 * 1024;
/** Size limit for errors that the log keeps (`logged-answers.ts`). */
const loggedBytesMax = 1000;
/** Replaces messages that exceed the limit. */
const omittedMessage = "this request has failed; its error was not kept";
/** Length of the brackets around a message and its positions. */
const bracketsBytes = "[,[]],".length;

/**
 * Joins the bodies of queued writes into a batch. An empty body runs nothing: its client only waits for the other requests.
 *
 * A NUL after a body marks it as a transaction, so that it can share a batch with those that are none. No valid body ends that way,
 * and a leader of 0.8.0 ignores it.
 */
export function joinBatch(
  bodies: readonly Uint8Array[],
  areTransactions: readonly boolean[] = [],
): Uint8Array<ArrayBuffer> {
  const lengthOf = (body: Uint8Array, place: number): number => body.length + (areTransactions[place] ? 1 : 0);
  const batch = new Uint8Array(bodies.reduce((sum, body, place) => sum + lengthBytes + lengthOf(body, place), 0));
  const view = new DataView(batch.buffer);
  let end = 0;
  for (const [place, body] of bodies.entries()) {
    view.setUint32(end, lengthOf(body, place), true);
    batch.set(body, end + lengthBytes);
    end += lengthBytes + lengthOf(body, place);
  }
  return batch;
}

/** Returns whether `joinBatch` has marked a body as a transaction. */
export const isMarked = (body: Uint8Array): boolean => body.at(-1) === 0;

/** Returns the format of a body in a batch. The library's writes in an outbox begin with a brace, which rqlite's JSON never does. */
export const formatOfPart = (firstByte: number | undefined): "single" | "json" =>
  firstByte === 0x7b ? "single" : "json";

/** Returns views of the bodies, or null if `batch` is malformed or has too many. */
export function splitBatch(
  batch: Uint8Array,
  bodiesMax: number = Number.POSITIVE_INFINITY,
): readonly Uint8Array[] | null {
  const view = new DataView(batch.buffer, batch.byteOffset, batch.byteLength);
  const bodies: Uint8Array[] = [];
  let at = 0;
  while (at < batch.length) {
    const start = at + lengthBytes;
    if (start > batch.length || bodies.length === bodiesMax) return null;
    at = start + view.getUint32(at, true);
    if (at > batch.length) return null;
    bodies.push(batch.subarray(start, at));
  }
  return bodies;
}

/**
 * Encodes errors as JSON, such as `[["no such table: t",[0,2]]]`. If they exceed `bytesMax`, messages are omitted, but
 * all positions and `notBegun` are kept.
 */
export function encodeErrors(faults: BatchErrors, bytesMax = sentBytesMax): Uint8Array<ArrayBuffer> {
  const whole = encode(faults);
  if (whole.length <= bytesMax) return whole;
  const all = [...faults.values()].flat();
  let left = bytesMax - encode(new Map([[omittedMessage, all]]).set(notBegun, [])).length;
  const short = new Map<string, readonly number[]>();
  const others: number[] = [];
  for (const [message, places] of faults) {
    const bytes = encoder.encode(JSON.stringify(message)).length + bracketsBytes;
    if (bytes <= left || message === notBegun) {
      left -= bytes;
      short.set(message, places);
    } else for (const place of places) others.push(place);
  }
  return encode(short.set(omittedMessage, others));
}

/** Shortens the result of `encodeErrors` to the log's limit, if possible. */
export function shortenErrors(bytes: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  const faults = bytes.length <= loggedBytesMax ? null : decodeErrors(bytes);
  return faults === null ? bytes : encodeErrors(faults, loggedBytesMax);
}

/** Returns the encoding of "the batch was run, but its errors are lost". */
export const lostErrors = (): Uint8Array<ArrayBuffer> => encoder.encode("null");

/** Decodes the result of `encodeErrors`. Returns null for the result of `lostErrors`. */
export function decodeErrors(bytes: Uint8Array): BatchErrors | null {
  const faults: readonly (readonly [string, readonly number[]])[] | null = JSON.parse(new TextDecoder().decode(bytes));
  return faults === null ? null : new Map(faults);
}

const encode = (faults: BatchErrors): Uint8Array<ArrayBuffer> => encoder.encode(JSON.stringify([...faults]));
