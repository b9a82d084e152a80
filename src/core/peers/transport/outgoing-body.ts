import { freeBytes, isBytes, messageOf } from "../../base/mod.ts";
import { bodyWindowBytes, chunkBytesMax, chunkCost } from "../wire/mod.ts";
import type { CallBody } from "./call-types.ts";

export interface BodySink {
  /** True under backpressure. Call `pump` again once the connection has drained. */
  readonly isFull: boolean;
  chunk(bytes: Uint8Array): void;
  end(): void;
  broken(reason: string): void;
}

/** Sends a body to another node in chunks, as far as the receiver has given credit. */
export class OutgoingBody {
  readonly #sink: BodySink;
  #reader: ReadableStreamDefaultReader<Uint8Array> | null = null;
  /** The stream's latest chunk. */
  #chunk: Uint8Array = new Uint8Array(0);
  /** Bytes that were read and not sent. */
  #rest: Uint8Array = new Uint8Array(0);
  #credit = bodyWindowBytes;
  #reading = false;
  /** The source has ended. */
  #exhausted = false;
  #over = false;
  readonly #isOwned: boolean;

  /** If `isOwned`, each chunk of a stream is freed once it is sent, which saves 100 MB of garbage during a backup. */
  constructor(body: CallBody, sink: BodySink, isOwned = false) {
    this.#sink = sink;
    this.#isOwned = isOwned;
    if (isBytes(body)) {
      this.#rest = body;
      this.#exhausted = true;
    } else this.#reader = body.getReader();
  }

  credit(bytes: number): void {
    this.#credit += bytes;
    this.pump();
  }

  /** Sends as much as credit and connection allow. */
  pump(): void {
    while (!this.#over && this.#rest.length > 0 && this.#credit > 0 && !this.#sink.isFull) {
      const bytes = Math.min(this.#rest.length, this.#credit, chunkBytesMax);
      this.#sink.chunk(this.#rest.subarray(0, bytes));
      this.#credit -= chunkCost(bytes);
      this.#rest = this.#rest.subarray(bytes);
    }
    if (this.#over || this.#rest.length > 0) return;
    if (this.#isOwned) freeBytes(this.#chunk);
    if (!this.#exhausted) this.#read();
    else {
      this.#over = true;
      this.#sink.end();
    }
  }

  /** Discards the rest. */
  stop(reason: string): void {
    if (this.#over) return;
    this.#over = true;
    this.#rest = new Uint8Array(0);
    // A failure to cancel the source makes no difference here.
    this.#reader?.cancel(new Error(reason)).catch(() => {});
  }

  #read(): void {
    if (this.#reading || this.#reader === null) return;
    this.#reading = true;
    this.#reader.read().then(
      ({ done, value }) => {
        this.#reading = false;
        if (this.#over) return;
        if (done) this.#exhausted = true;
        else this.#rest = this.#chunk = value;
        this.pump();
      },
      (error: unknown) => {
        if (this.#over) return;
        this.#over = true;
        this.#sink.broken(messageOf(error));
      },
    );
  }
}
