/** runtime/shared: code that the adapters of several runtimes share. */
export { ConnectionGuard, collectedBytesMax } from "./connection-guard.ts";
export { createDns } from "./dns.ts";
export { fetchListener, plainResponse, SocketInfo } from "./fetch-listener.ts";
export type { HttpClientCalls, IdleLimits } from "./http-agents.ts";
export { NodeHttpClient } from "./http-client.ts";
export { HttpsServer } from "./https-server.ts";
export { ListeningSocket, type SocketCalls } from "./listening-socket.ts";
export { NetPeers } from "./net-peers.ts";
export type { HttpCalls, HttpListener } from "./node-http.ts";
export {
  type NetCalls,
  type NetServer,
  type PeerCalls,
  pairFaultBy,
  type StreamCalls,
  type StreamSocket,
  type TcpOptions,
  type TlsCalls,
  tcpOptions,
} from "./node-net.ts";
export { portsInOneFile } from "./one-file.ts";
export { PartingApp, type PartingServer, untilParted } from "./parting.ts";
export { type PlainHttpCalls, servePlainHttp } from "./plain-http-server.ts";
export { PosixFiles } from "./posix-files.ts";
export { commonProcess, compileEarly } from "./process.ts";
export { createSftp } from "./sftp-port.ts";
export { createVerifyEd25519 } from "./signatures.ts";
export { openTerminal } from "./terminal.ts";
export { collectorOfV8, collectWith, createWorkers, Inbox, type StartThread } from "./threads.ts";
export { createTimers } from "./timers.ts";
export { refuseUpgrade, WebSocketUpgrades } from "./web-socket-upgrades.ts";
export { type OpenWebSocket, WebSockets } from "./web-sockets.ts";
