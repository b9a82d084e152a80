import type { FindAwsKeys } from "./aws-keys.ts";
import type { Clock, Entropy, Timers } from "./clock.ts";
import type { Compression, Gunzip } from "./compression.ts";
import type { Dns } from "./dns.ts";
import type { Files } from "./files.ts";
import type { HttpClient } from "./http-client.ts";
import type { ServeHttp } from "./http-server.ts";
import type { Outputs } from "./outputs.ts";
import type { DialHub, Peers } from "./peers.ts";
import type { Process } from "./process.ts";
import type { Profiler } from "./profiler.ts";
import type { Sftp } from "./sftp.ts";
import type { OpenTerminal } from "./terminal.ts";
import type { Workers } from "./workers.ts";

/** Everything that a runtime provides for a node. */
export interface RuntimePorts {
  readonly process: Process;
  /** For the main thread, which uses files only at the start and for inline reads and writes. */
  readonly files: Files;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly workers: Workers;
  readonly serveHttp: ServeHttp;
  /** Loaded with the first request. */
  readonly httpClient: HttpClient;
  readonly sftp: Sftp;
  readonly findAwsKeys: FindAwsKeys;
  readonly peers: Peers;
  readonly dialHub: DialHub;
  readonly compression: Compression;
  readonly gunzip: Gunzip;
  readonly dns: Dns;
  readonly profiler: Profiler;
  /** For commands that write users' files. */
  readonly loadOutputs: () => Promise<Outputs>;
  /** For the shell. */
  readonly openTerminal: OpenTerminal;
}
