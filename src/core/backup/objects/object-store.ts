import type { Clock, Entropy, HttpClient, Timers } from "../../ports/mod.ts";

/** The contents of a new object. A stream is uploaded in parts of a few megabytes, so it need not fit in memory. */
export type ObjectBody = Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>;

/** A byte range of an object. `to` is exclusive, and null means the end of the object. */
export interface ByteRange {
  readonly from: number;
  readonly to: number | null;
}

export interface ObjectInfo {
  readonly key: string;
  readonly sizeBytes: number;
  /** Unix time: `PutOptions.timeMs`, or else the upload time. S3 listings have only the latter, while `head` has the former. */
  readonly modifiedMs: number;
}

/** An object with its metadata, whose names are in lower case. Directories keep no metadata. */
export interface ObjectHead extends ObjectInfo {
  readonly metadata: ReadonlyMap<string, string>;
}

export interface PutOptions {
  /** Stores nothing if the key already exists. */
  readonly ifAbsent?: boolean;
  /** ASCII strings stored with the object. Names are in lower case. */
  readonly metadata?: Readonly<Record<string, string>>;
  /** The object's own Unix time. Directories store it as the file's mtime, and buckets in Litestream's metadata. */
  readonly timeMs?: number;
  /** Whether a power failure may lose the object. A directory then doesn't sync it, because each sync wears flash storage. */
  readonly isDisposable?: boolean;
}

/** How a store can fail to support `ifAbsent`: it rejects the condition, or ignores it for multipart uploads. */
export type ConditionError = "unknown" | "ignored-for-parts";

/**
 * A bucket or a directory of objects. Writes are atomic. Transient failures are retried for about 30 seconds. After that, and on any other
 * failure, a call rejects with an error written for the operator.
 */
export interface ObjectStore {
  /** Whether each request costs money, as it does for a bucket. */
  readonly chargesRequests?: boolean;
  /** Whether its dates may come from this machine's own clock. */
  readonly mayShareClock?: boolean;
  /** Whether a power failure of this machine may damage objects that were already stored. */
  readonly mayLoseWrites?: boolean;
  /** How far its clock was ahead of this machine's in its last response, or NaN if unknown. Absent for file servers. */
  readonly clockAheadMs?: number;
  /**
   * Stores an object, and rejects unless the store has verified its checksum or has its whole size.
   *
   * "exists" means that the key is taken, possibly by this very call if the response to its first attempt was lost.
   * Compare the contents to find out.
   */
  put(key: string, body: ObjectBody, options: PutOptions, signal: AbortSignal): Promise<"stored" | "exists">;
  /** Tests conditional writes on a scratch object. Present only for protocols that have many implementations. */
  conditionError?(key: string, signal: AbortSignal): Promise<ConditionError | null>;
  /** Rejects if the credentials don't allow an upload to this key. Stores nothing. Present only where permissions can depend on the key. */
  checkUpload?(key: string, signal: AbortSignal): Promise<void>;
  /** Resolves to null if there is no such object. Interrupted downloads are resumed. */
  get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | null>;
  head(key: string, signal: AbortSignal): Promise<ObjectHead | null>;
  /** Lists the keys that start with `prefix` and have no further `/`, in ascending order, starting after the key `after`. */
  list(prefix: string, after: string | null, signal: AbortSignal): AsyncIterable<ObjectInfo>;
  /**
   * Returns whether a directory, named without a trailing `/`, contains anything at any depth. A bucket may be shared with other programs, so
   * there one of the directory's first 1,000 keys must also match `keyForm`.
   */
  hasDir(dir: string, signal: AbortSignal, keyForm?: RegExp): Promise<boolean>;
  /** Removes objects, ignoring those that don't exist. */
  remove(keys: readonly string[], signal: AbortSignal): Promise<void>;
}

/** The ports that stores over HTTP use. */
export interface StorePorts {
  readonly httpClient: HttpClient;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
}

/** The metadata in which Litestream keeps an object's time, as RFC 3339. */
const timeName = "litestream-timestamp";

/** Returns the metadata with which a bucket stores an object. */
export const metadataOf = ({ metadata = {}, timeMs }: PutOptions): Readonly<Record<string, string>> =>
  timeMs === undefined ? metadata : { ...metadata, [timeName]: new Date(timeMs).toISOString() };

/** Returns the object's own time, or else its upload time. */
export const timeOf = (metadata: ReadonlyMap<string, string>, uploadedMs: number): number =>
  Date.parse(metadata.get(timeName) ?? "") || uploadedMs;

/** Returns the error for an upload after which the store has `storedBytes`, or no object at all. */
export const incompleteUpload = (key: string, sentBytes: number, storedBytes: number | null): Error =>
  new Error(
    `the upload of ${key} was accepted, but the store has ${storedBytes === null ? "no such object" : `${storedBytes} bytes`} instead of the ${sentBytes} bytes sent: check the store, and any proxy in front of it`,
  );

/** Returns the error for a successful response that doesn't come from the store, such as a gateway's login page. */
export const foreignResponse = (expected: string): Error =>
  new Error(`expected ${expected}, found other data: check the endpoint`);

/** Follows the continuations of a listing, which would never end if the store repeated one. */
export class Continuations {
  readonly #place: string;
  readonly #seen = new Set<string>();

  constructor(place: string) {
    this.#place = place;
  }

  follow(continuation: string): void {
    if (this.#seen.has(continuation))
      throw new Error(`the list of ${this.#place} is incomplete, because the store repeats a page`);
    this.#seen.add(continuation);
  }
}

/** One page of a listing. */
const searchedKeysMax = 1_000;

/** Implements `hasDir` for a bucket's listing. */
export async function hasKey(objects: AsyncIterable<ObjectInfo>, keyForm = /^/): Promise<boolean> {
  let searched = 0;
  for await (const { key } of objects) {
    if (keyForm.test(key)) return true;
    if (++searched === searchedKeysMax) break;
  }
  return false;
}

/** Number of concurrent requests. */
const parallel = 16;

/** Removes objects with one request each, several at a time because a store may be slow to respond. */
export async function removeEach(keys: readonly string[], remove: (key: string) => Promise<void>): Promise<void> {
  for (let from = 0; from < keys.length; from += parallel)
    await Promise.all(keys.slice(from, from + parallel).map(remove));
}
