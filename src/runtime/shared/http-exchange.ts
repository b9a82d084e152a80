import type { ClientRequest, IncomingMessage } from "node:http";
import { isBytes, isError, messageOf } from "../../core/base/mod.ts";
import { HttpClientError, type HttpClientRequest, type HttpClientResponse } from "../../core/ports/mod.ts";
import { timers } from "./clock.ts";

/** How long to wait for the reply to `Expect: 100-continue`. */
const continueMsMax = 1_000;
/** A body is written in pieces of this size, so that its progress can be seen. */
const pieceBytes = 256 * 1024;

type BodyReader = Pick<ReadableStreamDefaultReader<Uint8Array>, "read" | "cancel">;

/** One request and its response, over `node:http`. */
export class HttpExchange {
  /** Settles when the response's headers arrive. */
  readonly response: Promise<HttpClientResponse>;
  readonly #outgoing: ClientRequest;
  readonly #explain: (error: unknown) => HttpClientError;
  /** Why this side ended the exchange, which the runtime's own error doesn't tell. */
  #ownError: HttpClientError | null = null;
  #source: BodyReader | null = null;
  #state: "waiting" | "responded" | "closed" = "waiting";
  /** Resumes sending the body. */
  #wake = (): void => undefined;

  /** `explain` converts the errors of `outgoing`. */
  constructor(outgoing: ClientRequest, explain: (error: unknown) => HttpClientError, signal: AbortSignal) {
    this.#outgoing = outgoing;
    this.#explain = explain;
    const abort = (): void => this.#fail(abortError(signal));
    signal.addEventListener("abort", abort);
    outgoing.on("drain", () => this.#wake());
    outgoing.on("continue", () => this.#wake());
    this.response = new Promise((resolve, reject) => {
      outgoing.on("response", (incoming) => {
        this.#state = "responded";
        this.#wake();
        resolve(this.#received(incoming));
      });
      outgoing.on("error", (error) => reject(this.#errorOf(error)));
      outgoing.on("close", () => {
        signal.removeEventListener("abort", abort);
        this.#state = "closed";
        this.#wake();
        this.#source?.cancel().catch(() => undefined);
        reject(this.#errorOf("ECONNRESET"));
      });
    });
  }

  /** Sends the request. A failure rejects `response`, or fails the response's body. */
  async send({ body, headers, sent }: HttpClientRequest): Promise<void> {
    try {
      const source: BodyReader | null = body === null || isBytes(body) ? null : body.stream.getReader();
      this.#source = source;
      const isExpecting = Object.keys(headers).some((name) => name.toLowerCase() === "expect");
      if (isExpecting && body !== null && !(await this.#isWanted())) await source?.cancel();
      else if (body === null) this.#outgoing.end();
      else if (isBytes(body)) await this.#sendBytes(body, sent);
      else if (source !== null) await this.#sendStream(source, body.sizeBytes, sent);
    } catch (error) {
      this.#fail(new HttpClientError("request-body", messageOf(error), { cause: error }));
    }
  }

  /** Waits until the server accepts the body. Returns false if it has already responded, or if the connection has closed. */
  async #isWanted(): Promise<boolean> {
    this.#outgoing.flushHeaders();
    const cancel = timers.after(continueMsMax, () => this.#wake());
    await this.#pause();
    cancel();
    return this.#state === "waiting";
  }

  async #sendBytes(body: Uint8Array, sent: HttpClientRequest["sent"]): Promise<void> {
    let rest = body;
    for (; rest.length > pieceBytes; rest = rest.subarray(pieceBytes)) {
      sent?.(pieceBytes);
      if (!this.#outgoing.write(rest.subarray(0, pieceBytes))) await this.#pause();
      if (this.#state === "closed") return;
    }
    sent?.(rest.length);
    this.#outgoing.end(rest, () => sent?.(0));
  }

  async #sendStream(source: BodyReader, sizeBytes: number, sent: HttpClientRequest["sent"]): Promise<void> {
    let leftBytes = sizeBytes;
    while (leftBytes >= 0) {
      const next = await source.read();
      if (this.#state === "closed") return;
      if (next.done) break;
      leftBytes -= next.value.length;
      sent?.(next.value.length);
      if (leftBytes >= 0 && !this.#outgoing.write(next.value)) await this.#pause();
    }
    if (leftBytes !== 0) throw new Error(`the body doesn't have ${sizeBytes} bytes`);
    this.#outgoing.end(() => sent?.(0));
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #received(incoming: IncomingMessage): HttpClientResponse {
    const headers = new Map<string, string>();
    for (const [name, value] of Object.entries(incoming.headers)) headers.set(name, [value ?? ""].flat().join(", "));
    return {
      status: incoming.statusCode ?? 0,
      statusText: incoming.statusMessage ?? "",
      headers,
      body: this.#bodyOf(incoming),
    };
  }

  #bodyOf(incoming: IncomingMessage): HttpClientResponse["body"] {
    const chunks = incoming[Symbol.asyncIterator]();
    return new ReadableStream(
      {
        pull: async (controller) => {
          const next = await chunks.next().catch((error) => {
            throw this.#errorOf(error);
          });
          if (next.done !== true) {
            const { buffer, byteOffset, length } = next.value;
            controller.enqueue(new Uint8Array(buffer, byteOffset, length));
            return;
          }
          controller.close();
          // The server has responded without the rest of the request's body.
          if (!this.#outgoing.writableFinished) this.#outgoing.destroy();
        },
        cancel: () => void this.#outgoing.destroy(),
      },
      // Reading one chunk ahead finds the end of an empty body, which makes the connection available again.
      { highWaterMark: 1 },
    );
  }

  #fail(error: HttpClientError): void {
    this.#ownError ??= error;
    this.#outgoing.destroy();
  }

  #errorOf(error: unknown): HttpClientError {
    return this.#ownError ?? this.#explain(error);
  }
}

export function abortError({ reason }: AbortSignal): HttpClientError {
  const isTimeout = isError(reason) && reason.name === "TimeoutError";
  return new HttpClientError(isTimeout ? "timeout" : "aborted", isTimeout ? "i/o timeout" : "aborted", {
    cause: reason,
  });
}
