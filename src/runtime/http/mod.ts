/** runtime/http: the HTTP server of all runtimes. */
export { DrainingApp, drain } from "./draining.ts";
export { withNativeResponses } from "./fetch-listener.ts";
export { shouldUpgradeCallback } from "./http1-server.ts";
export type { HttpQuirks } from "./quirks.ts";
export { createServeHttp } from "./server.ts";
export { guestAddress, type OpenWebSocket, WebSockets } from "./web-sockets.ts";
