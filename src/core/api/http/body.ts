import {
  Budget,
  done,
  failed,
  freeBytes,
  garbage,
  hugeBodyBytes,
  joinBytes,
  makeRoomFor,
  type Outcome,
  type ProcessMemory,
  Reservation,
} from "../../base/mod.ts";
import { beginsAsGzip } from "../../base/streams/mod.ts";
import type { Gunzip, HttpRequest, Timers } from "../../ports/mod.ts";

/**
 * Why a body could not be read. `no-memory`: other bodies have exhausted the budget. `aborted`: the client closed the connection.
 * `damaged`: decompression failed.
 */
export type InvalidBodyError = "too-large" | "no-memory" | "aborted" | "timeout" | "damaged";
export type Bytes = Uint8Array<ArrayBuffer>;

/** Smaller bodies bypass the budget, because the connection limit already bounds their memory. */
const uncountedBytesMax = 64 * 1024;
/** Reserved before a large body is read, because the runtime buffers its first part ahead of time. */
const firstBytesMax = 1024 * 1024;

/** The largest body that even a node with minimal memory accepts. */
export const ordinaryBodyBytes = 2 * 1024 * 1024;

/** How often pending reads are checked per timeout period. They all share one timer. */
const checksMax = 4;

/** A read that waits for its client. */
interface PendingRead {
  checks: number;
  end(reason: "timeout"): void;
}

/** Limits the memory for request bodies, and the time that clients take to send them. */
export class BodyMemoryLimit extends Budget {
  readonly #timers: Timers;
  readonly #readTimeoutMs: number;
  readonly #reads = new Set<PendingRead>();
  #isChecking = false;

  /** A `readTimeoutMs` of 0 disables the timeout. */
  constructor(bytes: number, timers: Timers, readTimeoutMs: number, processMemory?: ProcessMemory) {
    super(bytes, { processMemory, ordinaryBytes: ordinaryBodyBytes });
    this.#timers = timers;
    this.#readTimeoutMs = readTimeoutMs;
  }

