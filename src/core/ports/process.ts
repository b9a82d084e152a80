import type { Outcome } from "../base/mod.ts";
import type { ThreadUsage } from "./workers.ts";

/** One network interface of the machine, for `/status`. */
export interface NetworkInterface {
  readonly name: string;
  /** In CIDR notation. */
  readonly addresses: readonly string[];
  readonly hardwareAddress: string;
  readonly loopback: boolean;
}

/**
 * Names under which the program can be started. `rqlited` follows rqlite's contract to the letter; `rqlite` is the shell,
 * and `rqbench` measures a running node.
 */
const programs = ["quolite", "rqlited", "rqlite", "rqbench"] as const;
export type Program = (typeof programs)[number];

/** The error that `lockFile` returns if another node holds the lock. */
export const dirInUse = "already in use";

/** This process, its machine and its runtime. */
export interface Process {
  /** The arguments, without the program's name. */
  readonly commandLine: readonly string[];
  /** The name under which the process was started. */
  readonly program: Program;
  /** Path of the program. */
  readonly executable: string;
  readonly pid: number;
  readonly ppid: number;
  readonly hostname: string;
  /** Go's names for systems and architectures: `linux`, `darwin`, `windows`; `amd64`, `arm64`. */
  readonly os: string;
  readonly arch: string;
  /** Name and version of the runtime: `node v26.15.1`, `bun 1.5.0`, `deno 2.9.6`. */
  readonly runtime: string;
  readonly cpus: number;
  /**
   * Whether starting a thread crashes the process once clients have exhausted its file descriptors. If so, all threads start before clients
   * are served.
   */
  readonly mayLackFiles?: true;
  /** Whether the runtime has no compiler for the code in `-extensions-path`. */
  readonly interpretsExtensions?: true;
  /** Memory of the machine. A container may have less (`memoryLimit`). */
  readonly machineMemoryBytes: number;
  /** Baseline memory of this runtime, in excess of the leanest runtime's. */
  readonly runtimeBytes: number;
  /** Returns the limit on open files, or infinity if it is unknown. */
  openFilesMax?(): number;
  env(name: string): string | undefined;
  /** Starts a program without a shell, which may outlive this process. It gets the environment without the variables `QUOLITE_…`. */
  launch(program: string, args: readonly string[]): Promise<Outcome<null>>;
  /** Makes a path absolute. The result has forward slashes on Windows too: `C:/data`, `//server/share/data`. */
  resolvePath(path: string): string;
  /**
   * Locks a file in an existing directory against other nodes, in this process and in others, and creates it if necessary. Returns a
   * function that unlocks it. All locks are also released when the process exits.
   */
  lockFile(path: string): Outcome<() => void>;
  /** Locks a directory itself, whatever its path and contents, with the reach and the result of `lockName`. */
  lockInode(dir: string): Promise<(() => void) | null>;
  /**
   * Locks a name against all processes in this network namespace. Resolves to a function that unlocks it, or to null if it is taken. Only
   * Linux has such locks; elsewhere, and in a sandbox that forbids them, every name is free.
   */
  lockName(name: string): Promise<(() => void) | null>;
  /**
   * Writes a command's output to stdout synchronously, so that nothing is lost if the process exits right afterwards. Blocks on a slow
   * reader, so a node must not use it. Returns false if the reader is gone, and exits with 1 after any other error, such as a full disk.
   */
  writeOut(text: string): boolean;
  /** Does the same for stderr, but drops the text after any error. */
  writeError(text: string): void;
  /** Writes to stdout without blocking. Resolves to true once the text is out, and to false if the reader is gone or `signal` aborts. */
  sendOut(text: string, signal?: AbortSignal): Promise<boolean>;
  /**
   * Writes a line, with its line break, to stderr without blocking. Lines wait for a slow reader within a bound, and an exit waits for
   * a reader that keeps reading.
   */
  writeLog(line: string): void;
  /** Returns how many lines of `writeLog` were dropped. */
  droppedLogLines(): number;
  /** Whether stderr is a terminal. */
  hasErrorTerminal(): boolean;
  /** Sets the receiver of the signals that request a clean stop, or of Windows' equivalents. It may be called several times. */
  onSignal(receive: (signal: "SIGINT" | "SIGTERM") => void): void;
  /** Sets the receiver of the main thread's uncaught errors and unhandled rejections, which must exit. */
  onUncaught(receive: (error: unknown) => void): void;
  memory(): { readonly residentBytes: number; readonly heapUsedBytes: number; readonly heapTotalBytes: number };
  /** Returns the memory of each thread of the process, without waiting for any of them. */
  threadUsage(): readonly ThreadUsage[];
  /** Returns the CPU time that all threads have used since startup. */
  cpuMs(): number;
  /** Resolves to the certificate authorities that the runtime and the system trust, as PEM. */
  authorities(): Promise<string>;
  /** Returns when each well-formed certificate in a PEM text expires, in Unix time. */
  certificateExpiriesMs(pem: string): readonly number[];
  /** Returns UTF-8 bytes as a `Buffer`, which packages for Node require. */
  nodeBuffer(text: string): unknown;
  networkInterfaces(): readonly NetworkInterface[];
  /** Resolves to SQLite's WASM in a form that can be sent to threads: a compiled module or bytes. */
  loadWasm(): Promise<unknown>;
  exit(code: number): never;
}

const goNames: Readonly<Record<string, string>> = {
  win32: "windows",
  x64: "amd64",
  x86_64: "amd64",
  aarch64: "arm64",
  ia32: "386",
};

/** Returns Go's name for a system or an architecture. */
export const goName = (word: string): string => goNames[word] ?? word;

/** Returns the program's name for the path under which it was started. A file with another name is `quolite`. */
export function programNamed(path: string): Program {
  const name = /([^\\/.]*)(?:\.\w+)?$/.exec(path)?.[1];
  // Windows ignores the case of names.
  return programs.find((one) => one === (/\.exe$/i.test(path) ? name?.toLowerCase() : name)) ?? "quolite";
}

interface InterfaceAddress {
  readonly address: string;
  readonly cidr: string | null;
  readonly mac: string;
  readonly internal: boolean;
}

/** Converts the result of `networkInterfaces` of `node:os`. */
export const interfacesOf = (
  listed: Readonly<Record<string, readonly InterfaceAddress[] | undefined>>,
): readonly NetworkInterface[] =>
  Object.entries(listed).map(([name, addresses = []]) => ({
    name,
    addresses: addresses.map(({ cidr, address }) => cidr ?? address),
    hardwareAddress: addresses[0]?.mac ?? "",
    loopback: addresses[0]?.internal ?? false,
  }));
