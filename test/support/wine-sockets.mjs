/**
 * Preloaded into Node under Wine. Wine 8 refuses the socket option for the delay of TCP keep-alive, which Node's `fetch` sets before it
 * connects, so every `fetch` would fail.
 */
import { Socket } from "node:net";

Socket.prototype.setKeepAlive = function () {
  return this;
};
