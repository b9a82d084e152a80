import { setMaxIdleHTTPParsers } from "node:http";
import { garbage } from "../../core/base/mod.ts";
import type { ServeHttp } from "../../core/ports/mod.ts";
import { type HttpCalls, servePlainHttp } from "../http/mod.ts";
import { httpCalls } from "./http-calls.ts";
import { peerCalls } from "./peers.ts";

/** Deno's parsers keep the memory of the longest head that they have refused, and it would keep a thousand of them. */
const idleParsersMax = 16;
/**
 * Refused data after which garbage is collected. Deno has copied it several times, and doesn't see all of that as garbage.
 * A thousand heads of 60 KB take a node to 145 MB instead of 166.
 */
const refusedBytesMax = 4 * 1024 * 1024;
let refusedBytes = 0;

const limitedCalls: HttpCalls = {
  ...httpCalls,
  refused({ rawPacket }) {
    refusedBytes += rawPacket?.length ?? 0;
    if (refusedBytes < refusedBytesMax) return;
    refusedBytes = 0;
    garbage.collect("all");
  },
};

/** Serves HTTP with all limits for clients. `Deno.serve` has hardly any, and is no faster. */
export const serveLimited: ServeHttp = (app, options) => {
  setMaxIdleHTTPParsers(idleParsersMax);
  return servePlainHttp(peerCalls, limitedCalls, app, options);
};
