/**
 * S3 over the ports' HTTP client. AWS's SDK was tried in its place: it adds 476 kB, and loses the support for compatible stores that reject
 * checksums, change slashes or write malformed XML, the check for conditional writes, and the recovery from a lost response to an upload.
 */
import { messageOf } from "../../base/mod.ts";
import { type AwsKeys, type ClientTls, LinkHistory } from "../../ports/mod.ts";
import { encodeText, queryOf, signAws } from "./aws-signature.ts";
import { download, type Opened } from "./download.ts";
import {
  busyError,
  exchange,
  isTransient,
  StoreRefusal,
  type StoreResponse,
  TransientError,
  withRetries,
} from "./exchange.ts";
import {
  type ByteRange,
  type ConditionError,
  Continuations,
  foreignResponse,
  hasKey,
  metadataOf,
  type ObjectBody,
  type ObjectHead,
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  removeEach,
  type StorePorts,
  timeOf,
} from "./object-store.ts";
import { PartReader } from "./part-reader.ts";
import { type S3Call, S3Uploader, s3PartBytes } from "./s3-upload.ts";
import { readListing, xmlText } from "./xml-text.ts";

interface S3Options {
  readonly bucket: string;
  /** The bucket's region. If it is wrong, the first response corrects it. */
  readonly region: string;
  /** URL of an S3-compatible store, which may have a path, or null for Amazon. */
  readonly endpoint: string | null;
  /** Whether the bucket's name goes in the path instead of the host name. */
  readonly forcePathStyle: boolean;
  /** Headers for each new object: its server-side encryption and storage class. */
  readonly objectHeaders?: Readonly<Record<string, string>>;
  readonly tls?: ClientTls | null;
  /** Whether each object and part is sent with a `Content-MD5` header, which some stores and policies require. */
  readonly sendsMd5?: boolean;
  readonly credentials: {
    current(region: string, signal: AbortSignal): Promise<AwsKeys>;
    forget(): void;
  };
}

type Query = Readonly<Record<string, string>>;

const metadataPrefix = "x-amz-meta-";
/** Error codes that call for a retry even though their status doesn't. */
const laterCodes: readonly string[] = [
  "SlowDown",
  "RequestTimeout",
  "InternalError",
  "ServiceUnavailable",
  "Throttling",
  "OperationAborted",
  "ConditionalRequestConflict",
];
const expiredCodes: readonly string[] = ["ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"];
/** S3 rejects requests whose clock is off by 15 minutes. */
const skewMsMax = 5 * 60_000;
/** One each for region, clock and keys. */
const correctionsMax = 3;

/** A bucket of Amazon S3, or of a store with the same API. */
export class S3Store implements ObjectStore {
  readonly chargesRequests = true;
  readonly #ports: StorePorts;
  readonly #link = new LinkHistory();
  readonly #options: S3Options;
  readonly #uploader: S3Uploader;
  #region: string;
  /** Difference between the server's clock and this node's. */
  #skewMs = 0;
  clockAheadMs = Number.NaN;

