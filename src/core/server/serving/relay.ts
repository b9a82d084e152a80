import { protocolTexts } from "../../base/mod.ts";
import { gather } from "../../base/streams/mod.ts";
import { answerRequest, type HttpApp, type HttpRequest, type HttpResponse, type Timers } from "../../ports/mod.ts";
import type { Closing, Link } from "./link.ts";
import type { MainSide } from "./messages.ts";

/** Larger bodies are relayed, because they count against the shared memory budget that the main thread keeps. */
const ownBodyBytesMax = 64 * 1024;

/** Limit on requests waiting for the main thread. It matters only if that thread stalls, since its own limit is half of this. */
const callsMax = 32_768;
const tooMany: HttpResponse = {
  status: 503,
  headers: {
    "Content-Type": "text/plain; charset=utf-8",
    "Retry-After": "1",
    [protocolTexts.codeHeader]: "UNAVAILABLE",
  },
  body: "too many requests in progress\n",
};

/** Returns whether a request can do without the main thread's state: login sessions, origin checks and the budget for bodies. */
function isForThread({ method, headers }: HttpRequest): boolean {
  const length = headers.get("content-length") ?? (method === "GET" ? 0 : Number.POSITIVE_INFINITY);
  if (!(Number(length) <= ownBodyBytesMax) || headers.get("cookie")?.includes("quolite-") === true) return false;
  return headers.get("origin") === null && headers.get("sec-fetch-site") === null;
}

/** Returns a serving thread's app, which has its own fast path and relays all other requests to the main thread. */
export const relayingApp = (
  fastPath: HttpApp["fastPath"],
  link: Pick<Link<object, Pick<MainSide, "relay">>, "call" | "callsInFlight">,
): HttpApp => ({
  fastPath: (request, connection) => {
    if (link.callsInFlight >= callsMax) return tooMany;
    return isForThread(request) ? fastPath(request, connection) : null;
  },
  fetch: async (request, connection) => {
    const { method, url } = request;
    const { remoteAddress } = connection;
    const body = method === "GET" || method === "HEAD" ? null : request.body;
    // Deno's iterator would join several `Cookie` fields with commas instead of semicolons.
    const cookie = request.headers.get("cookie");
    const headers = [...request.headers].filter(([name]) => name !== "cookie");
    if (cookie !== null) headers.push(["cookie", cookie]);
    const answer = await link.call("relay", { method, url, headers, body, remoteAddress }, connection);
    return new Response(answer.body, answer);
  },
});

/** Serves a request from `relayingApp` on the main thread. */
export async function answerRelayed(
  app: HttpApp,
  timers: Timers,
  { method, url, headers, body, remoteAddress }: Parameters<MainSide["relay"]>[0],
  client: Closing,
): ReturnType<MainSide["relay"]> {
  const init = { method: body === null ? "GET" : "POST", headers, body, duplex: "half" };
  // Override these afterwards, because `Request` rejects some methods and normalizes `..` in URLs.
  const request = Object.defineProperties(new Request("http://localhost/", init as RequestInit), {
    method: { value: method },
    url: { value: url },
  });
  const connection = { isClosed: (evenHalf?: boolean) => client.isClosed(evenHalf), remoteAddress };
  const response = await answerRequest(app, request, connection);
  const { status } = response;
  return { status, headers: [...response.headers], body: response.body && (await gather(response.body, timers)) };
}
