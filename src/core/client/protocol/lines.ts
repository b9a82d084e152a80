/** Yields a stream's lines in batches, and cancels it when the caller stops. Throws the reason of an aborted `signal`. */
export async function* linesOf(
  body: ReadableStream<Uint8Array>,
  signal?: AbortSignal | null,
): AsyncGenerator<readonly string[], void> {
  const reader = body.getReader();
  const cancel = (): void => void reader.cancel().catch(() => undefined);
  signal?.addEventListener("abort", cancel);
  if (signal?.aborted === true) cancel();
  const decoder = new TextDecoder();
  let text = "";
  try {
    for (;;) {
      const { done, value } = await reader.read();
      signal?.throwIfAborted();
      if (done) return;
      const lines = decoder.decode(value, { stream: true }).split("\n");
      lines[0] = text + lines[0];
      text = lines.pop() ?? "";
      yield lines;
    }
  } finally {
    signal?.removeEventListener("abort", cancel);
    await reader.cancel().catch(() => undefined);
  }
}
