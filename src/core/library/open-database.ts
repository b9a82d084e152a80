import { withoutSecrets } from "../base/mod.ts";
import { connect, type Fetch } from "../client/http/mod.ts";
import {
  type AuthFunction,
  asOpened,
  ClientDatabase,
  consistencyOf,
  type Database,
  failure,
  fromCall,
  HeldLeases,
  type RemoteOptions,
  TransactionQueue,
} from "../client/mod.ts";
import { hostEnvironmentOf, parseCommandLine } from "../config/mod.ts";
import { type RuntimePorts, unlessAborted, withTimeLimit } from "../ports/mod.ts";
import { RestartingNode } from "../server/mod.ts";
import { volatileOutbox, withOutbox } from "./library-outbox.ts";
import { NodeTransport } from "./node-transport.ts";
import type { OpenOptions } from "./open-options.ts";
import { flagsOf, optionError, unknownOption } from "./option-flags.ts";
import { openShared, type Started } from "./shared-dirs.ts";

type Remote = RemoteOptions<string | AuthFunction>;

/** Opens a database. On failure it rejects with a `DatabaseError` and releases everything. */
export type Open = (options: OpenOptions | Remote) => Promise<Database>;

/** The functions of `node:fs` and `node:os` for temporary directories. */
export interface DirCalls {
  tmpdir(): string;
  mkdtempSync(prefix: string): string;
  rmSync(path: string, options: { readonly recursive: true; readonly force: true }): void;
}

/** Linux's in-memory file system, which is often small in containers. */
const memoryDirectory = "/dev/shm";
const memoryDirectoryBytesMin = 256 * 1024 * 1024;
/** The smallest log segments are enough for a log that is soon deleted. */
const memoryOptions = { raftLogSegment: 1_048_576, readers: 1 };
/** `close` doesn't wait for a slow thread, which keeps the directory locked. The next `open` waits this long for it. */
const unlockMsMax = 30_000;

/** Creates the `open` function of the published package. */
export function createOpen(runtime: RuntimePorts | Promise<RuntimePorts>, dirs: DirCalls, fetch: Fetch): Open {
  // Bun's `captureStackTrace` doesn't find arrow functions in the stack.
  async function open(options: OpenOptions | Remote): Promise<Database> {
    try {
      const ports = await runtime;
      if (!isRemote(options)) return await asOpened(await openDatabase(ports, dirs, options), options);
      const { clock, timers, entropy } = ports;
      return await connect({ clock, timers, entropy, fetch, warn: warnOn(ports) }, options);
    } catch (error) {
      throw fromCall(open, error);
    }
  }
  return open;
}

const warnOn =
  ({ process: system }: RuntimePorts) =>
  (text: string): void =>
    system.writeLog(`${text}\n`);

const isRemote = (options: OpenOptions | Remote): options is Remote => Object(options).url !== undefined;

async function openDatabase(runtime: RuntimePorts, dirs: DirCalls, given: OpenOptions): Promise<Database> {
  // The application's name and command line must not affect the node.
  const ports: RuntimePorts = { ...runtime, process: { ...runtime.process, program: "quolite", commandLine: [] } };
  const environment = hostEnvironmentOf(ports);
  const {
    dir,
    memory = false,
    log: write,
    schema: _schema,
    database: _database,
    level,
    freshness,
    ...options
  } = given ?? {};
  if (memory === (dir !== undefined)) throw failure("OPEN_FAILED", "open() needs one of dir, url and memory: true");
  if (dir !== undefined && (typeof dir !== "string" || dir === ""))
    throw failure("OPEN_FAILED", "dir must be a string with the path of a directory");
  const unknown = unknownOption(options);
  if (unknown !== null) throw failure("OPEN_FAILED", unknown);
  const consistency = consistencyOf({ level, freshness });
  const { raftAddr, httpAddr, join, bootstrapExpect, discoMode, hub, hubToken } = options;
  const isMember = (raftAddr ?? join ?? bootstrapExpect ?? discoMode ?? hub) !== undefined;
  const closedPorts = [...(isMember ? [] : ["raft" as const]), ...(httpAddr === undefined ? ["http" as const] : [])];
  const directory = dir ?? dirs.mkdtempSync(`${temporaryDirectory(ports, dirs)}/quolite-`);
  const removeFiles = (): void => (memory ? dirs.rmSync(directory, { recursive: true, force: true }) : undefined);
  try {
    const askHubToken = typeof hubToken === "function" ? hubToken : null;
    const flags = flagsOf({ ...(memory && memoryOptions), ...options, ...(askHubToken && { hubToken: "(function)" }) });
    const commandLine = parseCommandLine([...flags, environment.resolvePath(directory)], "quolite", environment);
    if (commandLine.type === "exit") throw failure("OPEN_FAILED", optionError(commandLine.error));
    const { config } = commandLine;
    const start = async (): Promise<Started> => {
      // Async, so that an exception in `write` becomes an unhandled rejection instead of breaking the node.
      const log = { log: async (module: string, message: string) => write?.(`[${module}] ${withoutSecrets(message)}`) };
      const threads = memory && closedPorts.length === 2 ? "callerThread" : "onDemand";
      const node = new RestartingNode({ ports, config, log, closedPorts, threads, askHubToken }, (run) =>
        level === "none" ? run.startWithCopy() : run.start(),
      );
      const started = await node.started;
      if (!started.ok) throw failure("OPEN_FAILED", optionError(started.error.message));
      const queue = (): TransactionQueue => new TransactionQueue(ports.timers, config.transactions);
      return {
        node,
        awaitUnlock: () =>
          withTimeLimit(ports.timers, unlockMsMax, (signal) => unlessAborted(signal, node.current.unlocked)),
        databaseOf(used, chosen) {
          const transport = new NodeTransport(used, removeFiles, { ...ports, log }, chosen);
          const database = new ClientDatabase(transport, queue(), new HeldLeases(ports), warnOn(ports));
          return withOutbox(database, memory ? volatileOutbox : (call) => transport.outbox(call));
        },
      };
    };
    if (!memory) return await openShared(config.dataDir, flags, consistency, start);
    const { node, databaseOf } = await start();
    return databaseOf(node, consistency);
  } catch (error) {
    removeFiles();
    throw error;
  }
}

function temporaryDirectory({ files, process: system }: RuntimePorts, dirs: DirCalls): string {
  if (system.os !== "linux") return dirs.tmpdir();
  const hasSpace = files.exists(memoryDirectory) && files.space(memoryDirectory).freeBytes >= memoryDirectoryBytesMin;
  return hasSpace ? memoryDirectory : dirs.tmpdir();
}
