/**
 * Keeps a streamed reply's source from timing out while the reply crosses a thin link.
 *
 * A read is cancelled when nothing has been taken from it for a minute, but credit returns in steps that can take a guest much longer. So
 * the hub goes on reading slowly, and keeps what it has read. The caller must count that memory.
 */
export class ReadAhead {
  readonly stream: ReadableStream<Uint8Array>;
  readonly #source: ReadableStreamDefaultReader<Uint8Array>;
  /** In the order of the stream. An error stays in its promise until its turn comes. */
  readonly #reads: ReturnType<ReadableStreamDefaultReader<Uint8Array>["read"]>[] = [];
  #heldBytes = 0;
  /** Negative after a chunk that was larger than the allowance. */
  #allowedBytes = 0;
  #isReading = false;

  /** `over` is called when the stream has ended, has failed or was cancelled. */
  constructor(source: ReadableStream<Uint8Array>, over: () => void) {
    this.#source = source.getReader();
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      const chunk = await this.#next().catch((error: unknown) => {
        over();
        throw error;
      });
      if (chunk !== undefined) return controller.enqueue(chunk);
      over();
      controller.close();
    };
    const cancel = (reason: unknown): Promise<void> => {
      over();
      return this.#source.cancel(reason);
    };
    this.stream = new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Reads about this much, whether or not anybody is waiting for it. */
  advance(bytes: number): void {
    if (this.#isReading) return;
    this.#allowedBytes += bytes;
    if (this.#allowedBytes <= 0) return;
    this.#isReading = true;
    const read = this.#source.read();
    this.#reads.push(read);
    read.then(
      ({ value }) => {
        if (value === undefined) return;
        this.#heldBytes += value.length;
        this.#allowedBytes -= value.length;
        this.#isReading = false;
        this.advance(0);
      },
      () => {},
    );
  }

  async #next(): Promise<Uint8Array | undefined> {
    const early = this.#reads.shift();
    const { value } = await (early ?? this.#source.read());
    if (early !== undefined) this.#heldBytes -= value?.length ?? 0;
    return value;
  }
}
