import {
  delay,
  HttpClientError,
  type HttpClientRequest,
  randomInteger,
  readResponse,
  SftpError,
  withTimeLimit,
} from "../../ports/mod.ts";
import type { StorePorts } from "./object-store.ts";

/** Number of attempts for one request, and the limits of the pause between them. It doubles each time. */
const attemptsMax = 8;
const pauseMsMin = 200;
const pauseMsMax = 10_000;
/** Longest pause that a server may ask for. */
const retryAfterMsMax = 30_000;
/** Limit for one request: a part of 8 MiB on a slow line. */
const exchangeMsMax = 120_000;
/** The same for credential services of this machine. Without one, nothing answers. */
const metadataMsMax = 3_000;
const metadataAttemptsMax = 3;
/** Largest response in memory: a page of a listing. */
const textBytesMax = 16 * 1024 * 1024;

/** A request of which the body can be sent again. */
export type StoreRequest = Pick<HttpClientRequest, "method" | "url" | "headers"> & {
  readonly body: Uint8Array | null;
  /** True for a credential service of this machine. It is asked without a proxy, with less time and fewer attempts. */
  readonly isMetadataService?: boolean;
};

export interface StoreResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  /** Empty if there is a stream. */
  readonly text: string;
  /** Null if the response was read as text. */
  readonly stream: ReadableStream<Uint8Array> | null;
  /** Pause that the server asks for; null: none. */
  readonly retryAfterMs: number | null;
}

/** A failure that may pass. */
export class TransientError extends Error {
  override readonly name = "TransientError";
  /** Pause that the server asks for; null: none. */
  readonly pauseMs: number | null;
  constructor(message: string, pauseMs: number | null = null) {
    super(message);
    this.pauseMs = pauseMs;
  }
}

/** Sends one request once. `streams`: a successful response is not read as text. Rejects with `HttpClientError`. */
export function exchange(
  { httpClient, timers, clock }: StorePorts,
  { isMetadataService = false, ...request }: StoreRequest,
  signal: AbortSignal,
  streams = false,
): Promise<StoreResponse> {
  return withTimeLimit(timers, isMetadataService ? metadataMsMax : exchangeMsMax, async (limit) => {
    const whole = { ...request, tls: null, usesProxy: !isMetadataService };
    const response = await httpClient.request(whole, AbortSignal.any([signal, limit]));
    const { status, headers } = response;
    const head = { status, headers, retryAfterMs: retryAfterOf(headers, clock.nowMs()) };
    if (streams && status >= 200 && status < 300) return { ...head, text: "", stream: response.body };
    const text = new TextDecoder().decode(await readResponse(response, textBytesMax));
    return { ...head, text, stream: null };
  });
}

/** Reads `Retry-After`: seconds, or a date by the server's clock. */
function retryAfterOf(headers: StoreResponse["headers"], nowMs: number): number | null {
  const text = headers.get("retry-after") ?? "";
  const pauseMs = Number(text) * 1000 || Date.parse(text) - (Date.parse(headers.get("date") ?? "") || nowMs);
  return pauseMs > 0 ? Math.min(pauseMs, retryAfterMsMax) : null;
}

/** Repeats an attempt while it fails with `TransientError` or for a reason of the network. `isMetadataService`: see `StoreRequest`. */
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

/** Returns the error of a response that says "later" by its status, or null. 501 says "never". */
export function busyError({ status, retryAfterMs }: StoreResponse, message: string): TransientError | null {
  const isBusy = status === 408 || status === 429 || (status >= 500 && status !== 501);
  return isBusy ? new TransientError(message, retryAfterMs) : null;
}

const passing: readonly string[] = ["unknown-host", "connect-refused", "unreachable", "timeout", "reset", "protocol"];

export const isTransient = (error: unknown): boolean =>
  error instanceof TransientError ||
  (error instanceof HttpClientError && passing.includes(error.code)) ||
  (error instanceof SftpError && error.code === "disconnected");

/** Returns half of a time up to all of it, at random. */
function jittered({ entropy }: StorePorts, timeMs: number): number {
  return (timeMs * (256 + randomInteger(entropy, 1))) / 512;
}
