/** Returns a body as a stream, and copies a `Uint8Array`. It avoids `Blob.stream`, which jsdom's `Blob` lacks. */
export function streamOf(
  body: ReadableStream<Uint8Array> | string | Uint8Array | ArrayBuffer | null,
): ReadableStream<Uint8Array> {
  if (body instanceof ReadableStream) return body;
  const bytes = typeof body === "string" ? new TextEncoder().encode(body) : new Uint8Array(body ?? []);
  return new ReadableStream({
    start(controller) {
      if (bytes.length > 0) controller.enqueue(bytes);
      controller.close();
    },
  });
}
