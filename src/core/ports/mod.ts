/** ports: interfaces that a runtime implements. */

export { AsyncFile, AsyncFiles, blockingFiles, type FileCall } from "./async-files.ts";
export type { AwsKeys, FindAwsKeys, FoundAwsKeys } from "./aws-keys.ts";
export { BufferedFile, type TemporaryFile } from "./buffered-file.ts";
export { clearFiles } from "./clear-files.ts";
export {
  type Clock,
  delay,
  type Entropy,
  endOfTurn,
  randomHex,
  randomInteger,
  type Timers,
  unlessAborted,
  withTimeLimit,
  yieldToEvents,
} from "./clock.ts";
export type { Compression, Gunzip } from "./compression.ts";
export { lockDataDir, lockStoppedDir } from "./dir-lock.ts";
export type { Dns, DnsService } from "./dns.ts";
export { fileStream } from "./file-stream.ts";
export {
  DamageError,
  type DiskSpace,
  FileError,
  type FileHandle,
  type Files,
  failureText,
  heldFileHint,
  isDiskFull,
  type OpenMode,
  openFilesMax,
  openStored,
  privateBytes,
  readBytes,
  readLenientText,
  readText,
  replaceText,
  type ThreadDelays,
  threadDelays,
  unlessDiskFull,
  verifyStored,
} from "./files.ts";
export {
  type HttpClient,
  HttpClientError,
  type HttpClientFault,
  type HttpClientRequest,
  type HttpClientResponse,
  readResponse,
  type StreamedBody,
} from "./http-client.ts";
export {
  answerRequest,
  asksForWebSocket,
  type ClientLimits,
  type ClosingTimes,
  type ConnectionInfo,
  type HttpApp,
  type HttpRequest,
  type HttpResponse,
  type HttpServer,
  type HttpServerOptions,
  type HttpsOptions,
  listenOn,
  type PortSharing,
  responseOf,
  type ServeHttp,
  type WebSocketApp,
  type WebSocketListener,
  type WebSocketMessage,
  type WebSocketPeer,
  webSocketRefusal,
} from "./http-server.ts";
export { LimitedLog } from "./limited-log.ts";
export { LineQuotas } from "./line-quotas.ts";
export type { Logger } from "./logger.ts";
export { type DatabaseOutput, databaseCompanions, nodeFileKind, type Output, type Outputs } from "./outputs.ts";
export {
  type AcceptGuest,
  type ClientTls,
  type DialFault,
  type DialHub,
  guestMessageBytes,
  guestMessageBytesMax,
  guestSubprotocol,
  type HubDialOptions,
  type PeerCertificate,
  type PeerDialOptions,
  type PeerListener,
  type PeerListenOptions,
  type PeerSocket,
  type PeerSocketEvents,
  type Peers,
  type PeerTls,
  type ServerTls,
} from "./peers.ts";
export {
  dirInUse,
  goName,
  interfacesOf,
  type Process,
  type Program,
  programNamed,
} from "./process.ts";
export { sampleCpu } from "./profiler.ts";
export type { RuntimePorts } from "./runtime-ports.ts";
export {
  type ReceivedHostKey,
  type Sftp,
  type SftpEntry,
  SftpError,
  type SftpFile,
  type SftpLogin,
  type SftpSession,
} from "./sftp.ts";
export type { Completed, ScriptDecoder, Terminal, TerminalInput, TerminalOptions } from "./terminal.ts";
export { type FileReply, startFilesWorker, ThreadFiles } from "./thread-files.ts";
export { LinkHistory, type TransferTimeout, type TransferWatch, withTransferTimeout } from "./transfer-timeout.ts";
export type {
  ThreadUsage,
  WorkerEvents,
  WorkerHandle,
  WorkerMain,
  WorkerRole,
  WorkerScope,
  Workers,
} from "./workers.ts";
