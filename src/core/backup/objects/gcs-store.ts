import { joinBytes, messageOf, parseJson } from "../../base/mod.ts";
import { LinkHistory } from "../../ports/mod.ts";
import { encodeText, queryOf } from "./aws-signature.ts";
import { download, type Opened } from "./download.ts";
import { busyError, exchange, StoreRefusal, type StoreRequest, type StoreResponse, withRetries } from "./exchange.ts";
import type { GoogleCredentials } from "./google-credentials.ts";
import {
  type ByteRange,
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

interface GcsOptions {
  readonly bucket: string;
  /** URL without a trailing slash. */
  readonly endpoint: string;
  readonly credentials: Pick<GoogleCredentials, "current" | "forget">;
}

type Query = Readonly<Record<string, string>>;

interface Call extends Omit<StoreRequest, "isMetadataService"> {
  readonly streams?: boolean;
}

const separator = "quolite-part-1f0c6e5d7b";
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
    const condition: Query = options.ifAbsent === true ? { ifGenerationMatch: "0" } : {};
    const description = JSON.stringify({ name: key, metadata: metadataOf(options) });
    const parts = new PartReader(body);
    try {
      const first = await parts.next();
      if (!first.isLast) return await this.#putParts(description, condition, parts, first.bytes, signal);
      const head = `--${separator}\r\nContent-Type: application/json\r\n\r\n${description}\r\n--${separator}\r\n\r\n`;
      const { status } = await this.#send(
        {
          method: "POST",
          url: this.#url("/upload", null, { uploadType: "multipart", ...condition }),
          headers: { "content-type": `multipart/related; boundary=${separator}` },
          body: joinBytes([encoder.encode(head), first.bytes, encoder.encode(`\r\n--${separator}--\r\n`)]),
        },
        signal,
        [412],
      );
      return status === 412 ? "exists" : "stored";
    } catch (error) {
      parts.cancel();
      throw error;
    }
  }

  /** Sends a stream as a resumable upload. The store cleans up unfinished uploads itself. */
  async #putParts(
    description: string,
    condition: Query,
    parts: PartReader,
    first: Uint8Array,
    signal: AbortSignal,
  ): Promise<"stored" | "exists"> {
    const begun = await this.#send(
      {
        method: "POST",
        url: this.#url("/upload", null, { uploadType: "resumable", ...condition }),
        headers: { "content-type": "application/json" },
        body: encoder.encode(description),
      },
      signal,
      [412],
    );
    const url = begun.headers.get("location") ?? "";
    let from = 0;
    for (let part = { bytes: first, isLast: false }; begun.status !== 412; part = await parts.next()) {
      const status = await this.#putPart(url, part.bytes, from, part.isLast, signal);
      if (status === 412) break;
      if (part.isLast) return "stored";
      from += part.bytes.length;
    }
    parts.cancel();
    return "exists";
  }

  /** Sends the part that starts at offset `from`, resuming until the store has all of it. Returns the last status. */
  #putPart(url: string, part: Uint8Array, from: number, isLast: boolean, signal: AbortSignal): Promise<number> {
    const end = from + part.length;
    const total = isLast ? String(end) : "*";
    let stored = from;
    let isKnown = true;
    return withRetries(this.#ports, signal, async () => {
      for (;;) {
        const isQuestion = !isKnown || stored === end;
        const range = isQuestion ? "*" : `${stored}-${end - 1}`;
        const body = isQuestion ? new Uint8Array(0) : part.subarray(stored - from);
        isKnown = false;
        const headers = { "content-range": `bytes ${range}/${total}` };
        const response = await this.#sendOnce({ method: "PUT", url, headers, body }, signal);
        if (response.status !== 308) return this.#checked("upload", response, [412]).status;
        // Without this header the store has nothing yet.
        stored = Number(/-(\d+)$/.exec(response.headers.get("range") ?? "")?.[1] ?? -1) + 1;
        if (stored < from || stored > end) throw new Error(`the store has lost a part of the upload`);
        if (stored === end && !isLast) return response.status;
        isKnown = true;
      }
    });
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
    return status === 404 ? null : headOf(membersOf(text));
  }

  async *list(prefix: string, after: string | null, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    const common: Query = { prefix, delimiter: "/", ...(after === null ? {} : { startOffset: after }) };
    let place: Query = {};
    for (;;) {
      const page = membersOf((await this.#get(this.#url("", null, { ...common, ...place }), signal)).text);
      const items: unknown = page.get("items");
      for (const item of Array.isArray(items) ? items : []) {
        const { metadata: _, ...info } = headOf(new Map(Object.entries(item)));
        if (info.key !== after) yield info;
      }
      const token = page.get("nextPageToken");
      if (typeof token !== "string" || token === "") return;
      place = { pageToken: token };
    }
  }

  async hasDir(dir: string, signal: AbortSignal): Promise<boolean> {
    const url = this.#url("", null, { prefix: `${dir}/`, maxResults: "1" });
    return membersOf((await this.#get(url, signal)).text).has("items");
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
        throw new Error(`no credentials for ${bucket}: ${messageOf(error)}`);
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
    const error = membersOf(text).get("error");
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

function headOf(members: ReadonlyMap<string, unknown>): ObjectHead {
  const metadata = new Map(
    Object.entries(members.get("metadata") ?? {}).map(([name, value]) => [name.toLowerCase(), String(value)]),
  );
  return {
    key: String(members.get("name")),
    sizeBytes: Number(members.get("size")),
    modifiedMs: timeOf(metadata, Date.parse(String(members.get("updated"))) || 0),
    metadata,
  };
}

function membersOf(json: string): ReadonlyMap<string, unknown> {
  const parsed = parseJson(json);
  return new Map(parsed.ok && parsed.value instanceof Object ? Object.entries(parsed.value) : []);
}
