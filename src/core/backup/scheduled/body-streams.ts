import { beginsAsGzip, peek, pulled } from "../../base/streams/mod.ts";
import type { Gunzip } from "../../ports/mod.ts";
import { unlessAborted } from "../../ports/mod.ts";

type Body = ReadableStream<Uint8Array>;

interface BodyEvents {
  /** Called with the size of each chunk. */
  passed(sizeBytes: number): void;
  /** Called before the stream errors. */
  broken?(error: unknown): void;
}

/** Returns a stream with the same chunks, which errors when the signal aborts. */
export function observed(body: Body, signal: AbortSignal, events: BodyEvents): Body {
  const reader = body.getReader();
  const read: Parameters<typeof pulled>[0] = async () => {
    try {
      signal.throwIfAborted();
      const chunk = await unlessAborted(signal, reader.read());
      if (!chunk.done) events.passed(chunk.value.length);
      return chunk;
    } catch (error) {
      events.broken?.(error);
      reader.cancel(error).catch(() => undefined);
      throw error;
    }
  };
  return pulled(read, (reason) => reader.cancel(reason));
}

/** Decompresses a stream if it is gzipped. Calls `damaged` before the result errors because of corrupt data. */
export function unpacked(body: Body, gunzip: Gunzip, damaged: () => void): Body {
  const reader = body.getReader();
  let rest: ReadableStreamDefaultReader<Uint8Array> | null = null;
  const begin = async (): Promise<ReadableStreamDefaultReader<Uint8Array>> => {
    const { head, whole } = await peek(reader, 2);
    return (beginsAsGzip(head) ? gunzip(whole, damaged) : whole).getReader();
  };
  return pulled(
    async () => {
      rest ??= await begin();
      return rest.read();
    },
    (reason) => (rest ?? reader).cancel(reason),
  );
}
