import { joinBytes } from "../../base/mod.ts";
import { answerRequest, type HttpAnswer, type HttpApp, type HttpRequest, type Timers } from "../../ports/mod.ts";
import type { Body, Closing, Link } from "./link.ts";
import type { MainSide } from "./messages.ts";

/** Longer bodies count against the memory for all bodies, which the main thread keeps. */
const ownBodyBytesMax = 64 * 1024;
/** Size up to which a response that is complete at once travels in one piece. */
const wholeBytesMax = 1024 * 1024;

/** Limit for requests that wait for the main thread. It refuses half as many itself, unless it stands still. */
const callsMax = 32_768;
const tooMany: HttpAnswer = {
  status: 503,
  headers: { "Content-Type": "text/plain; charset=utf-8", "Retry-After": "1" },
  body: "too many requests under way\n",
};

/** Returns whether a request needs nothing that only the main thread has: logins, members' pages, memory for bodies. */
function isForThread({ method, headers }: HttpRequest): boolean {
  const length = headers.get("content-length") ?? (method === "GET" ? 0 : Number.POSITIVE_INFINITY);
  if (!(Number(length) <= ownBodyBytesMax) || headers.get("cookie")?.includes("quolite-") === true) return false;
  return headers.get("origin") === null && headers.get("sec-fetch-site") === null;
}

/** Returns the app of a serving thread. It has a shortcut of its own, and passes all other requests to the main thread. */
export const relayingApp = (
  shortcut: HttpApp["shortcut"],
  link: Pick<Link<object, Pick<MainSide, "relay">>, "call" | "callsUnderWay">,
): HttpApp => ({
  shortcut: (request, connection) => {
    if (link.callsUnderWay >= callsMax) return tooMany;
    return isForThread(request) ? shortcut(request, connection) : null;
  },
  fetch: async (request, connection) => {
    const { method, url } = request;
    const { remoteAddress } = connection;
    const body = method === "GET" || method === "HEAD" ? null : request.body;
    const headers = [...request.headers];
    const answer = await link.call("relay", { method, url, headers, body, remoteAddress }, connection);
    return new Response(answer.body, answer);
  },
});

/** Answers a request of `relayingApp` on the main thread. */
export async function answerRelayed(
  app: HttpApp,
  timers: Timers,
  { method, url, headers, body, remoteAddress }: Parameters<MainSide["relay"]>[0],
  client: Closing,
): ReturnType<MainSide["relay"]> {
  const init = { method: body === null ? "GET" : "POST", headers, body, duplex: "half" };
  // A `Request` refuses some methods, and resolves `..` in its URL.
  const request = Object.defineProperties(new Request("http://localhost/", init as RequestInit), {
    method: { value: method },
    url: { value: url },
  });
  const connection = { isClosed: (evenHalf?: boolean) => client.isClosed(evenHalf), remoteAddress };
  const response = await answerRequest(app, request, connection);
  const { status } = response;
  return { status, headers: [...response.headers], body: response.body && (await gather(response.body, timers)) };
}

/** Returns the bytes of a stream that is complete within this turn, so that its response has a length. Otherwise the stream. */
async function gather(stream: ReadableStream<Uint8Array>, timers: Timers): Promise<Body> {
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
  // The first reader of the rest gets its error.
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
