import { hasOpenTransaction, outlineOf } from "../../sql/request/mod.ts";
import type { HranaError } from "../../sql/results/mod.ts";
import type { Answer, BodyShare, Bytes } from "../http/mod.ts";

/** Beginning of a cursor's last line if all went well. */
export const cursorEnd = '{"type":"replication_index"';

/** Returns the error for a pipeline whose response `whole` could not return. Its writes have happened all the same. */
export function responseTooLarge(pipeline: Bytes): HranaError {
  const { baton, commits, isPartial } = outlineOf("pipeline", pipeline);
  // Other writes are lost with their open transaction.
  const mayHaveCommitted = hasOpenTransaction(baton ?? "") ? commits === "explicitly" : commits !== "never";
  // The engine thread takes the body of a long write.
  return mayHaveCommitted || isPartial || pipeline.buffer.detached
    ? { code: "ANSWER_TOO_LONG", message: "the request was carried out, but there is no memory for its whole response" }
    : { code: "RESPONSE_TOO_LARGE", message: "there is no memory for the whole response: read it through a cursor" };
}

/** The body of an answer as text, read line by line or as a whole. */
export class AnswerText {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array> | null = null;
  readonly #decoder = new TextDecoder();
  #text = "";
  /** Length of the text that is known to have no line feed. */
  #searched = 0;

  constructor(body: Answer["body"]) {
    if (body instanceof ReadableStream) this.#reader = body.getReader();
    else if (body instanceof Uint8Array) this.#text = this.#decoder.decode(body);
    else this.#text = body ?? "";
  }

  /** Returns the next line without its end. Null: there is none. */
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
      if ((await this.#more()) === null) return null;
    }
  }

  /** Returns the whole text. Null: the body is a stream of more than `bytesMax`, or `memory` has no room for it. */
  async whole(memory: BodyShare | null = null, bytesMax = Number.POSITIVE_INFINITY): Promise<string | null> {
    for (let leftBytes = bytesMax; ; ) {
      const bytes = await this.#more();
      if (bytes === null) return this.#text;
      leftBytes -= bytes;
      if (leftBytes < 0 || memory?.add(bytes) === false) break;
    }
    await this.cancel();
    return null;
  }

  async cancel(): Promise<void> {
    await this.#reader?.cancel().catch(() => undefined);
  }

  /** Returns the number of bytes that were read. Null: the body has ended. */
  async #more(): Promise<number | null> {
    const next = await this.#reader?.read();
    if (next === undefined || next.done) return null;
    this.#text += this.#decoder.decode(next.value, { stream: true });
    return next.value.length;
  }
}
