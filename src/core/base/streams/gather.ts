import { joinBytes } from "../mod.ts";

const wholeBytesMax = 1024 * 1024;

/** Buffers a short stream that ends in this event loop iteration, so that its length is known. Otherwise returns a stream. */
export async function gather(
  stream: ReadableStream<Uint8Array>,
  timers: { soon(call: () => void): void },
): Promise<Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>> {
  const reader = stream.getReader();
  const turnEnd = new Promise<null>((resolve) => timers.soon(() => resolve(null)));
  const chunks: Uint8Array[] = [];
  let next = reader.read();
  for (let bytes = 0; bytes <= wholeBytesMax; next = reader.read()) {
    const read = await Promise.race([next.catch(() => null), turnEnd]);
    if (read === null) break;
    if (read.done) return joinBytes(chunks);
    chunks.push(read.value);
    bytes += read.value.length;
  }
  // The error surfaces when the rest of the stream is read.
  next.catch(() => undefined);
  let pending: typeof next | null = next;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        if (chunks.length > 0) return controller.enqueue(joinBytes(chunks.splice(0)));
        const read = await (pending ?? reader.read());
        pending = null;
        return read.done ? controller.close() : controller.enqueue(read.value);
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}
