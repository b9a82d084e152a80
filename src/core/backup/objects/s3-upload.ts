import { messageOf } from "../../base/mod.ts";
import { type Timers, withTimeLimit, yieldToEvents } from "../../ports/mod.ts";
import { StoreRefusal, type StoreResponse, TransientError } from "./exchange.ts";
import { incompleteUpload, type ObjectHead } from "./object-store.ts";
import { type Part, partBytes } from "./part-reader.ts";
import { xmlText } from "./xml-text.ts";

type Headers = Readonly<Record<string, string>>;

export interface S3Call {
  readonly method: string;
  /** Empty for a request to the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Headers;
  readonly body?: Uint8Array<ArrayBuffer> | null;
  /** SHA-256 of the body, if it is known already. */
  readonly digest?: ArrayBuffer;
  readonly streams?: boolean;
}

/** The bucket that takes uploads. */
interface Bucket {
  /** Rejects unless the status is below 300 or in `expected`. */
  send(call: S3Call, signal: AbortSignal, expected?: readonly number[]): Promise<StoreResponse>;
  head(key: string, signal: AbortSignal): Promise<ObjectHead | null>;
  readonly isAmazon: boolean;
  readonly wantsMd5: boolean;
  readonly timers: Timers;
}

interface S3Upload {
  readonly key: string;
  readonly ifAbsent: boolean;
  /** The object's metadata and encryption. S3 takes them when a multipart upload begins, and rejects them on its parts. */
  readonly headers: Headers;
  readonly first: Part["bytes"];
  /** Reads the next part. Null if `first` is the whole object, which then needs only one request. */
  readonly next: (() => Promise<Part | null>) | null;
}

type UploadOutcome = "stored" | "exists";

/** Timeout for removing the parts of a failed upload. */
const cleanupMs = 10_000;
/** S3's limit for one object. */
const partsMax = 10_000;
const partsPerSize = 1_000;
/** Cloudflare R2 requires that all parts but the last have one size. */
const equalPartsHost = /\.r2\.cloudflarestorage\.com(?:[:/]|$)/i;

/**
 * Returns the size of an object's next part, after `count` parts. A stream's length is not known in advance, so the size doubles every
 * 1,000 parts. Then 10,000 parts hold almost 8 TiB, and the part in memory is at most a 500th of what has been sent.
 */
export const s3PartBytes = (count: number, endpoint: string | null): number =>
  equalPartsHost.test(endpoint ?? "") ? partBytes : partBytes * 2 ** Math.floor(count / partsPerSize);

/**
 * Uploads objects, whole or in parts. Buckets with Object Lock require checksums, while some compatible stores reject them. Checksums are
 * therefore sent until a store rejects an upload with them and accepts it without, and vice versa. An object that the store has
 * not verified as a whole, because it came in parts or without a checksum, is verified by its size.
 */
export class S3Uploader {
  /** True if the store ignores conditions on multipart uploads. The key is then checked just before completing the upload. */
  looksFirst = false;
  readonly #bucket: Bucket;
  #sendsChecksums = true;

  constructor(bucket: Bucket) {
    this.#bucket = bucket;
  }

