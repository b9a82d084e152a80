import { garbage, hugeBodyBytes } from "../mod.ts";

/** Returns whether the bytes start with gzip's magic number. */
export const beginsAsGzip = (bytes: Uint8Array): boolean => bytes[0] === 0x1f && bytes[1] === 0x8b;

/**
 * Compresses a stream with backpressure. Cancelling the result cancels the source, and an error in the source reaches the reader.
 * We can't use `pipeThrough`, because on Node it keeps reading the source after the result is cancelled.
 */
export function gzip(body: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
  const transformer = new CompressionStream("gzip");
  const source = body.getReader();
  // The type declarations accept any buffer here.
  const input = (transformer.writable as WritableStream<Uint8Array>).getWriter();
  const output = transformer.readable.getReader();
  let failure: { readonly error: unknown } | null = null;

  /** Writes the source to the transformer. All failures reach the reader, the transformer's own through its output. */
  async function feed(): Promise<void> {
    let uncollectedBytes = 0;
    try {
      for (;;) {
        await input.ready;
        const { done, value } = await source.read();
        if (done) break;
        // We can't free a chunk that the transformer may still be reading, so we collect garbage, which saves 150 MB in a backup.
        uncollectedBytes += value.length;
        if (uncollectedBytes >= hugeBodyBytes) garbage.collect("all");
        uncollectedBytes %= hugeBodyBytes;
        if (value.length > 0) await input.write(value);
      }
      await input.close();
    } catch (error) {
      failure ??= { error };
      ignoreFailure(input.abort(error));
      ignoreFailure(source.cancel(error));
    }
  }

  return new ReadableStream<Uint8Array>(
    {
      start() {
        ignoreFailure(feed());
      },
      async pull(controller) {
        const { done, value } = await output.read().catch((error: unknown) => {
          throw failure === null ? error : failure.error;
        });
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel(reason) {
        ignoreFailure(output.cancel(reason));
        return source.cancel(reason);
      },
    },
    { highWaterMark: 0 },
  );
}

/** Ignores a rejection that the reader learns of by other means. */
function ignoreFailure(promise: Promise<unknown>): void {
  promise.catch(() => undefined);
}
