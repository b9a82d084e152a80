/** Tracks the page's large transfers, behind which a short request may wait for long on a slow link although its node is fine. */

const largeBytes = 16 * 1024;
/** Half of 256 kbit/s. `fetch` doesn't report the progress of an upload. */
const uploadBytesPerMs = 16;

/** For each upload in progress, when a slow link would be done with it. */
const uploads = new Set<{ readonly dueMs: number }>();
let receivedMs = 0;

/** Like `fetch`, but records the transfer. */
export async function trackedFetch(url: string, init: RequestInit & { body: Blob | string | null }): Promise<Response> {
  const sentBytes = init.body instanceof Blob ? init.body.size : (init.body?.length ?? 0);
  const upload = { dueMs: performance.now() + sentBytes / uploadBytesPerMs };
  if (sentBytes > largeBytes) uploads.add(upload);
  const response = await fetch(url, init).finally(() => uploads.delete(upload));
  const isShort = Number(response.headers.get("content-length") ?? Number.POSITIVE_INFINITY) <= largeBytes;
  if (isShort || response.status !== 200 || response.body === null) return response;
  const observer = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      receivedMs = performance.now();
      controller.enqueue(chunk);
    },
  });
  return new Response(response.body.pipeThrough(observer), response);
}

/** Runs a request with a signal that aborts once the link has been idle for `limitMs`. */
export async function unlessSilent<T>(limitMs: number, run: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const limit = new AbortController();
  const check = (): void => {
    const leftMs = Math.max(receivedMs, ...Array.from(uploads, ({ dueMs }) => dueMs)) + limitMs - performance.now();
    if (leftMs > 0) timer = setTimeout(check, Math.min(leftMs, limitMs));
    else limit.abort(new DOMException("no response in time", "TimeoutError"));
  };
  let timer = setTimeout(check, limitMs);
  return run(limit.signal).finally(() => clearTimeout(timer));
}
