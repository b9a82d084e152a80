import type { Clock, Entropy, HttpClient, Timers } from "../../ports/mod.ts";

/** Contents of a new object. A stream is sent in parts of a few megabytes, so it may be larger than the memory. */
export type ObjectBody = Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>;

/** A part of an object, in bytes. `to` is exclusive; null: the end. */
export interface ByteRange {
  readonly from: number;
  readonly to: number | null;
}

/** One object of a listing. */
export interface ObjectInfo {
  readonly key: string;
  readonly sizeBytes: number;
  /** Unix time: `PutOptions.timeMs`, or else that of the upload. S3 lists only the latter; `head` has the first. */
  readonly modifiedMs: number;
}

/** One object with its metadata. Names are in lower case. Folders keep none. */
export interface ObjectHead extends ObjectInfo {
  readonly metadata: ReadonlyMap<string, string>;
}

export interface PutOptions {
  /** Stores nothing if the key is taken. */
  readonly ifAbsent?: boolean;
  /** Texts in ASCII, kept with the object. Names are in lower case. */
  readonly metadata?: Readonly<Record<string, string>>;
  /** The object's own time as Unix time. Folders keep it as the file's, buckets in Litestream's metadata. */
  readonly timeMs?: number;
}

/** Ways in which a store fails at `ifAbsent`: it refuses the condition, or ignores it for uploads in parts. */
export type ConditionFault = "unknown" | "ignored-for-parts";

/**
 * A bucket or a folder with objects. An object appears complete or not at all. Failures that may pass are repeated for
 * about half a minute. After that, and after all others, a call rejects with an error for the operator.
 */
export interface ObjectStore {
  /**
   * Stores an object. "exists": the key is taken. It may be taken by this call itself, if the answer to its first attempt was
   * lost: compare the contents.
   */
  put(key: string, body: ObjectBody, options: PutOptions, signal: AbortSignal): Promise<"stored" | "exists">;
  /** Tests conditional writes on a scratch object. Only stores with many implementations have this method. */
  conditionFault?(key: string, signal: AbortSignal): Promise<ConditionFault | null>;
  /** Resolves to null if there is no such object. Interrupted downloads go on from the last byte. */
  get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | null>;
  head(key: string, signal: AbortSignal): Promise<ObjectHead | null>;
  /** Lists keys that begin with `prefix` and have no `/` after it, in ascending order. `after`: begins behind this key. */
  list(prefix: string, after: string | null, signal: AbortSignal): AsyncIterable<ObjectInfo>;
  /** Tells whether a folder, named without a final `/`, has anything in it, at any depth. */
  hasFolder(folder: string, signal: AbortSignal): Promise<boolean>;
  /** Removes objects. Missing ones are no error. */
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

/** Returns the object's own time, or else that of its upload. */
export const timeOf = (metadata: ReadonlyMap<string, string>, uploadedMs: number): number =>
  Date.parse(metadata.get(timeName) ?? "") || uploadedMs;

/** Number of requests at the same time. */
const parallel = 16;

/** Removes objects by one request each: several at a time, as a store may answer slowly. */
export async function removeEach(keys: readonly string[], remove: (key: string) => Promise<void>): Promise<void> {
  for (let from = 0; from < keys.length; from += parallel)
    await Promise.all(keys.slice(from, from + parallel).map(remove));
}
