import type { HttpCalls } from "./node-http.ts";

type RequestListener = HttpCalls["requestListener"];
/** Returns the bytes of a body that is ready at once, and otherwise a stream of them. */
type Gather = (body: ReadableStream<Uint8Array>) => Promise<Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>>;

/**
 * Wraps Hono's adapter so that it doesn't replace the global `Request` and `Response`. `Bun.serve` and `Deno.serve` in the user's own
 * program accept only the runtime's classes.
 */
export function withNativeResponses(adapter: RequestListener, gather: Gather): RequestListener {
  return (handle, options) => {
    const native = { ...options, overrideGlobalObjects: false };
    return adapter(
      async (request, bindings) => withLength(await handle(request, bindings), request.method, gather),
      native,
    );
  };
}

/** Gives a response its length if that is known. The adapter sees it only in its own `Response`, and would send chunks. */
async function withLength(response: Response, method: string, gather: Gather): Promise<Response> {
  if (method === "HEAD" || response.status === 204 || response.status === 304) return response;
  const body = response.body === null ? null : await gather(response.body);
  const measured = new Response(body, response);
  if (!(body instanceof ReadableStream)) measured.headers.set("Content-Length", String(body?.length ?? 0));
  return measured;
}