  /** Waits for the next chunk of a body, and returns "timeout" if it doesn't arrive in time. */
  withTimeout<T>(next: Promise<T>): Promise<T | "timeout"> {
    if (this.#readTimeoutMs === 0) return next;
    return new Promise((resolve, reject) => {
      const read: PendingRead = { checks: 0, end: resolve };
      this.#reads.add(read);
      if (!this.#isChecking) this.#check();
      const ended = (): boolean => this.#reads.delete(read);
      next.then(ended, ended);
      next.then(resolve, reject);
    });
  }

  #check(): void {
    this.#isChecking = this.#reads.size > 0;
    if (!this.#isChecking) return;
    this.#timers.after(this.#readTimeoutMs / checksMax, () => {
      for (const read of this.#reads) if (read.checks++ === checksMax) read.end("timeout");
      this.#check();
    });
  }
}

/** Receives a body or the reason why it could not be read, and returns the response. */
type UseBody<T> = (body: Outcome<Bytes, InvalidBodyError>) => T | Promise<T>;

/**
 * Reads a request's body, up to `bytesMax`, and returns the result of `use`. The memory is charged to `database` until `use` finishes.
 * Calls `use` synchronously if the server has already buffered the body.
 */
export function useBody<T>(
  request: HttpRequest,
  bytesMax: number,
  memory: BodyMemoryLimit,
  database: string | null,
  use: UseBody<T>,
): T | Promise<T> {
  const { wholeBody } = request;
  if (wholeBody !== undefined) return use(wholeBody.length <= bytesMax ? done(wholeBody) : failed("too-large"));
  const declared = request.headers.get("content-length");
  if (declared !== null && !(Number(declared) <= bytesMax)) return use(failed("too-large"));
  if (declared !== null && Number(declared) <= uncountedBytesMax)
    return memory.withTimeout(request.arrayBuffer()).then(wrap, aborted).then(use);
  return useStream(request.body, bytesMax, memory, database, use, Number(declared ?? 0));
}

/** Reads a request's whole body, for routes that need little memory for it. */
export const readBody = async (
  request: HttpRequest,
  bytesMax: number,
  memory: BodyMemoryLimit,
): Promise<Outcome<Bytes, InvalidBodyError>> => useBody(request, bytesMax, memory, null, (body) => body);

const wrap = (buffer: ArrayBuffer | "timeout"): Outcome<Bytes, InvalidBodyError> =>
  buffer === "timeout" ? failed(buffer) : done(new Uint8Array(buffer));
const aborted = (): Outcome<Bytes, InvalidBodyError> => failed("aborted");

type Reader = ReadableStreamDefaultReader<Uint8Array>;

/** Reads the next chunk, or the end. Cancels the body after a timeout. */
async function readNext(
  reader: Reader,
  memory: BodyMemoryLimit,
): Promise<Awaited<ReturnType<Reader["read"]>> | "timeout"> {
  const next = await memory.withTimeout(reader.read());
  if (next === "timeout") reader.cancel().catch(() => undefined);
  return next;
}

/** Like `useBody`, for a stream. `expectedBytes` is its expected length, or 0 if unknown. */
export async function useStream<T>(
  stream: ReadableStream<Uint8Array> | null,
  bytesMax: number,
  memory: BodyMemoryLimit,
  database: string | null,
  use: UseBody<T>,
  expectedBytes = 0,
): Promise<T> {
  if (stream === null) return use(done(new Uint8Array(0)));
  const share = new Reservation(memory, database);
  if (!share.covers(Math.min(firstBytesMax, expectedBytes || uncountedBytesMax))) return use(failed("no-memory"));
  try {
    const parts = new BodyParts(expectedBytes <= bytesMax ? expectedBytes : 0);
    return await use(await collect(stream.getReader(), bytesMax, memory, share, parts));
  } finally {
    share.resize(0);
  }
}

type Block = { readonly bytes: Bytes; used: number };

/**
 * Collects the chunks of a body in growing blocks, which move into one buffer once a quarter of the expected length has arrived, or else at
 * the end. Waiting that long keeps a client from forcing a large allocation with just a header.
 */
class BodyParts {
  readonly #expectedBytes: number;
  readonly #blocks: Block[] = [];
  #length = 0;

  constructor(expectedBytes: number) {
    this.#expectedBytes = expectedBytes;
  }

