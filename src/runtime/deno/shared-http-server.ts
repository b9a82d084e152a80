import { setMaxIdleHTTPParsers } from "node:http";
import { Socket } from "node:net";
import { garbage } from "../../core/base/mod.ts";
import type { ServeHttp } from "../../core/ports/mod.ts";
import { type HttpCalls, HttpsServer, servePlainHttp } from "../http/mod.ts";
import { httpCalls } from "./http-calls.ts";
import { ListeningSocket } from "./listening-socket.ts";
import { peerCalls } from "./peers.ts";
import { openSocketCalls } from "./system-calls.ts";

/** In these versions `setKeepAlive` of `node:net` does nothing. */
const lacksKeepAlive = /^2\.8\.[0-2]$/.test(Deno.version.deno);
/** Deno's parsers keep the memory of the longest head that they have refused, and it would keep a thousand of them. */
const idleParsersMax = 16;
/**
 * Refused data after which garbage is collected. Deno has copied it several times, and doesn't see all of that as garbage.
 * A thousand heads of 60 KB take a node to 145 MB instead of 166.
 */
const refusedBytesMax = 4 * 1024 * 1024;
let refusedBytes = 0;

const calls: HttpCalls = {
  ...httpCalls,
  // `Deno.serve` speaks HTTP/2 without TLS, so clients of a node on Deno may rely on it.
  rewind(socket, bytes) {
    if (!(socket instanceof Socket)) return;
    // A client of HTTP/2 that closes its sending side has left, and the library would not close the other side.
    socket.allowHalfOpen = false;
    socket.removeAllListeners("data").pause().unshift(bytes);
  },
  refused({ rawPacket }) {
    refusedBytes += rawPacket?.length ?? 0;
    if (refusedBytes < refusedBytesMax) return;
    refusedBytes = 0;
    garbage.collect("all");
  },
};

/** Serves HTTP with the server that all runtimes share. */
export const serveHttp: ServeHttp = async (app, options) => {
  setMaxIdleHTTPParsers(idleParsersMax);
  const server = await (options.https === null
    ? servePlainHttp(peerCalls, calls, app, options)
    : HttpsServer.open(peerCalls, calls, app, options, options.https));
  if (lacksKeepAlive) ListeningSocket.probing(openSocketCalls(), Deno.build.os, server.port);
  return server;
};
