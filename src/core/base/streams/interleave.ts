/** Merges several streams in order of arrival. Ends when the first one ends, and cancels the others. */
export function interleave<T>(streams: readonly ReadableStream<T>[]): ReadableStream<T> {
  const readers = streams.map((stream) => stream.getReader());
  /** Readers with no read in flight. Each stream is therefore at most one chunk ahead of the client. */
  const idle = new Set(readers);
  let isOver = false;
  const end = async (): Promise<void> => {
    isOver = true;
    await Promise.allSettled(readers.map((reader) => reader.cancel()));
  };
  return new ReadableStream<T>(
    {
      pull(controller) {
        for (const reader of idle) {
          idle.delete(reader);
          reader.read().then(
            (read) => {
              if (isOver) return undefined;
              idle.add(reader);
              if (!read.done) return controller.enqueue(read.value);
              controller.close();
              return end();
            },
            (error) => {
              controller.error(error);
              return end();
            },
          );
        }
      },
      cancel: end,
    },
    { highWaterMark: 0 },
  );
}