  add(chunk: Uint8Array): void {
    this.#length += chunk.length;
    makeRoomFor(this.#length, chunk.length);
    let block = this.#blocks.at(-1);
    if (this.#length <= this.#expectedBytes && this.#length >= this.#expectedBytes / 4)
      block = this.#merge(this.#expectedBytes);
    else if (block === undefined || block.used + chunk.length > block.bytes.length) {
      block = { bytes: new Uint8Array(Math.max(chunk.length, Math.min(this.#length, hugeBodyBytes))), used: 0 };
      this.#blocks.push(block);
    }
    block.bytes.set(chunk, block.used);
    block.used += chunk.length;
    freeBytes(chunk);
  }

  take(): Bytes {
    const { bytes } = this.#merge(this.#length);
    this.#blocks.pop();
    return bytes;
  }

  /** Frees everything that `take` has not returned. */
  free(): void {
    for (const { bytes } of this.#blocks) freeBytes(bytes);
  }

  /** Leaves a single block of this size. Its memory is only committed as it fills, while the old blocks are freed one by one. */
  #merge(sizeBytes: number): Block {
    if (this.#blocks.length === 1 && this.#blocks[0]?.bytes.length === sizeBytes) return this.#blocks[0];
    const whole = { bytes: new Uint8Array(sizeBytes), used: 0 };
    for (const { bytes, used } of this.#blocks.splice(0, this.#blocks.length, whole)) {
      whole.bytes.set(bytes.subarray(0, used), whole.used);
      whole.used += used;
      freeBytes(bytes);
      // Bun would otherwise return the freed blocks to the system only after the whole body has been copied.
      if (this.#length > hugeBodyBytes && used > hugeBodyBytes / 8) garbage.collect("all");
    }
    return whole;
  }
}

async function collect(
  reader: Reader,
  bytesMax: number,
  memory: BodyMemoryLimit,
  share: Reservation,
  parts: BodyParts,
): Promise<Outcome<Bytes, InvalidBodyError>> {
  let length = 0;
  try {
    for (;;) {
      const next = await readNext(reader, memory);
      if (next === "timeout") return failed(next);
      if (next.done) break;
      length += next.value.length;
      if (length > bytesMax || !share.covers(length)) {
        reader.cancel().catch(() => undefined);
        return failed(length > bytesMax ? "too-large" : "no-memory");
      }
      parts.add(next.value);
    }
    share.resize(length);
    return done(parts.take());
  } catch {
    return failed("aborted");
  } finally {
    parts.free();
  }
}

/** The first bytes of a body, and a stream of the whole body including them. */
export interface Peeked {
  readonly head: Bytes;
  readonly body: ReadableStream<Uint8Array>;
}

/** Reads the first `count` bytes, or fewer if the body is shorter. */
export async function peek(
  stream: ReadableStream<Uint8Array> | null,
  count: number,
  memory: BodyMemoryLimit,
): Promise<Outcome<Peeked, "aborted" | "timeout">> {
  if (stream === null) return done({ head: new Uint8Array(0), body: emptyStream() });
  const reader = stream.getReader();
  const chunks: Uint8Array[] = [];
  let length = 0;
  try {
    while (length < count) {
      const next = await readNext(reader, memory);
      if (next === "timeout") return failed(next);
      if (next.done) break;
      const { value } = next;
      chunks.push(value);
      length += value.length;
    }
  } catch {
    return failed("aborted");
  }
  const head = joinBytes(chunks);
  return done({ head, body: startingWith(head, reader, memory) });
}

/** Returns a stream of `head` followed by the rest of the body, with backpressure. */
function startingWith(head: Bytes, reader: Reader, memory: BodyMemoryLimit): ReadableStream<Uint8Array> {
  let isHeadDue = head.length > 0;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        if (isHeadDue) {
          isHeadDue = false;
          controller.enqueue(head);
          return;
        }
        const next = await readNext(reader, memory);
        if (next === "timeout") controller.error(new Error("the client has stopped sending"));
        else if (next.done) controller.close();
        else controller.enqueue(next.value);
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}

function emptyStream(): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({ start: (controller) => controller.close() });
}

/** A body that is decompressed if necessary. */
export interface Unpacked extends Peeked {
  readonly isCompressed: boolean;
  /** Returns whether reading failed because the compressed data is corrupt. */
  isDamaged(): boolean;
}

/**
 * Reads the first `count` bytes of a body, and decompresses it if it is gzip. Compression is detected from the content, not from
 * headers.
 */
export async function unpack(
  stream: ReadableStream<Uint8Array> | null,
  count: number,
  memory: BodyMemoryLimit,
  gunzip: Gunzip,
): Promise<Outcome<Unpacked, "aborted" | "timeout" | "damaged">> {
  const peeked = await peek(stream, count, memory);
  if (!peeked.ok) return peeked;
  if (!beginsAsGzip(peeked.value.head)) return done({ ...peeked.value, isCompressed: false, isDamaged: () => false });
  let isDamaged = false;
  const plain = gunzip(peeked.value.body, () => {
    isDamaged = true;
  });
  const unpacked = await peek(plain, count, memory);
  if (!unpacked.ok) return isDamaged ? failed("damaged") : unpacked;
  return done({ ...unpacked.value, isCompressed: true, isDamaged: () => isDamaged });
}

const sqliteMagic = "SQLite format";

/** Returns whether the bytes begin with SQLite's magic string. */
export function beginsAsSqlite(bytes: Uint8Array): boolean {
  for (let i = 0; i < sqliteMagic.length; i++) if (bytes[i] !== sqliteMagic.charCodeAt(i)) return false;
  return true;
}
