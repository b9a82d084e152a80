import { freeBytes, isBytes, joinBytes, type Reservation } from "../../base/mod.ts";
import { hasOpenTransaction, summaryOf } from "../../sql/request/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";
import type { ApiResponse, Bytes } from "../http/mod.ts";

/** The start of a cursor's last line after a successful run. */
export const cursorEnd = '{"type":"replication_index"';

/** Returns the error for a pipeline whose response could not be buffered. Its writes have still been applied. */
export function responseTooLarge(pipeline: Bytes): Failure {
  const { baton, commits, isPartial } = summaryOf("pipeline", pipeline);
  // Other writes are lost with their open transaction.
  const mayHaveCommitted = hasOpenTransaction(baton ?? "") ? commits === "explicitly" : commits !== "never";
  // The engine thread takes the body of a long write.
  return mayHaveCommitted || isPartial || pipeline.buffer.detached
    ? { code: "ANSWER_TOO_LONG", message: "the request was carried out, but there is no memory for its whole response" }
    : { code: "RESPONSE_TOO_LARGE", message: "there is no memory for the whole response: read it through a cursor" };
}

/** Buffers a response's body. Returns null if it is a stream that exceeds `bytesMax` or the memory budget. */
export async function bufferResponse(
  body: ApiResponse["body"],
  memory: Reservation,
  bytesMax: number,
): Promise<Uint8Array | null> {
  if (isBytes(body)) return body;
  if (!(body instanceof ReadableStream)) return new TextEncoder().encode(body ?? "");
  const reader = body.getReader();
  const chunks: Uint8Array[] = [];
  try {
    for (let leftBytes = bytesMax; ;) {
      const { done, value } = await reader.read();
      if (done) return joinBytes(chunks);
      chunks.push(value);
      leftBytes -= value.length;
      if (leftBytes < 0 || !memory.add(value.length)) break;
    }
    await reader.cancel().catch(() => undefined);
    return null;
  } finally {
    if (chunks.length > 1) chunks.forEach(freeBytes);
  }
}

/** Reads a response's body as text, line by line or all at once. */
export class ResponseText {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array> | null = null;
  readonly #decoder = new TextDecoder();
  #text = "";
  /** Length of the text that is known to have no line feed. */
  #searched = 0;

  constructor(body: ApiResponse["body"]) {
    if (body instanceof ReadableStream) this.#reader = body.getReader();
    else if (isBytes(body)) this.#text = this.#decoder.decode(body);
    else this.#text = body ?? "";
  }

  /** Number of characters that were received and not yet read. */
  get bufferedLength(): number {
    return this.#text.length;
  }

  /** Returns the next line without its line feed, or null at the end. */
  async line(): Promise<string | null> {
    for (;;) {
      const end = this.#text.indexOf("\n", this.#searched);
      if (end >= 0) {
        const line = this.#text.slice(0, end);
        this.#text = this.#text.slice(end + 1);
        this.#searched = 0;
        return line;
      }
      this.#searched = this.#text.length;
      if (!(await this.#more())) return null;
    }
  }

  /** Returns the rest of the body. */
  async whole(): Promise<string> {
    while (await this.#more());
    return this.#text;
  }

  async cancel(): Promise<void> {
    await this.#reader?.cancel().catch(() => undefined);
  }

  /** Returns false if the body has ended. */
  async #more(): Promise<boolean> {
    const next = await this.#reader?.read();
    if (next === undefined || next.done) return false;
    this.#text += this.#decoder.decode(next.value, { stream: true });
    return true;
  }
}
