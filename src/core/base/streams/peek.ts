import { joinBytes } from "../mod.ts";

type Body = ReadableStream<Uint8Array>;

/** Returns a stream that calls `read` on demand, and ends when that returns no value. */
export const pulled = (
  read: () => Promise<{ readonly value?: Uint8Array | undefined }>,
  cancel: (reason: unknown) => Promise<void>,
): Body =>
  new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { value } = await read();
        if (value === undefined) controller.close();
        else controller.enqueue(value);
      },
      cancel,
    },
    { highWaterMark: 0 },
  );

/** Reads at least the first `bytesMin` of a stream, unless it is shorter. `whole` still has all of its bytes. */
export async function peek(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  bytesMin: number,
): Promise<{ readonly head: Uint8Array; readonly whole: Body }> {
  let head: Uint8Array = new Uint8Array(0);
  while (head.length < bytesMin) {
    const { done, value } = await reader.read();
    if (done) break;
    head = joinBytes([head, value]);
  }
  const unread = head.length === 0 ? [] : [{ value: head }];
  const whole = pulled(
    async () => unread.pop() ?? reader.read(),
    (reason) => reader.cancel(reason),
  );
  return { head, whole };
}
