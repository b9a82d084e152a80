/** A request body that can be retried as long as none of it has been read. */
export class RetryableBody {
  readonly #source: ReadableStream<Uint8Array>;
  #reader: ReadableStreamDefaultReader<Uint8Array> | null = null;

  constructor(source: ReadableStream<Uint8Array>) {
    this.#source = source;
  }

  /** Whether something was read, so that the body cannot be sent again. */
  get isRead(): boolean {
    return this.#reader !== null;
  }

  /** Returns a stream of the body. If that is cancelled before it was read, the body can be sent again. */
  open(): ReadableStream<Uint8Array> {
    return new ReadableStream<Uint8Array>(
      {
        pull: async (controller) => {
          this.#reader ??= this.#source.getReader();
          const { done, value } = await this.#reader.read();
          if (done) controller.close();
          else controller.enqueue(value);
        },
        cancel: (reason) => this.#reader?.cancel(reason),
      },
      { highWaterMark: 0 },
    );
  }

  /** Cancels the body. */
  cancel(): void {
    const ended = this.#reader === null ? this.#source.cancel() : this.#reader.cancel();
    ended.catch(() => undefined);
  }
}