  constructor(ports: StorePorts, options: S3Options) {
    this.#ports = ports;
    this.#options = options;
    this.#region = options.region;
    this.#uploader = new S3Uploader({
      send: (call, signal, expected) => this.#send(call, signal, expected),
      head: (key, signal) => this.head(key, signal),
      isAmazon: options.endpoint === null,
      wantsMd5: options.sendsMd5 === true,
      timers: ports.timers,
    });
  }

  async put(key: string, body: ObjectBody, options: PutOptions, signal: AbortSignal): Promise<"stored" | "exists"> {
    const metadata = Object.fromEntries(
      Object.entries(metadataOf(options)).map(([name, value]) => [`${metadataPrefix}${name}`, value]),
    );
    const headers = { ...metadata, ...this.#options.objectHeaders };
    const parts = new PartReader(body, (count) => s3PartBytes(count, this.#options.endpoint));
    try {
      const { bytes: first, isLast } = await parts.next();
      const next = isLast ? null : () => parts.next();
      return await this.#uploader.put({ key, ifAbsent: options.ifAbsent === true, headers, first, next }, signal);
    } catch (error) {
      parts.cancel();
      throw error;
    }
  }

  async conditionError(key: string, signal: AbortSignal): Promise<ConditionError | null> {
    // A bucket's policy may reject every unencrypted object, including this one.
    const upload = {
      key,
      ifAbsent: true,
      headers: { ...this.#options.objectHeaders },
      first: new Uint8Array(1),
      next: null,
    };
    try {
      await this.#uploader.put(upload, signal);
    } catch (error) {
      if (error instanceof StoreRefusal && error.status === 501) return "unknown";
      throw error;
    }
    try {
      this.#uploader.looksFirst ||=
        (await this.#uploader.put({ ...upload, next: async () => null }, signal)) === "stored";
      return this.#uploader.looksFirst ? "ignored-for-parts" : null;
    } catch (error) {
      if (signal.aborted || isTransient(error)) throw error;
      // A store that rejects multipart uploads can't overwrite anything with one.
      return null;
    }
  }

  checkUpload(key: string, signal: AbortSignal): Promise<void> {
    return this.#uploader.check(key, { ...this.#options.objectHeaders }, signal);
  }

  get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | null> {
    const open = async (part: ByteRange | null, version: string | null): Promise<Opened | null> => {
      const headers = {
        ...(part === null ? {} : { range: `bytes=${part.from}-${part.to === null ? "" : part.to - 1}` }),
        ...(version === null ? {} : { "if-match": version }),
      };
      const response = await this.#send({ method: "GET", key, headers, streams: true }, signal, [404, 412]);
      if (response.stream === null) return null;
      return { body: response.stream, version: response.headers.get("etag") ?? "" };
    };
    return download(this.#ports, range, signal, open);
  }

  async head(key: string, signal: AbortSignal): Promise<ObjectHead | null> {
    const { status, headers } = await this.#send({ method: "HEAD", key }, signal, [404]);
    if (status === 404) return null;
    const own = [...headers].filter(([name]) => name.startsWith(metadataPrefix));
    const metadata = new Map(own.map(([name, value]) => [name.slice(metadataPrefix.length), value]));
    return {
      key,
      sizeBytes: Number(headers.get("content-length") ?? 0),
      modifiedMs: timeOf(metadata, Date.parse(headers.get("last-modified") ?? "") || 0),
      metadata,
    };
  }

  /** Some stores drop leading or repeated slashes from keys. Their objects are listed under the keys with which they were stored. */
  async *list(prefix: string, after: string | null, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    const spellings = [prefix, squeezed(prefix), prefix.replace(/^\/+/, ""), prefix.replace(/\/+/g, "/")];
    for (const spelling of new Set(this.#options.endpoint === null ? [prefix] : spellings)) {
      let isFound = false;
      try {
        const start = after && spelling + after.slice(prefix.length);
        for await (const item of this.#objects(spelling, start, { delimiter: "/" }, signal)) {
          const isIntact = item.key.startsWith(prefix) || prefix === squeezed(prefix);
          const key = isIntact ? item.key : prefix + squeezed(item.key).slice(squeezed(prefix).length);
          // On a store that keeps the slashes, another spelling has someone else's objects.
          isFound ||= isIntact || (await this.head(key, signal)) !== null;
          if (!isFound) break;
          yield { ...item, key };
        }
      } catch (error) {
        // A policy may allow only the configured prefix.
        if (isFound || spelling === prefix || !(error instanceof StoreRefusal)) throw error;
      }
      if (isFound) return;
    }
  }

  /** Reads the pages of a listing. Any of them may be empty. */
  async *#objects(prefix: string, after: string | null, query: Query, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    const listed = `${this.#options.bucket}/${prefix}`;
    const continuations = new Continuations(listed);
    const common = { "list-type": "2", "encoding-type": "url", prefix, ...query };
    let place: Query = after === null ? {} : { "start-after": after };
    for (let lastKey = after ?? ""; ;) {
      const { text } = await this.#send({ method: "GET", key: "", query: { ...common, ...place } }, signal);
      if (!/<(?:\w+:)?ListBucket|<IsTruncated|<Contents/.test(text)) throw foreignResponse(`a list of ${listed}`);
      const { texts, items } = readListing(text, listed);
      const isEncoded = texts.get("EncodingType") === "url";
      for (const item of items) {
        const key = item.get("Key") ?? "";
        lastKey = isEncoded ? decodeURIComponent(key.replaceAll("+", " ")) : key;
        yield {
          key: lastKey,
          sizeBytes: Number(item.get("Size") ?? 0),
          modifiedMs: Date.parse(item.get("LastModified") ?? "") || 0,
        };
      }
      const token = texts.get("NextContinuationToken") ?? "";
      const isTruncated = texts.get("IsTruncated") ?? String(token !== "");
      if (isTruncated.trim().toLowerCase() !== "true") return;
      place = token === "" ? { "start-after": lastKey } : { "continuation-token": token };
      continuations.follow(queryOf(place));
    }
  }

  hasDir(dir: string, signal: AbortSignal, keyForm?: RegExp): Promise<boolean> {
    return hasKey(this.#objects(`${dir}/`, null, {}, signal), keyForm);
  }

  remove(keys: readonly string[], signal: AbortSignal): Promise<void> {
    return removeEach(keys, async (key) => {
      await this.#send({ method: "DELETE", key }, signal, [404]);
    });
  }

  /** Sends a request with retries. Rejects unless the status is below 300 or in `expected`. */
  #send(call: S3Call, signal: AbortSignal, expected: readonly number[] = []): Promise<StoreResponse> {
    let corrections = 0;
    return withRetries(this.#ports, signal, async () => {
      for (;;) {
        const response = await this.#sendOnce(call, signal);
        // CompleteMultipartUpload can fail with status 200.
        if (response.status < 300 && !response.text.includes("<Error>")) return response;
        const code = xmlText(response.text, "Code") ?? "";
        if (corrections < correctionsMax && this.#correct(response, code)) {
          corrections++;
          continue;
        }
        if (expected.includes(response.status) && code !== "NoSuchBucket") return response;
        const fault = `${call.method} ${this.#options.bucket}/${call.key}: ${faultOf(response, code)}`;
        const isLater = laterCodes.includes(code) || response.status < 300;
        throw (
          busyError(response, fault) ?? (isLater ? new TransientError(fault) : new StoreRefusal(fault, response.status))
        );
      }
    });
  }

  /** Corrects the region, clock or keys from the server's response. Returns false if there is nothing to correct. */
  #correct({ status, headers, text }: StoreResponse, code: string): boolean {
    const region = headers.get("x-amz-bucket-region") ?? xmlText(text, "Region");
    if (status >= 300 && status !== 404 && region !== null && region !== "" && region !== this.#region) {
      this.#region = region;
      return true;
    }
    if (status === 403 && Math.abs(this.clockAheadMs - this.#skewMs) > skewMsMax) {
      this.#skewMs = this.clockAheadMs;
      return true;
    }
    // The response to a HEAD request has no error code.
    if (!expiredCodes.includes(code) && !([400, 403].includes(status) && text === "")) return false;
    this.#options.credentials.forget();
    return true;
  }

  async #sendOnce(call: S3Call, signal: AbortSignal): Promise<StoreResponse> {
    const { method, key, query = {}, headers = {}, body = null, digest, streams = false } = call;
    const { base, path: dir } = this.#place();
    const path = `${dir}/${key.split("/").map(encodeText).join("/")}`;
    const host = base.slice(base.indexOf("//") + 2);
    const region = this.#region;
    const keys = await this.#options.credentials.current(region, signal).catch((error: unknown) => {
      throw new Error(`no credentials for ${this.#options.bucket}: ${messageOf(error)}`);
    });
    const request = { method, host, path, query, headers, body, digest };
    const signed = await signAws(request, keys, region, this.#ports.clock.nowMs() + this.#skewMs);
    const search = queryOf(query);
    const url = `${base}${path}${search === "" ? "" : `?${search}`}`;
    const sent = { method, url, headers: signed, body, tls: this.#options.tls, link: this.#link };
    const response = await exchange(this.#ports, sent, signal, streams);
    this.clockAheadMs = response.clockAheadMs;
    return response;
  }

  /** Returns the server's URL, and the bucket's path there. */
  #place(): { readonly base: string; readonly path: string } {
    const { bucket, endpoint, forcePathStyle } = this.#options;
    const [scheme = "", , host = "", ...parts] = (endpoint ?? amazonUrl(this.#region)).split("/");
    // A wildcard certificate covers only one level of subdomains, and an IP address has none.
    const isInPath = forcePathStyle || isAddress.test(host) || (scheme === "https:" && bucket.includes("."));
    const path = ["", ...parts, ...(isInPath ? [encodeText(bucket)] : [])].join("/");
    return { base: `${scheme}//${isInPath ? host : `${bucket}.${host}`}`, path };
  }
}

const amazonUrl = (region: string): string =>
  `https://s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
const squeezed = (key: string): string => key.replace(/^\/+|(?<=\/)\/+/g, "");
const isAddress = /^(?:[\d.]+|\[.*\])(?::\d+)?$/;

/** Returns a message for the operator. The response to a HEAD request has no body to quote. */
function faultOf({ status, text, headers }: StoreResponse, code: string): string {
  const message = xmlText(text, "Message");
  if (message !== null) return `${message} (${code}, status ${status})`;
  const location = headers.get("location");
  return location === undefined ? `status ${status}` : `the store is at ${location} (status ${status})`;
}
