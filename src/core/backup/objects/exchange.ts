import { isError } from "../../base/mod.ts";
import {
  delay,
  FileError,
  HttpClientError,
  type HttpClientRequest,
  type LinkHistory,
  randomInteger,
  readResponse,
  SftpError,
  type TransferTimeout,
  type TransferWatch,
  withTransferTimeout,
} from "../../ports/mod.ts";
import type { StorePorts } from "./object-store.ts";

/** The attempts for one request, and the bounds of the exponential backoff between them. */
const attemptsMax = 8;
const pauseMsMin = 200;
const pauseMsMax = 10_000;
/** The longest `Retry-After` that is honoured. */
const retryAfterMsMax = 30_000;
const storeTimeout: TransferTimeout = { of: "silence", limitMs: 120_000 };
/** After `afterMs` without a response to an upload of `bytesMin`, a round trip that takes `slowMs` shows a congested link. */
const linkCheck = { afterMs: 60_000, bytesMin: 1024 * 1024, slowMs: 2_000 };
/** Timeout for the machine's metadata service. It is short because there is no response at all if none exists. */
const metadataTimeout: TransferTimeout = { of: "duration", limitMs: 3_000 };
const metadataAttemptsMax = 3;
/** The largest response that is buffered in memory, which must fit a page of a listing. */
const textBytesMax = 16 * 1024 * 1024;

/** A request whose body can be sent again. */
export type StoreRequest = Pick<HttpClientRequest, "method" | "url" | "headers"> & {
  readonly body: Uint8Array | null;
  readonly tls?: HttpClientRequest["tls"] | undefined;
  readonly link?: LinkHistory;
  /** True for the machine's metadata service, which is called without a proxy, with a shorter timeout and fewer attempts. */
  readonly isMetadataService?: boolean;
};

export interface StoreResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  /** Empty if there is a stream. */
  readonly text: string;
  /** Null if the response was read as text. */
  readonly stream: ReadableStream<Uint8Array> | null;
  /** The delay that the server asks for, or null. */
  readonly retryAfterMs: number | null;
  /** How far the `Date` header is ahead of this machine's clock, or NaN if there is none. */
  readonly clockAheadMs: number;
}

/** A permanent error returned by a store. */
export class StoreRefusal extends Error {
  override readonly name = "StoreRefusal";
  readonly status: number;
  constructor(message: string, status: number) {
    super(message);
    this.status = status;
  }
}

/** A failure that is worth retrying. */
export class TransientError extends Error {
  override readonly name = "TransientError";
  /** The delay that the server asks for, or null. */
  readonly pauseMs: number | null;
  constructor(message: string, pauseMs: number | null = null) {
    super(message);
    this.pauseMs = pauseMs;
  }
}

/** Sends a request without retries. With `streams`, a successful response is not buffered. Rejects with `HttpClientError`. */
export function exchange(
  ports: StorePorts,
  { isMetadataService = false, tls = null, link, ...request }: StoreRequest,
  signal: AbortSignal,
  streams = false,
): Promise<StoreResponse> {
  const { httpClient, clock } = ports;
  const timeout = isMetadataService ? metadataTimeout : storeTimeout;
  const send = async ({ signal: limit, sent, received, congested }: TransferWatch): Promise<StoreResponse> => {
    const whole = { ...request, tls, usesProxy: !isMetadataService, sent };
    const cancelCheck =
      (request.body?.length ?? 0) >= linkCheck.bytesMin ? checkLink(ports, whole, congested) : undefined;
    const response = await httpClient.request(whole, AbortSignal.any([signal, limit])).finally(cancelCheck);
    const { status, headers } = response;
    const clockAheadMs = Date.parse(headers.get("date") ?? "") - clock.nowMs();
    const head = { status, headers, clockAheadMs, retryAfterMs: retryAfterOf(headers, clock.nowMs()) };
    if (streams && status >= 200 && status < 300) return { ...head, text: "", stream: response.body };
    const text = new TextDecoder().decode(await readResponse(response, textBytesMax, received));
    return { ...head, text, stream: null };
  };
  return withTransferTimeout(ports, timeout, send, link);
}

