import { joinBytes } from "../../base/mod.ts";
import { beginsAsGzip, gunzip } from "../../base/streams/mod.ts";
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
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        try {
          signal.throwIfAborted();
          const { done, value } = await unlessAborted(signal, reader.read());
          if (done) return controller.close();
          events.passed(value.length);
          controller.enqueue(value);
        } catch (error) {
          events.broken?.(error);
          reader.cancel(error).catch(() => undefined);
          throw error;
        }
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}

/** Decompresses a stream if it is gzipped. Calls `damaged` before the result errors because of corrupt data. */
export function unpacked(body: Body, damaged: () => void): Body {
  const reader = body.getReader();
  let rest: ReadableStreamDefaultReader<Uint8Array> | null = null;
  const begin = async (): Promise<ReadableStreamDefaultReader<Uint8Array>> => {
    let head: Uint8Array = new Uint8Array(0);
    while (head.length < 2) {
      const { done, value } = await reader.read();
      if (done) break;
      head = joinBytes([head, value]);
    }
    const whole = beginningWith(head, reader);
    return (beginsAsGzip(head) ? gunzip(whole, damaged) : whole).getReader();
  };
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        rest ??= await begin();
        const { done, value } = await rest.read();
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: (reason) => (rest ?? reader).cancel(reason),
    },
    { highWaterMark: 0 },
  );
}

/** Returns a stream of `head`, which was already read, followed by the rest of `reader`. */
function beginningWith(head: Uint8Array, reader: ReadableStreamDefaultReader<Uint8Array>): Body {
  let isBegun = false;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { done, value } = isBegun || head.length === 0 ? await reader.read() : { done: false, value: head };
        isBegun = true;
        if (done || value === undefined) controller.close();
        else controller.enqueue(value);
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}
