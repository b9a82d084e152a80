import { messageOf } from "../mod.ts";

/**
 * Passes on a stream without its empty chunks. `ended` resolves to `ok` once the last byte has been read. If the source fails or the
 * reader cancels, it resolves to `error`, after a call of `failed`.
 */
export function reported(
  source: ReadableStream<Uint8Array>,
  failed: (reason: string) => void,
): { readonly body: ReadableStream<Uint8Array>; readonly ended: Promise<"ok" | "error"> } {
  const reader = source.getReader();
  const end = Promise.withResolvers<"ok">();
  // A client that isn't reading must be disconnected too.
  const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    reader.closed.catch(end.reject);
    end.promise.catch((error: unknown) => {
      failed(messageOf(error));
      controller.error(error);
    });
  };
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    for (let next = await reader.read(); !next.done; next = await reader.read())
      if (next.value.length > 0) return controller.enqueue(next.value);
    controller.close();
    end.resolve("ok");
  };
  const cancel = (reason: unknown): Promise<void> => {
    end.reject(new Error("the download was cancelled"));
    return reader.cancel(reason);
  };
  const body = new ReadableStream({ start, pull, cancel }, { highWaterMark: 0 });
  return { body, ended: end.promise.catch(() => "error") };
}
