import { IncomingMessage } from "node:http";
import type { ServeHttp } from "../../core/ports/mod.ts";
import { createServeHttp, type HttpQuirks, shouldUpgradeCallback } from "../http/mod.ts";

/** Requests whose client offers to switch protocols. */
const offers = new WeakSet<IncomingMessage>();

/**
 * Node 22 has no `shouldUpgradeCallback`, and treats every offer of another protocol as an upgrade. This request only reports those
 * for a WebSocket. Contract: "the HTTP server ignores an h2c upgrade, and responds in HTTP/1.1".
 */
class SelectiveRequest extends IncomingMessage {
  static {
    // Not an accessor of the class, since the types declare a plain property.
    Object.defineProperty(SelectiveRequest.prototype, "upgrade", {
      get(this: SelectiveRequest) {
        return offers.has(this) && (this.method === "CONNECT" || shouldUpgradeCallback(this));
      },
      set(this: SelectiveRequest, isOffer: boolean | null) {
        if (isOffer === true) offers.add(this);
      },
    });
  }
}

/** Loads Hono's adapter with the first request. On Node it pulls in `fetch` and HTTP/2, which would be much of the start time. */
const getRequestListener: HttpQuirks["getRequestListener"] = (fetch, options) => {
  let listener: ReturnType<typeof getRequestListener> | null = null;
  return async (incoming, outgoing) => {
    if (listener === null) {
      const adapter = await import("@hono/node-server");
      listener ??= adapter.getRequestListener(fetch, options);
    }
    // The client may have disconnected in the meantime.
    if (!incoming.socket.destroyed) void listener(incoming, outgoing);
  };
};

export const serveHttp: ServeHttp = createServeHttp({ getRequestListener, IncomingMessage: SelectiveRequest });