/**
 * Calls `congested` if a small request has to wait behind `upload`, which is then still moving. The system's buffers can hide megabytes, and
 * sending those twice would cost minutes. Any response will do, so the request needs no credentials. Returns a function that ends the check.
 */
function checkLink(
  { httpClient, timers, clock }: StorePorts,
  upload: HttpClientRequest,
  congested: () => void,
): () => void {
  const ended = new AbortController();
  const ask = async (): Promise<void> => {
    const { url, tls, usesProxy } = upload;
    const request = { method: "HEAD", url: `${new URL(url).origin}/`, headers: {}, body: null, tls, usesProxy };
    const askedMs = clock.monotonicMs();
    const { body } = await httpClient.request(request, ended.signal);
    if (clock.monotonicMs() - askedMs >= linkCheck.slowMs) congested();
    await body.cancel();
  };
  const cancel = timers.after(linkCheck.afterMs, () => void ask().catch(() => undefined));
  return () => {
    cancel();
    ended.abort();
  };
}

/** Reads `Retry-After`: seconds, or a date by the server's clock. */
function retryAfterOf(headers: StoreResponse["headers"], nowMs: number): number | null {
  const text = headers.get("retry-after") ?? "";
  const pauseMs = Number(text) * 1000 || Date.parse(text) - (Date.parse(headers.get("date") ?? "") || nowMs);
  return pauseMs > 0 ? Math.min(pauseMs, retryAfterMsMax) : null;
}

/** Retries an attempt after a `TransientError` or a network error. For `isMetadataService`, see `StoreRequest`. */
export async function withRetries<T>(
  ports: StorePorts,
  signal: AbortSignal,
  attempt: () => Promise<T>,
  isMetadataService = false,
): Promise<T> {
  const limit = isMetadataService ? metadataAttemptsMax : attemptsMax;
  for (let pauseMs = pauseMsMin, attempts = 1; ; attempts++) {
    try {
      return await attempt();
    } catch (error) {
      if (signal.aborted || attempts === limit || !isTransient(error)) throw error;
      const askedMs = error instanceof TransientError ? (error.pauseMs ?? 0) : 0;
      await delay(ports.timers, Math.max(askedMs, jittered(ports, pauseMs)), signal);
      pauseMs = Math.min(2 * pauseMs, pauseMsMax);
    }
  }
}

/** Returns the error for a response whose status calls for a retry, or null. 501 is permanent. */
export function busyError({ status, retryAfterMs }: StoreResponse, message: string): TransientError | null {
  const isBusy = status === 408 || status === 429 || (status >= 500 && status !== 501);
  return isBusy ? new TransientError(message, retryAfterMs) : null;
}

const passing: readonly string[] = ["unknown-host", "connect-refused", "unreachable", "timeout", "reset", "protocol"];

export const isTransient = (error: unknown): boolean =>
  error instanceof TransientError ||
  (error instanceof HttpClientError && passing.includes(error.code)) ||
  (error instanceof SftpError && error.code === "disconnected");

/** The statuses by which a store, or a gateway in front of it, says that it will never serve this kind of request to this client. */
const denials: readonly number[] = [401, 403, 404, 405, 501];
/** The statuses for a wrong endpoint, and for a wrong setting such as a key for encryption that doesn't exist. */
const misconfigurations: readonly number[] = [301, 400];
const unusablePaths: readonly string[] = [
  "EACCES",
  "EPERM",
  "EROFS",
  "ENOTDIR",
  "ENOENT",
  "EEXIST",
  "ELOOP",
  "ENAMETOOLONG",
];

export const isDenial = (error: unknown): boolean => error instanceof StoreRefusal && denials.includes(error.status);

/** Returns whether a store has answered that this configuration can't work. A store that is unreachable, busy or full may still recover. */
export function isPermanent(error: unknown): boolean {
  if (error instanceof StoreRefusal) return isDenial(error) || misconfigurations.includes(error.status);
  if (error instanceof FileError) return unusablePaths.includes(error.code);
  if (error instanceof SftpError) return error.code === "untrusted" || /permission denied/i.test(error.message);
  return isError(error) && isPermanent(error.cause);
}

/** Returns a random time between half of `timeMs` and all of it. */
function jittered({ entropy }: StorePorts, timeMs: number): number {
  return (timeMs * (256 + randomInteger(entropy, 1))) / 512;
}
