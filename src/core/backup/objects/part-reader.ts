import { freeBytes, isBytes } from "../../base/mod.ts";
import type { ObjectBody } from "./object-store.ts";

/** Size of the parts in which streams are uploaded. S3 requires at least 5 MiB. */
export const partBytes = 8 * 1024 * 1024;

/** Returns the size of a stream's next part, after `count` parts. */
type PartSize = (count: number) => number;

export interface Part {
  /** Valid until the next call. */
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly isLast: boolean;
}

/** Splits a stream into parts. A body that is not a stream is a single part, whatever its size. */
export class PartReader {
  readonly #body: ObjectBody;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array> | null;
  readonly #sizeAfter: PartSize;
  #count = 0;
  #partBytes = 0;
  /** One buffer for all parts. */
  #buffer = new Uint8Array(0);
  /** Bytes that did not fit into the last part. */
  #rest: Uint8Array = new Uint8Array(0);

  constructor(body: ObjectBody, sizeAfter: PartSize = () => partBytes) {
    this.#body = body;
    this.#sizeAfter = sizeAfter;
    this.#reader = isBytes(body) ? null : body.getReader();
  }

  async next(): Promise<Part> {
    if (isBytes(this.#body)) return { bytes: this.#body, isLast: true };
    this.#partBytes = this.#sizeAfter(this.#count++);
    let length = this.#take(0, this.#rest);
    // Read past the end of the part, to find out whether another part follows.
    while (this.#rest.length === 0) {
      const { done, value } = (await this.#reader?.read()) ?? { done: true, value: undefined };
      if (done) return { bytes: this.#buffer.subarray(0, length), isLast: true };
      length = this.#take(length, value);
    }
    return { bytes: this.#buffer.subarray(0, length), isLast: false };
  }

  /** Ends the stream because the rest of it is not needed. */
  cancel(): void {
    this.#reader?.cancel().catch(() => undefined);
  }

  /** Appends bytes to the current part, which has `length` bytes so far. Returns its new length. */
  #take(length: number, bytes: Uint8Array): number {
    const fitting = bytes.subarray(0, this.#partBytes - length);
    this.#reserve(length, length + fitting.length);
    this.#buffer.set(fitting, length);
    this.#rest = bytes.subarray(fitting.length);
    return length + fitting.length;
  }

  #reserve(length: number, neededBytes: number): void {
    if (neededBytes <= this.#buffer.length) return;
    const grown = new Uint8Array(Math.min(this.#partBytes, Math.max(64 * 1024, 2 * neededBytes)));
    grown.set(this.#buffer.subarray(0, length));
    freeBytes(this.#buffer);
    this.#buffer = grown;
  }
}
