/** The node's side of `base/protocol/heartbeats.ts`. */

import { isPromise } from "../../base/mod.ts";
import { heartbeats } from "../../base/protocol/mod.ts";
import { streamOf } from "../../base/streams/mod.ts";
import {
  type ConnectionInfo,
  delay,
  type HttpApp,
  type HttpRequest,
  type HttpResponse,
  responseOf,
  type Timers,
} from "../../ports/mod.ts";

const lateMs = 5_000;
const intervalMs = 1_000;
const probeMs = 10_000;
/** nginx would hold the heartbeats back. */
const unbuffered = { "X-Accel-Buffering": "no" };
const lateHeaders = {
  ...unbuffered,
  "Content-Type": "application/json",
  "Cache-Control": "no-store",
  "Access-Control-Expose-Headers": heartbeats.lateHeader,
  [heartbeats.lateHeader]: "1",
};

interface Source {
  read(): Promise<{ readonly done: true } | { readonly done: false; readonly value: Uint8Array }>;
  cancel(reason: unknown): Promise<void>;
}

const wantsHeartbeats = ({ headers }: HttpRequest): boolean => headers.get("accept") === heartbeats.accept;

/** Wraps an app, so that no response stays silent if its client has asked for heartbeats. */
export class HeartbeatApp implements HttpApp {
  readonly #app: HttpApp;
  readonly #timers: Pick<Timers, "after">;

  constructor(app: HttpApp, timers: Pick<Timers, "after">) {
    this.#app = app;
    this.#timers = timers;
  }

  readonly fastPath: HttpApp["fastPath"] = (request, connection) => {
    const response = this.#app.fastPath(request, connection);
    if (response === null || !wantsHeartbeats(request)) return response;
    return isPromise(response) ? this.#await(response, request, connection) : this.#timely(response);
  };

  readonly fetch: HttpApp["fetch"] = (request, connection) => {
    if (!wantsHeartbeats(request)) return this.#app.fetch(request, connection);
    return this.#await(this.#respond(request, connection), request, connection).then(responseOf);
  };

  async #respond(request: Request, connection: ConnectionInfo): Promise<HttpResponse> {
    if (request.url.endsWith(heartbeats.probePath) && request.method === "GET") await delay(this.#timers, probeMs);
    const { status, headers, body } = await this.#app.fetch(request, connection);
    return { status, headers: Object.fromEntries([...headers].filter(([name]) => name !== "content-length")), body };
  }

  #await(response: Promise<HttpResponse>, request: HttpRequest, connection: ConnectionInfo): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      let isLate = false;
      const check = (): void => {
        // Proxies and clients may stop sending a request once its response begins.
        isLate = connection.isReceiving?.() !== true;
        if (isLate) resolve(this.#late(response, request, connection));
        else cancel = this.#timers.after(intervalMs, check);
      };
      let cancel = this.#timers.after(lateMs, check);
      response.then(
        (given) => {
          cancel();
          if (!isLate) resolve(this.#timely(given));
        },
        (error: unknown) => {
          cancel();
          reject(error);
        },
      );
    });
  }

  #timely(response: HttpResponse): HttpResponse {
    const { status, headers, body } = response;
    if (!(body instanceof ReadableStream)) return response;
    return { status, headers: { ...headers, ...unbuffered }, body: this.#withHeartbeats(body.getReader()) };
  }

  async #late(
    response: Promise<HttpResponse>,
    request: HttpRequest,
    connection: ConnectionInfo,
  ): Promise<HttpResponse> {
    const headers = { ...(await this.#corsHeaders(request, connection)), ...lateHeaders };
    return { status: 200, headers, body: this.#withHeartbeats(lateSource(response)) };
  }

  /** Returns the headers that let a web page read the response, as the app would give them to the page's preflight. */
  async #corsHeaders({ url, headers }: HttpRequest, connection: ConnectionInfo): Promise<HttpResponse["headers"]> {
    const origin = headers.get("origin");
    if (origin === null) return {};
    const preflight = new Request(url, { method: "OPTIONS", headers: { origin, host: headers.get("host") ?? "" } });
    const response = await this.#app.fetch(preflight, connection);
    return Object.fromEntries([...response.headers].filter(([name]) => name.startsWith("access-control-allow-")));
  }

  #withHeartbeats(source: Source): ReadableStream<Uint8Array> {
    let cancelBeat = (): void => undefined;
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      const beat = (): void => {
        controller.enqueue(Uint8Array.of(heartbeats.byte));
        cancelBeat = this.#timers.after(intervalMs, beat);
      };
      cancelBeat = this.#timers.after(intervalMs, beat);
      const next = await source.read().finally(() => cancelBeat());
      if (next.done) controller.close();
      else controller.enqueue(next.value);
    };
    const cancel = (reason: unknown): void => {
      cancelBeat();
      source.cancel(reason).catch(() => undefined);
    };
    return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
  }
}

/** Yields a line with the response's status and headers, and then its body. */
function lateSource(response: Promise<HttpResponse>): Source {
  let reader: Source | undefined;
  const open = ({ body }: HttpResponse): Source => (reader ??= streamOf(body).getReader());
  return {
    async read() {
      if (reader !== undefined) return reader.read();
      const given = await response;
      open(given);
      const head = JSON.stringify({ status: given.status, headers: given.headers });
      return { done: false, value: new TextEncoder().encode(`${head}\n`) };
    },
    cancel: async (reason) => open(await response).cancel(reason),
  };
}