  async put(upload: S3Upload, signal: AbortSignal): Promise<UploadOutcome> {
    const { next } = upload;
    const sendsChecksums = this.#sendsChecksums;
    let hasFirst = true;
    const readOn = (): Promise<Part | null> => {
      hasFirst = false;
      return next?.() ?? Promise.resolve(null);
    };
    try {
      return await this.#attempt({ ...upload, next: next && readOn }, sendsChecksums, signal);
    } catch (error) {
      if (this.#bucket.isAmazon || !mayBeAboutChecksums(error)) throw error;
      this.#sendsChecksums = !sendsChecksums;
      if (!hasFirst) throw error;
      return this.#attempt(upload, !sendsChecksums, signal).catch((second: unknown) => {
        this.#sendsChecksums = sendsChecksums;
        throw /checksum|md5/i.test(messageOf(second)) ? error : second;
      });
    }
  }

  /** Begins a multipart upload, which needs the same permission as any other, and abandons it. A store without them can't tell. */
  async check(key: string, headers: Headers, signal: AbortSignal): Promise<void> {
    const begun = await this.#bucket.send({ method: "POST", key, query: { uploads: "" }, headers }, signal, [501]);
    const uploadId = xmlText(begun.text, "UploadId");
    if (uploadId !== null) await this.#abandon(key, uploadId);
  }

  async #attempt(upload: S3Upload, sendsChecksums: boolean, signal: AbortSignal): Promise<UploadOutcome> {
    const { key, first, next } = upload;
    if (next === null) {
      const headers = { ...conditionOf(upload), ...upload.headers };
      const call = await this.#withBody({ method: "PUT", key, headers }, first, sendsChecksums);
      const response = await this.#bucket.send(call, signal, [412]);
      if (response.status === 412) return "exists";
      // Every store answers with an ETag, unlike a gateway that has swallowed the upload.
      const tag = response.headers.get("etag") ?? null;
      if (!sendsChecksums || tag === null) await this.#verifySize(key, first.length, tag, signal);
      return "stored";
    }
    const headers = sendsChecksums ? { ...upload.headers, "x-amz-checksum-algorithm": "SHA256" } : upload.headers;
    const begun = await this.#bucket.send({ method: "POST", key, query: { uploads: "" }, headers }, signal);
    const uploadId = xmlText(begun.text, "UploadId");
    if (uploadId === null) throw new Error(`the store did not start the multipart upload of ${key}`);
    let end: UploadOutcome | null = null;
    try {
      const list: string[] = [];
      let sizeBytes = 0;
      for (let part: Part | null = { bytes: first, isLast: false }; part !== null;) {
        if (list.length === partsMax)
          throw new Error(`${key} needs more than the ${partsMax} parts that the store allows: use another store`);
        list.push(await this.#putPart(key, uploadId, list.length + 1, part.bytes, sendsChecksums, signal));
        sizeBytes += part.bytes.length;
        part = part.isLast ? null : await next();
      }
      end = await this.#complete(upload, uploadId, list, sizeBytes, signal);
      return end;
    } finally {
      if (end !== "stored") await this.#abandon(key, uploadId);
    }
  }

  /** Returns the part's element in the list of parts. */
  async #putPart(
    key: string,
    uploadId: string,
    number: number,
    bytes: Part["bytes"],
    sendsChecksums: boolean,
    signal: AbortSignal,
  ): Promise<string> {
    const query = { partNumber: String(number), uploadId };
    const call = await this.#withBody({ method: "PUT", key, query }, bytes, sendsChecksums);
    const tag = (await this.#bucket.send(call, signal)).headers.get("etag") ?? "";
    const checksum = sendsChecksums ? `<ChecksumSHA256>${call.headers?.[checksumHeader]}</ChecksumSHA256>` : "";
    return `<Part><PartNumber>${number}</PartNumber><ETag>${tag}</ETag>${checksum}</Part>`;
  }

  /** Adds the body to a call, with the checksums that the store gets. */
  async #withBody(call: S3Call, body: Part["bytes"], sendsChecksums: boolean): Promise<S3Call> {
    const headers = {
      ...call.headers,
      ...(this.#bucket.wantsMd5 && { "content-md5": await md5Of(body, this.#bucket.timers) }),
    };
    if (!sendsChecksums) return { ...call, body, headers };
    const digest = await crypto.subtle.digest("SHA-256", body);
    return { ...call, body, digest, headers: { ...headers, [checksumHeader]: new Uint8Array(digest).toBase64() } };
  }

  async #complete(
    upload: S3Upload,
    uploadId: string,
    list: readonly string[],
    sizeBytes: number,
    signal: AbortSignal,
  ): Promise<UploadOutcome> {
    const { key, ifAbsent } = upload;
    if (ifAbsent && this.looksFirst && (await this.#bucket.head(key, signal)) !== null) return "exists";
    const body = new TextEncoder().encode(`<CompleteMultipartUpload>${list.join("")}</CompleteMultipartUpload>`);
    const completion = { method: "POST", key, query: { uploadId }, headers: conditionOf(upload), body };
    const { status, text } = await this.#bucket.send(completion, signal, ifAbsent ? [404, 409, 412] : [404]);
    if (status < 300) {
      await this.#verifySize(key, sizeBytes, xmlText(text, "ETag"), signal);
      return "stored";
    }
    if (status === 412) return "exists";
    // The upload no longer exists if an earlier attempt completed it and only the response was lost.
    const found = await this.#bucket.head(key, signal);
    if (ifAbsent && found !== null) return "exists";
    if (found?.sizeBytes === sizeBytes) return "stored";
    // After a conflict the upload can't be completed, and the stream is consumed, so the caller has to start over.
    if (status === 409) throw new TransientError(`another upload of ${key} was in progress`);
    throw new Error(`the upload of ${key} was removed before its end`);
  }

  /**
   * Rejects unless the object has this size. If it is the upload's own, as the ETag `tag` shows, it is then removed so that it can't pass
   * for a backup. Credentials that allow only uploads leave the check to the SHA-256 in each request's signature.
   */
  async #verifySize(key: string, sizeBytes: number, tag: string | null, signal: AbortSignal): Promise<void> {
    const { status, headers } = await this.#bucket.send({ method: "HEAD", key }, signal, [401, 403, 404]);
    if (status === 401 || status === 403) return;
    const storedBytes = status === 404 ? null : Number(headers.get("content-length") ?? 0);
    if (storedBytes === sizeBytes) return;
    if (headers.get("etag") === tag) await this.#bucket.send({ method: "DELETE", key }, signal).catch(() => undefined);
    throw incompleteUpload(key, sizeBytes, storedBytes);
  }

  /** Removes the parts of an upload, because the store would keep charging for them. */
  async #abandon(key: string, uploadId: string): Promise<void> {
    const remove = (signal: AbortSignal): Promise<unknown> =>
      this.#bucket.send({ method: "DELETE", key, query: { uploadId } }, signal, [404]);
    await withTimeLimit(this.#bucket.timers, cleanupMs, remove).catch(() => undefined);
  }
}

const checksumHeader = "x-amz-checksum-sha256";

const conditionOf = ({ ifAbsent }: S3Upload): Headers => (ifAbsent ? { "if-none-match": "*" } : {});

/** Stores report an unknown header as invalid, as not implemented, or as a signature mismatch. */
const mayBeAboutChecksums = (error: unknown): boolean =>
  error instanceof StoreRefusal &&
  ([400, 501].includes(error.status) || error.message.includes("SignatureDoesNotMatch"));

/** Hashing this many bytes takes a few milliseconds. */
const md5StepBytes = 256 * 1024;

/** Web Crypto has no MD5, so it is computed on this thread, in steps between which requests are served. */
async function md5Of(body: Uint8Array, timers: Timers): Promise<string> {
  const hash = (await import("@noble/hashes/legacy.js")).md5.create();
  for (let at = 0; at < body.length; at += md5StepBytes) {
    hash.update(body.subarray(at, at + md5StepBytes));
    await yieldToEvents(timers);
  }
  return hash.digest().toBase64();
}
