import {
  Budget,
  done,
  failed,
  freeBytes,
  joinBytes,
  type Outcome,
  type ProcessMemory,
  Reservation,
} from "../../base/mod.ts";
import { beginsAsGzip, gunzip } from "../../base/streams/mod.ts";
import type { HttpRequest, Timers } from "../../ports/mod.ts";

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

/**
 * Collects the chunks of a body. Joining them at the end would double the memory, so they move into one buffer of the expected length
 * once a quarter has arrived. Waiting that long keeps a client from forcing a large allocation with just a header.
 */
class BodyParts {
  readonly #expectedBytes: number;
  #whole: Bytes | null = null;
  /** Chunks that have not been copied into `#whole`. */
  readonly #chunks: Uint8Array[] = [];
  #length = 0;
  #copiedBytes = 0;

  constructor(expectedBytes: number) {
    this.#expectedBytes = expectedBytes;
  }

  add(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#length += chunk.length;
    if (this.#length > this.#expectedBytes || this.#length < this.#expectedBytes / 4) return;
    this.#whole ??= new Uint8Array(this.#expectedBytes);
    for (const part of this.#chunks.splice(0)) {
      this.#whole.set(part, this.#copiedBytes);
      this.#copiedBytes += part.length;
      freeBytes(part);
    }
  }

  take(): Bytes {
    const whole = this.#whole;
    if (whole === null) return joinBytes(this.#chunks);
    if (whole.length !== this.#length) return joinBytes([whole.subarray(0, this.#copiedBytes), ...this.#chunks]);
    this.#whole = null;
    return whole;
  }

  /** Frees everything that `take` has not returned. */
  free(): void {
    for (const chunk of this.#chunks) freeBytes(chunk);
    if (this.#whole !== null) freeBytes(this.#whole);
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
): Promise<Outcome<Unpacked, "aborted" | "timeout" | "damaged">> {
  const peeked = await peek(stream, count, memory);
  if (!peeked.ok) return peeked;
  if (!beginsAsGzip(peeked.value.head)) return done({ ...peeked.value, isDamaged: () => false });
  let isDamaged = false;
  const plain = gunzip(peeked.value.body, () => {
    isDamaged = true;
  });
  const unpacked = await peek(plain, count, memory);
  if (!unpacked.ok) return isDamaged ? failed("damaged") : unpacked;
  return done({ ...unpacked.value, isDamaged: () => isDamaged });
}

const sqliteMagic = "SQLite format";

/** Returns whether the bytes begin with SQLite's magic string. */
export function beginsAsSqlite(bytes: Uint8Array): boolean {
  for (let i = 0; i < sqliteMagic.length; i++) if (bytes[i] !== sqliteMagic.charCodeAt(i)) return false;
  return true;
}
