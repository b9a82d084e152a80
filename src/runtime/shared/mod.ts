/** runtime/shared: code that the adapters of several runtimes share. */
export { createDns } from "./dns.ts";
export type { HttpClientCalls, IdleLimits } from "./http-agents.ts";
export { NodeHttpClient } from "./http-client.ts";
export { opened } from "./net-listening.ts";
export { NetPeers } from "./net-peers.ts";
export {
  type ClientSocket,
  type NetCalls,
  type NetServer,
  type NetSocket,
  type PeerCalls,
  pairFaultBy,
  type StreamCalls,
  type StreamSocket,
  type TcpOptions,
  type TlsCalls,
  tcpOptions,
} from "./node-net.ts";
export { portsInOneFile } from "./one-file.ts";
export { PosixFiles } from "./posix-files.ts";
export { commonProcess, compileEarly } from "./process.ts";
export { createSftp } from "./sftp-port.ts";
export { createVerifyEd25519 } from "./signatures.ts";
export { openTerminal } from "./terminal.ts";
export { collectorOfV8, collectWith, createWorkers, Inbox, type StartThread } from "./threads.ts";
export { createTimers } from "./timers.ts";
export { TlsGate } from "./tls-gate.ts";
