import { connect, type Fetch } from "../client/http/mod.ts";
import {
  asOpened,
  ClientDatabase,
  type CommonOptions,
  type Database,
  failure,
  fromCall,
  type RemoteOptions,
  TransactionQueue,
} from "../client/mod.ts";
import { hostEnvironmentOf, parseCommandLine } from "../config/mod.ts";
import type { RuntimePorts } from "../ports/mod.ts";
import { NodeServer } from "../server/mod.ts";
import type { NodeOptions } from "./node-options.ts";
import { NodeTransport } from "./node-transport.ts";
import { flagsOf, optionFault, unknownOption } from "./option-flags.ts";
import { openShared, type Started } from "./shared-folders.ts";

// The published package has a copy of this type, so only other such types are imported.

/**
 * Options of a database. With `raftAddr`, `join`, `bootstrapExpect` or `discoMode` it is a member of a cluster. Without them, the
 * database opens no port for other nodes. With `httpAddr` it serves the HTTP API.
 */
export interface OpenOptions extends NodeOptions, CommonOptions {
  /** Data folder. It is created if it is missing. */
  readonly dir?: string | undefined;
  /** Keeps the data only until `close`. */
  readonly memory?: boolean | undefined;
  /** Receives the database's log, line by line. Without it there is no log. */
  readonly log?: ((line: string) => void) | undefined;
}

/** Opens a database. Rejects with a `DatabaseError`, and leaves nothing behind then. */
export type Open = (options: OpenOptions | RemoteOptions) => Promise<Database>;

/** The calls of `node:fs` and `node:os` for folders with data that nobody needs later. */
export interface FolderCalls {
  tmpdir(): string;
  /** Creates a folder whose name begins with `prefix`. */
  mkdtempSync(prefix: string): string;
  rmSync(path: string, options: { readonly recursive: true; readonly force: true }): void;
}

/** Folder in memory on Linux. Containers often have little room in it. */
const memoryFolder = "/dev/shm";
const memoryFolderBytesMin = 256 * 1024 * 1024;
/** The smallest segments: a log that is deleted soon needs no large ones. */
const memoryOptions = { raftLogSegment: 1_048_576, readers: 1 };

/** Returns the function `open` of the published package. */
export function createOpen(runtime: RuntimePorts | Promise<RuntimePorts>, folders: FolderCalls, fetch: Fetch): Open {
  // Bun doesn't find an arrow function in the stack.
  async function open(options: OpenOptions | RemoteOptions): Promise<Database> {
    try {
      const ports = await runtime;
      if (isRemote(options)) return await connect({ clock: ports.clock, timers: ports.timers, fetch }, options);
      return await asOpened(await openDatabase(ports, folders, options), options);
    } catch (error) {
      throw fromCall(open, error);
    }
  }
  return open;
}

const isRemote = (options: OpenOptions | RemoteOptions): options is RemoteOptions => Object(options).url !== undefined;

async function openDatabase(runtime: RuntimePorts, folders: FolderCalls, given: OpenOptions): Promise<Database> {
  // The program's own name and arguments mean nothing here.
  const ports: RuntimePorts = { ...runtime, process: { ...runtime.process, program: "quolite", commandLine: [] } };
  const environment = hostEnvironmentOf(ports);
  const { dir, memory = false, log: write, schema: _schema, database: _database, ...options } = given ?? {};
  if (memory === (dir !== undefined)) throw failure("OPEN_FAILED", "open() needs one of dir, url and memory: true");
  if (dir !== undefined && (typeof dir !== "string" || dir === ""))
    throw failure("OPEN_FAILED", "dir must be the path of a folder, as a text");
  const unknown = unknownOption(options);
  if (unknown !== null) throw failure("OPEN_FAILED", unknown);
  const { raftAddr, httpAddr, join, bootstrapExpect, discoMode } = options;
  const isMember = (raftAddr ?? join ?? bootstrapExpect ?? discoMode) !== undefined;
  const closedPorts = [...(isMember ? [] : ["raft" as const]), ...(httpAddr === undefined ? ["http" as const] : [])];
  const folder = dir ?? folders.mkdtempSync(`${temporaryFolder(ports, folders)}/quolite-`);
  const removeFiles = (): void => (memory ? folders.rmSync(folder, { recursive: true, force: true }) : undefined);
  try {
    const flags = flagsOf({ ...(memory && memoryOptions), ...options });
    const commandLine = parseCommandLine([...flags, environment.resolvePath(folder)], "quolite", environment);
    if (commandLine.type === "exit") throw failure("OPEN_FAILED", optionFault(commandLine.error));
    const { config } = commandLine;
    const start = async (): Promise<Started> => {
      // Async, so that an error of `write` is an unhandled rejection of the program, and does not break the node.
      const log = { log: async (module: string, message: string) => write?.(`[${module}] ${message}`) };
      const threads = memory && closedPorts.length === 2 ? "callerThread" : "onDemand";
      const node = new NodeServer({ ports, config, log, closedPorts, threads });
      const started = await node.start();
      if (!started.ok) throw failure("OPEN_FAILED", optionFault(started.error.message));
      const queue = (): TransactionQueue => new TransactionQueue(ports.timers, config.transactions);
      return { node, databaseOf: (used) => new ClientDatabase(new NodeTransport(used, removeFiles), queue()) };
    };
    if (!memory) return await openShared(config.dataFolder, flags, start);
    const { node, databaseOf } = await start();
    return databaseOf(node);
  } catch (error) {
    removeFiles();
    throw error;
  }
}

function temporaryFolder({ files }: RuntimePorts, folders: FolderCalls): string {
  const isRoomy = files.exists(memoryFolder) && files.space(memoryFolder).freeBytes >= memoryFolderBytesMin;
  return isRoomy ? memoryFolder : folders.tmpdir();
}
