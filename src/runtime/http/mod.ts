/** runtime/http: the servers for clients that several runtimes share. */

export { DrainingApp, type DrainingServer, untilParted } from "./draining.ts";
export { HttpsServer } from "./https-server.ts";
export { withNativeResponses } from "./native-responses.ts";
export { type HttpCalls, type HttpListener, shouldUpgradeCallback } from "./node-http.ts";
export { type PlainHttpCalls, servePlainHttp } from "./plain-http-server.ts";
export { type OpenWebSocket, WebSockets } from "./web-sockets.ts";
