import { isJsonObject, type JsonObject, joinBytes, messageOf, parseJson } from "../../base/mod.ts";
import { LinkHistory, randomHex } from "../../ports/mod.ts";
import { encodeText, queryOf } from "./aws-signature.ts";
import { Crc32c } from "./crc32c.ts";
import { download, type Opened } from "./download.ts";
import {
  busyError,
  exchange,
  StoreRefusal,
  type StoreRequest,
  type StoreResponse,
  TransientError,
  withRetries,
} from "./exchange.ts";
import type { GoogleCredentials } from "./google-credentials.ts";
import {
  type ByteRange,
  Continuations,
  foreignResponse,
  hasKey,
  incompleteUpload,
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
import { type Part, PartReader } from "./part-reader.ts";

interface GcsOptions {
  readonly bucket: string;
  /** URL without a trailing slash. */
  readonly endpoint: string;
  readonly credentials: Pick<GoogleCredentials, "current" | "forget">;
  /** The Cloud KMS key that encrypts new objects. Empty or absent for the bucket's default. */
  readonly kmsKeyName?: string;
}

type Query = Readonly<Record<string, string>>;

interface Call extends Omit<StoreRequest, "isMetadataService"> {
  readonly streams?: boolean;
}

interface Upload {
  /** The object's name and metadata. */
  readonly description: { readonly name: string; readonly metadata: Query };
  readonly query: Query;
}

/** What has been sent of an object, and the store's last response. */
interface Sent {
  readonly response: StoreResponse;
  readonly sizeBytes: number;
  readonly crc32c: string;
}

/** The status with which the store asks for more of a resumable upload. */
const resumeStatus = 308;
const encoder = new TextEncoder();

/** A bucket of Google Cloud Storage, over its JSON API. */
export class GcsStore implements ObjectStore {
  readonly chargesRequests = true;
  clockAheadMs = Number.NaN;
  readonly #ports: StorePorts;
  readonly #link = new LinkHistory();
  readonly #options: GcsOptions;

  constructor(ports: StorePorts, options: GcsOptions) {
    this.#ports = ports;
    this.#options = options;
  }

  async put(key: string, body: ObjectBody, options: PutOptions, signal: AbortSignal): Promise<"stored" | "exists"> {
    const upload = this.#uploadOf(key, options);
    const parts = new PartReader(body);
    try {
      const first = await parts.next();
      const sent = await (first.isLast
        ? this.#putWhole(upload, first.bytes, signal)
        : this.#putParts(upload, first, parts, signal));
      if (sent.response.status === 412) return "exists";
      await this.#verify(key, sent, signal);
      return "stored";
    } finally {
      parts.cancel();
    }
  }

  /** The permission is checked when a resumable upload begins. A store without them can't tell. */
  async checkUpload(key: string, signal: AbortSignal): Promise<void> {
    await this.#beginParts(this.#uploadOf(key, {}), signal, [501]);
  }

  #uploadOf(key: string, options: PutOptions): Upload {
    const { kmsKeyName = "" } = this.#options;
    const query = {
      ...(options.ifAbsent === true && { ifGenerationMatch: "0" }),
      ...(kmsKeyName !== "" && { kmsKeyName }),
    };
    return { description: { name: key, metadata: metadataOf(options) }, query };
  }

  async #putWhole({ description, query }: Upload, bytes: Uint8Array, signal: AbortSignal): Promise<Sent> {
    const crc32c = new Crc32c().add(bytes).text;
    // The boundary must not occur in the content, which clients choose.
    const boundary = randomHex(this.#ports.entropy, 24);
    const json = JSON.stringify({ ...description, crc32c });
    const head = `--${boundary}\r\nContent-Type: application/json\r\n\r\n${json}\r\n--${boundary}\r\n\r\n`;
    const call = {
      method: "POST",
      url: this.#url("/upload", null, { uploadType: "multipart", ...query }),
      headers: { "content-type": `multipart/related; boundary=${boundary}` },
      body: joinBytes([encoder.encode(head), bytes, encoder.encode(`\r\n--${boundary}--\r\n`)]),
    };
    return { response: await this.#send(call, signal, [412]), sizeBytes: bytes.length, crc32c };
  }

  /** Begins a resumable upload. The store cleans up unfinished ones itself. */
  #beginParts(
    { description, query }: Upload,
    signal: AbortSignal,
    expected: readonly number[],
  ): Promise<StoreResponse> {
    const call = {
      method: "POST",
      url: this.#url("/upload", null, { uploadType: "resumable", ...query }),
      headers: { "content-type": "application/json" },
      body: encoder.encode(JSON.stringify(description)),
    };
    return this.#send(call, signal, expected);
  }

  /** Sends a stream as a resumable upload. */
  async #putParts(upload: Upload, first: Part, parts: PartReader, signal: AbortSignal): Promise<Sent> {
    const begun = await this.#beginParts(upload, signal, [412]);
    const checksum = new Crc32c();
    if (begun.status === 412) return { response: begun, sizeBytes: 0, crc32c: checksum.text };
    const url = begun.headers.get("location");
    if (url === undefined) throw foreignResponse(`the address for the upload of ${upload.description.name}`);
    let response: StoreResponse | null = null;
    let sizeBytes = 0;
    for (let part = first; ; part = await parts.next()) {
      checksum.add(part.bytes);
      // If the store has ended the upload too early, the rest is only measured, and `#verify` finds the difference.
      response ??= await this.#putPart(url, part, sizeBytes, checksum.text, signal);
      sizeBytes += part.bytes.length;
      if (response !== null && (part.isLast || response.status === 412))
        return { response, sizeBytes, crc32c: checksum.text };
    }
  }

  /** Sends the part that starts at offset `from`, resuming until the store has all of it. Returns null if the store awaits the next part. */
  #putPart(
    url: string,
    { bytes, isLast }: Part,
    from: number,
    crc32c: string,
    signal: AbortSignal,
  ): Promise<StoreResponse | null> {
    const end = from + bytes.length;
    const total = isLast ? String(end) : "*";
    const hash: Query = isLast ? { "x-goog-hash": `crc32c=${crc32c}` } : {};
    let stored = from;
    let isKnown = true;
    return withRetries(this.#ports, signal, async () => {
      for (;;) {
        const before = isKnown ? stored : -1;
        const isQuestion = !isKnown || stored === end;
        const range = isQuestion ? "*" : `${stored}-${end - 1}`;
        const body = isQuestion ? new Uint8Array(0) : bytes.subarray(stored - from);
        isKnown = false;
        const headers = { "content-range": `bytes ${range}/${total}`, ...hash };
        const response = await this.#sendOnce({ method: "PUT", url, headers, body }, signal);
        if (response.status !== resumeStatus) return this.#checked("upload", response, [412]);
        // Without this header the store has nothing yet.
        stored = Number(/-(\d+)$/.exec(response.headers.get("range") ?? "")?.[1] ?? -1) + 1;
        if (stored < from || stored > end) throw new Error(`the store has lost a part of the upload`);
        if (stored === end && !isLast) return null;
        if (stored <= before) throw new TransientError("the store accepts no more of the upload");
        isKnown = true;
      }
    });
  }

  /** Google refuses an object whose checksum is wrong, but a compatible store may not. A damaged object must not pass for a backup later. */
  async #verify(key: string, { response, sizeBytes, crc32c }: Sent, signal: AbortSignal): Promise<void> {
    const stored = membersOf(response.text);
    const storedBytes = headOf(stored, key).sizeBytes;
    if (storedBytes === sizeBytes && (stored.crc32c ?? crc32c) === crc32c) return;
    const url = this.#url("", key, { ifGenerationMatch: String(stored.generation) });
    await this.#send({ method: "DELETE", url, headers: {}, body: null }, signal).catch(() => undefined);
    if (storedBytes !== sizeBytes) throw incompleteUpload(key, sizeBytes, storedBytes);
    throw new Error(`the upload of ${key} was accepted, but its checksum in the store differs from the one sent`);
  }

  get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | null> {
    const open = async (part: ByteRange | null, version: string | null): Promise<Opened | null> => {
      const headers: Query =
        part === null ? {} : { range: `bytes=${part.from}-${part.to === null ? "" : part.to - 1}` };
      const url = this.#url("", key, { alt: "media", ...(version === null ? {} : { generation: version }) });
      const response = await this.#send({ method: "GET", url, headers, body: null, streams: true }, signal, [404]);
      if (response.stream === null) return null;
      return { body: response.stream, version: response.headers.get("x-goog-generation") ?? "" };
    };
    return download(this.#ports, range, signal, open);
  }

  async head(key: string, signal: AbortSignal): Promise<ObjectHead | null> {
    const { status, text } = await this.#get(this.#url("", key, {}), signal, [404]);
    return status === 404 ? null : headOf(membersOf(text), key);
  }

  async *list(prefix: string, after: string | null, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    const query: Query = { delimiter: "/", ...(after === null ? {} : { startOffset: after }) };
    for await (const info of this.#objects(prefix, query, signal)) if (info.key !== after) yield info;
  }

  hasDir(dir: string, signal: AbortSignal, keyForm?: RegExp): Promise<boolean> {
    return hasKey(this.#objects(`${dir}/`, {}, signal), keyForm);
  }

  /** Reads the pages of a listing. Any of them may be empty. */
  async *#objects(prefix: string, query: Query, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    const listed = `${this.#options.bucket}/${prefix}`;
    const continuations = new Continuations(listed);
    for (let place: Query = {}; ;) {
      const { text } = await this.#get(this.#url("", null, { prefix, ...query, ...place }), signal);
      const { kind, items, nextPageToken: token } = membersOf(text);
      const objects = items ?? (kind === "storage#objects" ? [] : null);
      if (!Array.isArray(objects)) throw foreignResponse(`a list of ${listed}`);
      for (const object of objects) {
        const { metadata: _, ...info } = headOf(isJsonObject(object) ? object : {}, `an object in ${listed}`);
        yield info;
      }
      if (typeof token !== "string" || token === "") return;
      continuations.follow(token);
      place = { pageToken: token };
    }
  }

  remove(keys: readonly string[], signal: AbortSignal): Promise<void> {
    return removeEach(keys, async (key) => {
      const call = { method: "DELETE", url: this.#url("", key, {}), headers: {}, body: null };
      await this.#send(call, signal, [404]);
    });
  }

  #get(url: string, signal: AbortSignal, expected: readonly number[] = []): Promise<StoreResponse> {
    return this.#send({ method: "GET", url, headers: {}, body: null }, signal, expected);
  }

  /** Sends a request with retries. Rejects unless the status is below 300 or in `expected`. */
  #send(call: Call, signal: AbortSignal, expected: readonly number[] = []): Promise<StoreResponse> {
    return withRetries(this.#ports, signal, async () =>
      this.#checked(call.method, await this.#sendOnce(call, signal), expected),
    );
  }

  /** If the store rejects the token, retries once with a fresh one. */
  async #sendOnce({ streams = false, headers, ...request }: Call, signal: AbortSignal): Promise<StoreResponse> {
    const { bucket, credentials } = this.#options;
    for (let tokens = 1; ; tokens++) {
      const token = await credentials.current(signal).catch((error: unknown) => {
        throw new Error(`no credentials for ${bucket}: ${messageOf(error)}`, { cause: error });
      });
      const authorized = { ...request, link: this.#link, headers: { ...headers, authorization: `Bearer ${token}` } };
      const response = await exchange(this.#ports, authorized, signal, streams);
      this.clockAheadMs = response.clockAheadMs;
      if (response.status !== 401 || tokens === 2) return response;
      credentials.forget();
    }
  }

  #checked(action: string, response: StoreResponse, expected: readonly number[]): StoreResponse {
    const { status, text } = response;
    if (status < 300 || expected.includes(status)) return response;
    const { error } = membersOf(text);
    const message = error instanceof Object && "message" in error ? String(error.message) : text.slice(0, 200).trim();
    const fault = `${action} ${this.#options.bucket}: ${message} (status ${status})`;
    throw busyError(response, fault) ?? new StoreRefusal(fault, status);
  }

  #url(area: string, key: string | null, query: Query): string {
    const { endpoint, bucket } = this.#options;
    const object = key === null ? "" : `/${encodeText(key)}`;
    const search = queryOf(query);
    return `${endpoint}${area}/storage/v1/b/${encodeText(bucket)}/o${object}${search === "" ? "" : `?${search}`}`;
  }
}

/** Reads an object's description. `subject` names the object in the error for anything else. */
function headOf({ name, size, updated, metadata: given }: JsonObject, subject: string): ObjectHead {
  const sizeBytes = Number(size ?? 0);
  if (typeof name !== "string" || !Number.isInteger(sizeBytes)) throw foreignResponse(`a description of ${subject}`);
  const metadata = new Map(Object.entries(given ?? {}).map(([key, value]) => [key.toLowerCase(), String(value)]));
  return { key: name, sizeBytes, modifiedMs: timeOf(metadata, Date.parse(String(updated)) || 0), metadata };
}

function membersOf(json: string): JsonObject {
  const parsed = parseJson(json);
  return parsed.ok && isJsonObject(parsed.value) ? parsed.value : {};
}
