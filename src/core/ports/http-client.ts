import { joinBytes } from "../base/mod.ts";
import type { ClientTls } from "./peers.ts";

/**
 * A client for other services, over HTTP/1.1. Sends requests as given, follows no redirects and decompresses nothing.
 * Idle connections are kept for later requests, but do not keep the process running.
 */
export interface HttpClient {
  /**
   * Resolves once the response headers have arrived. Rejects with `HttpClientError`. `signal` aborts the request and the response body, and
   * closes their connection.
   */
  request(request: HttpClientRequest, signal: AbortSignal): Promise<HttpClientResponse>;
}

export interface HttpClientRequest {
  readonly method: string;
  /** `http:` or `https:`, without user, password or fragment. Path and query are sent verbatim, so they must be percent-encoded. */
  readonly url: string;
  /**
   * Sent as given. `Connection` is added, and `Host` and `Content-Length` if they are missing. With `Expect:
   * 100-continue` the body is sent once the server accepts it, or after a second.
   */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | StreamedBody | null;
  /**
   * Null: the system's authorities and no client certificate. Only requests with the same object share connections. To
   * use renewed certificates, pass a new object.
   */
  readonly tls: ClientTls | null;
  /** Whether to obey `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY` of the environment. Loopback is always reached directly. */
  readonly usesProxy: boolean;
  /** Called with the size of each piece of the body as it is handed to the system, and with 0 once the system has accepted the last. */
  readonly sent?: (bytes: number) => void;
}

/** A body that is read only as fast as the server accepts it. It is cancelled if the request ends first. */
export interface StreamedBody {
  readonly stream: ReadableStream<Uint8Array>;
  /** The exact size. Another size fails the request. */
  readonly sizeBytes: number;
}

export interface HttpClientResponse {
  readonly status: number;
  /** The reason phrase, such as `Not Found`; may be empty. */
  readonly statusText: string;
  /** By names in lower case. Values of a repeated header are joined by `, `. */
  readonly headers: ReadonlyMap<string, string>;
  /**
   * Received only as fast as it is read. Fails with `HttpClientError`. The connection stays in use until the body is
   * read to its end or cancelled.
   */
  readonly body: ReadableStream<Uint8Array>;
}

/**
 * Reasons for a failure. After one of the first five, the server has not handled the request. After the others it may
 * have.
 */
export type HttpClientFault =
  /** The URL, a header or the method can't be sent. */
  | "invalid-request"
  | "unknown-host"
  | "connect-refused"
  /** The network or this machine gives no connection. */
  | "unreachable"
  /** The connection could not be secured, or one side doesn't trust the other's certificate. */
  | "tls"
  /** The signal's time is over, or the system's for a connection. */
  | "timeout"
  /** The signal was aborted for another reason. */
  | "aborted"
  /** The connection ended before the response did. */
  | "reset"
  /** The response is not HTTP/1.1, or its headers exceed 16 KiB. */
  | "protocol"
  /** The request's own body broke off, or doesn't have `sizeBytes`. */
  | "request-body"
  /** The response's body is over the limit of `readResponse`. */
  | "too-large";

/** A failed request. The message is the system's or the TLS library's, in Go's words if Go has any. */
export class HttpClientError extends Error {
  override readonly name = "HttpClientError";
  readonly code: HttpClientFault;
  constructor(code: HttpClientFault, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/**
 * Reads a response's body to its end. Rejects with the code `too-large`, and cancels the rest, if it is over
 * `bytesMax`. Calls `received` for each chunk.
 */
export async function readResponse(
  { body }: Pick<HttpClientResponse, "body">,
  bytesMax: number,
  received?: () => void,
): Promise<Uint8Array<ArrayBuffer>> {
  const reader = body.getReader();
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return joinBytes(chunks);
    received?.();
    chunks.push(value);
    sizeBytes += value.length;
    if (sizeBytes <= bytesMax) continue;
    await reader.cancel();
    throw new HttpClientError("too-large", `the response's body has over ${bytesMax} bytes`);
  }
}
